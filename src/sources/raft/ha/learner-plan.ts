import { SyncerError } from '../../../base/errors/errors.ts';
import type { Member } from '../../../base/model/changes.ts';
import type { SeatRecord } from '../../../mirror/ha/learner-record.ts';
import { hasUrl } from '../source-members.ts';

/** The facts from which a replica that begins to lead chooses its seat. */
export interface SeatFacts {
  readonly record: SeatRecord | undefined;
  /** All members of the source. */
  readonly members: readonly Member[];
  readonly replicaId: string;
  /** Our own peer URLs. */
  readonly peerUrls: readonly string[];
  /** True when our log holds this entry. */
  readonly holds: (index: number, term: number) => boolean;
  /** The seat on which the source's leader counts on entries that our log lacks. */
  readonly lostSeat: bigint | undefined;
}

interface SeatPlan {
  /** The seat to go on with; undefined = a new one. */
  readonly keep: bigint | undefined;
  /** Learners that were seats of our replicas. */
  readonly remove: readonly bigint[];
  /** A seat that was promoted and has removed itself: after that only an operator may add another. */
  readonly promoted: bigint | undefined;
  /** Delay before a new seat is added, in milliseconds: fruitless seats must not come and go all the time. */
  readonly delayMs: number;
}

const FIRST_DELAY_MS = 1_000;
const MAX_DELAY_MS = 60_000;

/**
 * Which seat of the source a new leader takes. A seat is resumed only by whoever holds all that was
 * acknowledged on it: a leader of 3.6 and later never sends that again. Members are removed only when they
 * are learners with a peer URL of our replicas and no other.
 *
 * Errors: those of refuseServer; SEAT_PROMOTED when a seat of another replica is a voter: removing it is for people to decide.
 */
export function planSeat(facts: SeatFacts): SeatPlan {
  const { record, members, peerUrls } = facts;
  const known = [...(record?.peerUrls ?? []), ...peerUrls];
  const ours = members.filter(
    member => member.peerUrls.length > 0 && member.peerUrls.every(url => hasUrl(known, url)),
  );
  for (const member of ours) refuseServer(member);
  const keep = ours.find(
    member => member.peerUrls.every(url => hasUrl(peerUrls, url)) && mayGoOn(member.id, facts),
  );
  const others = ours.filter(member => member.id !== keep?.id);
  const voter = others.find(member => !member.isLearner);
  if (voter !== undefined) {
    const id = voter.id.toString(16);
    const command = `etcdctl member remove ${id}`;
    // A source of one member commits nothing without its second voter, the removal included.
    const start = `start the replica at ${voter.peerUrls.join(', ')} again with its data directory`;
    const text = `the seat ${id} of another replica was promoted, and nobody votes for it: ${start}; or, if the source has a leader, run: ${command}`;
    throw new SyncerError('SEAT_PROMOTED', text, { command });
  }
  const fruitless = keep === undefined ? (record?.fruitless ?? 0) : 0;
  const delayMs =
    fruitless === 0 ? 0 : Math.min(MAX_DELAY_MS, FIRST_DELAY_MS * 2 ** (fruitless - 1));
  // If a learner of ours exists, an operator has added it on purpose after the promoted one.
  const promoted = ours.length === 0 ? record?.promoted : undefined;
  return { keep: keep?.id, remove: others.map(({ id }) => id), promoted, delayMs };
}

/** True when our log holds all that was ever acknowledged on the seat. */
function mayGoOn(memberId: bigint, facts: SeatFacts): boolean {
  const { record, replicaId, holds, lostSeat } = facts;
  if (memberId === lostSeat) return false;
  // No replica has recorded using this seat: it was added by hand for us, or dates from running a single replica.
  if (record === undefined || record.memberId !== memberId) return true;
  if (record.replicaId === replicaId) return true;
  return record.handOver !== undefined && holds(record.handOver.index, record.handOver.term);
}

/**
 * Refuses a member with client URLs: it is an etcd server, since our seats never have any. Taking it for a seat would
 * mean speaking in its name, and having it removed as a promoted seat. Errors: CONFIG_INVALID.
 */
export function refuseServer({ id, peerUrls, clientUrls }: Member): void {
  if (clientUrls.length === 0) return;
  throw new SyncerError(
    'CONFIG_INVALID',
    `${peerUrls.join(', ')} is member ${id.toString(16)}, an etcd server: name an address of this host's own with --initial-advertise-peer-urls`,
  );
}
