// @module-tag ci

import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { checkClients } from '../../../src/preflight/clients.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { CertificateFolder } from '../../kit/certs.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';

const programs = await binariesFor('3.6');
const logger = createLogger({ level: 'silent', format: 'json' });
const LOGIN = 'root:password';

function signing(folder: CertificateFolder, key: string): string[] {
  const path = folder.write(key, `the signing key ${key}`);
  return [`--auth-token=jwt,priv-key=${path},sign-method=HS256`, '--bcrypt-cost=4'];
}

async function enableAuth(cluster: EtcdCluster, ...users: string[]): Promise<void> {
  for (const user of [LOGIN, ...users]) await cluster.etcdctl(['user', 'add', user]);
  await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
  await cluster.etcdctl(['auth', 'enable']);
}

async function preflight(dataDir: string, mode: string, source: string[], dest: string[]) {
  const flags = { dataDir, mode, sourceEndpoints: source, destEndpoints: dest, sourceUser: LOGIN };
  const findings = await checkClients({ config: loadConfig(flags, {}), environment: {}, logger });
  return findings.find(({ check }) => check === 'tokens')?.state;
}

test.each([
  ['the same key', 'first', 'ok', []],
  ['another key', 'second', 'warning', ['proxies', 'logins']],
  ['simple tokens', undefined, 'warning', ['proxies', 'logins']],
])("a replica's standby with %s", async (_, key, state, restarts) => {
  using folder = new CertificateFolder();
  await using pair = await ReplicaPair.start({
    programs,
    sourceFlags: signing(folder, 'first'),
    standbyFlags: key ? signing(folder, key) : [],
  });
  const { source, syncer } = pair;
  const endpoints = pair.members.map(({ clientUrl }) => clientUrl);
  await enableAuth(source);
  syncer.start([`--source-user=${LOGIN}`, `--dest-endpoints=${endpoints}`, '--skip-compaction']);
  const status = await syncer.until(status => status.restarts !== undefined);
  expect(status.restarts?.map(({ kind }) => kind)).toEqual(restarts);
  expect(await preflight(folder.dir, 'replica', source.endpoints, endpoints)).toBe(state);
});

test("a mirror's standby with the same key rejects a token that is older than its users", async () => {
  using folder = new CertificateFolder();
  const options = { programs, flags: signing(folder, 'first') };
  const clusters = await EtcdCluster.startBoth(options, options);
  await using primary = clusters[0];
  await using standby = clusters[1];
  const check = () => preflight(folder.dir, 'mirror', primary.endpoints, standby.endpoints);
  await enableAuth(primary);
  expect(await check()).toBe('skipped');
  await enableAuth(standby, 'other:password');
  expect(await check()).toBe('notice');
});
