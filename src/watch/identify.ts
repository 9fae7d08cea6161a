import { prefixEnd } from '../base/model/bytes.ts';
import { FROM_KEY, type KeyRange } from '../base/model/ranges.ts';
import { sourceCluster } from '../clusters/cluster.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import type { Config } from '../config/options.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { readHeader } from '../etcd/client/header.ts';
import { toId } from '../etcd/client/int64.ts';
import type { IdentifySource } from '../server/find-cluster-id.ts';

/** Identifies the cluster that answers at the source's client URLs. */
export const identifyByClientUrls: IdentifySource = async context => {
  const { config } = context;
  using client = await sourceCluster(context).connect();
  const [range] = rangesOf(config);
  const { clusterId } = await readHeader(client, range?.start || FROM_KEY);
  return { clusterId, memberIds: await memberIdsOf(client) };
};

/** Returns the IDs of the source's members, or none if the source user may not list them. */
async function memberIdsOf(client: EtcdClient): Promise<readonly bigint[]> {
  const { members } = await client.memberList().catch(() => ({ members: [] }));
  return (members ?? []).map(({ ID }) => toId(ID));
}

/** Returns the ranges to watch: those of the replicated prefixes. */
export function rangesOf(config: Config): readonly KeyRange[] {
  return keyFilterOf(config).sourcePrefixes.map(start => ({ start, end: prefixEnd(start) }));
}
