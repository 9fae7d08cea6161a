import { SyncerError } from '../../base/errors/errors.ts';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { checkpointKey, readCheckpoint, replaceCheckpoints } from '../writer/checkpoint.ts';
import type { Checkpoint, Promoted } from '../writer/types.ts';

export type PromotedCheckpoint = Checkpoint & { readonly promoted: Promoted };

/** Reads the promotion mark in the checkpoint and, once it exists, updates it with guarded writes. */
export class PromotedMark {
  readonly key: ByteString;
  readonly #client: Pick<EtcdClient, 'range' | 'txn'>;

  constructor(client: Pick<EtcdClient, 'range' | 'txn'>, prefix: string, clusterId: bigint) {
    this.#client = client;
    this.key = checkpointKey(utf8ToByteString(prefix), clusterId);
  }

  /** undefined = not promoted. Errors: those of the client, DEST_CHECKPOINT_FORMAT. */
  async find(): Promise<PromotedCheckpoint | undefined> {
    const { checkpoint } = await readCheckpoint(this.#client, this.key);
    return checkpoint?.promoted === undefined ? undefined : (checkpoint as PromotedCheckpoint);
  }

  /**
   * Changes the mark. May be repeated. Errors: those of the client; DEST_CHECKPOINT_LOST when there is none;
   * DEST_UNREACHABLE when somebody else moved it at the same time.
   */
  async change(change: Partial<Promoted>): Promise<PromotedCheckpoint> {
    const { checkpoint, version } = await readCheckpoint(this.#client, this.key);
    if (checkpoint?.promoted === undefined) {
      throw new SyncerError('DEST_CHECKPOINT_LOST', 'the mark of the promotion is gone');
    }
    const next = { ...checkpoint, promoted: { ...checkpoint.promoted, ...change } };
    if (!(await replaceCheckpoints(this.#client, [{ key: this.key, version, checkpoint: next }]))) {
      throw new SyncerError('DEST_UNREACHABLE', 'the mark moved while it was changed');
    }
    return next;
  }
}
