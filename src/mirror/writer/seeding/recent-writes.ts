import { type ByteString, EMPTY_BYTES, fromByteString } from '../../../base/model/bytes.ts';
import { tryDecodeCheckpoint } from '../../../checkpoint/checkpoint.ts';
import { seedingOf } from '../../../checkpoint/stage.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../../etcd/client/int64.ts';

/** Each step takes a round trip. After a crash, the state is only a few batches behind. */
const MAX_STEPS = 256;

/**
 * Returns the destination revisions of the latest transactions that the state does not reflect:
 * those of entries after `stateIndex`, and of an unfinished seeding. Keys with such a mod_revision
 * were replicated, although no state may contain them.
 *
 * Every transaction puts the checkpoint, so this walks back through that key's history. The result
 * is incomplete if the history is very long or has been compacted.
 */
export async function revisionsAfterState(
  client: Pick<EtcdClient, 'range'>,
  checkpointKey: ByteString,
  stateIndex: number,
): Promise<ReadonlySet<number>> {
  const key = fromByteString(checkpointKey);
  const revisions = new Set<number>();
  try {
    // Revision 0 reads the current value. No key is older than revision 2.
    for (let revision = 0; revisions.size < MAX_STEPS; revision -= 1) {
      const found = (await client.range({ key, revision })).kvs?.[0];
      const checkpoint = found && tryDecodeCheckpoint(found.value ?? EMPTY_BYTES);
      if (found === undefined || checkpoint === undefined) break;
      if (checkpoint.index <= stateIndex && seedingOf(checkpoint) === undefined) break;
      revision = toNumber(found.mod_revision);
      revisions.add(revision);
    }
  } catch (error) {
    if (!isEtcdError(error, 'required revision has been compacted')) throw error;
  }
  return revisions;
}
