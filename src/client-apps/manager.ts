import { createHash } from 'node:crypto';
import { utf8ToByteString } from '../base/model/bytes.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toId } from '../etcd/client/int64.ts';
import { hasKeysUnder, keysUnder } from '../etcd/client/prefix.ts';

/* Recognizes the programs that manage a cluster's membership, and do not tolerate a learner. */

/** Managers that keep their own keys, each with the prefix of those. */
const BY_PREFIX = [
  ['k3s/', 'k3s, which promotes every learner to voter within 15 s'],
  ['rke2/', 'RKE2, which promotes every learner to voter within 15 s'],
  ['/openshift.io/', 'OpenShift, whose etcd operator promotes learners to voters'],
] as const;

const NODES = utf8ToByteString('/registry/minions/');
/**
 * Managers that show in every Node: Cluster API by an annotation, and Talos by the OS image. Cluster
 * API comes first, because it can also manage Talos.
 */
const BY_NODE = [
  ['cluster.x-k8s.io/machine', 'Cluster API, which removes members that have no Machine'],
  ['Talos (v', 'Talos, whose health check fails if a member is not on a control plane node'],
] as const;

const ETCD_OPERATOR = 'etcd-io/etcd-operator, which adds a pod for any member that it did not add';
/** The first pod of a StatefulSet whose Service has the same name. */
const FIRST_POD_URL = /^https?:\/\/([^.]+)-0\.\1\.[^.]+\.svc\.cluster\.local:2380$/;
/** The default of etcd's --initial-cluster-token. */
const DEFAULT_TOKEN = 'etcd-cluster';

/** Names the cluster's manager, and what it does with a learner. Returns undefined if none is recognized. */
export async function detectManager(
  client: Pick<EtcdClient, 'range' | 'firstInRange' | 'memberList'>,
): Promise<string | undefined> {
  for (const [prefix, manager] of BY_PREFIX) {
    if (await hasKeysUnder(client, utf8ToByteString(prefix))) return manager;
  }
  const { kvs } = await client.range({ ...keysUnder(NODES), limit: 1, serializable: true });
  const node = Buffer.from(kvs?.[0]?.value ?? []);
  for (const [signature, manager] of BY_NODE) {
    if (node.includes(signature)) return manager;
  }
  return (await isFromEtcdOperator(client)) ? ETCD_OPERATOR : undefined;
}

/**
 * The operator writes no keys, and hand-written StatefulSets have the same URLs. Unlike them, it
 * starts a cluster of any size with only the first pod, which the cluster ID still shows.
 */
async function isFromEtcdOperator(client: Pick<EtcdClient, 'memberList'>): Promise<boolean> {
  const { header, members } = await client.memberList({ linearizable: false });
  return (members ?? [])
    .flatMap(({ peerURLs }) => peerURLs ?? [])
    .some(url => FIRST_POD_URL.test(url) && clusterIdFrom(url) === toId(header?.cluster_id));
}

/** The ID of a cluster that began with one member (membership.computeMemberId, RaftCluster.genID). */
function clusterIdFrom(peerUrl: string): bigint {
  const idOf = (data: string | Buffer): Buffer =>
    createHash('sha1').update(data).digest().subarray(0, 8);
  return idOf(idOf(peerUrl + DEFAULT_TOKEN)).readBigUInt64BE();
}
