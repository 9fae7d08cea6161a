import { X509Certificate } from 'node:crypto';
import { SyncerError } from '../../base/errors/errors.ts';
import { Connections } from '../../base/http/connections.ts';
import type { Member } from '../../base/model/changes.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { isValidForHost } from '../../base/tls/tls-names.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import type { Context } from '../../config/context.ts';
import { standbyAdvertiseUrls, switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import { hasUrl } from '../../learner/membership/source-members.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { PeerServer } from '../../transport/server.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import { DialBack } from '../peer/dial-back.ts';
import type { PeerClient } from '../peer/peer-client.ts';
import type { PlannedCluster } from '../records/switchover-record.ts';

/*
 * Tests the connections to this instance that an operation adds: from a cluster to its virtual
 * members, and from the next source to the learner.
 */

/** The tests listen on fixed ports, so a process runs one at a time. */
const tests = new SerialQueue();

interface ConnectionTest<Cluster = StandbyCluster> {
  /** Its real members must be running. */
  readonly cluster: Cluster;
  /** Tested last. */
  readonly leader?: bigint | undefined;
  readonly peers: PeerClient;
  readonly signal: AbortSignal;
}

/** The learner's port while it serves the other cluster, and a client that it accepts. */
export interface PortInUse {
  readonly server: PeerServer;
  readonly http: PeerHttp;
}

/** Returns why the cluster could not use its virtual members, with the remedy. */
export async function virtualPortProblem(
  context: Context,
  test: ConnectionTest,
  use: 'standby' | 'switchover' = 'switchover',
): Promise<string | undefined> {
  const { config } = context;
  const own = use === 'standby' ? standbyAdvertiseUrls(config) : switchoverAdvertiseUrls(config);
  const targets = test.cluster.virtual.filter(({ peerUrls }) =>
    peerUrls.some(url => hasUrl(own, url)),
  );
  return await run("the virtual members' ports", async () => {
    await using server = await listen(context, config[`${use}ListenPeerUrls`], test.peers.tls);
    await requireDialed(test, targets, server);
  });
}

/** Returns why the cluster could not send a snapshot to its learner, with the remedy. */
export async function learnerPortProblem(
  context: Context,
  test: ConnectionTest<PlannedCluster>,
  inUse?: PortInUse,
): Promise<string | undefined> {
  const { learner } = test.cluster;
  return await run("the learner's port", async () => {
    if (inUse === undefined) {
      await using server = await listen(context, context.config.listenPeerUrls, test.peers.tls);
      await requireDialed(test, [learner], server);
    } else {
      requireCertificateFor(learner, test.peers.tls);
      await requireDialed(test, [learner], inUse.server, inUse.http);
    }
  });
}

async function run(ports: string, test: () => Promise<void>): Promise<string | undefined> {
  try {
    await tests.run(test);
    return undefined;
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    const remedy =
      error.code === 'PEER_NOT_DIALED'
        ? ': check the firewall, the advertised URLs and the peer certificates'
        : '';
    return `${ports} cannot be used: ${error.message}${remedy}`;
  }
}

async function requireDialed(
  { cluster: { clusterId, real }, leader, peers: { http }, signal }: ConnectionTest,
  targets: readonly Member[],
  server: PeerServer,
  otherHttp?: PeerHttp,
): Promise<void> {
  const dialBack = new DialBack({ clusterId, http, otherHttp, signal });
  using _ = server.intercept(dialBack);
  const members = real.toSorted((a, b) => Number(a.id === leader) - Number(b.id === leader));
  await dialBack.require(members, targets);
}

/** Opens ports that accept the same certificates as they will later, but serve nothing. */
async function listen(
  { config, logger }: Context,
  urls: readonly string[],
  tls: TlsSource,
): Promise<PeerServer> {
  const allowed = {
    commonNames: config.peerCertAllowedCn,
    hostnames: config.peerCertAllowedHostname,
  };
  const server = new PeerServer(
    { tls, logger, connections: new Connections(), allowed, onUntrustedPeer: () => undefined },
    request => request.socket.destroy(),
  );
  await server.listen(urls);
  return server;
}

/** A port that is in use presents another certificate, so no member can check this one there. */
function requireCertificateFor(
  { peerUrls }: Member,
  { material, certificateDescription }: TlsSource,
): void {
  if (material.ca === undefined || material.cert === undefined) return;
  const { subjectAltName } = new X509Certificate(material.cert);
  const isCovered = ({ protocol, hostname }: URL): boolean =>
    protocol === 'http:' || isValidForHost(subjectAltName, hostname.replace(/^\[|\]$/g, ''));
  if (peerUrls.some(url => isCovered(new URL(url)))) return;
  const text = `the peer certificate for the next primary must also name the host of ${peerUrls.join(', ')} (${certificateDescription})`;
  throw new SyncerError('TLS_NAME', text);
}
