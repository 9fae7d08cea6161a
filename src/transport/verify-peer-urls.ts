import { randomBytes } from 'node:crypto';
import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { Connections } from '../base/http/connections.ts';
import { createLogger, type Logger } from '../base/logger.ts';
import type { TlsSource } from '../base/tls/tls.ts';
import { pause } from '../base/util/pause.ts';
import { SerialQueue } from '../base/util/serial-queue.ts';
import { ALL_PEERS } from './allowed-peers.ts';
import { fetchMembers } from './discovery.ts';
import { formatId, type PeerHttp, peerUrl } from './peer-http.ts';
import { PeerServer } from './server.ts';

/** A request to a URL that only the members can reach may hang instead of failing. */
const PROBE_TIMEOUT_MS = 1_000;
/** Members that knew an earlier learner at this URL dial it ten times a second. */
const MAX_CONNECTIONS = 64;

/** Whatever opens the peer port waits here, or it could find the port taken by a check of this process. */
export const peerPortQueue: SerialQueue = new SerialQueue();

interface VerifyPeerUrlsOptions {
  readonly listenUrls: readonly string[];
  /** The URLs that the members will dial. */
  readonly advertiseUrls: readonly string[];
  readonly http: PeerHttp;
  readonly tls: TlsSource;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * Checks, before the learner joins the source, that the members will be able to dial it. Opens the
 * peer port briefly and sends a probe to each advertised URL, to see whether it leads to this
 * process. A probe that does not arrive is only logged, because a URL may be reachable only by the
 * members, for example behind NAT.
 *
 * Throws LISTEN_FAILED or TLS_FILES if the port cannot be opened, TLS_EXPIRED for a certificate
 * that no member would accept, and CONFIG_INVALID if a URL leads to an etcd member.
 */
export function verifyPeerUrls(options: VerifyPeerUrlsOptions): Promise<void> {
  return peerPortQueue.run(() => listenAndProbe(options));
}

async function listenAndProbe(options: VerifyPeerUrlsOptions): Promise<void> {
  const { listenUrls, advertiseUrls, tls } = options;
  const receivedPaths = new Set<string>();
  const connections = new Connections(MAX_CONNECTIONS);
  // Rejected connections do not matter before the learner has joined, so log nothing.
  const logger = createLogger({ level: 'silent', format: 'json' });
  const onUntrustedPeer = (): void => undefined;
  await using server = new PeerServer(
    { tls, logger, connections, allowed: ALL_PEERS, onUntrustedPeer },
    (request, response) => {
      receivedPaths.add(request.url ?? '');
      // Answer only the probe. A member that dials meanwhile must still see this peer as down.
      if (request.url?.startsWith(PROBE_PATH) === true) response.writeHead(204).end();
      else request.socket.destroy();
    },
  );
  await server.listen(listenUrls);
  for (const url of advertiseUrls) await probeUrl(url, receivedPaths, options);
}

const PROBE_PATH = '/raft/probing?etcd-syncer=';

async function probeUrl(
  url: string,
  receivedPaths: ReadonlySet<string>,
  { http, logger, signal }: VerifyPeerUrlsOptions,
): Promise<void> {
  const probePath = `${PROBE_PATH}${randomBytes(16).toString('hex')}`;
  const failure = await Promise.race([
    http.get(peerUrl(url, probePath)).then(() => undefined, toSyncerError),
    pause(PROBE_TIMEOUT_MS, signal).then(
      () => new SyncerError('PEER_UNREACHABLE', 'the request timed out'),
    ),
  ]);
  if (receivedPaths.has(probePath)) return;
  if (failure?.code === 'TLS_EXPIRED') throw failure;
  if (failure === undefined) await failIfEtcdMember(http, url);
  logger.warn(
    {
      code: 'PEER_NOT_DIALED',
      url,
      reason: failure?.message ?? 'another server responds at this URL',
    },
    'the advertised peer URL does not reach etcd-syncer from this host: this is expected only if the URL is reachable from the members alone',
  );
}

/**
 * Throws CONFIG_INVALID if the URL leads to an etcd member. Any other server may be a proxy that
 * forwards only some paths.
 */
async function failIfEtcdMember(http: PeerHttp, url: string): Promise<void> {
  const view = await fetchMembers(http, url).catch(() => undefined);
  if (view === undefined) return;
  const text = `${url} leads to a member of cluster ${formatId(view.clusterId)}, not to etcd-syncer: set --initial-advertise-peer-urls to an address of this host`;
  throw new SyncerError('CONFIG_INVALID', text);
}
