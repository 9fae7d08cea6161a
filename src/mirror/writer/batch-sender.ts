import { yieldTurn } from '../../base/util/yield-turn.ts';
import { entryId } from '../../etcd/wire/entry-id.ts';
import type { GuardedCommits } from './guarded-commits.ts';
import type { LeaseRecovery } from './lease-recovery.ts';
import { partsOf } from './oversize.ts';
import type { DestinationParts } from './parts.ts';
import { type Batch, hasEffects, type OversizeEntry } from './planner/batch.ts';
import type { Checkpoint } from './types.ts';

/** Without effects to write, the checkpoint still moves after this many entries or this much time. */
const REFRESH_ENTRIES = 1_000;
const REFRESH_MS = 60_000;

interface BatchSenderOptions {
  readonly commits: GuardedCommits;
  readonly recovery: Pick<LeaseRecovery, 'count'>;
  readonly onBatch: ((batch: Batch, seconds: number) => void) | undefined;
}

/**
 * Brings one batch to the destination with all that has to be done before and after it, in order: leases are granted,
 * users and roles changed, keys written with the checkpoint, leases revoked. Nothing else may be under way. Errors of
 * all methods: those of GuardedCommits.commit.
 */
export class BatchSender {
  readonly #parts: DestinationParts;
  readonly #options: BatchSenderOptions;
  /** The last batch that was not written because it had no effects. */
  #unwritten: Batch | undefined;
  #isSplitting = false;
  #splitEntries = 0;

  constructor(parts: DestinationParts, options: BatchSenderOptions) {
    this.#parts = parts;
    this.#options = options;
  }

  /** True while an entry that had to be split is only partly at the destination. */
  get isSplitting(): boolean {
    return this.#isSplitting;
  }

  /** How many entries were sent in parts. */
  get splitEntries(): number {
    return this.#splitEntries;
  }

  /** The checkpoint that goes with a batch. */
  checkpointOf(batch: Batch): Checkpoint {
    const { clusterId, writerName } = this.#parts;
    const { index, term } = batch.position;
    const id = batch.last === undefined ? 0n : entryId(batch.last);
    const known = id === 0n ? this.#checkpoint.known : { index, id };
    const moved = {
      clusterId,
      index,
      term,
      revision: batch.revision,
      writer: writerName,
      known,
    };
    if (hasEffects(batch)) return { ...moved, partsDone: 0 };
    // A batch without effects must not mark a half-written entry as complete.
    const { partsDone, isChangingAuth } = this.#checkpoint;
    return { ...moved, partsDone, isChangingAuth };
  }

  async send(batch: Batch): Promise<void> {
    const { leases } = this.#parts;
    const { commits } = this.#options;
    if (hasEffects(batch) || this.#refreshIsDue(batch)) {
      await this.#write(batch, async () => {
        await this.#changeAuth(batch);
        await commits.commit(this.checkpointOf(batch), batch.ops);
      });
    } else this.#unwritten = batch;
    await commits.retry('revoke leases that a process before us left', () =>
      leases.revokeUnclaimed(batch.brief),
    );
  }

  /** Milliseconds until `refresh` is due, with nothing to send meanwhile. */
  get refreshInMs(): number {
    const { checkpoint, ageMs } = this.#options.commits;
    const isOurs = checkpoint !== undefined && checkpoint.promoted === undefined;
    return isOurs ? Math.max(0, REFRESH_MS - ageMs) : Number.POSITIVE_INFINITY;
  }

  /** Writes the checkpoint with nothing to send: a destination that is away would go unnoticed. */
  async refresh(): Promise<void> {
    const last = this.#unwritten;
    const { index, seeding } = this.#checkpoint;
    const moves = seeding === undefined && last !== undefined && last.position.index > index;
    const checkpoint = moves ? this.checkpointOf(last) : this.#checkpoint;
    await this.#options.commits.commit(checkpoint, new Map());
  }

  /**
   * One entry that the destination can't take in one transaction: as one range delete where that is equal, else in
   * parts.
   */
  async sendOversize(oversize: OversizeEntry): Promise<void> {
    const { logger } = this.#parts;
    const { commits } = this.#options;
    const { entry, batch } = oversize;
    // The entry may have a hundred thousand keys: planning them and examining them each take a turn of the event loop.
    await yieldTurn();
    const keepsForeign = this.#checkpoint.keepsForeign === true;
    const parts = await commits.retry('compare keys', () =>
      partsOf(oversize, this.#parts, keepsForeign),
    );
    const [whole = new Map()] = parts;
    await this.#write(batch, async () => {
      if (parts.length <= 1) {
        await commits.commit(this.checkpointOf(batch), whole);
        return;
      }
      const { index } = entry.position;
      const details = { index, parts: parts.length, operations: batch.ops.size };
      const text = 'one source transaction is sent in parts';
      logger.error({ code: 'DEST_ENTRY_SPLIT', ...details }, text);
      this.#splitEntries += 1;
      this.#isSplitting = true;
      await this.#commitParts(parts);
      await commits.commit(this.checkpointOf(batch), new Map());
      this.#isSplitting = false;
    });
  }

  get #checkpoint(): Checkpoint {
    // Nothing is sent before the checkpoint is claimed.
    return this.#options.commits.checkpoint as Checkpoint;
  }

  #refreshIsDue({ position }: Batch): boolean {
    const behind = position.index - this.#checkpoint.index;
    return behind >= REFRESH_ENTRIES || this.#options.commits.ageMs >= REFRESH_MS;
  }

  /** Leases are granted before the batch that uses them, and revoked after the one that deletes their keys. */
  async #write(batch: Batch, write: () => Promise<void>): Promise<void> {
    const { leases } = this.#parts;
    const { commits, onBatch } = this.#options;
    const startedMs = performance.now();
    await commits.retry('grant leases', () => leases.grant(batch.grants));
    await write();
    const revokes = new Set(batch.revokes);
    await commits.retry('revoke leases', () => leases.revoke(revokes));
    onBatch?.(batch, (performance.now() - startedMs) / 1000);
  }

  async #changeAuth(batch: Batch): Promise<void> {
    const { auth } = this.#parts;
    const { commits } = this.#options;
    if (auth === undefined || batch.auth.length === 0) return;
    // After a crash, a process that gets a snapshot in place of this entry has to compare users and roles.
    await commits.commit({ ...this.#checkpoint, isChangingAuth: true }, new Map());
    for (const { mutation, after } of batch.auth) {
      await commits.retry('change users and roles', () => auth.apply(mutation, after));
    }
  }

  /**
   * Commits the parts with the checkpoint staying before the entry, so a restart sends them all again. They are also
   * sent again when a lease was lost on the way, because its keys were restored as they were before the entry.
   */
  async #commitParts(parts: readonly Batch['ops'][]): Promise<void> {
    const { commits, recovery } = this.#options;
    const recoveries = recovery.count;
    for (const [i, part] of parts.entries()) {
      await commits.commit({ ...this.#checkpoint, partsDone: i + 1 }, part);
    }
    if (recovery.count !== recoveries) await this.#commitParts(parts);
  }
}
