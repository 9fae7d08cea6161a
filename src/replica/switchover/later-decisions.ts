import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import type { TlsFiles } from '../../base/tls/tls.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Context } from '../../config/context.ts';
import { peerFilesOf, standbyFilesOf } from '../../config/load.ts';
import { PROMOTING_SUFFIX } from '../cluster/standby-cluster.ts';
import { openPeerClient } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { isMarkedPromoted } from '../records/end-markers.ts';
import { readRecordSummary } from '../records/leader-record.ts';
import type { PlannedCluster, SwitchoverPlan } from '../records/switchover-record.ts';

/*
 * Either outcome of a switchover makes one cluster writable. While it is interrupted, an operator
 * may choose the other one, by a failover or with `etcd --force-new-cluster`. These checks keep the
 * switchover from then creating a second primary. Their context is that of the old direction.
 */

/** Short, because clients may be waiting, and the cluster may be gone for good. */
const TIMEOUT_MS = 1_000;

/** True if a promotion of the standby has begun, in any process or by hand. */
export async function isStandbyPromoted(
  { config, logger }: Context,
  { standby }: SwitchoverPlan,
): Promise<boolean> {
  const { dataDir } = config;
  if (await isMarkedPromoted(dataDir)) return true;
  if ((await readRecordSummary(dataDir.standby))?.hasEndedReplication === true) return true;
  return await isIndependent(standby, standbyFilesOf(config), logger);
}

/** Throws SWITCHOVER_FAILED if the fenced source has been made a primary again. */
export async function requireSourceFenced(
  { config, logger }: Context,
  { source }: SwitchoverPlan,
): Promise<void> {
  if (!(await isIndependent(source, peerFilesOf(config), logger))) return;
  throw new SyncerError(
    'SWITCHOVER_FAILED',
    'the source has lost its virtual members since the switchover was interrupted, so promoting the standby would create a second primary: stop the standby, and set up a new one with an empty --data-dir',
  );
}

/** True if any member's list lets the real members elect a leader, or is about to. */
async function isIndependent(
  { clusterId, real }: PlannedCluster,
  files: TlsFiles,
  logger: Logger,
): Promise<boolean> {
  using client = await openPeerClient(files, logger);
  const ports = new PeerPorts(client.http, clusterId, logger);
  const timeout = AbortSignal.timeout(TIMEOUT_MS);
  const isIndependentAt = async (member: Member): Promise<boolean> => {
    try {
      const voters = (await orAborted(ports.listAt(member), timeout)).filter(
        each => !each.isLearner,
      );
      const started = voters.filter(
        ({ id, clientUrls }) => clientUrls.length > 0 || real.some(known => known.id === id),
      );
      return (
        2 * started.length > voters.length ||
        voters.some(({ name }) => name.endsWith(PROMOTING_SUFFIX))
      );
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'could not read the member list');
      return false;
    }
  };
  return (await Promise.all(real.map(isIndependentAt))).includes(true);
}
