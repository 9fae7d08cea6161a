import { randomBytes } from 'node:crypto';
import type { Member } from '../../base/model/changes.ts';
import {
  CONFIRM_CLEANUP,
  describeAttempts,
  hasRecentAttempt,
  type WriteHoldStatus,
} from '../../server/status/fields/cleanup-status.ts';

/** The upper 32 bits of the IDs of the virtual members that the undo of a rehearsal adds. */
const MARK = 0x7e57_ed00n;

/** Returns the first of a run of such IDs. */
export function newMarkedId(): bigint {
  return (MARK << 32n) | BigInt(randomBytes(4).readUInt32BE() >>> 1);
}

interface WriteHoldOptions {
  readonly virtualMembers: readonly Pick<Member, 'id'>[];
  /** Returns the marks for which the operator has confirmed that the test is over. */
  readonly confirmed: () => readonly bigint[] | undefined;
  readonly forwardsWrites: boolean;
}

/**
 * Keeps a rehearsal's clients away from the source. Nothing tells them from other clients, and one may
 * be silent for hours, so only the operator can end the hold.
 *
 * The mark is in the standby's member list, without which no instance can lead. Only the confirmation
 * is a local record, so a lost or stale data directory errs on the side of holding.
 */
export class WriteHold {
  readonly marks: readonly bigint[];
  readonly #options: WriteHoldOptions;
  #rejectedMs: number | undefined;

  constructor(options: WriteHoldOptions) {
    this.#options = options;
    this.marks = options.virtualMembers.map(({ id }) => id).filter(id => id >> 32n === MARK);
  }

  get isActive(): boolean {
    return this.marks.some(id => !this.#options.confirmed()?.includes(id));
  }

  get status(): WriteHoldStatus | undefined {
    if (!this.isActive) return undefined;
    const atMs = this.#rejectedMs;
    return {
      suspends_forwarding: this.#options.forwardsWrites,
      rejected_seconds:
        atMs === undefined ? undefined : Math.round(performance.now() - atMs) / 1_000,
    };
  }

  /** The danger in making the standby the primary. It is acute if a client has just tried to write. */
  get risk(): { readonly text: string; readonly isAcute: boolean } | undefined {
    const { status } = this;
    return (
      status && {
        text: `any client that is left from the rehearsal would write to the new primary (${describeAttempts(status)}): stop the test's clients, then run ${CONFIRM_CLEANUP}`,
        isAcute: hasRecentAttempt(status),
      }
    );
  }

  noteRejection(): void {
    this.#rejectedMs = performance.now();
  }
}
