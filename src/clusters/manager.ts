import { utf8ToByteString } from '../base/model/bytes.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { hasKeysUnder, keysUnder } from '../etcd/client/prefix.ts';

/**
 * Programs that promote every learner in the etcd they manage, each with the key prefix that
 * identifies it.
 */
const MANAGERS = [
  ['k3s/', 'k3s, which promotes every learner to voter within 15 s'],
  ['rke2/', 'RKE2, which promotes every learner to voter within 15 s'],
  ['/openshift.io/', 'OpenShift, whose etcd operator promotes learners to voters'],
] as const;
const NODES = utf8ToByteString('/registry/minions/');
/** Cluster API puts this annotation on every Node that it manages. */
const MACHINE_ANNOTATION = 'cluster.x-k8s.io/machine';

/**
 * Identifies the program that manages the source's membership by its keys. Returns undefined if
 * none is recognized.
 */
export async function detectManager(
  client: Pick<EtcdClient, 'range' | 'firstInRange'>,
): Promise<string | undefined> {
  for (const [prefix, manager] of MANAGERS) {
    if (await hasKeysUnder(client, utf8ToByteString(prefix))) return manager;
  }
  const { kvs } = await client.range({ ...keysUnder(NODES), limit: 1, serializable: true });
  const isMachine = Buffer.from(kvs?.[0]?.value ?? []).includes(MACHINE_ANNOTATION);
  return isMachine ? 'Cluster API, which removes members that have no Machine' : undefined;
}
