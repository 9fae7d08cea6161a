import { type Finding, look } from '../../../base/errors/finding.ts';
import { advertiseUrls } from '../../../config/own-urls.ts';
import { lookAtServerEnds } from '../../../mirror/preflight/certificate-expiry.ts';
import { lookAtSnapshotSpace } from '../../../mirror/preflight/local.ts';
import { lookAtMembers, lookAtV2Keys } from '../../../mirror/preflight/members.ts';
import type { LookAtSourceOptions } from '../../../mirror/source/source.ts';
import type { SourceIdentity } from '../../../mirror/writer/refuse-source.ts';
import { serversOfSource } from '../../../server/status/certificate-watch.ts';
import type { ClusterView } from '../../../transport/discovery.ts';
import { openSource, type SourceAccess } from '../source-access.ts';
import { ownMember } from '../source-members.ts';
import { lookAtPeerCertificate, lookAtPeerPort } from './certificate.ts';
import { lookAtInbound } from './inbound.ts';
import {
  askSource,
  lookAtIdentity,
  lookAtManager,
  lookAtSeat,
  lookAtSourceRights,
} from './source.ts';
import { lookAtSourceSpace, readSizes } from './source-space.ts';

/**
 * Checks that etcd-syncer can join the source as a learner and remain one. Throws only if
 * `openSource` fails; every other problem is yielded as a finding.
 */
export async function* lookAtRaft(
  options: LookAtSourceOptions,
): AsyncGenerator<Finding, SourceIdentity | undefined> {
  const { config, signal } = options;
  yield* lookAtPeerPort(config);
  const source = await openSource(options);
  const close = (): void => source.close();
  // Closing the source fails in-flight requests immediately.
  signal.addEventListener('abort', close);
  try {
    yield* await look('peer certificate', () => lookAtPeerCertificate(config, source.peerTls));
    return yield* lookAtSource(options, source);
  } finally {
    signal.removeEventListener('abort', close);
    close();
  }
}

/** Returns the source's identity, or undefined if it does not answer. */
async function* lookAtSource(
  { config, logger, signal, withInbound }: LookAtSourceOptions,
  source: SourceAccess,
): AsyncGenerator<Finding, SourceIdentity | undefined> {
  let view: ClusterView | undefined;
  yield* await look('source', async () => {
    view = await askSource(config, source);
    return [];
  });
  if (view === undefined || signal.aborted) return undefined;
  const found = view;
  const urls = found.members
    .filter(({ isLearner }) => !isLearner)
    .flatMap(member => member.peerUrls[0] ?? []);
  yield* await look('source members', () => lookAtMembers('source', urls, source.peerTls, signal));
  yield* await look('source certificates', () =>
    lookAtServerEnds('source', serversOfSource(config, urls)),
  );
  const seat = lookAtSeat(config, found);
  yield seat;
  yield* await look('data directory', () => lookAtIdentity(config, found));
  yield* await look('source rights', () => lookAtSourceRights(source.client));
  // Skip this check if the source user may not read the keys.
  yield* await lookAtManager(source.client).catch(() => []);
  yield* await look('source v2 API', () => lookAtV2Keys(config, logger, signal));
  yield* await look('source space', () => lookAtSourceSpace(source.sizes, found.members, signal));
  yield* await look('snapshot space', async () => {
    const [largest] = await readSizes(source.sizes, found.members);
    return largest === undefined ? [] : await lookAtSnapshotSpace(config, largest.bytes);
  });
  const ours = advertiseUrls(config);
  const own = ownMember(found.members, ours);
  if (withInbound) {
    yield* await look('inbound from source', () =>
      lookAtInbound(config.listenPeerUrls, ours.join(', '), own !== undefined, signal),
    );
  }
  return { clusterId: found.clusterId, seat: own?.id };
}
