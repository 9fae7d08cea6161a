import { randomBytes } from 'node:crypto';
import { type ByteString, EMPTY_BYTES, fromByteString } from '../../base/model/bytes.ts';
import { required } from '../../base/util/required.ts';
import { findCopiers } from '../../clusters/primary/copiers.ts';
import { decidePrimary, type PairView } from '../../clusters/primary/decide.ts';
import { OtherPairsReader } from '../../clusters/primary/other-pairs.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import { type PrimaryRecord, primaryPrefix } from '../../clusters/primary/record.ts';
import { PrimaryStore } from '../../clusters/primary/store.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toNumber } from '../../etcd/client/int64.ts';
import { liftWriteFence, raiseWriteFence } from '../../etcd/client/write-fence.ts';
import { Writer } from '../../etcd/wire/cursor.ts';
import { writeModCompare, writePutOp } from '../../etcd/wire/txn-encode.ts';
import { findRoleObjection } from './decide.ts';

/**
 * Written at the promoted cluster before each attempt. Its revision tells all instances that the
 * service has had its one attempt, so none puts back a fence that the operator has lifted. It lies
 * beside the primary records, so that no save counts it as a client's write.
 */
const MARKER = 'write-fence-marker';
export const ALREADY_TRIED = 'etcd-syncer tries that only once after a promotion';

interface StopRequest {
  readonly old: EtcdClient;
  readonly promoted: EtcdClient;
  readonly checkpointPrefix: string;
  readonly findObjection: (pair: PairView) => string | undefined;
  /** Does nothing if there has been an attempt after this revision of the promoted cluster. */
  readonly onceAfter?: number;
}

/** Raises the write fence at the old source. Returns a clause that says why not, if it does not. */
export async function stopWrites(request: StopRequest): Promise<string | undefined> {
  const pair = await readPair(request);
  const objection = request.findObjection(pair) ?? (await mark(request));
  if (objection !== undefined) return objection;
  await tellCopiers(request, required(decidePrimary(pair).record, 'the primary record'));
  // An undo or a failback that has overtaken this attempt found no fence to lift.
  let isConfirmed = false;
  try {
    await raiseWriteFence(request.old);
    const change = findRoleObjection(await readPair(request));
    isConfirmed = change === undefined;
    return change;
  } finally {
    if (!isConfirmed) await liftWriteFence(request.old);
  }
}

async function readPair({ old, promoted, checkpointPrefix }: StopRequest): Promise<PairView> {
  const [source, destination] = await Promise.all([
    readClusterView(old, checkpointPrefix),
    readClusterView(promoted, checkpointPrefix),
  ]);
  return { source, destination };
}

/** The old source's copiers learn of the promotion from a record there, which the fence would reject. */
async function tellCopiers(request: StopRequest, record: PrimaryRecord): Promise<void> {
  const { old, checkpointPrefix } = request;
  const pair = [record.primary, record.standby];
  const others = await new OtherPairsReader(checkpointPrefix).read(old, pair);
  if (findCopiers({ ...others, copies: [] }).length === 0) return;
  await new PrimaryStore(old, checkpointPrefix, record).raiseTo({ ...record, isAtStandby: true });
}

/** The write also proves that the promoted cluster serves, and that it is another cluster. */
async function mark(request: StopRequest): Promise<string | undefined> {
  const { old, promoted, checkpointPrefix, onceAfter } = request;
  const key = (primaryPrefix(checkpointPrefix) + MARKER) as ByteString;
  const read = async (client: EtcdClient) =>
    (await client.range({ key: fromByteString(key) })).kvs[0];
  const token = Buffer.from(randomBytes(8).toString('hex'));
  const txn = new Writer();
  if (onceAfter !== undefined) {
    const revision = toNumber((await read(promoted))?.mod_revision);
    if (revision > onceAfter) return ALREADY_TRIED;
    writeModCompare(txn, key, revision);
  }
  writePutOp(txn, key, token, 0n);
  if (!(await promoted.txn(txn.finish())).succeeded) return ALREADY_TRIED;
  // Two clusters can have the same ID, and the old address may have been switched to the new one.
  const seen = (await read(old))?.value;
  if (!seen) return undefined;
  // A simultaneous attempt may have replaced the token.
  const isSame =
    token.equals(seen) || Buffer.from(seen).equals((await read(promoted))?.value ?? EMPTY_BYTES);
  return isSame ? 'its addresses lead to the new primary' : undefined;
}
