// @module-tag ci

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { CertificateFolder } from '../kit/certs.ts';
import { servicesUnder } from '../kit/main-file.ts';
import { freePort } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';

/* Which process `status` shows on a host with gateways. Their clusters are down, which is a bad verdict. */

const SAMPLE = readFileSync(new URL('../../deploy/systemd/config.yaml', import.meta.url), 'utf8');
const NOT_REPLICATED = { code: 3, output: expect.stringContaining('nothing is replicated') };

async function newHost() {
  const folder = new CertificateFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  // The default port may belong to another test's service.
  const port = { ETCD_SYNCER_HTTP_LISTEN: `127.0.0.1:${await freePort()}` };
  const environment = { ...servicesUnder(folder.dir), ...port };
  const start = (args: readonly string[]): Program =>
    new Program(args, environment, { launcher: ['env', '-C', folder.dir] });
  const status = async (...flags: string[]) => {
    await using program = start(['status', ...flags]);
    return { code: await program.exited(), output: program.stdout + program.stderr };
  };
  const newPair = async (): Promise<string> =>
    `source-endpoints: 127.0.0.1:${await freePort()}\ndest-endpoints: 127.0.0.1:${await freePort()}\n`;
  const pair = await newPair();
  const write = (name: string, text: string): string => {
    writeFileSync(folder.path(name), text, { mode: 0o600 });
    return `--config=${name}`;
  };
  const startGateway = async (name: string) => {
    const [address, dataDir] = [`127.0.0.1:${await freePort()}`, `--data-dir=${folder.path(name)}`];
    const config = write(`${name}.yml`, `${pair}listen-addr: ${address}\n`);
    const program = start(['gateway', config, dataDir]);
    onTestFinished(() => program[Symbol.asyncDispose]());
    await until(async () => (await status(dataDir)).code === 0, 'the gateway');
    const shown = { code: 0, output: expect.stringMatching(`listening +${address}`) };
    return { program, address, config, dataDir, shown };
  };
  return { folder, pair, newPair, write, start, status, startGateway };
}

test("without a service, status shows the host's gateway", async () => {
  const { folder, status, write, newPair, startGateway } = await newHost();
  const { address, config, shown } = await startGateway('anywhere');
  expect(await status()).toEqual(shown);
  expect(await status('--gateway')).toEqual(shown);
  expect(await status(config)).toEqual(shown);
  const sample = SAMPLE.replace('/var/lib', folder.dir);
  expect(await status(write('sample.yaml', sample))).toEqual(shown);
  const { code, output } = await status('--json', '--exit-code');
  expect([code, JSON.parse(output).gateway.listen_addr]).toEqual([4, address]);

  expect(await status(write('other.yaml', await newPair()))).toEqual(NOT_REPLICATED);
  expect(await status('--data-dir=mistyped')).toEqual(NOT_REPLICATED);
});

test('it does not choose between gateways', async () => {
  const { status, startGateway } = await newHost();
  const [first, second] = [await startGateway('first'), await startGateway('second')];
  const { code, output } = await status();
  expect([code, ...(output.match(/--data-dir=\S+/g) ?? [])]).toEqual([
    2,
    first.dataDir,
    second.dataDir,
  ]);
  await second.program.kill();
  expect(await status()).toEqual(first.shown);
  expect(await status(second.dataDir)).toMatchObject({ code: 3 });
});

test("with a copy of the service's file, a gateway never hides a service that is down", async () => {
  const { folder, pair, status, write, startGateway } = await newHost();
  const { program, shown } = await startGateway('data-gateway');
  const config = write('service.yaml', `${pair}data-dir: ${folder.path('data')}\n`);
  expect(await status(config)).toEqual(shown);

  await program.kill();
  const { code, output } = await status(config);
  expect([code, output]).toEqual([3, expect.stringMatching(/no gateway .*data-gateway/)]);
  expect(output).not.toContain('replicated');

  const restarted = await startGateway('data-gateway');
  const local = `${pair}data-dir: ${folder.path('data')}\ninitial-advertise-peer-urls: http://127.0.0.1:1\n`;
  expect(await status(write('lost-disk.yaml', local))).toEqual(NOT_REPLICATED);
  mkdirSync(folder.path('data'));
  expect(await status(config)).toEqual(NOT_REPLICATED);
  expect(await status(config, '--gateway')).toEqual(restarted.shown);
});

test("a name finds its gateway, with or without the service's file", async () => {
  const { folder, pair, write, start, status } = await newHost();
  const address = `127.0.0.1:${await freePort()}`;
  write('a.gateway.yaml', `${pair}name: a\nlisten-addr: ${address}\ndata-dir: anywhere\n`);
  await using _ = start(['gateway', '--name=a']);
  await until(async () => (await status('--name=a')).code === 0, 'the gateway');
  write('a.yaml', `${pair}name: a\ndata-dir: a.data\n`);
  mkdirSync(folder.path('a.data'));
  const { code, output } = await status('--name=a');
  expect([code, output]).toEqual([3, expect.stringMatching(/etcd-syncer\s+run\s+--name=a\b/)]);
  const shown = { code: 0, output: expect.stringMatching(`listening +${address}`) };
  expect(await status('--name=a', '--gateway')).toEqual(shown);
  expect(await status('--gateway', '--config=a.yaml')).toEqual(shown);
});
