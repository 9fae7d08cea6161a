/** Bytes under way to a member at most. */
const WINDOW_BYTES = 16 * 1024 * 1024;

/**
 * The state of our dialogue with a member:
 *
 *   away        it has no streams to us
 *   greeting    it has streams, and has not answered on them yet: messages may be from before its restart
 *   probing     it is asked whether its log has one of our entries
 *   following   it has all entries before `next`, or they are on their way
 *   behind      it needs a database
 *   installing  its database is on its way
 */
export type ProgressState = 'away' | 'greeting' | 'probing' | 'following' | 'behind' | 'installing';

/** One real member of the standby, as the leader knows it. All of it holds for one session: a disk may be lost between two. */
export class Progress {
  readonly id: bigint;
  state: ProgressState = 'away';
  /** Grows with each connection, and with each database. */
  session = 0;
  /** The last place up to which the member's log was proven to match ours. */
  match = 0;
  /** The next entry to send. */
  next = 0;
  /** The entry before an empty append that waits for an answer. */
  probe = 0;
  probedMs = Number.NEGATIVE_INFINITY;
  /** The commit index that the member has reported, whether its entries are ours or not. */
  committed = 0;
  /** The last index of the member's log, after which a new log can begin. */
  end: number | undefined;
  #underWay: { readonly last: number; readonly bytes: number }[] = [];
  #underWayBytes = 0;

  constructor(id: bigint) {
    this.id = id;
  }

  get hasRoom(): boolean {
    return this.#underWayBytes < WINDOW_BYTES;
  }

  /** Forgets all that is known of the member, and begins a new session. */
  reset(state: 'away' | 'greeting'): void {
    this.state = state;
    this.session += 1;
    this.match = 0;
    this.committed = 0;
    this.end = undefined;
    this.#clear();
  }

  /** Begins to probe the member's log for the entry at `place`. */
  ask(place: number): void {
    this.state = 'probing';
    this.probe = place;
    this.probedMs = Number.NEGATIVE_INFINITY;
    this.#clear();
  }

  /** Notes that the member's log matches ours up to `place`, and ends there for all that we know. */
  follow(place: number): void {
    this.state = 'following';
    this.match = place;
    this.next = place + 1;
  }

  sent(last: number, bytes: number): void {
    this.next = last + 1;
    this.#underWay.push({ last, bytes });
    this.#underWayBytes += bytes;
  }

  acknowledged(place: number): void {
    this.match = Math.max(this.match, place);
    while ((this.#underWay[0]?.last ?? Number.POSITIVE_INFINITY) <= place) {
      this.#underWayBytes -= this.#underWay.shift()?.bytes ?? 0;
    }
  }

  #clear(): void {
    this.#underWay = [];
    this.#underWayBytes = 0;
  }
}
