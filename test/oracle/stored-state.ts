import { applyEntry } from '../../src/apply/apply-entry.ts';
import { applyInTurns } from '../../src/apply/apply-in-turns.ts';
import { sameChanges } from '../../src/apply/readings.ts';
import type { SourceProfile } from '../../src/apply/types.ts';
import { describeEntry } from '../../src/etcd/wire/describe.ts';
import type { Entry } from '../../src/etcd/wire/types.ts';
import { State } from '../../src/storage/state/state.ts';
import { MemoryState } from '../apply/memory-state.ts';
import type { Dice } from './dice.ts';

/**
 * The share of entries after which the state is confirmed. It is low enough for a flood of
 * thousands of keys to fall between two confirmations.
 */
const CONFIRMED = 0.05;

/**
 * The models use plain maps, whereas etcd-syncer uses a store with an overlay of unconfirmed
 * changes. Applies the log to both, and returns the first entry whose effects differ.
 */
export async function compareStates(
  entries: readonly Entry[],
  profile: SourceProfile,
  dir: string,
  dice: Dice,
): Promise<string[]> {
  const stored = await State.open(dir, 1n);
  const plain = new MemoryState();
  try {
    for (const entry of entries) {
      const { changes } = await applyInTurns(entry, stored, profile);
      const expected = applyEntry(entry, plain, profile);
      if (!sameChanges(changes, expected.changes)) {
        return [`the stored state differs from the in-memory state: ${describeEntry(entry)}`];
      }
      stored.advance({ index: entry.index, term: entry.term }, changes);
      plain.advance(changes);
      if (dice.chance(CONFIRMED)) await stored.confirm(entry.index, 0);
    }
    return [];
  } finally {
    await stored.close();
  }
}
