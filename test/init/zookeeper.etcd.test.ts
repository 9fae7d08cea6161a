// @module-tag nightly
// @module-tag foreign-program
// @module-tag zookeeper

import { createHash } from 'node:crypto';
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { servicesUnder } from '../kit/main-file.ts';
import { freePort } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';
import { shellWith, waitForKeys } from '../mirror/sources/zookeeper/kit/expect-keys.ts';
import { RegistryPair } from '../mirror/sources/zookeeper/kit/registry-pair.ts';
import { printedCommand } from './site.ts';

const PASSWORD = 'correct horse';

/** A folder in which an operator sets up the replication of /x. */
async function operatorOf({ destination }: RegistryPair) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-init-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const start = (args: readonly string[], env = {}): Program =>
    new Program(args, { ...servicesUnder(dir), ...env }, { launcher: ['env', '-C', dir] });
  const exec = async (args: readonly string[], exitCode = 0, env = {}): Promise<string> => {
    await using program = start(args, env);
    expect(await program.exited(), program.stdout + program.stderr).toBe(exitCode);
    return program.stdout + program.stderr;
  };
  const init = [
    'init',
    '--prefix=/x',
    `--dest-endpoints=${destination.endpoints}`,
    `--http-listen=127.0.0.1:${await freePort()}`,
  ];
  return { dir, start, exec, init };
}

test('the printed commands replicate, compact, check and promote', async () => {
  await using pair = await RegistryPair.start({
    destinationFlags: ['--quota-backend-bytes=8000000'],
  });
  const { ensemble, destination } = pair;
  await using shell = await shellWith(ensemble, '/x');
  const { start, exec, init } = await operatorOf(pair);
  const output = await exec([...init, '-v', ...ensemble.flags(), ...ensemble.flags('client')]);
  expect(output).toContain('Preflight passed.');
  expect(output).toContain('to the ZooKeeper servers at 127.0.0.1:');
  expect(output).not.toMatch(/WARNING|gateway|failback|lift/);

  await using syncer = start(printedCommand(output, 'run'));
  await waitForKeys(pair, '/x');
  let version = 0;
  await until(async () => {
    version += 1;
    await shell.run(`set a /x ${String(version).padEnd(30_000, 'x')}`);
    return (syncer.stdout + syncer.stderr).includes('compacted the standby');
  }, 'a compaction');
  await expect(destination.etcdctl(['get', '/x', '--rev=1'])).rejects.toThrow('has been compacted');
  await exec(printedCommand(output, 'check'));
  await exec([...printedCommand(output, 'promote'), '--yes']);
});

test('a digest password is tested, and stored in a private file', async () => {
  const digest = createHash('sha1').update(`super:${PASSWORD}`).digest('base64');
  await using pair = await RegistryPair.start({
    properties: [`zookeeper.DigestAuthenticationProvider.superDigest=super:${digest}`],
  });
  await using shell = await shellWith(pair.ensemble, '/x');
  await shell.run('hide a /x');
  const { dir, start, exec, init } = await operatorOf(pair);
  const anonymous = [...init, ...pair.ensemble.flags('client')];
  const login = [...anonymous, '--source-user=super'];
  expect(await exec(anonymous, 2)).toContain('set --source-user to a digest user');
  expect(await exec(login, 2)).toContain('needs a password');
  expect(await exec(login, 3, { ETCD_SYNCER_SOURCE_PASSWORD: 'wrong' })).toContain(
    'SOURCE_PERMISSION',
  );
  const variables = { ETCD_SYNCER_SOURCE_PASSWORD: PASSWORD };
  expect(await exec([...login, '--mode=replica'], 2, variables)).toContain('replica');
  expect(readdirSync(dir)).toEqual([]);

  const output = await exec(login, 0, variables);
  expect(output + readFileSync(join(dir, 'etcd-syncer.yaml'))).not.toContain(PASSWORD);
  expect(statSync(join(dir, 'etcd-syncer.credentials/source-password')).mode & 0o777).toBe(0o600);
  await using _syncer = start(printedCommand(output, 'run'));
  await waitForKeys(pair, '/x');
});

test("an observer gets its certificate from the ensemble's CA", async () => {
  using folder = new CertificateFolder();
  const authority = await Authority.create('ensemble');
  const { key, cert } = await authority.issue({ name: 'zookeeper' });
  await using pair = await RegistryPair.start({
    lines: [
      'sslQuorum=true',
      `ssl.quorum.keyStore.location=${folder.write('keys.pem', key + cert)}`,
      `ssl.quorum.trustStore.location=${folder.write('trust.pem', authority.pem)}`,
    ],
  });
  await using _shell = await shellWith(pair.ensemble, '/x');
  const { dir, start, exec, init } = await operatorOf(pair);
  mkdirSync(join(dir, 'pki'));
  writeFileSync(join(dir, 'pki/ca.crt'), authority.pem);
  writeFileSync(join(dir, 'pki/ca.key'), authority.keyPem, { mode: 0o600 });
  const output = await exec([
    ...init,
    ...pair.ensemble.flags(),
    '--source-pki=pki',
    '--issue-certificates',
  ]);
  await using _syncer = start(printedCommand(output, 'run'));
  await waitForKeys(pair, '/x');
});
