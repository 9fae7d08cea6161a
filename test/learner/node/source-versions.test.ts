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
import { SourceVersions } from '../../../src/learner/node/source-versions.ts';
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
/**
 * The put keeps the value of a key that was just deleted. This crashes the etcd versions that allow
 * ann's request.
 */
const POISON_PILL = txn({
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
/** Resolvers for the source index requests, in request order. */
let answers: ((index: number) => void)[];
let warnings: string[];

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-source-versions-'));
  answers = [];
  warnings = [];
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
    onUnsupported: () => undefined,
    onWarning: ({ message }) => warnings.push(message),
  });
}

/** The outcome of ann's request as the entry at `index`. */
function outcomeAt(index: number, request: TxnRequest, clusterVersion = '3.5.0'): string {
  return appliedAt(index, request, clusterVersion).outcome.kind;
}

/** Whether the nested transaction is applied as a put, ambiguous or not. */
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

async function reportSourceIndex(requestNumber: number, index: number): Promise<void> {
  answers[requestNumber]?.(index);
  await new Promise(setImmediate);
}

test('an entry older than the known versions is ambiguous if patch releases of its minor version disagree on it', async () => {
  versions.update(['3.5.30']);
  expect(outcomeAt(11, NESTED)).toBe('ambiguous');
  await reportSourceIndex(0, 10);
  expect(outcomeAt(10, NESTED)).toBe('ambiguous');
  expect(outcomeAt(10, txn(PUT))).toBe('refused');
  expect(outcomeAt(11, NESTED)).toBe('refused');
  // The next poll reports no change.
  versions.update(['3.5.30', '3.5.30']);
  expect(outcomeAt(11, NESTED)).toBe('refused');
});

test('treats entries that were still unapplied during an upgrade as older than the new version', async () => {
  versions.update(['3.5.30']);
  versions.update(['3.7.1']);
  await reportSourceIndex(1, 20);
  await reportSourceIndex(0, 10);
  expect(outcomeAt(20, NESTED)).toBe('ambiguous');
  expect(outcomeAt(21, NESTED)).toBe('refused');
  // Every 3.7 release rejects it.
  expect(outcomeAt(20, NESTED, '3.7.0')).toBe('refused');
});

test('applies an entry from before an upgrade as the old version did, even after a restart', async () => {
  versions.update(['3.5.27']);
  await reportSourceIndex(0, 10);
  expect(hasPut(11)).toBe(true);
  versions.update(['3.5.30']);
  await reportSourceIndex(1, 20);
  expect([hasPut(20), hasPut(21)]).toEqual([true, false]);
  await versions.idle();

  const { eras, known } = versions;
  versions = newVersions();
  expect(await versions.load()).toEqual(['3.5.30']);
  versions.update(['3.5.33']);
  await reportSourceIndex(2, 30);
  expect([hasPut(20), hasPut(21), hasPut(31)]).toEqual([true, false, false]);

  // A passive instance gets the versions from the active one, at first before their start index is
  // known.
  versions = newVersions();
  versions.update([], [{ versions: ['3.5.27'] }]);
  versions.update(known, [{ versions: ['3.5.27'] }]);
  expect([hasPut(20), hasPut(21)]).toEqual([true, true]);
  versions.update(known, eras);
  expect([hasPut(20), hasPut(21)]).toEqual([true, false]);
});

test('ignores recorded member versions that are older than the cluster version', async () => {
  versions.update(['3.5.27']);
  await reportSourceIndex(0, 10);
  versions.update(['3.6.14']);
  await reportSourceIndex(1, 20);
  expect([hasPut(20, '3.5.0'), hasPut(20, '3.6.0')]).toEqual([true, false]);
});

test('records a separate index range for each upgrade step that changes the outcome', async () => {
  versions.update(['3.5.27', '3.5.27', '3.5.30']);
  await reportSourceIndex(0, 10);
  versions.update(['3.5.27', '3.5.30', '3.5.30']);
  await reportSourceIndex(1, 20);
  versions.update(['3.5.30', '3.5.30', '3.5.30']);
  await reportSourceIndex(2, 30);
  expect([hasPut(20), hasPut(21), hasPut(31)]).toEqual([true, false, false]);
});

test('applies an entry that crashed the old version as the upgraded members do', async () => {
  versions.update(['3.5.27']);
  await reportSourceIndex(0, 10);
  expect(() => outcomeAt(11, POISON_PILL)).toThrow('ignore_value');
  versions.update(['3.5.30']);
  await reportSourceIndex(1, 20);
  expect(appliedAt(11, POISON_PILL, '3.5.0').changes).toEqual([]);
});

test('warns once at runtime about members that could not be upgraded to 3.6 with the learner present', () => {
  versions.update(['3.5.30', '3.5.30', '3.5.30']);
  expect(warnings).toEqual([]);
  // One member is downgraded.
  for (let polls = 0; polls < 3; polls += 1) versions.update(['3.5.30', '3.5.30', '3.5.16']);
  expect(warnings).toEqual([
    expect.stringMatching(/^a member runs 3\.5\.16: before upgrading to 3\.6/),
  ]);
  versions.update(['3.5.30', '3.6.14', '3.6.14']);
  expect(warnings).toHaveLength(1);
});
