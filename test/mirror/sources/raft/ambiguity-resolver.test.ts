import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Metadata } from '@grpc/grpc-js';
import { afterEach, expect, test } from 'vitest';
import { applyEntry } from '../../../../src/apply/apply-entry.ts';
import { sourceProfile } from '../../../../src/apply/semantics.ts';
import { createLogger } from '../../../../src/base/logger.ts';
import { utf8ToByteString } from '../../../../src/base/model/bytes.ts';
import type { Applied, Change } from '../../../../src/base/model/changes.ts';
import type { RangeRequest } from '../../../../src/etcd/client/etcd-client.ts';
import { fromGrpcError } from '../../../../src/etcd/client/grpc-errors.ts';
import { toLong } from '../../../../src/etcd/client/int64.ts';
import { etcdserverpb as pb } from '../../../../src/etcd/wire/generated/rpc.js';
import type { Entry } from '../../../../src/etcd/wire/types.ts';
import { AmbiguityResolver } from '../../../../src/mirror/sources/raft/entries/ambiguity-resolver.ts';
import { ReferenceMember } from '../../../../src/mirror/sources/raft/entries/reference-member.ts';
import { ChosenReadings } from '../../../../src/storage/data-dir/chosen-readings.ts';
import { DataDir } from '../../../../src/storage/data-dir/data-dir.ts';
import { MemoryState } from '../../../apply/memory-state.ts';
import { ambiguousPut } from '../../../kit/ambiguous.ts';

const dirs: string[] = [];

afterEach(() => {
  for (const dir of dirs.splice(0)) rmSync(dir, { recursive: true, force: true });
});

function folder(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-settler-'));
  dirs.push(dir);
  return dir;
}

const ENTRY: Entry = { type: 0, term: 3, index: 17, data: new Uint8Array(0) };
const made: Change = { kind: 'revision', revision: 9 };
const AMBIGUOUS: Applied = {
  outcome: { kind: 'ambiguous', readings: ['other'], taken: 'first' },
  changes: [],
  alternatives: [
    { reading: 'first', applied: { outcome: { kind: 'none' }, changes: [] } },
    { reading: 'other', applied: { outcome: { kind: 'applied' }, changes: [made] } },
  ],
};
const logger = createLogger({ level: 'silent', format: 'json' });

test('reuses stored outcomes after a restart, without a reference member and whatever version the members run', async () => {
  const dir = folder();
  const stored = await ChosenReadings.open(new DataDir(dir).chosenReadings);
  await stored.add({ index: 17, term: 1, reading: '3.6.14 as the proposer' }, 10);
  await stored.add({ index: 18, term: 1, reading: '3.6.14 as a follower' }, 10);
  const settled = await ChosenReadings.open(new DataDir(dir).chosenReadings);
  const resolver = new AmbiguityResolver({ reference: undefined, settled, logger });
  for (const version of ['3.5.30', '3.6.14', '3.7.1']) {
    const profile = sourceProfile([version], 3, 2);
    const outcomes = [17, 18].map(index => {
      const entry = ambiguousPut(utf8ToByteString('a'), index);
      return applyEntry(entry, new MemoryState(), resolver.profileOf(entry, profile)).outcome.kind;
    });
    expect(outcomes).toEqual(['refused', 'applied']);
    // An entry with the same index but another term is a different entry.
    expect(resolver.profileOf(ENTRY, profile)).toBe(profile);
  }
  expect(statSync(join(dir, 'settled-readings.json')).mode & 0o077).toBe(0);
});

test('keeps the last 1,000 confirmed outcomes and records up to which index it discarded the rest', async () => {
  const dir = folder();
  const stored = await ChosenReadings.open(new DataDir(dir).chosenReadings);
  const readings = Array.from({ length: 1_002 }, (_, i) => ({
    index: i + 1,
    term: 3,
    reading: 'other',
  }));
  await stored.replace({ forgotten: 0, readings });
  await stored.add({ index: 2_000, term: 3, reading: 'other' }, 1_001);
  const { entries } = await ChosenReadings.open(new DataDir(dir).chosenReadings);
  expect(entries).toEqual(stored.entries);
  expect(entries.forgotten).toBe(1);
  expect(entries.readings.map(({ index }) => index).slice(0, 2)).toEqual([2, 3]);
  expect(entries.readings).toHaveLength(1_002);
});

test('does not ask again about an entry that the reference member could not resolve', async () => {
  const settled = await ChosenReadings.open(new DataDir(folder()).chosenReadings);
  const status = async () => Promise.reject(new Error('away'));
  const reference = new ReferenceMember({ status, range: status });
  const resolver = new AmbiguityResolver({ reference, settled, logger });
  expect(await resolver.resolve(ENTRY, AMBIGUOUS, new MemoryState(), 10)).toBe(AMBIGUOUS);
  expect(settled.get(17, 3)).toBe('first');
});

test('still asks the reference member about the next entry after one was compacted', async () => {
  const settled = await ChosenReadings.open(new DataDir(folder()).chosenReadings);
  const range = async ({ revision }: RangeRequest) => {
    // No key at the previous revision, or at the one a put would have created: the member rejected
    // the second entry.
    if (Number(revision) > 10) return new pb.RangeResponse();
    const details = 'etcdserver: mvcc: required revision has been compacted';
    const error = Object.assign(new Error(details), {
      code: 11,
      details,
      metadata: new Metadata(),
    });
    throw fromGrpcError(error, 'Range', 'http://reference:2379', 'source');
  };
  const reference = new ReferenceMember({
    status: async () => new pb.StatusResponse({ raftAppliedIndex: toLong(99n) }),
    range,
  });
  const resolver = new AmbiguityResolver({ reference, settled, logger });
  const outcomes: string[] = [];
  for (const revision of [5, 20]) {
    const state = new MemoryState();
    state.advance([{ kind: 'revision', revision }]);
    const entry = ambiguousPut(utf8ToByteString('a'), revision);
    const applied = applyEntry(entry, state, sourceProfile(['3.6.14'], 3, 2));
    outcomes.push((await resolver.resolve(entry, applied, state, 1)).outcome.kind);
  }
  expect(outcomes).toEqual(['ambiguous', 'refused']);
});

test('fails to start on a malformed file', async () => {
  const dir = folder();
  writeFileSync(join(dir, 'settled-readings.json'), 'nonsense');
  await expect(ChosenReadings.open(new DataDir(dir).chosenReadings)).rejects.toMatchObject({
    code: 'DATA_DIR',
  });
});

test('keeps the default outcome and reports the entry when there is no reference member', async () => {
  const lines: string[] = [];
  const resolver = new AmbiguityResolver({
    reference: undefined,
    settled: await ChosenReadings.open(new DataDir(folder()).chosenReadings),
    logger: createLogger({
      level: 'warn',
      format: 'json',
      destination: { write: line => void lines.push(line) },
    }),
  });
  expect(await resolver.resolve(ENTRY, AMBIGUOUS, new MemoryState(), 10)).toBe(AMBIGUOUS);
  expect(lines.join('')).toContain('ENTRY_AMBIGUOUS');
  expect(lines.join('')).toContain('3/17 empty');
});

/** Deletes `a` unless the member proposed it. */
function ambiguousDelete(): { state: MemoryState; applied: Applied } {
  const key = utf8ToByteString('a');
  const state = new MemoryState();
  const record = { createRevision: 2, modRevision: 2, version: 1, lease: 0n, value: Buffer.of() };
  state.advance([{ kind: 'put', key, record, previousLease: 0n }]);
  const deleting: Applied = {
    outcome: { kind: 'applied' },
    changes: [{ kind: 'delete', key, previousLease: 0n }, made],
  };
  const alternatives = [
    { reading: 'first', applied: deleting },
    { reading: 'other', applied: { outcome: { kind: 'refused', reason: 'no' }, changes: [] } },
  ] as const;
  return { state, applied: { ...AMBIGUOUS, changes: deleting.changes, alternatives } };
}

test.each([
  ['deletes what the primary no longer has', async () => false, 'first', undefined],
  ['keeps what the primary still has', async () => true, 'other', undefined],
  [
    'keeps everything, and says so, if the primary does not answer',
    () => Promise.reject(new Error('away')),
    'other',
    expect.stringContaining('entry 17 may have deleted data'),
  ],
])('for an ambiguous delete, %s', async (_, stillHas, reading, doubt) => {
  const settled = await ChosenReadings.open(new DataDir(folder()).chosenReadings);
  const doubted: number[] = [];
  const options = { reference: undefined, stillHas, settled, logger };
  const resolver = new AmbiguityResolver({ ...options, onDoubt: index => doubted.push(index) });
  const { state, applied } = ambiguousDelete();
  const chosen = await resolver.resolve(ENTRY, applied, state, 10);
  expect(chosen.changes).toEqual(reading === 'first' ? applied.changes : []);
  expect(chosen.outcome).toMatchObject({ kind: 'ambiguous', taken: reading });
  expect([chosen.doubt, doubted]).toEqual([doubt, doubt ? [17] : []]);
  expect(settled.get(17, 3)).toBe(reading);
});
