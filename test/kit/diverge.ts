import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { MemberClient, refusalOf } from '../oracle/client.ts';
import type { EtcdCluster, EtcdMember } from './cluster.ts';

/** Every member but one gets this key. */
export const DISPUTED_KEY = 'disputed';

/**
 * Makes the member at this URL lack a write that its peers have. Up to 3.6, only the member that is
 * asked checks the reads of a transaction, and refuses it.
 */
export async function loseWriteAt(clientUrl: string): Promise<void> {
  const key = Buffer.from(DISPUTED_KEY);
  const success = [
    { request_put: { key, value: key } },
    { request_range: { key, revision: '999999' } },
  ];
  const client = new MemberClient(clientUrl);
  const answer = await client
    .call('KV/Txn', { success })
    .then(() => 'ok', refusalOf)
    .finally(() => client.close());
  if (!answer.includes('future revision')) throw new Error(`the member answered: ${answer}`);
}

/**
 * Has the same result by the bug of etcd 3.5.0: the member's database records the entry as applied, but
 * lacks its write. A replica's standby needs this, because it refuses the transaction of `loseWriteAt`.
 */
export async function loseWriteInCrash(cluster: EtcdCluster, member: EtcdMember): Promise<void> {
  const path = join(member.dataDir, 'member/snap/db');
  const indexField = 'consistent_index';
  const restart = async (change: () => void): Promise<void> => {
    await member.stop('SIGTERM');
    change();
    member.start();
    await cluster.ready();
  };
  let database = Buffer.alloc(0);
  await restart(() => {
    database = readFileSync(path);
  });
  await cluster.etcdctl(['put', DISPUTED_KEY, DISPUTED_KEY], undefined, [member.clientUrl]);
  const status = await cluster.etcdctl(['endpoint', 'status', '-w', 'json'], undefined, [
    member.clientUrl,
  ]);
  const index = BigInt(JSON.parse(status)[0].Status.raftIndex);
  for (let at = database.indexOf(indexField); at >= 0; at = database.indexOf(indexField, at + 1))
    database.writeBigUInt64BE(index, at + indexField.length);
  await restart(() => writeFileSync(path, database));
}
