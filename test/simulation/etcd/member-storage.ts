import type { Position } from '../../../src/base/model/position.ts';
import type { AppliedState } from './applied-state.ts';
import { RaftLog } from './raft-log.ts';

/** A member's data directory: all that survives a crash. */
export class MemberStorage {
  readonly memberId: bigint;
  log: RaftLog;
  term: number;
  vote = 0n;
  syncedCommit: number;
  /** The state from which a restart replays the log. */
  snapshot: { readonly index: number; readonly state: AppliedState };
  /** The indexes of the entries whose writes are missing. A replay does not repair them. */
  dropped: ReadonlySet<number> = new Set();

  constructor(memberId: bigint, base: Position, state: AppliedState) {
    this.memberId = memberId;
    this.log = new RaftLog(base);
    this.term = Math.max(1, base.term);
    this.syncedCommit = base.index;
    this.snapshot = { index: base.index, state };
  }

  /** Appends entries that count as committed without a leader, as etcd does when it bootstraps. */
  force(entries: readonly { readonly type: number; readonly data: Uint8Array }[]): void {
    for (const entry of entries) this.log.append({ ...entry, term: this.term });
    this.syncedCommit = this.log.lastIndex;
  }

  copy(): MemberStorage {
    const copy = new MemberStorage(this.memberId, this.log.base, this.snapshot.state);
    return Object.assign(copy, this, { log: this.log.copy() });
  }
}
