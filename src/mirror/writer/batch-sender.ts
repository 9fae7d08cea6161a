import type { SourceEntry } from '../../base/model/position.ts';
import { yieldTurn } from '../../base/util/yield-turn.ts';
import { identify } from '../../checkpoint/known-entry.ts';
import { isOpened, REPLICATING } from '../../checkpoint/stage.ts';
import type { Checkpoint, KnownEntry, Progress } from '../../checkpoint/types.ts';
import { ownershipOf } from '../../ownership/ownership.ts';
import { renamedAuth } from '../../ownership/renamed-auth.ts';
import type { AccessGuard } from './auth/access-guard.ts';
import type { GuardedCommits } from './guarded-commits.ts';
import type { LeaseRecovery } from './leases/lease-recovery.ts';
import { splitOversize } from './oversize.ts';
import type { DestinationParts } from './parts.ts';
import { type Batch, hasEffects, type OversizeEntry } from './planner/batch.ts';

/**
 * Even if entries change nothing at the destination, the checkpoint is advanced after this many of
 * them or this much time.
 */
const REFRESH_ENTRIES = 1_000;
const REFRESH_MS = 60_000;

interface BatchSenderOptions {
  readonly commits: GuardedCommits;
  readonly recovery: Pick<LeaseRecovery, 'count'>;
  readonly access: AccessGuard | undefined;
  readonly onBatch: ((batch: Batch, seconds: number) => void) | undefined;
}

/**
 * Sends one batch of entries together with the requests that cannot be part of its transaction. The
 * order is: grant leases, change users and roles, write the keys, revoke leases. The keys'
 * transaction also updates the checkpoint. No other write may be in flight.
 */
export class BatchSender {
  readonly #destination: DestinationParts;
  readonly #options: BatchSenderOptions;
  /** The last batch that was not written because it changed nothing at the destination. */
  #unwritten: Batch | undefined;
  #isSplitting = false;
  #splitEntries = 0;
  #isRefreshRequested = false;

  constructor(parts: DestinationParts, options: BatchSenderOptions) {
    this.#destination = parts;
    this.#options = options;
  }

  /** True while a split entry is only partly written. */
  get isSplitting(): boolean {
    return this.#isSplitting;
  }

  /** How many entries were too large for one transaction, and were sent in several ("parts"). */
  get splitEntries(): number {
    return this.#splitEntries;
  }

  /** Returns the checkpoint to write with a batch. */
  progressOf(batch: Batch): Progress {
    const { index, term } = batch.position;
    const known = this.#knownAfter(batch);
    const advanced = { index, term, revision: batch.revision, known, stage: REPLICATING };
    if (hasEffects(batch)) return { ...advanced, partsDone: 0 };
    // A batch without effects must not mark a half-written entry as complete.
    const { partsDone, isChangingAuth } = this.#checkpoint;
    return { ...advanced, partsDone, isChangingAuth };
  }

  async send(batch: Batch): Promise<void> {
    const { leases } = this.#destination;
    const { commits } = this.#options;
    if (hasEffects(batch) || this.#isRefreshDue(batch)) {
      await this.#write(batch, async () => {
        await this.#changeAuth(batch);
        await commits.commit(this.progressOf(batch), batch.ops);
      });
    } else this.#unwritten = { ...batch, last: this.#lastEntryUpTo(batch) };
    // Leases that begin and end within this batch are never granted here, but a crashed process may
    // have granted them.
    await commits.retry('revoke leases left by an earlier process', () =>
      leases.revokeOrphans(batch.transient),
    );
  }

  /** Milliseconds until `refresh` is due if nothing else is sent. */
  get refreshInMs(): number {
    const { checkpoint, ageMs } = this.#options.commits;
    const isReplicating = checkpoint !== undefined && !isOpened(checkpoint);
    if (!isReplicating) return Number.POSITIVE_INFINITY;
    return this.#isRefreshRequested ? 0 : Math.max(0, REFRESH_MS - ageMs);
  }

  requestRefresh(): void {
    this.#isRefreshRequested = true;
  }

  /**
   * Writes the checkpoint on its own. Otherwise an outage of the destination would go unnoticed
   * while the source is idle.
   */
  async refresh(): Promise<void> {
    this.#isRefreshRequested = false;
    const last = this.#unwritten;
    const { index, stage } = this.#checkpoint;
    const advances = stage.kind !== 'seeding' && last !== undefined && last.position.index > index;
    const progress = advances ? this.progressOf(last) : this.#checkpoint;
    await this.#options.commits.commit(progress, new Map());
  }

  /**
   * Sends an entry that does not fit into one transaction: as a single range delete if that is
   * equivalent, otherwise in parts.
   */
  async sendOversize(oversize: OversizeEntry): Promise<void> {
    const { logger } = this.#destination;
    const { commits } = this.#options;
    const { entry, batch } = oversize;
    // The entry may have 100,000 keys, so yield to the event loop between planning and examining
    // them.
    await yieldTurn();
    const ownership = ownershipOf(this.#destination.filter, this.#checkpoint);
    const parts = await commits.retry('compare keys', () =>
      splitOversize(oversize, this.#destination, ownership),
    );
    const [whole = new Map()] = parts;
    await this.#write(batch, async () => {
      if (parts.length <= 1) {
        await commits.commit(this.progressOf(batch), whole);
        return;
      }
      const { index } = entry.position;
      const details = { index, parts: parts.length, operations: batch.ops.size };
      const text =
        'a transaction from the primary exceeds the limits of the standby and is being written in parts';
      logger.error({ code: 'DEST_ENTRY_SPLIT', ...details }, text);
      this.#splitEntries += 1;
      this.#isSplitting = true;
      await this.#commitParts(parts);
      await commits.commit(this.progressOf(batch), new Map());
      this.#isSplitting = false;
    });
  }

  get #checkpoint(): Checkpoint {
    // The writer reads and acquires the checkpoint before it sends anything, so it is defined.
    return this.#options.commits.checkpoint as Checkpoint;
  }

  #knownAfter(batch: Batch): KnownEntry | undefined {
    const { known, index, source } = this.#checkpoint;
    const last = this.#lastEntryUpTo(batch);
    return (
      (last && identify(last)) ?? known ?? (source === 'watch' ? { index, id: 0n } : undefined)
    );
  }

  /** Also considers the batches since the checkpoint that had nothing to write. */
  #lastEntryUpTo(batch: Batch): SourceEntry | undefined {
    const last = batch.last ?? this.#unwritten?.last;
    return last !== undefined && last.index > this.#checkpoint.index ? last : undefined;
  }

  #isRefreshDue({ position }: Batch): boolean {
    const entriesBehind = position.index - this.#checkpoint.index;
    return entriesBehind >= REFRESH_ENTRIES || this.#options.commits.ageMs >= REFRESH_MS;
  }

  /** Leases are granted before the batch that uses them, and revoked after the one that deletes their keys. */
  async #write(batch: Batch, write: () => Promise<void>): Promise<void> {
    const { leases } = this.#destination;
    const { commits, onBatch } = this.#options;
    const startedMs = performance.now();
    await commits.retry('grant leases', () => leases.grant(batch.grants));
    await write();
    const revokes = new Set(batch.revokes);
    await commits.retry('revoke leases', () => leases.revoke(revokes));
    onBatch?.(batch, (performance.now() - startedMs) / 1000);
  }

  async #changeAuth(batch: Batch): Promise<void> {
    const { auth, filter } = this.#destination;
    const { commits, access } = this.#options;
    if (auth === undefined || batch.auth.length === 0) return;
    // Auth requests are not atomic with the checkpoint, so flag the change there first. After a
    // crash, a process that receives a snapshot instead of this entry then knows that it must
    // compare users and roles.
    await commits.commit({ ...this.#checkpoint, isChangingAuth: true }, new Map());
    const send = async (): Promise<void> => {
      for (const { mutation, before, after } of batch.auth) {
        const earlier = before && renamedAuth(before, filter);
        await commits.retry('change users and roles', () =>
          auth.replicate(mutation, after, earlier),
        );
      }
    };
    const [before, after] = [batch.auth[0]?.before, batch.auth.at(-1)?.after];
    await (access && after ? access.change({ before, after }, send) : send());
  }

  /**
   * Commits the parts while the checkpoint stays before the entry, so a restart resends all of
   * them. They are also resent if the destination lost a lease in the meantime, because
   * LeaseRecovery then restored its keys to their values before the entry.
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
