import { collectFindings, type Finding, failed, ok, warning } from '../../base/errors/finding.ts';
import type { Context } from '../../config/context.ts';
import { configuredStandbyPeers } from '../membership/locate-standby.ts';
import { ClientPorts, connectAsRoot } from '../peer/client-ports.ts';
import { openPeerClient, type PeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { namesOf } from './members.ts';
import { createSnapshotFolder } from './prepare-standby.ts';
import { type Survey, surveyCluster } from './survey.ts';

/** Checks what `promote --standby-only` needs. It opens no raft stream, so an instance may be running. */
export async function checkReplicaStandbyAccess(context: Context): Promise<readonly Finding[]> {
  const { config, logger } = context;
  return await collectFindings('peer ports', async () => {
    using peers = await openPeerClient(standbyPeerSettings(config), logger);
    const survey = await surveyCluster(peers.http, await configuredStandbyPeers(context), logger);
    return [
      checkMembers(survey),
      checkRole(survey),
      ...(await collectFindings('login', () => checkLogin(context, survey, peers))),
      ...(await collectFindings('temporary files', async () => {
        await using _ = await createSnapshotFolder(config);
        return ok('temporary files', 'there is a writable folder for a snapshot');
      })),
    ];
  });
}

function checkMembers({ real, responding }: Survey): Finding {
  const silent = real.filter(member => !responding.includes(member));
  return silent.length === 0
    ? ok('peer ports', `this host can reach ${namesOf(real)} as a peer`)
    : warning('peer ports', 'PEER_UNREACHABLE', `${namesOf(silent)} did not respond to this host`);
}

function checkRole({ real, remaining, ports }: Survey): Finding {
  const cluster = `cluster ${ports.clusterId.toString(16)}`;
  if (remaining.length > real.length) return ok('role', `${cluster} is a standby`);
  const text = `${cluster} is not a standby now. During a rehearsal, or between a failover and the failback, neither cluster is. If a failback or switchover has swapped the roles, use the kit's other file (config.yaml or reversed.yaml)`;
  return failed('role', 'STANDBY_MEMBERS', text);
}

async function checkLogin(
  context: Context,
  { responding }: Survey,
  { http, tls: peerTls }: PeerClient,
): Promise<Finding> {
  using ports = new ClientPorts(context, { members: responding, http, peerTls });
  const found = await Promise.all(responding.map(member => ports.findFor(member)));
  for (const ofMember of found) (await connectAsRoot(ofMember)).client.close();
  return ok('login', 'the client ports grant the root role');
}
