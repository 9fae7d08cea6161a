import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { checkpointKey, readCheckpoint } from '../../checkpoint/checkpoint.ts';
import { isOpened } from '../../checkpoint/stage.ts';
import type {
  Checkpoint,
  OpenedCheckpoint,
  PromotionRecord,
  PromotionRecordFields,
  RecordedOutage,
} from '../../checkpoint/types.ts';
import { type Permit, requirePermit } from '../../clusters/overwrite/gate.ts';
import { replaceCheckpoints } from '../../clusters/overwrite/transition.ts';
import type { RecordedOptions } from '../../server/operations/promotion-run.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { ReadinessFacts } from './facts.ts';
import { highestRevision, revisionTarget, shouldRaiseRevision } from './revisions.ts';

/** The record with which a promotion ends replication. */
export function newRecord(facts: ReadinessFacts, request: PromotionRequest): PromotionRecord {
  return {
    kind: request.rehearsal ? 'rehearsing' : 'promoted',
    atMs: Date.now(),
    // Unknown until the learner is removed, since the source may still receive writes.
    isComplete: false,
    highestRevision: highestRevision(facts),
    bumpTo: shouldRaiseRevision(facts, request) ? revisionTarget(facts, request) : undefined,
    outage: outageOf(facts, request),
    keepsHistory: request.skipCompaction || undefined,
    openMs: undefined,
    leaseGrace: request.leaseGrace,
    leaseGracePrefixes: request.leaseGracePrefixes,
    leaseLimit: Math.ceil(request.leaseLimit),
    areLeasesSettled: false,
  };
}

/** The options with which an earlier process began the promotion. */
export function optionsIn(promotionRecord: PromotionRecord): RecordedOptions {
  const { leaseGrace, leaseGracePrefixes, leaseLimit, keepsHistory, outage } = promotionRecord;
  return {
    leaseGrace,
    leaseGracePrefixes,
    ...(leaseLimit !== undefined && { leaseLimit }),
    ...(keepsHistory && { skipCompaction: true }),
    ...(outage && { bumpLimit: outage.bumpLimit }),
  };
}

function outageOf(
  { isSourceAnswering, sourceRate = 0, msSinceCaughtUp = 0 }: ReadinessFacts,
  { bumpLimit }: PromotionRequest,
): RecordedOutage | undefined {
  if (isSourceAnswering || sourceRate === 0) return undefined;
  const caughtUpMs = Math.floor(Date.now() - msSinceCaughtUp);
  return { caughtUpMs, sourceRate, bumpLimit: Math.ceil(bumpLimit) };
}

function requireRecord(checkpoint: Checkpoint | undefined): OpenedCheckpoint {
  if (isOpened(checkpoint)) return checkpoint;
  throw new SyncerError('DEST_CHECKPOINT_LOST', 'the promotion record is missing from the standby');
}

/**
 * Reads the promotion record, and updates it by compare-and-swap. The record says that replication
 * has ended and how far the promotion has got. It is the checkpoint's `stage`.
 */
export class PromotionRecordStore {
  readonly key: ByteString;
  readonly #client: Pick<EtcdClient, 'range' | 'txn'>;

  constructor(client: Pick<EtcdClient, 'range' | 'txn'>, prefix: string, clusterId: bigint) {
    this.#client = client;
    this.key = checkpointKey(utf8ToByteString(prefix), clusterId);
  }

  /**
   * Returns undefined if the destination was not promoted. Throws DEST_CHECKPOINT_FORMAT if the
   * checkpoint is unreadable.
   */
  async find(): Promise<OpenedCheckpoint | undefined> {
    const { checkpoint } = await readCheckpoint(this.#client, this.key);
    return isOpened(checkpoint) ? checkpoint : undefined;
  }

  /** Throws DEST_CHECKPOINT_LOST if there is no record. */
  async read(): Promise<OpenedCheckpoint> {
    return requireRecord(await this.find());
  }

  /** Throws DEST_CHECKPOINT_LOST if there is no record. */
  async permit(): Promise<Permit<'promotion'>> {
    const { checkpoint, answeredBy: clusterId } = await readCheckpoint(this.#client, this.key);
    return requirePermit({ kind: 'promotion', clusterId, checkpoint }, 'DEST_CHECKPOINT_LOST');
  }

  /**
   * Updates the record. Idempotent. Throws DEST_CHECKPOINT_LOST if there is no record, and
   * DEST_UNREACHABLE, which callers retry, after a concurrent update.
   */
  async change(change: Partial<PromotionRecordFields>): Promise<OpenedCheckpoint> {
    const before = await readCheckpoint(this.#client, this.key);
    const checkpoint = requireRecord(before.checkpoint);
    const after = { ...checkpoint, stage: { ...checkpoint.stage, ...change } };
    if (!(await replaceCheckpoints(this.#client, [{ key: this.key, before, after }]))) {
      throw new SyncerError('DEST_UNREACHABLE', 'the promotion record was changed concurrently');
    }
    return after;
  }
}
