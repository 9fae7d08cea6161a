import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { gatewaySteps } from '../../src/cli/setup/init-gateway.ts';
import { loadConfig } from '../../src/config/load.ts';
import { writeGateway } from '../../src/init/gateway-files.ts';
import { NewFiles } from '../../src/init/new-files.ts';
import { plan } from '../../src/init/plan.ts';
import type { Settings } from '../../src/init/request.ts';
import { freePort } from '../kit/ports.ts';
import { factsOf } from './facts.ts';

/** Returns the URL of a server that is not a gateway. */
async function startMember(): Promise<string> {
  const server = createServer(socket => socket.resume().end('etcd')).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function setUp() {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-gateway-files-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const [out, file] = [join(dir, 'etcd-syncer.yaml'), join(dir, 'etcd-syncer.gateway.yaml')];
  const addresses = {
    sourceEndpoints: [await startMember()],
    destEndpoints: [await startMember()],
    listenAddr: `127.0.0.1:${await freePort()}`,
  };
  /** Returns the steps that `init` prints. */
  const write = async (mode: string): Promise<string> => {
    const facts = factsOf({ given: { mode, ...addresses } });
    const chosen = plan(facts).choices.map(choice => choice.settings);
    const settings: Settings = Object.assign({}, ...chosen, addresses);
    const config = loadConfig(settings, {});
    using files = new NewFiles();
    const gateway = await writeGateway({ out, settings, config, facts, flags: {} }, files);
    files.keep();
    return gatewaySteps(gateway, config).flat().join('\n');
  };
  return { file, write, written: () => parse(readFileSync(file, 'utf8')) };
}

test('an earlier file is used if it fits, and is never replaced', async () => {
  const { file, write, written } = await setUp();
  await write('replica');
  expect(await write('replica')).toContain(`etcd-syncer gateway --config=${file}`);
  expect(await write('mirror')).toContain(`Check ${file}`);
  expect(written().mode).toBe('replica');

  writeFileSync(file, 'mode: replica\n');
  expect(await write('replica')).toContain(`Check ${file}`);
  expect(written()).toEqual({ mode: 'replica' });
});
