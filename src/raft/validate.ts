import type { ConfState, Message } from '../etcd/wire/types.ts';
import { EntryType } from '../etcd/wire/types.ts';

/**
 * Exclusive upper bound for terms and indexes. Larger values do not fit in the log's records, and
 * no cluster lives long enough to reach them.
 */
const POSITION_LIMIT = 2 ** 48;

/**
 * Returns the reason why no real member could have sent this message, or undefined if it is valid.
 * Must run before the message changes any state.
 */
export function validateMessage(received: Message): string | undefined {
  const { term, index, commit, entries, snapshot } = received;
  const positions = [term, index, commit, snapshot?.index ?? 0, snapshot?.term ?? 0];
  const tooLarge = positions.find(position => position >= POSITION_LIMIT);
  if (tooLarge !== undefined) return `term or index ${tooLarge} is out of range`;
  const invalid = entries.find(
    entry => !ENTRY_TYPES.has(entry.type) || entry.index >= POSITION_LIMIT,
  );
  return invalid === undefined
    ? undefined
    : `entry ${invalid.index} of type ${invalid.type} is invalid`;
}

const ENTRY_TYPES: ReadonlySet<number> = new Set(Object.values(EntryType));

/** Returns the reason why no leader could have sent this append, or undefined if it is valid. */
export function validateAppend({ index, logTerm, term, entries }: Message): string | undefined {
  let last = index;
  let lastTerm = logTerm;
  for (const entry of entries) {
    if (entry.index !== last + 1) return `entry ${entry.index} after ${last}`;
    if (entry.term < lastTerm) return `term ${entry.term} after ${lastTerm}`;
    if (entry.term > term) return `entry of term ${entry.term} in a message of term ${term}`;
    last = entry.index;
    lastTerm = entry.term;
  }
  return undefined;
}

/**
 * True if the configuration includes `id`. A snapshot that does not is from another time or another
 * cluster (raft.go restore).
 */
export function includesMember(
  { voters, learners, votersOutgoing, learnersNext }: ConfState,
  id: bigint,
): boolean {
  return [voters, learners, votersOutgoing, learnersNext].some(ids => ids.includes(id));
}
