// @module-tag ci

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { shellQuote } from '../../src/base/util/shell-quote.ts';
import { binariesFor } from '../kit/binaries.ts';
import { CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { createKubeadmFolder } from '../kit/etcd-pki.ts';
import { MAIN, programEnvironment, servicesUnder } from '../kit/main-file.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { write } from './commands.ts';

const programs = await binariesFor('3.6');
const PASSWORD = { ETCD_SYNCER_SOURCE_PASSWORD: 'hunter2' };
const FILES = { cacert: 'pki/ca.crt', cert: 'pki/server.crt', key: 'pki/server.key' };
let folder: CertificateFolder;
let cluster: EtcdCluster;
let address: string;

beforeAll(async () => {
  folder = new CertificateFolder();
  const script = `#!/bin/sh\nexec ${shellQuote(process.execPath)} ${shellQuote(MAIN)} "$@"\n`;
  chmodSync(folder.write('etcd-syncer', script), 0o700);
  const { tls, ctlFlags } = await createKubeadmFolder(folder.path('pki'));
  ctlFlags.push('--user=root:hunter2');
  cluster = await EtcdCluster.start({ programs, tls, ctlFlags, flags: ['--bcrypt-cost=4'] });
  await cluster.etcdctl(['user', 'add', 'root:hunter2']);
  await cluster.etcdctl(['auth', 'enable']);
  address = `${cluster.endpoints}`.replace('https://', '');
});

afterAll(async () => {
  using _ = folder;
  await cluster[Symbol.asyncDispose]();
});

/** Runs a line in a shell, and answers a password prompt. `next` is the command that it suggests. */
async function paste(line: string, variables: NodeJS.ProcessEnv = {}) {
  const { dir } = folder;
  const env = programEnvironment({ PATH: `${dir}:${process.env.PATH}`, TMPDIR: dir, ...variables });
  const shell = spawn('/bin/sh', ['-c', `exec ${line} 2>&1`], { cwd: dir, env });
  onTestFinished(() => void shell.kill('SIGKILL'));
  let output = '';
  shell.stdout.on('data', chunk => {
    output += chunk;
    if (/Password of root at \S+: $/.test(output)) shell.stdin.write('hunter2\n');
  });
  const [code] = await once(shell, 'close');
  expect(output).not.toContain('hunter2');
  return { code, output, next: /^ {2}(etcd-syncer .*)/m.exec(output)?.[1] ?? 'false' };
}

function etcdctlVariables(): NodeJS.ProcessEnv {
  return {
    ETCDCTL_ENDPOINTS: address,
    ETCDCTL_CACERT: FILES.cacert,
    ETCDCTL_CERT: FILES.cert,
    ETCDCTL_KEY: FILES.key,
    ETCDCTL_USER: 'root',
    ETCDCTL_PASSWORD: 'hunter2',
  };
}

/** Deletes a key, and returns the command that restores it, without any connection flags. */
async function lose(key: string): Promise<string> {
  await write(cluster, 'put', key, 'good');
  return `etcd-syncer undo --from-cluster --revisions=${await write(cluster, 'del', key)} --apply`;
}

test("etcdctl's flags lead through the suggested commands to the restored key", async () => {
  const key = '/registry/secrets/shop/db';
  await lose(key);
  const files = Object.entries(FILES).map(([flag, file]) => `--${flag} ${file}`);
  let line = `etcd-syncer history --endpoints ${address} ${files.join(' ')} --user root:hunter2 --dial-timeout=5s --from-cluster --namespace=shop --deletes --values`;
  for (const expected of ['Run this instead', '1 entry listed', '1 to restore', '1 restored']) {
    const { output, next } = await paste(line, PASSWORD);
    expect(output).toContain(expected);
    if (expected === '1 to restore') expect(next).toMatch(/--revisions=\d+ --apply$/);
    line = next;
  }
  expect(await cluster.etcdctl(['get', key])).toContain('good');
});

test('the suggested command names the endpoints of the variables, and spares later writes', async () => {
  const variables = etcdctlVariables();
  const revision = await write(cluster, 'put', 'open/planned', 'bad');
  const selection = `--from-cluster --revisions=${revision}..`;
  const listed = await paste(`etcd-syncer history ${selection}`, variables);
  expect(listed.next).toContain(`--endpoints=https://${address}`);
  const { next } = await paste(`etcd-syncer undo ${selection}`, variables);
  expect(next).toContain(`--endpoints=https://${address} --revisions=${revision} --apply`);
  await write(cluster, 'put', 'open/later', 'good');
  expect((await paste(next, variables)).output).toContain('1 deleted');
  expect(await cluster.etcdctl(['get', '--prefix', 'open/'])).toBe('open/later\ngood\n');
});

nightlyTest('variant')("etcdctl's variables apply unless the command has a target", async () => {
  const variables = etcdctlVariables();
  const undo = await lose('variables');
  for (const target of ['--data-dir=data', `--source-endpoints=${address}`]) {
    const { code, output } = await paste(`${undo} ${target}`, variables);
    expect([code, output]).toEqual([2, expect.stringContaining('ignoring ETCDCTL_ENDPOINTS')]);
  }
  expect((await paste(undo, variables)).output).toContain('1 restored');
  const restore = 'etcd-syncer restore --from-cluster --revision=2 --out=restored.db';
  expect((await paste(restore, variables)).output).toContain('Wrote restored.db');
});

nightlyTest('variant')('a terminal is asked for the password', { tags: ['script'] }, async () => {
  const undo = `${await lose('prompt')} --endpoints=${address} --source-pki=pki --source-user=root`;
  expect((await paste(undo)).output).toMatch(/CONFIG_INVALID: .*--source-password-file/);
  expect((await paste(`script -qec ${shellQuote(undo)} /dev/null`)).output).toContain('1 restored');
});

for (const side of ['source', 'dest'])
  test(`a local pair lends its credentials only to its own ${side} endpoints`, async () => {
    const options = { ...FILES, endpoints: `https://${address}`, user: 'root:hunter2' };
    const lines = Object.entries(options).map(([name, value]) => `${side}-${name}: ${value}\n`);
    folder.write('etcd-syncer.yaml', lines.join(''));
    const undo = await lose(side);
    const at = async (endpoint: string) =>
      (await paste(`${undo} --endpoints=${endpoint}`, servicesUnder(folder.dir))).output;
    expect(await at(`https://${address.replace('127.0.0.1', 'localhost')}`)).toContain(
      'TLS_UNTRUSTED',
    );
    expect(await at(address)).toMatch(/using the credentials.*1 restored/s);
  });
