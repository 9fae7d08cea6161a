import { SyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { ownEndpoints } from '../../clusters/identity.ts';
import type { LearnerConfig } from '../../config/options/learner.ts';
import type { ProgramConfig } from '../../config/options/program.ts';
import type { SourceConfig } from '../../config/options/source.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { hasKeysUnder, keysUnder } from '../../etcd/client/prefix.ts';
import { addCommand } from './source-members.ts';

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

/**
 * Builds the error that explains why a learner that was promoted to voter is not replaced, and how
 * to continue.
 */
export async function promotedLearnerError(
  config: SourceConfig & LearnerConfig & ProgramConfig,
  source: EtcdClient | undefined,
  memberId: bigint,
): Promise<SyncerError> {
  // The source user may not be allowed to read those keys. The message then names no manager.
  const manager = source && (await detectManager(source).catch(() => undefined));
  const cause =
    manager === undefined
      ? 'Either `member promote` was run, or a cluster manager such as k3s, RKE2 or an operator promotes every learner'
      : `The source appears to be managed by ${manager}`;
  const command = addCommand(config.name, advertiseUrls(config), ownEndpoints('source', config));
  const text = `learner ${memberId.toString(16)} was promoted to voter and has removed itself from the source; --join will not add another. ${cause}. Once learners are no longer promoted, run: ${command}`;
  return new SyncerError('SEAT_PROMOTED', text, { command });
}
