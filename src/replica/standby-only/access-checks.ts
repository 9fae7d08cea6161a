import {
  collectFindings,
  type Finding,
  failed,
  ok,
  unknown,
  warning,
} from '../../base/errors/finding.ts';
import type { Context } from '../../config/context.ts';
import { ClientPorts, connectAsRoot } from '../peer/client-ports.ts';
import { openPeerClient, type PeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { towardsReplicaStandby } from './find-standby.ts';
import { namesOf } from './members.ts';
import { createSnapshotFolder } from './prepare-standby.ts';
import { locateCluster } from './read-pair.ts';
import { IF_REVERSED } from './refusals.ts';
import { hasLeader, type Survey, surveyCluster } from './survey.ts';

/** Checks what `promote --standby-only` needs. It opens no raft stream, so an instance may be running. */
export async function checkReplicaStandbyAccess(given: Context): Promise<readonly Finding[]> {
  return await collectFindings('peer ports', async () => {
    const standby = await towardsReplicaStandby(given, 'test');
    const { config } = await locateCluster({ ...given, config: standby });
    const context = { ...given, config };
    using peers = await openPeerClient(standbyPeerSettings(config), given.logger);
    const survey = await surveyCluster(peers.http, config.standbyPeers, given.logger);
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
  const text = `${cluster} is not a standby now. During a rehearsal, or between a failover and the failback, neither cluster is. ${IF_REVERSED}`;
  return failed('role', 'STANDBY_MEMBERS', text);
}

async function checkLogin(
  context: Context,
  survey: Survey,
  { http, tls: peerTls }: PeerClient,
): Promise<Finding> {
  const { responding } = survey;
  using ports = new ClientPorts(context, { members: responding, http, peerTls });
  try {
    const found = await Promise.all(responding.map(member => ports.findFor(member)));
    for (const ofMember of found) (await connectAsRoot(ofMember)).client.close();
  } catch (error) {
    // A login goes through the primary's log. A promotion logs in only once it has a leader.
    if (await hasLeader(survey, new AbortController().signal)) throw error;
    return unknown('login', 'the login cannot be tested while nothing is being replicated');
  }
  return ok('login', 'the client ports grant the root role');
}
