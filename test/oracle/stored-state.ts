import { applyEntry } from '../../src/apply/apply-entry.ts';
import { sameChanges } from '../../src/apply/readings.ts';
import type { SourceProfile } from '../../src/apply/types.ts';
import { describeEntry } from '../../src/etcd/wire/describe.ts';
import type { Entry } from '../../src/etcd/wire/types.ts';
import { applyInTurns } from '../../src/sources/raft/entries/raft-entries.ts';
import { State } from '../../src/storage/state/state.ts';
import { MemoryState } from '../apply/memory-state.ts';
import type { Dice } from './dice.ts';

/** Of the entries; between two of them thousands of keys come in a flood. */
const CONFIRMED = 0.05;

/**
 * The models hold plain maps, the program a store with what is not confirmed above it: a log must do the same to both.
 * Returns the first entry that does not.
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
        return [`the stored state is not the plain one: ${describeEntry(entry)}`];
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
