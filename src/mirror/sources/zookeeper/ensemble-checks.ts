import { SyncerError } from '../../../base/errors/errors.ts';
import { collectFindings, type Finding, failed, ok } from '../../../base/errors/finding.ts';
import type { ByteString } from '../../../base/model/bytes.ts';
import type { SourceIdentity } from '../../../base/model/source-identity.ts';
import { TlsSource } from '../../../base/tls/tls.ts';
import { loadLogin, tlsFilesOf } from '../../../config/load.ts';
import type { SourcePreflightOptions } from '../../../preflight/options.ts';
import type { IsAnswering } from '../../source-api/source.ts';
import { checkPrefixes } from '../../source-api/unmatched-prefixes.ts';
import { ZooKeeperClient, type ZooKeeperClientOptions } from './client.ts';
import { type Address, diagnoseTlsFailure } from './connection.ts';
import { type ExpectedPort, identifyPort, type PortIdentity } from './identify-port.ts';
import { isSystem, pathOf, ROOT } from './keys.ts';
import { addressesOf, identifyEnsemble } from './open-zookeeper.ts';
import { resolveAll } from './resolve.ts';
import { type Scope, scopeOf } from './scope.ts';
import { endpointOf, wrongPortError } from './wrong-port.ts';

const CHECK_NAME = 'source';
const ONLY_THE_LEADER =
  'only the leader listens on its quorum port, so make sure that --source-endpoints lists every server, and that they have a leader';
const NEEDS_CLIENT_PORT =
  'reading nodes needs --source-client-endpoints; `run` warns after its first snapshot';

/** Checks that the ensemble can be followed at the configured ports. Throws only for unusable TLS files. */
export async function* zookeeperPreflight(
  options: SourcePreflightOptions,
): AsyncGenerator<Finding, SourceIdentity> {
  const { config, environment, logger, signal, isStandalone } = options;
  using tls = await TlsSource.open(tlsFilesOf('source', config), logger);
  const addresses = addressesOf(config.sourceClientEndpoints, tls);
  const access = () => ({ addresses, login: loadLogin('source', config, environment), signal });
  // `config.ensemble` holds the quorum addresses from --source-endpoints.
  const isObserver = config.ensemble.length > 0;
  const findings = await collectFindings(CHECK_NAME, () =>
    isObserver
      ? checkQuorumPorts(addressesOf(config.ensemble, tls), signal)
      : checkAsClient(access(), scopeOf(config)),
  );
  yield* findings;
  // Skipped in `run`, which checks the prefixes against its own copy of the tree.
  if (isStandalone && (isObserver || findings.some(({ state }) => state === 'ok'))) {
    yield* await checkNodes(options, access);
  }
  return await identifyEnsemble(options);
}

/**
 * An ensemble counts as answering when it can be followed: it has a leader, or lets a client read.
 */
export const isEnsembleAnswering: IsAnswering = async options => {
  for await (const { state, code, text } of zookeeperPreflight({
    ...options,
    isStandalone: false,
  })) {
    if (state === 'ok') return true;
    options.logger.info({ code, reason: text }, 'the primary does not answer');
  }
  return false;
};

/**
 * Only the leader listens on its quorum port, so one answer is enough. A wrong port is still an
 * error.
 */
async function checkQuorumPorts(
  addresses: readonly Address[],
  signal: AbortSignal,
): Promise<readonly Finding[]> {
  const { found, wrong } = await identifyPorts(addresses, 'quorum', signal);
  const leaders = found.filter(({ kind }) => kind === 'quorum');
  if (leaders.length === 0 && wrong.length === 0) throw await noLeaderError(found);
  if (leaders.length === 0) return wrong;
  const names = leaders.map(({ address }) => endpointOf(address)).join(' and ');
  return [
    ok(CHECK_NAME, `${names} accepts observers (addresses tried: ${found.length})`),
    ...wrong,
  ];
}

async function noLeaderError(found: readonly PortIdentity[]): Promise<SyncerError> {
  const errors = await Promise.all(
    found.flatMap(identity => {
      if (!('error' in identity)) return [];
      const { address, kind, error } = identity;
      return kind === 'unreachable' ? error : notALeaderError(address, error);
    }),
  );
  const { code = 'SOURCE_UNREACHABLE' } =
    errors.find(error => error.code !== 'SOURCE_UNREACHABLE') ?? {};
  const text = errors.map(({ message }) => message).join('; ');
  const mayLackLeader = code === 'SOURCE_UNREACHABLE' && text.includes('ECONNREFUSED');
  return new SyncerError(code, mayLackLeader ? `${text}; ${ONLY_THE_LEADER}` : text);
}

async function notALeaderError(address: Address, cause: SyncerError): Promise<SyncerError> {
  const text = `${endpointOf(address)} accepts connections but does not answer as a ZooKeeper leader: ${cause.message}`;
  // A server's rejection of the client certificate only shows after the TLS handshake.
  return (await diagnoseTlsFailure(address, cause)) ?? new SyncerError('ZOOKEEPER_PORT', text);
}

/** Checks that a client may watch and read the roots of the replicated subtrees. */
async function checkAsClient(
  access: ZooKeeperClientOptions,
  { roots }: Scope,
): Promise<readonly Finding[]> {
  const { found, wrong } = await identifyPorts(access.addresses, 'client', access.signal);
  // A session request to a quorum port would only time out.
  const usable = found.filter(({ kind }) => kind === 'client').map(({ address }) => address);
  if (wrong.length > 0 && usable.length === 0) return wrong;
  const addresses = wrong.length > 0 ? usable : access.addresses;
  await using client = await ZooKeeperClient.open({ ...access, addresses });
  await client.watch(roots, () => undefined);
  for (const root of roots) await client.read(root);
  const limitations = 'digests and session timeouts are only available through the quorum ports';
  return [
    ok(CHECK_NAME, `${client.connection.name} can be watched as a client: ${limitations}`),
    ...wrong,
  ];
}

async function identifyPorts(
  addresses: readonly Address[],
  expected: ExpectedPort,
  signal: AbortSignal,
): Promise<{ found: readonly PortIdentity[]; wrong: readonly Finding[] }> {
  const all = await resolveAll(addresses, signal);
  const found = await Promise.all(all.map(each => identifyPort(each, expected, signal)));
  const error = wrongPortError(found, expected);
  return {
    found,
    wrong: error === undefined ? [] : [failed(CHECK_NAME, error.code, error.message)],
  };
}

/** Checks the prefixes through the client port. An observer could see the nodes only by asking for a snapshot. */
async function checkNodes(
  { config, signal }: SourcePreflightOptions,
  access: () => ZooKeeperClientOptions,
): Promise<readonly Finding[]> {
  if (config.sourceClientEndpoints.length === 0) {
    return await checkPrefixes(config, NEEDS_CLIENT_PORT);
  }
  let client: ZooKeeperClient | undefined;
  const findings = await collectFindings('client ports', async () => {
    if (config.ensemble.length > 0) {
      const { wrong } = await identifyPorts(access().addresses, 'client', signal);
      if (wrong.length > 0) return wrong;
    }
    return await checkPrefixes(config, async prefix => {
      client ??= await ZooKeeperClient.open(access());
      return await hasNodes(client, prefix);
    });
  });
  await client?.close();
  // `run` as an observer does not use the client ports; only `check` and `probe` would fail.
  if (config.ensemble.length === 0) return findings;
  return findings.map(finding =>
    finding.state === 'error' ? { ...finding, state: 'warning' } : finding,
  );
}

/** A prefix that ends in a slash selects only the descendants of its node. */
async function hasNodes(client: ZooKeeperClient, prefix: ByteString): Promise<boolean> {
  const path = pathOf(prefix);
  const node = isSystem(path) ? undefined : await client.read(path);
  // /zookeeper is a child of the root, and is never replicated.
  const systemChildren = path === ROOT ? 1 : 0;
  return node !== undefined && (!prefix.endsWith('/') || node.children > systemChildren);
}
