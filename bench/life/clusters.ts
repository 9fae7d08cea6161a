import { createHash, randomBytes } from 'node:crypto';
import { join } from 'node:path';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { required } from '../../src/base/util/required.ts';
import { EtcdCluster, type EtcdMember } from '../../test/kit/cluster.ts';
import { runCommand } from '../../test/kit/run-command.ts';
import { encodeBulkTxn } from '../bulk-load.ts';
import { LARGE_QUOTA } from '../clusters.ts';
import { grantLeases } from '../leased-keys.ts';
import { forEachNumber, PREFIX, RawClient } from '../raw-client.ts';
import type { ScenarioOptions } from '../types.ts';

export const VALUE_BYTES = 1_800;
const KEYS_PER_TXN = 250;
const REVISION = 300_000_000;
/** Compresses to about half. */
const NOISE = Buffer.from(randomBytes(1024 ** 2).toString('hex'));

/** The order of the keys is unrelated to that of their revisions, as in a cluster that has aged. */
export function keyAt(number: number): ByteString {
  const hash = createHash('sha256').update(String(number)).digest('hex');
  return `${PREFIX}team-${hash.slice(0, 2)}/app-${hash.slice(2, 26)}` as ByteString;
}

let valueOffset = 0;

export function nextValue(bytes = VALUE_BYTES): Uint8Array {
  valueOffset = (valueOffset + VALUE_BYTES + 1) % (NOISE.length - VALUE_BYTES);
  return NOISE.subarray(valueOffset, valueOffset + bytes);
}

/** Fills a temporary member, and restores each member of the result from it at a high revision. */
export async function startAgedSource(
  { source: programs, members: size }: ScenarioOptions,
  keys: number,
  leases: number,
  valueBytes = VALUE_BYTES,
): Promise<EtcdCluster> {
  const etcdutl = required(programs.etcdutl, `the etcdutl of etcd ${programs.version}`);
  const flags = [LARGE_QUOTA, '--unsafe-no-fsync', '--snapshot-count=100'];
  await using template = await EtcdCluster.start({ programs, flags });
  await putKeys(template, keys, valueBytes);
  using client = new RawClient(template);
  await grantLeases(client, leases);
  const filled = required(template.members[0], 'the temporary member');
  await filled.stop();

  const prepare = async (members: readonly EtcdMember[]): Promise<void> => {
    for (const { name, dataDir, peerUrl } of members)
      await runCommand(etcdutl, [
        ...['snapshot', 'restore', join(filled.dataDir, 'member/snap/db'), '--skip-hash-check'],
        ...[`--bump-revision=${REVISION}`, '--mark-compacted'],
        ...[`--name=${name}`, `--data-dir=${dataDir}`, `--initial-advertise-peer-urls=${peerUrl}`],
        `--initial-cluster=${members.map(each => `${each.name}=${each.peerUrl}`)}`,
      ]);
  };
  return await EtcdCluster.start({ programs, size, flags: [LARGE_QUOTA], prepare });
}

/** Writes the keys with the lowest numbers. */
export async function putKeys(
  cluster: EtcdCluster,
  keys: number,
  valueBytes: number,
): Promise<void> {
  using client = new RawClient(cluster);
  const put = (number: number) => ({ key: keyAt(number), value: nextValue(valueBytes) });
  await forEachNumber(0, Math.ceil(keys / KEYS_PER_TXN), 2, txn =>
    client.txn(encodeBulkTxn(put, txn * KEYS_PER_TXN, Math.min(keys, (txn + 1) * KEYS_PER_TXN))),
  );
}
