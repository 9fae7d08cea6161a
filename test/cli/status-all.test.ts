// @module-tag ci

import { once } from 'node:events';
import { appendFileSync, chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import type { Report } from '../../src/cli/inspect/all/report.ts';
import { HTTP_LISTEN_PATH } from '../../src/server/http/admin-socket.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { lastErrorFile } from '../../src/storage/data-dir/last-error.ts';
import { CertificateFolder } from '../kit/certs.ts';
import { servicesUnder } from '../kit/main-file.ts';
import { freePort } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';
import { recorded } from '../server/status/recorded-states.ts';

/* `status --all` on a host whose services are stand-ins with a recorded status. */

const HEALTHY = recorded('mirror', 'healthy').status;

async function newHost() {
  const folder = new CertificateFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  const start = (...flags: string[]): Program =>
    new Program(['status', ...flags], servicesUnder(folder.dir), {
      launcher: ['env', '-C', folder.dir],
    });
  const status = async (...flags: string[]) => {
    await using program = start(...flags);
    return { code: await program.exited(), stdout: program.stdout, stderr: program.stderr };
  };
  const clusters = `source-endpoints: 127.0.0.1:${await freePort()}\ndest-endpoints: 127.0.0.1:${await freePort()}`;
  const add = async (name: string, { dir = name, port = 0 } = {}) => {
    const dataDir = new DataDir(folder.path(`${dir}.data`));
    const listen = `127.0.0.1:${port || (await freePort())}`;
    const text = `name: ${name}\n${clusters}\ndata-dir: ${dataDir}\nhttp-listen: ${listen}\n`;
    writeFileSync(folder.path(`${name}.yaml`), text, { mode: 0o600 });
    mkdirSync(dataDir.path, { recursive: true, mode: 0o700 });
    /** Without a status, it never responds. */
    const serve = async (body?: object, at: string | number = dataDir.adminSocket) => {
      const server = createServer(({ url }, response) => {
        if (body) response.end(JSON.stringify(url === HTTP_LISTEN_PATH ? { listen } : body));
      });
      server.listen(typeof at === 'string' ? { path: at } : { host: '127.0.0.1', port: at });
      await once(server, 'listening');
      onTestFinished(() => void server.close().closeAllConnections());
    };
    return { dataDir, serve };
  };
  return { folder, start, status, add };
}

test('every configuration has a row with its own answer, and the worst one is the exit code', async () => {
  const { folder, status, add } = await newHost();
  const port = await freePort();
  const good = await add('good', { port });
  await good.serve({ ...HEALTHY, name: 'good' });
  await good.serve({ ...HEALTHY, name: 'good' }, port);
  expect(await status('--all')).toMatchObject({ code: 0, stderr: '' });
  expect((await status('--name=good')).stdout).toMatch(/^Name +good\nPrimary /);

  await add('same-port', { port });
  await add('same-dir', { dir: 'good' });
  await (await add('hung')).serve();
  await add('etcd-syncer');
  writeFileSync(folder.path('broken.yaml'), 'source-endpoints: [\n', { mode: 0o600 });
  await add('shared');
  chmodSync(folder.path('shared.yaml'), 0o666);
  const exit = { code: 'SOURCE_CLUSTER_MISMATCH', message: 'why', at: '2027-01-02T03:04:05.000Z' };
  await lastErrorFile((await add('dead')).dataDir).write(exit);

  const [text, json] = await Promise.all([status('--all'), status('--all', '--json')]);
  expect([text.code, json.code, text.stderr]).toEqual([4, 4, '']);
  const { configurations }: Report = JSON.parse(json.stdout);
  expect(
    configurations.map(({ name, service, standby }) => [name, service, standby?.can_fail_over]),
  ).toEqual([
    [undefined, 'not-running', 'unknown'],
    ['broken', 'unknown', 'unknown'],
    ['dead', 'not-running', 'unknown'],
    ['good', 'running', 'yes'],
    ['hung', 'not-responding', 'unknown'],
    ['same-dir', 'unknown', 'unknown'],
    ['same-port', 'not-running', 'unknown'],
    ['shared', 'unknown', 'unknown'],
  ]);
  expect(configurations[2]?.verdict).toMatchObject({ since: exit.at, code: exit.code });
  expect(text.stdout).toMatch(/^dead +down +unknown +unknown +unknown +- +-$/m);
  expect(text.stdout).toMatch(/✗ broken: .*\n.*broken\.yaml:\d/);
  expect(configurations.at(-1)?.verdict.action).toContain('`etcd-syncer status --name=shared`');
  expect(text.stdout).toContain('`etcd-syncer run --name=same-port`');

  const alone = await status('--name=dead');
  expect(alone.stderr).toMatch(/^STATUS_UNREACHABLE: etcd-syncer is not running for dead/);
  expect(alone.stderr).toContain(`exited at ${exit.at} with ${exit.code}: why.`);
});

test('a row says if its file no longer fits the service or its gateway is down, and its commands have its name', async () => {
  const { folder, status, add } = await newHost();
  const start = async (name: string, startedWith = name): Promise<string> => {
    const { dataDir, serve } = await add(name);
    const file = folder.path(`${name}.yaml`);
    const text = `${readFileSync(file)}config: ${folder.path(`${startedWith}.yaml`)}`;
    await dataDir.options.write(text);
    await serve({ ...HEALTHY, name });
    return file;
  };
  const [edited, commented] = [await start('edited'), await start('commented')];
  await start('moved', 'gone');
  appendFileSync(await start('typo'), 'prefix: [\n');
  // Only the lock leads to a service whose file names no data directory.
  await using _lock = await new DataDir(folder.path('typo.data')).lock();
  await start('with-gateway');
  mkdirSync(folder.path('with-gateway.data-gateway/gateway'), { recursive: true });
  const exit = {
    code: 'STANDBY_OTHER_SOURCE',
    message: 'run `etcd-syncer adopt`',
    at: '2027-01-02T03:04:05.000Z',
  };
  await lastErrorFile((await add('dead')).dataDir).write(exit);
  appendFileSync(edited, 'prefix: [/only]\n');
  appendFileSync(commented, '# a comment\nlog-level: warn\n');
  const { configurations }: Report = JSON.parse((await status('--all', '--json')).stdout);
  expect(configurations.map(({ verdict }) => verdict)).toMatchObject([
    { state: 'good' },
    { detail: expect.stringContaining('`etcd-syncer adopt --name=dead`') },
    { state: 'warning', text: expect.stringContaining('since the service started: prefix') },
    { state: 'bad', text: expect.stringContaining('would not start again') },
    { state: 'bad', action: expect.stringMatching(/typo\.yaml:\d/) },
    { state: 'bad', text: expect.stringContaining('gateway on this host does not respond') },
  ]);
});

test('a gateway that hangs is to be restarted, and its folder kept', async () => {
  const { status, add } = await newHost();
  const { dataDir, serve } = await add('hung');
  await serve({ ...HEALTHY, name: 'hung' });
  const { gateway } = dataDir.suggestedForGateway;
  mkdirSync(gateway.path, { recursive: true, mode: 0o700 });
  await serve(undefined, gateway.adminSocket);
  const { configurations }: Report = JSON.parse((await status('--all', '--json')).stdout);
  expect(configurations[0]?.verdict).toMatchObject({
    state: 'bad',
    action: expect.stringMatching(/restart it: .*no response within 2 s/),
  });
});

test('it needs a configuration, refuses flags that select one, and watches for new ones', async () => {
  const { start, status, add } = await newHost();
  const refused = (text: string) => ({
    code: 2,
    stdout: '',
    stderr: expect.stringContaining(text),
  });
  expect(await status('--all')).toEqual(refused('found no configuration'));
  for (const flag of ['--name=a', '--data-dir=a', '--gateway'])
    expect(await status('--all', flag)).toEqual(refused('cannot be used with'));
  await using watching = start('--all', '--watch', '--interval=0.1');
  await until(() => watching.stdout.includes('CONFIG_INVALID'), 'the first update');
  await add('late');
  await until(() => watching.stdout.includes('late: down'), 'the new configuration');
});

test('a gateway without a name has a row, unless its service has one', async () => {
  const { folder, status, add } = await newHost();
  writeFileSync(folder.path('gateway.yaml'), 'data-dir: gateway.data\n', { mode: 0o600 });
  const texts = async (): Promise<string[]> => {
    const { configurations }: Report = JSON.parse((await status('--all', '--json')).stdout);
    return configurations.map(({ verdict }) => verdict.text);
  };
  expect(await texts()).toEqual(['The gateway is not running']);
  await add('etcd-syncer');
  expect(await texts()).toEqual(['etcd-syncer is not running']);
});

test("a changing command's result has the name of its configuration", async () => {
  const { folder, add } = await newHost();
  await (await add('orders')).serve({ level: 'info' });
  for (const flag of ['--name=orders', `--config=${folder.path('orders.yaml')}`]) {
    await using program = new Program(
      ['log-level', 'info', '--json', flag],
      servicesUnder(folder.dir),
    );
    await program.exited();
    expect(JSON.parse(program.stdout)).toMatchObject({ changed: false, name: 'orders' });
  }
});
