import { type ByteString, toByteString } from '../src/base/model/bytes.ts';
import { toLong, toNumber } from '../src/etcd/client/int64.ts';
import { Writer } from '../src/etcd/wire/cursor.ts';
import { etcdserverpb as pb } from '../src/etcd/wire/generated/rpc.js';
import { writePutOp } from '../src/etcd/wire/txn-encode.ts';
import { benchValue, forEachNumber, type RawClient } from './raw-client.ts';

/** Longer than a run, so that no keepalives are needed, and below the default --lease-ttl-floor. */
const TTL = 550;
const IN_FLIGHT = 128;
/** Keeps the source's revision low, so that raising the destination's is not what is measured. */
const KEYS_PER_TXN = 100;

/** Grants the leases 1 to `count`, and attaches one key to each. */
export async function grantLeases(client: RawClient, count: number): Promise<void> {
  await forEachNumber(1, count + 1, IN_FLIGHT, async id => {
    const grant = pb.LeaseGrantRequest.encode({ ID: toLong(id), TTL: toLong(TTL) });
    await client.call('Lease/LeaseGrant', grant.finish());
  });
  for (let first = 1; first <= count; first += KEYS_PER_TXN) {
    const puts = new Writer();
    for (let id = first; id <= count && id < first + KEYS_PER_TXN; id += 1)
      writePutOp(puts, keyOf(id), benchValue(id), BigInt(id));
    await client.txn(puts.finish());
  }
}

/** Counts those leases that have their original TTL. Throws if one is gone or has lost its key. */
export async function countRestoredLeases(client: RawClient, count: number): Promise<number> {
  let restored = 0;
  await forEachNumber(1, count + 1, IN_FLIGHT, async id => {
    const request = pb.LeaseTimeToLiveRequest.encode({ ID: toLong(id), keys: true });
    const response = await client.call('Lease/LeaseTimeToLive', request.finish());
    const { grantedTTL, keys } = pb.LeaseTimeToLiveResponse.decode(response);
    if (keys.map(toByteString).join() !== keyOf(id)) throw new Error(`lease ${id} lost its key`);
    if (toNumber(grantedTTL) === TTL) restored += 1;
  });
  return restored;
}

function keyOf(id: number): ByteString {
  return `leased/key-${id}` as ByteString;
}
