import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { call } from '../../src/base/http/client.ts';
import { replyJson } from '../../src/base/http/reply.ts';
import { createLogger } from '../../src/base/logger.ts';
import { contextOf } from '../../src/config/context.ts';
import { loadConfig } from '../../src/config/load.ts';
import { UNDO_PATHS } from '../../src/server/operations/api.ts';
import { FORWARD_PATH, Forwarder } from '../../src/server/forward/forwarder.ts';
import { HttpServer } from '../../src/server/http/server.ts';

const TOKEN = '0123456789abcdef';
const logger = createLogger({ level: 'error', format: 'json', destination: process.stderr });

interface Options {
  readonly token?: string;
  readonly destination?: bigint;
  readonly instanceUrl?: string;
  readonly active?: string;
}

/** `received` lists the Authorization header of each promotion request. */
async function startInstance({
  token = TOKEN,
  destination = 2n,
  instanceUrl,
  active,
}: Options = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-forward-'));
  const tokenFile = join(dir, 'token');
  writeFileSync(tokenFile, token, { mode: 0o600 });
  const tls = { ca: undefined, cert: undefined, key: undefined };
  const server = new HttpServer({ listen: '127.0.0.1:0', tls, tokenFile }, logger);
  onTestFinished(() => server.close().then(() => rmSync(dir, { recursive: true })));
  await server.listen();
  const url = `http://127.0.0.1:${server.port}`;
  const config = loadConfig({ httpTokenFile: tokenFile, instanceUrl: instanceUrl ?? url }, {});
  const writer = { name: 'active', url: active ?? url };
  const { routes } = new Forwarder(contextOf(config, logger), {
    haClusters: { source: 1n, destination },
    status: () => ({
      phase: 'passive',
      ha: { role: 'passive', replica: '', takeovers: 0, writer },
    }),
  });
  const received: unknown[] = [];
  server.add(...routes);
  for (const path of ['/v1/promote', ...Object.values(UNDO_PATHS)])
    server.add({
      method: 'POST',
      path,
      access: 'open',
      handle: ({ headers }, response) => replyJson(response, received.push(headers.authorization)),
    });
  server.add({
    method: 'GET',
    path: '/status',
    access: 'open',
    handle: (_, response, caller) => replyJson(response, caller.isOperator() ? 'names' : 'counts'),
  });
  const forward = (change: object = {}, given = TOKEN): Promise<unknown> => {
    const body = { to: active, method: 'POST', path: '/v1/promote', timeout_ms: 30_000, ...change };
    return call(url, { method: 'POST', path: FORWARD_PATH, body, token: given });
  };
  return { url, received, forward, tokenFile };
}

test("only an operator's commands are forwarded, and only to the active instance", async () => {
  const [active, other] = [await startInstance(), await startInstance()];
  const { forward } = await startInstance({ active: active.url });
  await expect(forward({}, 'wrong')).rejects.toMatchObject({ code: 'HTTP_UNAUTHORISED' });
  await expect(forward({ to: other.url })).rejects.toThrow('not the active one');
  for (const path of [FORWARD_PATH, '/ha/log', `${other.url}/v1/promote`])
    await expect(forward({ path })).rejects.toMatchObject({ code: 'HTTP_REQUEST' });
  expect(await forward()).toBe(1);
  expect([active.received, other.received]).toEqual([[`Bearer ${TOKEN}`], []]);
});

const UNDO_REQUESTS = [...Object.values(UNDO_PATHS), `${UNDO_PATHS.begin}?rehearsal`];

test.each(UNDO_REQUESTS)('%s is forwarded', async path => {
  const active = await startInstance();
  const { forward } = await startInstance({ active: active.url });
  expect(await forward({ path })).toBe(1);
});

test.each<[string, Options, string]>([
  ['lacks the token', { token: 'fedcba9876543210' }, 'HTTP_UNAUTHORISED'],
  ['answers for another URL', { instanceUrl: 'http://other.invalid:9380' }, 'HTTP_UNAUTHORISED'],
  ['serves another destination', { destination: 3n }, 'INSTANCE_OTHER_CLUSTERS'],
])('a server that %s gets neither the command nor the token', async (_, options, code) => {
  const active = await startInstance(options);
  const { forward } = await startInstance({ active: active.url });
  await expect(forward()).rejects.toMatchObject({ code });
  expect(active.received).toEqual([]);
});

test('a forwarded status has the names of keys, for as long as the instance proves itself', async () => {
  const active = await startInstance();
  const { forward } = await startInstance({ active: active.url });
  const status = { method: 'GET', path: '/status' };
  expect(await forward(status)).toBe('names');
  writeFileSync(active.tokenFile, 'fedcba9876543210');
  expect(await forward(status)).toBe('counts');
});

test('a caller without the token gets no proof', async () => {
  const { url } = await startInstance();
  const identity = await call(url, { method: 'POST', path: '/ha/identify', body: { nonce: 'n' } });
  expect(identity).toEqual({ source: '1', destination: '2' });
});
