import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import { checkpointKey, readCheckpoint, replaceCheckpoints } from '../../checkpoint/checkpoint.ts';
import type { Checkpoint, Promoted } from '../../checkpoint/types.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';

export type PromotedCheckpoint = Checkpoint & { readonly promoted: Promoted };

/**
 * Reads the promotion record, and updates it by compare-and-swap. The record says that replication
 * has ended and how far the promotion has got. It is the `promoted` field of the checkpoint.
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
  async find(): Promise<PromotedCheckpoint | undefined> {
    const { checkpoint } = await readCheckpoint(this.#client, this.key);
    return checkpoint?.promoted === undefined ? undefined : (checkpoint as PromotedCheckpoint);
  }

  /**
   * Updates the record. Idempotent. Throws DEST_CHECKPOINT_LOST if there is no record, and
   * DEST_UNREACHABLE, which callers retry, after a concurrent update.
   */
  async change(change: Partial<Promoted>): Promise<PromotedCheckpoint> {
    const { checkpoint, version } = await readCheckpoint(this.#client, this.key);
    if (checkpoint?.promoted === undefined) {
      throw new SyncerError(
        'DEST_CHECKPOINT_LOST',
        'the promotion record is missing from the destination',
      );
    }
    const next = { ...checkpoint, promoted: { ...checkpoint.promoted, ...change } };
    if (!(await replaceCheckpoints(this.#client, [{ key: this.key, version, checkpoint: next }]))) {
      throw new SyncerError('DEST_UNREACHABLE', 'the promotion record was changed concurrently');
    }
    return next;
  }
}
