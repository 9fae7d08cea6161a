import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { applyPayload } from '../../../src/apply/apply-entry.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { EMPTY_BYTES, utf8ToByteString } from '../../../src/base/model/bytes.ts';
import type { Applied, AuthState } from '../../../src/base/model/changes.ts';
import { contextOf } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import type { RequestOp, TxnRequest } from '../../../src/etcd/wire/types.ts';
import { SourceVersions } from '../../../src/sources/raft/source-versions.ts';
import { MemoryState } from '../../apply/memory-state.ts';

const ANN = utf8ToByteString('ann');
/** A user without any role. */
const AUTH: AuthState = {
  enabled: true,
  revision: 1,
  users: new Map([[ANN, { name: ANN, password: EMPTY_BYTES, roles: [], noPassword: false }]]),
  roles: new Map(),
};
const PUT: RequestOp = {
  kind: 'put',
  key: utf8ToByteString('k'),
  value: EMPTY_BYTES,
  lease: 0n,
  prevKv: false,
  ignoreValue: false,
  ignoreLease: false,
};
const txn = (op: RequestOp): TxnRequest => ({
  kind: 'txn',
  compare: [],
  success: [op],
  failure: [],
});
/** 3.5.28 and later refuse it. */
const NESTED = txn(txn(PUT));
/** The put keeps the value of a key that is gone by then: releases that let ann do it crash. */
const PILL = txn({
  kind: 'txn',
  compare: [],
  success: [
    { kind: 'delete-range', key: PUT.key, rangeEnd: utf8ToByteString('\0'), prevKv: false },
    { ...PUT, ignoreValue: true },
  ],
  failure: [],
});

let dir: string;
let versions: SourceVersions;
/** Answers the questions where the source stands, in their order. */
let answers: ((index: number) => void)[];
let doubts: string[];

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-source-versions-'));
  answers = [];
  doubts = [];
  versions = newVersions();
});

afterEach(async () => {
  await versions.idle();
  rmSync(dir, { recursive: true, force: true });
});

function newVersions(): SourceVersions {
  const logger = createLogger({ level: 'fatal', format: 'json' });
  return new SourceVersions(contextOf(loadConfig({ dataDir: dir }, {}), logger), {
    voters: () => 3,
    sourceIndex: () => new Promise(resolve => answers.push(resolve)),
    onRefused: () => undefined,
    onDoubt: ({ message }) => doubts.push(message),
  });
}

/** What ann's request did as the entry at `index`. */
function outcomeAt(index: number, request: TxnRequest, clusterVersion = '3.5.0'): string {
  return appliedAt(index, request, clusterVersion).outcome.kind;
}

/** Whether it is taken to have put something, ambiguous or not. */
function hasPut(index: number, clusterVersion = '3.5.0'): boolean {
  return appliedAt(index, NESTED, clusterVersion).changes.some(({ kind }) => kind === 'put');
}

function appliedAt(index: number, request: TxnRequest, clusterVersion: string): Applied {
  const state = new MemoryState();
  const profile = versions.profileAt(index, clusterVersion);
  const header = { id: 1n, username: ANN, authRevision: 1 };
  const apply = (what: TxnRequest): Applied =>
    applyPayload({ kind: 'v3', header, request: what }, state, profile);
  state.advance(apply(txn(PUT)).changes);
  state.advance([{ kind: 'auth', auth: AUTH, mutation: { kind: 'enable' } }]);
  return apply(request);
}

async function stoodAt(question: number, index: number): Promise<void> {
  answers[question]?.(index);
  await new Promise(setImmediate);
}

test('an entry from before the members ran what they do is ambiguous where a patch of its line took it otherwise', async () => {
  versions.learned(['3.5.30']);
  expect(outcomeAt(11, NESTED)).toBe('ambiguous');
  await stoodAt(0, 10);
  expect(outcomeAt(10, NESTED)).toBe('ambiguous');
  expect(outcomeAt(10, txn(PUT))).toBe('refused');
  expect(outcomeAt(11, NESTED)).toBe('refused');
  // The next poll brings nothing new.
  versions.learned(['3.5.30', '3.5.30']);
  expect(outcomeAt(11, NESTED)).toBe('refused');
});

test('entries that wait here while the source is upgraded are as old', async () => {
  versions.learned(['3.5.30']);
  versions.learned(['3.7.1']);
  await stoodAt(1, 20);
  await stoodAt(0, 10);
  expect(outcomeAt(20, NESTED)).toBe('ambiguous');
  expect(outcomeAt(21, NESTED)).toBe('refused');
  // Members of 3.7 have refused it from the first patch on.
  expect(outcomeAt(20, NESTED, '3.7.0')).toBe('refused');
});

test('an entry from before an upgrade is taken as the members of then took it, also after a restart', async () => {
  versions.learned(['3.5.27']);
  await stoodAt(0, 10);
  expect(hasPut(11)).toBe(true);
  versions.learned(['3.5.30']);
  await stoodAt(1, 20);
  expect([hasPut(20), hasPut(21)]).toEqual([true, false]);
  await versions.idle();

  const { eras, known } = versions;
  versions = newVersions();
  expect(await versions.recall()).toEqual(['3.5.30']);
  versions.learned(['3.5.33']);
  await stoodAt(2, 30);
  expect([hasPut(20), hasPut(21), hasPut(31)]).toEqual([true, false, false]);

  // A standby is told by the writer, first while that still asks.
  versions = newVersions();
  versions.learned([], [{ versions: ['3.5.27'] }]);
  versions.learned(known, [{ versions: ['3.5.27'] }]);
  expect([hasPut(20), hasPut(21)]).toEqual([true, true]);
  versions.learned(known, eras);
  expect([hasPut(20), hasPut(21)]).toEqual([true, false]);
});

test('a cluster is of no newer line than its members: what was known of before the upgrade is too old then', async () => {
  versions.learned(['3.5.27']);
  await stoodAt(0, 10);
  versions.learned(['3.6.14']);
  await stoodAt(1, 20);
  expect([hasPut(20, '3.5.0'), hasPut(20, '3.6.0')]).toEqual([true, false]);
});

test('each step of an upgrade that changes what is taken has its time', async () => {
  versions.learned(['3.5.27', '3.5.27', '3.5.30']);
  await stoodAt(0, 10);
  versions.learned(['3.5.27', '3.5.30', '3.5.30']);
  await stoodAt(1, 20);
  versions.learned(['3.5.30', '3.5.30', '3.5.30']);
  await stoodAt(2, 30);
  expect([hasPut(20), hasPut(21), hasPut(31)]).toEqual([true, false, false]);
});

test('an entry that crashed the members of then is taken as those do that go on after an upgrade', async () => {
  versions.learned(['3.5.27']);
  await stoodAt(0, 10);
  expect(() => outcomeAt(11, PILL)).toThrow('ignore_value');
  versions.learned(['3.5.30']);
  await stoodAt(1, 20);
  expect(appliedAt(11, PILL, '3.5.0').changes).toEqual([]);
});

test('members that 3.6 would not start from beside our seat are told of while we run, once as long as they stay', () => {
  versions.learned(['3.5.30', '3.5.30', '3.5.30']);
  expect(doubts).toEqual([]);
  // One is put back to an older release.
  for (let polls = 0; polls < 3; polls += 1) versions.learned(['3.5.30', '3.5.30', '3.5.16']);
  expect(doubts).toEqual([
    expect.stringMatching(/^a member runs 3\.5\.16: before it goes to 3\.6/),
  ]);
  versions.learned(['3.5.30', '3.6.14', '3.6.14']);
  expect(doubts).toHaveLength(1);
});
