import { SyncerError } from '../../base/errors/errors.ts';
import type { IdentifiedSource } from '../../base/model/source-identity.ts';
import { type TlsErrorHandler, TlsSource } from '../../base/tls/tls.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { peerFilesOf } from '../../config/load.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { discover, STRAGGLER_MS } from '../../transport/discovery.ts';
import { PeerHttp } from '../../transport/peer-http.ts';
import { verifyPeerUrls } from '../../transport/verify-peer-urls.ts';
import { verifyFormerLearner } from './former-learner.ts';
import { findCluster, peersOf } from './learner-member.ts';
import { watchPeerCertificate } from './peer-certificate.ts';

export interface SourceAccess extends Disposable {
  readonly http: PeerHttp;
  readonly peerTls: TlsSource;
  /** undefined without --source-endpoints. */
  readonly client: EtcdClient | undefined;
  /** Client for the member named by --reference-member. */
  readonly reference: EtcdClient | undefined;
  readonly sizes: DatabaseSizes;
  close(): void;
}

/**
 * Opens the client and peer connections to the source, without joining it. Leaves nothing open if
 * it throws.
 */
export async function openSource(
  context: Context,
  onTlsError?: TlsErrorHandler,
): Promise<SourceAccess> {
  const { config, logger } = context;
  const { sourceEndpoints, referenceMember } = config;
  using opened = new DisposableStack();
  const openClient = async (endpoints?: readonly string[]): Promise<EtcdClient> =>
    opened.use(
      await sourceCluster(context).connect({ ...(endpoints && { endpoints }), onTlsError }),
    );
  const peerTls = opened.use(await TlsSource.open(peerFilesOf(config), logger, onTlsError));
  const http = new PeerHttp(peerTls, () => config.sourcePeers);
  opened.defer(() => http.close());
  if (onTlsError !== undefined) watchPeerCertificate(config, peerTls, logger, onTlsError);
  const client = sourceEndpoints.length === 0 ? undefined : await openClient();
  const reference = referenceMember === undefined ? undefined : await openClient([referenceMember]);
  const sizes = opened.use(await DatabaseSizes.open(context));
  const kept = opened.move();
  const close = (): void => kept.dispose();
  return { http, peerTls, client, reference, sizes, close, [Symbol.dispose]: close };
}

/** Checks that the learner's port is free, and that its advertised URLs lead there. */
export async function verifyOwnPeerUrls(
  { config, logger }: Context,
  { http, peerTls: tls }: SourceAccess,
  signal: AbortSignal,
): Promise<void> {
  const urls = { listenUrls: config.listenPeerUrls, advertiseUrls: advertiseUrls(config) };
  await verifyPeerUrls({ ...urls, http, tls, logger, signal });
}

/** Returns the source's cluster ID and member IDs, using its client API and peer ports. */
export async function identifyRaftSource(context: Context): Promise<IdentifiedSource> {
  const { config } = context;
  using source = await openSource(context);
  const { http, client } = source;
  const { sourcePeers } = config;
  const { clusterId, members } = await findCluster({ http, source: client, sourcePeers });
  return { clusterId, memberIds: members.map(({ id }) => id) };
}

/** Like `verifyFormerLearner`, for a process that is not a member. Without an ID, it checks nothing. */
export async function requireKnownLearner(
  context: Context,
  formerId: bigint | undefined,
  signal: AbortSignal,
): Promise<void> {
  if (formerId === undefined) return;
  using source = await openSource(context);
  const { http, client } = source;
  const { sourcePeers } = context.config;
  const { clusterId, members } = await findCluster({ http, source: client, sourcePeers });
  const others = members.filter(({ isLearner }) => !isLearner);
  const membership = { clusterId, memberId: others[0]?.id ?? 0n, others };
  await verifyFormerLearner({ http, membership, formerId, signal });
}

/**
 * Checks that a learner on this host would receive entries: the source's peer ports must answer,
 * and a member must know a leader. Members that have lost quorum still answer, but send no entries.
 * If no member reports a leader, throws the last client error, or SOURCE_UNREACHABLE if there was
 * none.
 */
export async function requireSourceLeader(context: Context): Promise<void> {
  const { sourceEndpoints, sourcePeers } = context.config;
  using source = await openSource(context);
  let failure: unknown = new SyncerError('SOURCE_UNREACHABLE', 'the primary has no leader');
  const peersAt = async (endpoint: string): Promise<readonly string[]> => {
    try {
      using client = await sourceCluster(context).connect({ endpoints: [endpoint] });
      const { leader } = await client.status();
      if (leader?.isZero() === false) return await peersOf({ source: client, sourcePeers });
    } catch (error) {
      failure = error;
    }
    throw failure;
  };
  const peers = await Promise.any(sourceEndpoints.map(peersAt)).catch(() =>
    Promise.reject(failure),
  );
  await discover(source.http, peers, STRAGGLER_MS);
}
