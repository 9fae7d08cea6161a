import { describe, expect, test } from 'vitest';
import { evaluateReadings } from '../../src/apply/readings.ts';
import {
  findMatchingReading,
  keysToCompare,
  matchesPriorState,
} from '../../src/apply/resolve-ambiguity.ts';
import { sourceProfile } from '../../src/apply/semantics.ts';
import type { Semantics } from '../../src/apply/types.ts';
import { type ByteString, utf8ToByteString } from '../../src/base/model/bytes.ts';
import type { Applied, Change, KeyRecord } from '../../src/base/model/changes.ts';
import { MemoryState } from './memory-state.ts';

const [K, L] = ['k', 'l'].map(utf8ToByteString) as [ByteString, ByteString];

const record = (modRevision: number, value: string, version = 1): KeyRecord => ({
  createRevision: 3,
  modRevision,
  version,
  lease: 0n,
  value: Buffer.from(value),
});
const put = (key: ByteString, keyRecord: KeyRecord): Change => ({
  kind: 'put',
  key,
  record: keyRecord,
  previousLease: 0n,
});

/** The state before the entry: revision 5, with key l. */
function stateBefore(): MemoryState {
  const state = new MemoryState();
  state.advance([put(L, record(5, 'old'))]);
  state.revision = 5;
  return state;
}

/** An entry for which a follower puts k and deletes l. By default the proposer does nothing. */
function ambiguous(proposer: readonly Change[] = []): Applied {
  const changes: Change[] = [
    put(K, record(6, 'new')),
    { kind: 'delete', key: L, previousLease: 0n },
  ];
  const outcome = { kind: 'ambiguous', readings: ['proposer'], taken: 'follower' } as const;
  return {
    outcome,
    changes,
    alternatives: [
      { reading: 'follower', applied: { outcome: { kind: 'applied' }, changes } },
      { reading: 'proposer', applied: { outcome: { kind: 'none' }, changes: proposer } },
    ],
  };
}

describe('resolving an ambiguous entry from a reference member', () => {
  test('compares the keys that any reading writes', () => {
    expect(keysToCompare(ambiguous())).toEqual([K, L]);
    expect(keysToCompare({ outcome: { kind: 'none' }, changes: [] })).toEqual([]);
  });

  test('concludes that the entry wrote if the reference member has exactly the predicted keys', () => {
    const observed = new Map([
      [K, record(6, 'new')],
      [L, undefined],
    ]);
    expect(findMatchingReading(ambiguous(), observed, stateBefore())?.reading).toBe('follower');
  });

  test('concludes that the entry wrote nothing if the revision does not exist or belongs to a later entry', () => {
    expect(findMatchingReading(ambiguous(), 'future', stateBefore())?.reading).toBe('proposer');
    const later = new Map([
      [K, record(6, 'of a later entry')],
      [L, record(5, 'old')],
    ]);
    expect(findMatchingReading(ambiguous(), later, stateBefore())?.reading).toBe('proposer');
    // A later entry made the same put, but deleted nothing.
    const same = new Map([
      [K, record(6, 'new')],
      [L, record(5, 'old')],
    ]);
    expect(findMatchingReading(ambiguous(), same, stateBefore())?.reading).toBe('proposer');
  });

  test('finds a reading when several readings have the same changes', () => {
    const { readings } = sourceProfile(['3.5.30', '3.5.30', '3.5.16'], 3, 2);
    const nothing: Applied = { outcome: { kind: 'none' }, changes: [] };
    const byRanges = ({ stripTopLevelRanges }: Semantics): Applied =>
      stripTopLevelRanges ? { ...ambiguous(), outcome: { kind: 'applied' } } : nothing;
    const switches = ['stripTopLevelRanges', 'nestedTxnAuth'] as const;
    const applied = evaluateReadings(readings, switches, byRanges);
    expect(applied.outcome).toMatchObject({
      readings: ['3.5.30 as the proposer', '3.5.16 as the proposer'],
    });
    const found = findMatchingReading(applied, 'future', stateBefore());
    expect(found?.reading).toBe('3.5.30 as the proposer');
  });

  test('chooses no reading if two match', () => {
    const lease: Change = { kind: 'lease-revoke', id: 7n };
    const both = ambiguous([...ambiguous().changes, lease]);
    const observed = new Map([
      [K, record(6, 'new')],
      [L, undefined],
    ]);
    expect(findMatchingReading(both, observed, stateBefore())).toBeUndefined();
  });

  test('detects a member whose keys already differed before the entry', () => {
    expect(matchesPriorState(new Map([[L, record(5, 'old')]]), stateBefore())).toBe(true);
    expect(matchesPriorState(new Map([[L, record(4, 'old')]]), stateBefore())).toBe(false);
    expect(matchesPriorState(new Map([[K, record(4, 'x')]]), stateBefore())).toBe(false);
    expect(matchesPriorState('future', stateBefore())).toBe(false);
  });
});
