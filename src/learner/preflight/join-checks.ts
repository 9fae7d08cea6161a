import { addAbortListener } from 'node:events';
import { collectFindings, type Finding, skipped, unread } from '../../base/errors/finding.ts';
import type { SourceIdentity } from '../../base/model/source-identity.ts';
import { pause } from '../../base/util/pause.ts';
import { peerFilesOf } from '../../config/load.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import { checkServerCertificates } from '../../preflight/certificate-expiry.ts';
import { checkSizing, checkSnapshotSpace } from '../../preflight/host.ts';
import { evaluateKeptEntries } from '../../preflight/kept-entries.ts';
import { checkMembers, checkV2Keys } from '../../preflight/members.ts';
import type { SourcePreflightOptions } from '../../preflight/options.ts';
import { checkPacketSize } from '../../preflight/packet-size.ts';
import { checkPeerKey } from '../../preflight/peer-key.ts';
import { measureWriteRate } from '../../preflight/write-rate.ts';
import { serversOfSource } from '../../server/status/probes/certificate-watch.ts';
import { etcdProbe } from '../../server/status/probes/etcd-probes.ts';
import type { ClusterView } from '../../transport/discovery.ts';
import { openSource, type SourceAccess } from '../membership/source-access.ts';
import { ownMember } from '../membership/source-members.ts';
import { checkPeerCertificate, checkPeerPort } from './certificate.ts';
import { checkInbound } from './inbound.ts';
import {
  checkDataDirIdentity,
  checkLearner,
  checkManager,
  checkSourcePermissions,
  describeSource,
} from './source.ts';
import { checkSourceSpace, readSizes } from './source-space.ts';

/**
 * Checks that etcd-syncer can join the source as a learner and remain one. Throws only if
 * `openSource` fails; every other problem is yielded as a finding.
 */
export async function* raftPreflight(
  options: SourcePreflightOptions,
): AsyncGenerator<Finding, SourceIdentity | undefined> {
  const { config, signal } = options;
  yield* checkPeerPort(config);
  using source = await openSource(options);
  // Closing the source fails in-flight requests immediately.
  using _ = addAbortListener(signal, () => source.close());
  yield* await collectFindings('peer certificate', () =>
    checkPeerCertificate(config, source.peerTls),
  );
  return yield* checkSourceCluster(options, source);
}

/** Returns the source's identity, or undefined if it does not answer. */
async function* checkSourceCluster(
  options: SourcePreflightOptions,
  source: SourceAccess,
): AsyncGenerator<Finding, SourceIdentity | undefined> {
  const { config, logger, signal, isStandalone } = options;
  let view: ClusterView | undefined;
  yield* await collectFindings('source', async () => {
    view = await describeSource(config, source);
    return [];
  });
  if (view === undefined || signal.aborted) return undefined;
  const cluster = view;
  const voters = cluster.members.filter(({ isLearner }) => !isLearner);
  // One reachable URL is enough. If a member has none, the check reports each.
  const chosen = voters.map(member => source.http.urlOf(member).catch(() => member.peerUrls));
  const urls = (await Promise.all(chosen)).flat();
  yield* await collectFindings('source members', () =>
    checkMembers('source', urls, source.peerTls, signal),
  );
  yield* await checkPeerKey(config.listenPeerUrls, urls, source.peerTls.material);
  const probes = urls.map(url => etcdProbe({ url, files: peerFilesOf(config) }, logger));
  yield* await checkPacketSize('source peer MTU', probes, options);
  yield* await collectFindings('source certificates', () =>
    checkServerCertificates('source', serversOfSource(config, urls)),
  );
  const learnerFinding = checkLearner(config, cluster);
  yield learnerFinding;
  yield* await collectFindings('data directory', () => checkDataDirIdentity(options, cluster));
  yield* await collectFindings('source rights', () =>
    checkSourcePermissions(config, source.client),
  );
  yield* await checkManager(source.client).catch(error => [
    unread('source managed by', 'cannot tell whether a program manages the members', error),
  ]);
  yield* await collectFindings('source v2 API', () => checkV2Keys(config, logger, signal));
  yield* await collectFindings('source space', () => checkSpace(options, source, cluster));
  const ownUrls = advertiseUrls(config);
  const ownLearner = ownMember(cluster.members, ownUrls);
  if (isStandalone) {
    yield* await collectFindings('source reaches us', () =>
      checkInbound(
        config.dataDir,
        config.listenPeerUrls,
        ownUrls.join(', '),
        ownLearner !== undefined,
        signal,
      ),
    );
  }
  return { clusterId: cluster.clusterId, learnerId: ownLearner?.id };
}

/** Checks the room in the source's quota and raft log, and on this host's disk. */
async function checkSpace(
  { config, signal, isStandalone, writeRate: known }: SourcePreflightOptions,
  { sizes }: SourceAccess,
  { members }: ClusterView,
): Promise<readonly Finding[]> {
  // A short sample is too uncertain for a warning in the service's log.
  const wait = isStandalone ? (ms: number) => pause(ms, signal) : undefined;
  const [quota, writeRate] = await Promise.all([
    checkSourceSpace(sizes, members, signal),
    known ?? measureWriteRate(() => sizes.pages(members), wait),
  ]);
  const [largest] = await readSizes(sizes, members);
  const snapshot = await collectFindings('snapshot space', async () =>
    largest === undefined ? [] : await checkSnapshotSpace(config, largest.bytes),
  );
  const sizing = await checkSizing(config, { databaseBytes: largest?.bytes, writeRate });
  const versions = (await sizes.pages(members)).flatMap(({ version }) => version ?? []);
  // A learner needs only the peer ports, which report no size.
  const isPeersOnly = quota.state === 'unknown' && config.sourceEndpoints.length === 0;
  const space = isPeersOnly ? skipped(quota.check, quota.text) : quota;
  return [space, ...snapshot, ...sizing, ...evaluateKeptEntries(writeRate, versions)];
}
