import { loadLogin, tlsFilesOf } from '../config/load.ts';
import type { SourceIdentity } from '../destination/refuse-source.ts';
import { toSyncerError } from '../ops/errors.ts';
import { type Finding, failed, look, ok } from '../ops/finding.ts';
import { TlsSource } from '../ops/tls.ts';
import type { IsAnswering, LookAtSourceOptions } from '../source/source.ts';
import { ZooKeeperClient, type ZooKeeperClientOptions } from './client.ts';
import { type Address, Connection } from './connection.ts';
import { addressesOf, nameEnsemble } from './open-zookeeper.ts';
import { type Scope, scopeOf } from './scope.ts';

/** Checks that the ensemble can be followed at the configured ports. Errors: TLS_FILES; all others are findings. */
export async function* lookAtEnsemble({
  config,
  environment,
  logger,
  signal,
}: LookAtSourceOptions): AsyncGenerator<Finding, SourceIdentity> {
  const tls = await TlsSource.open(tlsFilesOf('source', config), logger);
  try {
    yield* await look('source', async () => {
      if (config.ensemble.length > 0)
        return await lookAtAddresses(addressesOf(config.ensemble, tls), signal);
      const addresses = addressesOf(config.sourceClientEndpoints, tls);
      const login = loadLogin('source', config, environment);
      return await lookAsClient({ addresses, login, signal }, scopeOf(config));
    });
  } finally {
    tls.close();
  }
  return await nameEnsemble(config, environment, logger);
}

/** An ensemble counts as answering when it could be followed: it has a leader, or lets a client read. */
export const isEnsembleAnswering: IsAnswering = async options => {
  for await (const { state, code, text } of lookAtEnsemble({ ...options, withInbound: false })) {
    if (state !== 'error') continue;
    options.logger.info({ code, reason: text }, 'the source does not answer');
    return false;
  }
  return true;
};

/** Checks that a client may watch and read the roots. Errors: those of ZooKeeperClient. */
async function lookAsClient(access: ZooKeeperClientOptions, { roots }: Scope): Promise<Finding> {
  const client = await ZooKeeperClient.open(access);
  try {
    await client.watch(roots, () => undefined);
    for (const root of roots) await client.read(root);
    const lacks = 'no digest, no timeouts of sessions; the quorum ports give both';
    return ok('source', `${client.connection.name} lets us watch as a client: ${lacks}`);
  } finally {
    await client.close();
  }
}

/**
 * Finds the servers that listen at their quorum ports: only the leader does, and followers with `observerMasterPort`.
 * Nothing is sent, since a server answers any introduction with a snapshot.
 */
async function lookAtAddresses(
  addresses: readonly Address[],
  signal: AbortSignal,
): Promise<Finding> {
  const looks = addresses.map(async address => {
    try {
      (await Connection.open(address, signal)).close();
      return { name: `${address.host}:${address.port}`, error: undefined };
    } catch (cause) {
      return { name: '', error: toSyncerError(cause) };
    }
  });
  const found = await Promise.all(looks);
  const names = found.flatMap(({ name }) => (name === '' ? [] : [name]));
  if (names.length > 0) return ok('source', `${names.join(' and ')} of ${found.length} listens`);
  const texts = found.flatMap(({ error }) => error?.message ?? []);
  return failed('source', found[0]?.error?.code ?? 'SOURCE_UNREACHABLE', texts.join('; '));
}
