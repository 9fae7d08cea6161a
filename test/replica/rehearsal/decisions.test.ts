import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { loadConfig } from '../../../src/config/load.ts';
import { findRefusal } from '../../../src/replica/core/admission.ts';
import {
  commandsFor,
  needsOwner,
  type ProcessEvent,
  roleOf,
  type State,
} from '../../../src/replica/core/role.ts';
import type { UndoState } from '../../../src/replica/core/undo.ts';
import { markStandbyPromoted, readEndReason } from '../../../src/replica/records/end-markers.ts';
import { readRecord, writeRecord } from '../../../src/replica/records/leader-record.ts';
import { isSuperseded } from '../../../src/replica/records/precedence.ts';
import {
  decodePromotionKey,
  encodePromotionKey,
} from '../../../src/replica/records/promotion-key.ts';
import {
  printRecord,
  RECORD_TEXT,
  switchoverFile,
} from '../../../src/replica/records/switchover-record.ts';
import {
  changed,
  countersAfter,
  type PendingUndo,
  type UndoRecord,
} from '../../../src/replica/records/undo-record.ts';

function stateWith(undo: Partial<Omit<UndoState, 'kind'>>, rest: Partial<State> = {}): State {
  return {
    ha: true,
    afterPromote: false,
    phase: 'running',
    directions: { current: 'rehearse', next: undefined },
    isFirstDirection: false,
    directionRole: 'rehearsing',
    session: 'none',
    otherActive: undefined,
    promotion: 'none',
    planning: undefined,
    switchover: undefined,
    failback: undefined,
    undo: { kind: 'rehearsal', step: undefined, isOwnUndo: false, otherOwner: undefined, ...undo },
    ...rest,
  };
}

const purposesAfterChange = (state: State) =>
  commandsFor(state, { kind: 'undo-changed', isNewOwner: false }).flatMap(command =>
    command.kind === 'start' ? [command.purpose] : [],
  );

const OPEN = changed(undefined, {
  owner: { name: 'a', url: 'http://a' },
  rehearsal: { startedMs: 1, seconds: 0.5 },
  promotion: {
    source: 1n,
    standby: 2n,
    learner: 3n,
    members: [4n],
    term: 5,
    virtualUrls: [],
    openRevision: 9,
  },
});

function at(step: PendingUndo['step'], isAnnounced?: true): UndoRecord {
  const pending = { real: [], virtual: [], termLimit: 7, startedMs: 2, step, isAnnounced };
  return changed(OPEN, { pending });
}

test('only an undo or a failover may start during a rehearsal', () => {
  const state = stateWith({}, { promotion: 'done' });
  const requests = ['promote', 'rehearse', 'switchover', 'failback', 'undo', 'fail-over'] as const;
  expect(roleOf(state)).toBe('rehearsing');
  expect(requests.filter(request => !findRefusal(state, request))).toEqual(['undo', 'fail-over']);
});

test('a passive instance fails over only if the owner is lost or has no base', () => {
  const codeWith = (isReady: boolean) =>
    findRefusal(stateWith({ otherOwner: { name: 'b', url: 'http://b', isReady } }), 'fail-over')
      ?.code;
  expect([codeWith(true), codeWith(false)]).toEqual(['PROMOTE_STANDBY', undefined]);
});

test('the learner keeps running until this instance seeds the standby', () => {
  expect(purposesAfterChange(stateWith({ step: 'saving', isOwnUndo: true }))).toEqual([]);
  expect(purposesAfterChange(stateWith({ step: 'seeding' }))).toEqual([]);
  expect(purposesAfterChange(stateWith({ step: 'seeding', isOwnUndo: true }))).toEqual([
    'replicate',
  ]);
});

test("a restart resumes this instance's undo, but not one that it has taken over", () => {
  const kindsFor = (isOwnUndo: boolean) =>
    commandsFor(stateWith({ step: 'fencing', isOwnUndo }), { kind: 'started' }).map(
      ({ kind }) => kind,
    );
  expect([kindsFor(true), kindsFor(false)]).toEqual([['run-undo'], ['start']]);
});

test('an instance that took over while it was cut off does not take an undo back', () => {
  const replaces = (undo: UndoRecord, by: UndoRecord) =>
    isSuperseded({ record: { count: 0, undo }, isRunning: false }, { count: 0, undo: by });
  const cutOff = { ...at('fencing'), serial: 99, owner: { name: 'b', url: 'http://b' } };
  expect(replaces(at('fencing'), cutOff)).toBe(true);
  expect(replaces(at('seeding'), cutOff)).toBe(true);
  expect(replaces(at('seeding', true), cutOff)).toBe(false);
  expect(replaces(cutOff, at('seeding', true))).toBe(true);
  expect(replaces(cutOff, changed(OPEN, { attempts: 1 }))).toBe(true);
});

test('the switchover record has format 2 only until the rehearsal has ended', () => {
  const texts = [OPEN, changed(OPEN, { promotion: undefined })].map(undo =>
    printRecord({ count: 0, undo }),
  );
  expect(texts.map(text => JSON.parse(text).format)).toEqual([2, 1]);
  expect(RECORD_TEXT.parse(texts[0])).toEqual({ count: 0, undo: OPEN });
});

test("a rehearsal's leader record lacks the field by which 0.2.0 would finish it as a promotion", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'standby.json');
  const scope = { source: 1n, standby: 2n, learner: 3n, members: [] };
  const record = { term: 5, places: undefined, ended: 7, rehearsalMs: 1 };
  await writeRecord(path, scope, record);
  expect(JSON.parse(readFileSync(path, 'utf8'))).not.toHaveProperty('rules');
  expect(await readRecord(path, scope)).toEqual(record);
});

const REPLICATING = { directions: { current: 'replicate', next: undefined } } as const;
const ENTERING = stateWith(
  {},
  { ...REPLICATING, directionRole: 'entering-rehearsal', undo: undefined },
);
const CHANGED = { kind: 'undo-changed', isNewOwner: false } as const;

test('a rehearsal that has yet to be recorded is no promotion, and needs an owner', () => {
  expect([roleOf(ENTERING), needsOwner(ENTERING, true)]).toEqual(['promoting', true]);
  expect(needsOwner({ ...ENTERING, directionRole: 'promoted' }, true)).toBe(false);
});

test.each<[string, State, ProcessEvent, string[]]>([
  ['records an interrupted rehearsal', ENTERING, { kind: 'owner-lost' }, ['record-rehearsal']],
  ['checks it again after a new record', ENTERING, CHANGED, ['stop', 'start']],
  ['replaces a lost owner', stateWith({}), { kind: 'owner-lost' }, ['record-takeover']],
  [
    'ends a rehearsal whose data was promoted',
    stateWith({}),
    { kind: 'standby-became-primary' },
    ['record-promotion'],
  ],
  [
    'leaves that to a running undo',
    stateWith({ step: 'fencing', isOwnUndo: true }),
    { kind: 'standby-became-primary' },
    [],
  ],
  [
    'refuses a request from before the rehearsal was known',
    stateWith({}, { ...REPLICATING, promotion: 'waiting' }),
    CHANGED,
    ['refuse-for-rehearsal', 'stop', 'start'],
  ],
  [
    'keeps a failover waiting through a takeover',
    stateWith({}, { promotion: 'waiting' }),
    { ...CHANGED, isNewOwner: true },
    ['stop', 'start'],
  ],
  [
    "follows another instance's undo while starting",
    stateWith({}, { phase: 'starting' }),
    { kind: 'undone-elsewhere' },
    ['erase-promotion'],
  ],
])('the role machine %s', (_, state, event, kinds) => {
  expect(commandsFor(state, event).map(({ kind }) => kind)).toEqual(kinds);
});

test("a rehearsal's marker means a promotion only once the rehearsal has ended without an undo", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const { dataDir } = loadConfig({ mode: 'replica', dataDir: dir }, {});
  const scope = { source: 1n, standby: 2n, learner: 3n, members: [] };
  await writeRecord(dataDir.standby, scope, {
    term: 5,
    places: undefined,
    ended: 7,
    rehearsalMs: 1,
  });
  expect(await readEndReason(dataDir)).toBeUndefined();
  await markStandbyPromoted(dataDir);
  expect(await readEndReason(dataDir)).toEqual({ kind: 'rehearsal', startedMs: 1 });
  await switchoverFile(dataDir).write({ count: 0, undo: OPEN });
  expect(await readEndReason(dataDir)).toEqual({ kind: 'rehearsal', startedMs: 1 });
  const undo = changed(OPEN, { promotion: undefined, rehearsal: { startedMs: 1, endedMs: 2 } });
  await switchoverFile(dataDir).write({ count: 0, undo });
  expect(await readEndReason(dataDir)).toEqual({ kind: 'promotion' });
});

test.each([
  [1, 'promotion'],
  [2, 'rehearsal'],
])('a promotion key of format %i is a %s, and keeps its bytes', (format, kind) => {
  const text = `{"format":${format},"source":"a","standby":"b","promotedAt":"2026-01-02T03:04:05.678Z","commonRevision":7,"virtualUrls":[]}`;
  const key = decodePromotionKey(Buffer.from(text));
  expect([key.kind, encodePromotionKey(key)]).toEqual([kind, text]);
});

test("a rehearsal's mark only raises the counters, and only in its own direction", () => {
  const own = { attempts: 2, undone: 1 };
  const record = changed(OPEN, own);
  const missed = { attempts: 5, undone: 3 };
  expect(countersAfter({ direction: 1, ...missed }, 1, record)).toEqual(missed);
  expect(countersAfter({ direction: 1, ...missed }, 3, record)).toEqual(own);
  expect(countersAfter({ direction: 1, attempts: 1, undone: 0 }, 1, record)).toEqual(own);
  expect(countersAfter(undefined, 1, record)).toEqual(own);
});
