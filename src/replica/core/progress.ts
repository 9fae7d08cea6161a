/** Maximum bytes in flight to one member. */
const WINDOW_BYTES = 16 * 1024 * 1024;

/**
 * The replication state of a member, as shown in /status:
 *
 * - away: it is not connected.
 * - greeting: it is connected but has not answered a heartbeat yet, so its messages may predate a
 *   restart.
 * - probing: the leader is searching for the last index at which the logs match.
 * - following: all entries before `next` are stored there or in flight.
 * - behind: it needs a snapshot.
 * - installing: a snapshot is being sent to it.
 */
export type ProgressState = 'away' | 'greeting' | 'probing' | 'following' | 'behind' | 'installing';

/**
 * What etcd-syncer, as the standby's leader, knows about one of the standby's etcd members. It is
 * valid for one session (connection) only, because the member may lose its disk between sessions.
 */
export class Progress {
  readonly id: bigint;
  /** False for a member that receives the log, but is part of no quorum. */
  isVoter = true;
  state: ProgressState = 'away';
  /** Incremented for each connection and each snapshot. */
  session = 0;
  /** The highest index at which the member's log is known to match the leader's. */
  match = 0;
  /** The index of the next entry to send. */
  next = 0;
  /** The index being probed: the preceding index of the empty append that awaits a response. */
  probe = 0;
  probedMs = Number.NEGATIVE_INFINITY;
  /** The commit index that the member reported, whether or not its entries match the leader's. */
  committed = 0;
  /** The last index of the member's log. A new log must start after it. */
  lastIndex: number | undefined;
  #inFlight: { readonly last: number; readonly bytes: number }[] = [];
  #inFlightBytes = 0;

  constructor(id: bigint) {
    this.id = id;
  }

  get canSend(): boolean {
    return this.#inFlightBytes < WINDOW_BYTES;
  }

  /** Forgets the member's progress and starts a new session. */
  reset(state: 'away' | 'greeting'): void {
    this.state = state;
    this.session += 1;
    this.match = 0;
    this.committed = 0;
    this.lastIndex = undefined;
    this.#clearInFlight();
  }

  becomeProbing(index: number): void {
    this.state = 'probing';
    this.probe = index;
    this.probedMs = Number.NEGATIVE_INFINITY;
    this.#clearInFlight();
  }

  /** Records that the member's log matches up to `index`, and resumes replication from there. */
  becomeFollowing(index: number): void {
    this.state = 'following';
    this.match = index;
    this.next = index + 1;
  }

  sent(last: number, bytes: number): void {
    this.next = last + 1;
    this.#inFlight.push({ last, bytes });
    this.#inFlightBytes += bytes;
  }

  acknowledged(index: number): void {
    this.match = Math.max(this.match, index);
    while ((this.#inFlight[0]?.last ?? Number.POSITIVE_INFINITY) <= index) {
      this.#inFlightBytes -= this.#inFlight.shift()?.bytes ?? 0;
    }
  }

  #clearInFlight(): void {
    this.#inFlight = [];
    this.#inFlightBytes = 0;
  }
}
