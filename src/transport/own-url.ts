import { randomBytes } from 'node:crypto';
import { SyncerError, toSyncerError } from '../base/errors/errors.ts';
import { Connections } from '../base/http/connections.ts';
import { createLogger, type Logger } from '../base/logger.ts';
import type { TlsSource } from '../base/tls/tls.ts';
import { pause } from '../base/util/pause.ts';
import { ALL_PEERS } from './allowed-peers.ts';
import { fetchMembers } from './discovery.ts';
import { formatId, type PeerHttp, peerUrl } from './peer-http.ts';
import { PeerServer } from './server.ts';

/** A URL that only the members can reach may swallow the question. */
const ANSWER_MS = 1_000;
/** Members that knew a seat with this URL dial it ten times a second. */
const MAX_CONNECTIONS = 64;

interface OwnUrlOptions {
  readonly listenUrls: readonly string[];
  /** The URLs that the members are to dial. */
  readonly advertiseUrls: readonly string[];
  readonly http: PeerHttp;
  readonly tls: TlsSource;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * Opens the peer port for a moment, and asks ourselves a question by each URL that the members are to dial. What does not
 * come back is only logged: a URL may be for the members alone, as behind a NAT.
 *
 * Errors: LISTEN_FAILED, TLS_FILES; TLS_EXPIRED for a certificate that no member would take; CONFIG_INVALID when a member
 * of an etcd cluster answers there; the signal's reason.
 */
export async function proveOwnUrls(options: OwnUrlOptions): Promise<void> {
  const { listenUrls, advertiseUrls, tls } = options;
  const asked = new Set<string>();
  const connections = new Connections(MAX_CONNECTIONS);
  // Refused connections are of no interest before there is a seat, so nothing is logged.
  const logger = createLogger({ level: 'silent', format: 'json' });
  const onStranger = (): void => undefined;
  await using server = new PeerServer(
    { tls, logger, connections, allowed: ALL_PEERS, onStranger },
    (request, response) => {
      asked.add(request.url ?? '');
      // To a member this is a peer that is down, as it was before.
      if (request.url?.startsWith(QUESTION) === true) response.writeHead(204).end();
      else request.socket.destroy();
    },
  );
  await server.listen(listenUrls);
  for (const url of advertiseUrls) await prove(url, asked, options);
}

const QUESTION = '/raft/probing?etcd-syncer=';

async function prove(
  url: string,
  asked: ReadonlySet<string>,
  { http, logger, signal }: OwnUrlOptions,
): Promise<void> {
  const question = `${QUESTION}${randomBytes(16).toString('hex')}`;
  const failure = await Promise.race([
    http.get(peerUrl(url, question)).then(() => undefined, toSyncerError),
    pause(ANSWER_MS, signal).then(() => new SyncerError('PEER_UNREACHABLE', 'no answer in time')),
  ]);
  if (asked.has(question)) return;
  if (failure?.code === 'TLS_EXPIRED') throw failure;
  if (failure === undefined) await refuseMember(http, url);
  logger.warn(
    { code: 'PEER_NOT_DIALED', url, reason: failure?.message ?? 'somebody else answers there' },
    'our peer URL does not lead back to us from this host: that is right only if it is for the members alone',
  );
}

/**
 * Fails only if an etcd member answers: another server may be a proxy that passes only some paths. Errors: CONFIG_INVALID.
 */
async function refuseMember(http: PeerHttp, url: string): Promise<void> {
  const view = await fetchMembers(http, url).catch(() => undefined);
  if (view === undefined) return;
  const text = `${url} leads to a member of cluster ${formatId(view.clusterId)}, not to us: name an address of this host's own with --initial-advertise-peer-urls`;
  throw new SyncerError('CONFIG_INVALID', text);
}
