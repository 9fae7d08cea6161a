// @module-tag ci

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { freePort } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';

const TOKEN = 'correct-horse-battery-staple';

interface CommandResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

async function runToExit(...args: string[]): Promise<CommandResult> {
  await using program = new Program(args);
  const code = await program.exited();
  return { code, stdout: program.stdout, stderr: program.stderr };
}

test('status and log-level work over HTTPS with a token or a client certificate', async () => {
  using folder = new CertificateFolder();
  const [serverAuthority, clients] = [
    await Authority.create('own'),
    await Authority.create('clients'),
  ];
  const ca = folder.write('ca.crt', serverAuthority.pem);
  const server = await folder.issue(serverAuthority, 'server', { name: 'server' });
  const operator = await folder.issue(clients, 'operator', { name: 'operator' });
  const clientCa = folder.write('client-ca.crt', clients.pem);
  const token = folder.write('token', `${TOKEN}\n`);
  const wrong = folder.write('wrong', 'another-token-of-some-length\n');
  const dataDir = join(token, '..', 'data');
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  const port = await freePort();
  // The HTTP port responds even though neither cluster is reachable.
  await using running = new Program([
    'run',
    '--source-endpoints=127.0.0.1:1',
    '--dest-endpoints=127.0.0.1:1',
    `--data-dir=${dataDir}`,
    `--listen-peer-urls=http://127.0.0.1:${await freePort()}`,
    `--http-listen=127.0.0.1:${port}`,
    `--http-token-file=${token}`,
    `--http-cert-file=${server.cert}`,
    `--http-key-file=${server.key}`,
    `--http-client-ca-file=${clientCa}`,
  ]);
  const url = `--http-url=https://127.0.0.1:${port}`;
  const runOverHttps = (...args: string[]) =>
    runToExit(...args, url, `--http-server-ca-file=${ca}`);
  await expect
    .poll(async () => (await runOverHttps('log-level')).stdout, { timeout: 60_000 })
    .toBe('info\n');

  const asOperator = [`--http-token-file=${token}`];
  expect(await runOverHttps('log-level', 'debug', ...asOperator)).toMatchObject({
    stdout: 'debug\n',
  });
  expect((await runOverHttps('log-level')).stdout).toBe('debug\n');
  const refused = await runOverHttps('log-level', 'info', `--http-token-file=${wrong}`);
  expect(refused.code).toBe(3);
  expect(refused.stderr).toMatch(/^HTTP_UNAUTHORISED: .*\nSee: etcd-syncer explain HTTP_UNAUTH/);
  const without = await runOverHttps('log-level', 'info');
  expect(without.stderr).toMatch(/^HTTP_UNAUTHORISED: .*--http-token-file/);
  expect((await runOverHttps('log-level', 'loud')).code).toBe(2);
  const certificate = [
    `--http-client-cert-file=${operator.cert}`,
    `--http-client-key-file=${operator.key}`,
  ];
  expect((await runOverHttps('log-level', 'warn', ...certificate)).stdout).toBe('warn\n');
  expect((await runToExit('log-level', 'error', `--data-dir=${dataDir}`)).stdout).toBe('error\n');
  const untrusted = await runToExit('status', url, `--http-server-ca-file=${clientCa}`);
  expect(untrusted.stderr).toMatch(/^TLS_UNTRUSTED/);

  const status = JSON.parse((await runOverHttps('status', '--json')).stdout) as Record<
    string,
    unknown
  >;
  expect(status).toMatchObject({ lag: { entries: 0, bytes: 0, seconds: 0 } });
  await using watching = new Program([
    'status',
    '--watch',
    '--interval=0.1',
    url,
    `--http-server-ca-file=${ca}`,
  ]);
  const lines = () => watching.stdout.trim().split('\n');
  await expect.poll(() => lines().length, { timeout: 60_000 }).toBeGreaterThan(2);
  for (const line of lines())
    expect(line).toMatch(
      /^20\S+Z {2}(\S.*: {2})?\S+ {2}failover: \w+ {2}NOT connected to the primary/,
    );

  // The process may be restarted, so `status --watch` reports the outage and keeps running.
  expect(await running.kill('SIGTERM')).toBe(0);
  await expect.poll(() => watching.stdout, { timeout: 60_000 }).toContain('STATUS_UNREACHABLE');
  expect(watching.isRunning).toBe(true);
  for (const text of [running.stdout, running.stderr, refused.stderr])
    expect(text).not.toMatch(/battery|another-token/);
});

test.each(['toString', 'replicate'])('reports %s as an unknown command', async name => {
  const { code, stderr } = await runToExit(name);
  expect(stderr).toContain(`unknown command '${name}'`);
  expect(code).toBe(2);
});

test.each([
  ['status', '--http-url=http://127.0.0.1:1'],
  ['preflight', '--json', '--source-endpoints=127.0.0.1:1', '--dest-endpoints=127.0.0.1:1'],
])('%s keeps its exit code when its output pipe is closed', async (...args) => {
  await using program = new Program(args);
  program.closeOutput();
  expect(await program.exited()).toBe(3);
});

test.each<[number, string, ...string[]]>([
  [3, 'DATA_DIR', 'auth', 'held', '--data-dir=/nowhere'],
  [3, 'DATA_DIR', 'auth', 'settle', 'root', '--data-dir=/nowhere'],
  [2, 'must be a whole number', 'log', 'dump', '--from=12OO'],
])(
  'a mistyped argument gives an error instead of empty output: exit code %i, %s',
  async (code, text, ...args) => {
    const answer = await runToExit(...args);
    expect(answer.stderr).toContain(text);
    expect(answer.code).toBe(code);
  },
);

test.each(['run', 'preflight'])(
  '%s warns about an ignored option and rejects an unsafe one',
  async name => {
    using folder = new CertificateFolder();
    const config = folder.write('config.yaml', 'source: watch\n');
    const args = [
      name,
      `--config=${config}`,
      `--source-endpoints=127.0.0.1:${await freePort()}`,
      `--dest-endpoints=127.0.0.1:${await freePort()}`,
      `--data-dir=${join(config, '..', 'data')}`,
      `--http-listen=127.0.0.1:${await freePort()}`,
    ];
    await using program = new Program([...args, '--join']);
    await expect
      .poll(() => program.stdout + program.stderr, { timeout: 60_000 })
      .toMatch(/OPTION_IGNORED.*--join has no effect/);
    expect(await runToExit(...args, '--forward-writes')).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('--forward-writes cannot be used'),
    });
  },
);
