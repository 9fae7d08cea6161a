import { describe, expect, test } from 'vitest';
import { applyEntry } from '../../../src/apply/apply-entry.ts';
import { sourceProfile } from '../../../src/apply/semantics.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { describeEntry } from '../../../src/etcd/wire/describe.ts';
import { type Entry, MessageType } from '../../../src/etcd/wire/types.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { type Capture, isStream, loadCaptures, parseStream } from './captures.ts';

/**
 * Reconstructs the log from a capture, taking the entry with the highest term at each index.
 * Asserts that it starts at 1 and has no gaps.
 */
function logOf({ files, learnerId }: Capture): Entry[] {
  const byIndex = new Map<number, Entry>();
  for (const item of files
    .filter(isStream)
    .flatMap(file => parseStream(file, learnerId, [file.bytes]))) {
    if (item === 'link-heartbeat' || item.type !== MessageType.App) continue;
    for (const entry of item.entries) {
      if (entry.term >= (byIndex.get(entry.index)?.term ?? 0)) byIndex.set(entry.index, entry);
    }
  }
  const log = [...byIndex.values()].sort((a, b) => a.index - b.index);
  expect(log.map(({ index }) => index)).toEqual(log.map((_, i) => i + 1));
  return log;
}

/** The keys that test/etcd/wire/capture-load.ts leaves, derived from its puts and deletes. */
const KEYS = [
  '\x00\xff\x80\x0a version=1 4 bytes',
  'a version=3 0 bytes',
  'b/alice version=1 4 bytes',
  'leased version=2 1 bytes leased',
  'm version=1 5 bytes',
  'n version=1 5 bytes',
  'nn version=1 9 bytes',
  'root/key version=1 3 bytes',
  't version=2 1 bytes',
];

/**
 * Applies the captured log, and returns the final state and the entries that were refused or
 * ambiguous.
 */
function applyCapture(capture: Capture): { state: MemoryState; refused: string[] } {
  const state = new MemoryState();
  // The minimum lease TTL is 8 s: 1.5 times the election timeout of the captured members
  // (lease.MinLeaseTTL).
  const profile = sourceProfile([capture.version], 3, 8);
  const refused: string[] = [];
  for (const entry of logOf(capture)) {
    const { outcome, changes } = applyEntry(entry, state, profile);
    state.advance(changes);
    if (outcome.kind === 'refused' || outcome.kind === 'ambiguous')
      refused.push(`${describeEntry(entry)}: ${JSON.stringify(outcome)}`);
  }
  return { state, refused };
}

describe.each(loadCaptures())('applying the captured log of $line', capture => {
  test('produces the keys that the workload left on the members', () => {
    const { state, refused } = applyCapture(capture);
    const keys = [...state.scanKeys('' as ByteString, undefined)].map(
      ([key, { version, lease, value }]) =>
        `${key} version=${version} ${value.length} bytes${lease === 0n ? '' : ' leased'}`,
    );
    expect(keys.filter(key => !key.startsWith('burst/'))).toEqual(KEYS);
    expect(keys.filter(key => key.startsWith('burst/'))).toHaveLength(60);
    expect(refused).toEqual([]);
  });

  test('leaves the lease with the remaining TTL from its checkpoint', () => {
    const { state } = applyCapture(capture);
    expect(state.leases().map(([, { ttl, remainingTtl }]) => [ttl, remainingTtl])).toEqual([
      [7_200, 6_900],
    ]);
  });

  test('leaves auth disabled, with only the root user and role', () => {
    const { enabled, users, roles } = applyCapture(capture).state.auth;
    expect(enabled).toBe(false);
    expect([...users.keys()]).toEqual(['root']);
    expect([...roles.keys()]).toEqual(['root']);
  });

  test('produces the final membership, with the learner promoted', () => {
    const { state } = applyCapture(capture);
    const members = [...state.membership.members.values()];
    expect(new Set(members.map(({ id }) => capture.names.get(id)))).toEqual(
      new Set(capture.names.values()),
    );
    expect(members.filter(({ isLearner }) => isLearner)).toEqual([]);
    expect(state.membership.removed.size).toBe(1);
    expect(state.membership.clusterVersion.startsWith(capture.line)).toBe(true);
  });
});
