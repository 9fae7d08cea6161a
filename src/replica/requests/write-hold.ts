import { randomBytes } from 'node:crypto';
import type { Member } from '../../base/model/changes.ts';
import {
  CONFIRM_CLEANUP,
  describeAttempts,
  type WriteHoldStatus,
} from '../../status/cleanup-status.ts';
import type { AtomicFile } from '../../storage/data-dir/atomic-file.ts';
import { formatId } from '../../transport/peer-http.ts';

/** The upper 32 bits of the IDs of the virtual members that the undo of a rehearsal adds. */
const MARK = 0x7e57_ed00n;
const STORE_RETRY_MS = 10_000;

/** Returns the first of a run of such IDs. */
export function newMarkedId(): bigint {
  return (MARK << 32n) | BigInt(randomBytes(4).readUInt32BE() >>> 1);
}

interface WriteHoldOptions {
  readonly virtualMembers: readonly Pick<Member, 'id'>[];
  /** Returns the marks for which the operator has confirmed that the test is over. */
  readonly confirmed: () => readonly bigint[] | undefined;
  readonly forwardsWrites: boolean;
  /** Gets the marks at the first rejection, so that later sessions and other instances know of it. */
  readonly rejected: Pick<AtomicFile<string>, 'read' | 'write'>;
  readonly share: () => Promise<void>;
  readonly report: (error: unknown) => void;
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
  #storeDueMs = 0;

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

  /** The danger in making the standby the primary. Any rejected write since the undo makes it a blocker. */
  async readRisk(): Promise<{ readonly text: string; readonly isBlocker: boolean } | undefined> {
    const { status } = this;
    if (status === undefined) return undefined;
    const hasRejected = status.rejected_seconds !== undefined;
    const stored = hasRejected ? undefined : await this.#options.rejected.read();
    const hadRejected = this.marks.some(id => stored?.includes(formatId(id)));
    const attempts = hadRejected
      ? 'a client has tried to write at the standby since the undo'
      : describeAttempts(status);
    return {
      text: `any client that is left from the rehearsal would write to the new primary (${attempts}): stop the test's clients, then run ${CONFIRM_CLEANUP}`,
      isBlocker: hasRejected || hadRejected,
    };
  }

  noteRejection(): void {
    this.#rejectedMs = performance.now();
    if (this.#rejectedMs >= this.#storeDueMs && this.isActive) void this.#store();
  }

  async #store(): Promise<void> {
    const { rejected, share, report } = this.#options;
    this.#storeDueMs = Number.POSITIVE_INFINITY;
    try {
      await rejected.write(this.marks.map(formatId).join(' '));
      await share();
    } catch (error) {
      this.#storeDueMs = performance.now() + STORE_RETRY_MS;
      report(error);
    }
  }
}
