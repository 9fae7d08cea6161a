import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import type {
  AdoptionEvidence,
  ResumedAdoptionEvidence,
} from '../../clusters/overwrite/evidence.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { askMajority } from '../virtual-members/removed-ids.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import type { AdoptionRecord } from '../records/adoption-record.ts';
import { reserve } from './reservation.ts';

/* Reads an adoption's evidence for the guard (src/clusters/overwrite). */

const FENCE_TIMEOUT_MS = 5_000;

/** Both clusters must have a leader. */
export async function readAdoptionEvidence(
  { config }: Context,
  sourceClient: EtcdClient,
  destinationMembers: readonly EtcdClient[],
): Promise<AdoptionEvidence> {
  const read = (client: EtcdClient) => readClusterView(client, config.checkpointPrefix);
  const [source, views] = await Promise.all([
    read(sourceClient),
    Promise.all(destinationMembers.map(read)),
  ]);
  // A corrupt member may lack the record that protects the cluster.
  const records = views.flatMap(view => view.records);
  const destination = { ...required(views[0], "a member's view"), records };
  return { kind: 'adoption', pair: { source, destination } };
}

/** Uses only the peer ports, because a fenced cluster has no leader. */
export async function readResumedEvidence(
  { logger }: Context,
  record: AdoptionRecord,
  http: PeerHttp,
  halt: AbortSignal,
): Promise<ResumedAdoptionEvidence> {
  const ports = new PeerPorts(http, record.cluster.clusterId, logger);
  const signal = withTimeout(halt, FENCE_TIMEOUT_MS);
  const isFenced = await orAborted(isStillFenced(ports, record, signal), signal).catch(
    (error: unknown) => {
      halt.throwIfAborted();
      logger.warn({ reason: errorText(error) }, 'could not check the adopted cluster');
      return undefined;
    },
  );
  return { kind: 'resumed-adoption', isFenced };
}

async function isStillFenced(
  ports: PeerPorts,
  { kind, cluster, revision = 0 }: AdoptionRecord,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  if (kind !== 'reseed')
    return (await reserve(ports, cluster, { mayPropose: false, signal })) === 'held';
  const isRecorded = ({ id }: Member): boolean => cluster.virtual.some(each => each.id === id);
  return await askMajority(
    cluster.real,
    async member =>
      (await ports.listAt(member)).some(isRecorded) &&
      (await ports.revisionAt(member, signal)) <= revision,
  );
}
