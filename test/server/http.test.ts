import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type RequestOptions, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type TLSSocket } from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { SyncerError } from '../../src/base/errors/errors.ts';
import { type CallOptions, call, openStream } from '../../src/base/http/client.ts';
import { readJson, replyJson, replyText } from '../../src/base/http/reply.ts';
import { createLogger } from '../../src/base/logger.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { logLevelRoutes } from '../../src/server/http/log-level-routes.ts';
import { type Route, RouteTable } from '../../src/server/http/routes.ts';
import { type HttpOptions, HttpServer } from '../../src/server/http/server.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';

const TOKEN = 'correct-horse-battery-staple';

const ROUTES: readonly Route[] = [
  {
    method: 'GET',
    path: '/open',
    access: 'open',
    handle: (_, response) => replyJson(response, { ok: true }),
  },
  {
    method: 'POST',
    path: '/change',
    access: 'operator',
    handle: async (request, response) => replyJson(response, { given: await readJson(request) }),
  },
  {
    method: 'GET',
    path: '/log',
    access: 'operator',
    handle: (_, response) => {
      response.writeHead(200, { 'Content-Type': 'application/octet-stream' });
      for (const part of ['one ', 'two ', 'three']) response.write(part);
      response.end();
    },
  },
  {
    method: 'GET',
    path: '/fails',
    access: 'open',
    handle: () => {
      throw new Error('a fault');
    },
  },
  {
    method: 'GET',
    path: '/proxy-page',
    access: 'open',
    handle: (_, response) => replyText(response, 502, '<html>'),
  },
];

async function serve(options: Partial<HttpOptions> = {}, scheme = 'http') {
  const lines: string[] = [];
  const logger = createLogger({
    level: 'debug',
    format: 'json',
    destination: { write: line => lines.push(line) },
  });
  const server = new HttpServer(
    { listen: '127.0.0.1:0', tls: {}, tokenFile: undefined, ...options },
    logger,
  );
  server.add(...ROUTES);
  await server.listen();
  onTestFinished(() => server.close());
  return { url: `${scheme}://127.0.0.1:${server.port}`, lines, logger, server };
}

function tokenFile(text: string): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-token-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'token');
  writeFileSync(path, text, { mode: 0o600 });
  return path;
}

/** Returns the error that `promise` rejects with, as "CODE: message". */
async function failure(promise: Promise<unknown>): Promise<string> {
  const error = await promise.then(
    () => undefined,
    (thrown: unknown) => thrown as SyncerError,
  );
  return error === undefined ? 'no error' : `${error.code}: ${error.message}`;
}

async function certificates() {
  const folder = new CertificateFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  const [serverAuthority, clients] = [
    await Authority.create('own'),
    await Authority.create('clients'),
  ];
  return {
    folder,
    clients,
    ca: folder.write('ca.crt', serverAuthority.pem),
    server: await folder.issue(serverAuthority, 'server', { name: 'server' }),
    clientCa: folder.write('client-ca.crt', clients.pem),
    operator: await folder.issue(clients, 'operator', { name: 'operator' }),
    stranger: await folder.issue(serverAuthority, 'stranger', { name: 'stranger' }),
  };
}

const change: CallOptions = { method: 'POST', path: '/change', body: { level: 'debug' } };

describe('access control', () => {
  test('an open route needs no credentials', async () => {
    const { url } = await serve();
    expect(await call(url, { path: '/open' })).toEqual({ ok: true });
  });

  test('refuses admin requests when no credentials are configured, and explains how to enable them', async () => {
    const { url } = await serve();
    const text = await failure(call(url, { ...change, token: TOKEN }));
    expect(text).toMatch(/^HTTP_FORBIDDEN: .*--data-dir.*--http-token-file/);
    const response = await fetch(`${url}/change`, { method: 'POST' });
    expect(response.status).toBe(403);
  });

  test('accepts the token, rejects a wrong, partial or missing one, and never logs a token', async () => {
    const { url, lines } = await serve({ tokenFile: tokenFile(`${TOKEN}\n`) });
    expect(await call(url, { ...change, token: TOKEN })).toEqual({ given: { level: 'debug' } });
    for (const token of ['wrong-token-of-some-length', TOKEN.slice(0, -1), `${TOKEN}x`])
      expect(await failure(call(url, { ...change, token }))).toMatch(/^HTTP_UNAUTHORISED/);
    expect(await failure(call(url, change))).toMatch(/^HTTP_UNAUTHORISED: .*Bearer/);
    expect(await failure(openStream(url, { path: '/log' }))).toMatch(/^HTTP_UNAUTHORISED/);
    expect(lines.filter(line => line.includes('"warn"'))).toHaveLength(1);
    expect(lines.join('')).not.toMatch(/battery|wrong-token/);
  });

  test('a changed token takes effect at once, and admin requests fail without the token file', async () => {
    const path = tokenFile(TOKEN);
    const { url } = await serve({ tokenFile: path });
    writeFileSync(path, 'another-token-of-length\n');
    expect(await failure(call(url, { ...change, token: TOKEN }))).toMatch(/^HTTP_UNAUTHORISED/);
    await call(url, { ...change, token: 'another-token-of-length' });
    rmSync(path);
    const text = await failure(call(url, { ...change, token: 'another-token-of-length' }));
    expect(text).toMatch(/^HTTP_TOKEN/);
    writeFileSync(path, TOKEN);
  });

  test.each([
    ['short', 'fifteen-bytes--'],
    ['empty', ''],
    ['two lines', `${TOKEN}\n${TOKEN}\n`],
    ['long', 'x'.repeat(5_000)],
  ])('refuses to start with a token that is %s', async (_, text) => {
    expect(await failure(serve({ tokenFile: tokenFile(text) }))).toMatch(/^HTTP_TOKEN/);
  });

  test('refuses cross-origin requests even with valid credentials', async () => {
    const { url } = await serve({ tokenFile: tokenFile(TOKEN) });
    const postFrom = (origin: string) =>
      fetch(`${url}/change`, {
        method: 'POST',
        headers: { authorization: `Bearer ${TOKEN}`, origin },
      });
    expect((await postFrom('http://elsewhere.example')).status).toBe(403);
    expect((await postFrom('null')).status).toBe(403);
    expect((await postFrom(url)).status).toBe(200);
  });
});

describe('https', () => {
  test('admin requests need a client certificate issued by the client CA', async () => {
    const { ca, server, clientCa, operator, stranger } = await certificates();
    const { url, logger } = await serve({ tls: { ...server, ca: clientCa } }, 'https');
    const as = async (pair: object) => {
      const tls = await TlsSource.open({ ca, ...pair }, logger);
      onTestFinished(() => tls.close());
      return tls;
    };
    expect(await call(url, { path: '/open', tls: await as({}) })).toEqual({ ok: true });
    expect(await call(url, { ...change, tls: await as(operator) })).toHaveProperty('given');
    const texts = [
      await failure(call(url, { ...change, tls: await as({}) })),
      await failure(call(url, { ...change, tls: await as(stranger) })),
    ];
    for (const text of texts) expect(text).toMatch(/^HTTP_UNAUTHORISED: .*--http-client-ca-file/);
  });

  test('resuming a TLS session does not authenticate a client that has no certificate', async () => {
    const { folder, ca, server, clientCa } = await certificates();
    const { url } = await serve({ tls: { ...server, ca: clientCa } }, 'https');
    const pem = folder.read(ca);
    const { port } = new URL(url);
    const first = connect({ host: '127.0.0.1', port: Number(port), ca: pem });
    const [session] = (await once(first, 'session')) as [Buffer];
    first.destroy();
    // Only some releases of Node.js call such a session authorized. This makes all of them do so.
    const authorize = (message: unknown): void => {
      (message as { socket: TLSSocket }).socket.authorized = true;
    };
    subscribe('http.server.request.start', authorize);
    onTestFinished(() => void unsubscribe('http.server.request.start', authorize));
    // Node.js passes `session` to TLS, although its types do not declare the option.
    const options = { method: 'POST', ca: pem, session, agent: false } as const;
    const again = request(`${url}/change`, options as RequestOptions);
    again.end();
    const [response] = await once(again, 'response');
    expect((response.socket as TLSSocket).isSessionReused()).toBe(true);
    expect(response.statusCode).toBe(401);
    response.destroy();
  });

  test('reloads certificates without a restart', async () => {
    const { folder, ca, logger, url } = await serveWithTls();
    const next = await Authority.create('next');
    await folder.issue(next, 'server', { name: 'server' });
    const path = folder.write('next-ca.crt', next.pem);
    const tls = await TlsSource.open({ ca: path }, logger);
    onTestFinished(() => tls.close());
    await expect
      .poll(() => call(url, { path: '/open', tls }).catch(() => undefined), { timeout: 30_000 })
      .toEqual({ ok: true });
    const before = await TlsSource.open({ ca }, logger);
    onTestFinished(() => before.close());
    expect(await failure(call(url, { path: '/open', tls: before }))).toMatch(/^TLS_UNTRUSTED/);
  });

  test('a client CA without a server certificate is a configuration error', async () => {
    const { clientCa } = await certificates();
    expect(await failure(serve({ tls: { ca: clientCa } }))).toMatch(/^CONFIG_INVALID/);
  });
});

async function serveWithTls() {
  const files = await certificates();
  const served = await serve({ tls: files.server }, 'https');
  return { ...files, ...served };
}

describe('the log level', () => {
  test('can be read without credentials, and only an admin can set it, to a valid level', async () => {
    const { url, server, logger, lines } = await serve({ tokenFile: tokenFile(TOKEN) });
    server.add(...logLevelRoutes(logger));
    const path = '/v1/log-level';
    const set = (level: string, token?: string) =>
      call(url, { method: 'POST', path, body: { level }, token });
    expect(await call(url, { path })).toEqual({ level: 'debug' });
    expect(await failure(set('error'))).toMatch(/^HTTP_UNAUTHORISED/);
    expect(await failure(set('loud', TOKEN))).toMatch(/^HTTP_REQUEST: .*trace, debug/);
    expect(await set('error', TOKEN)).toEqual({ level: 'error' });
    const before = lines.length;
    logger.info('not shown');
    expect(lines.length).toBe(before);
    expect(await set('info', TOKEN)).toEqual({ level: 'info' });
    logger.info('shown');
    expect(lines.at(-1)).toContain('shown');
  });
});

describe('requests', () => {
  test('rejects a body that is too large or is not JSON', async () => {
    const { url } = await serve({ tokenFile: tokenFile(TOKEN) });
    const post = (body: string) =>
      fetch(`${url}/change`, {
        method: 'POST',
        headers: { authorization: `Bearer ${TOKEN}` },
        body,
      });
    expect((await post('x'.repeat(70_000))).status).toBe(413);
    expect((await post('{"half')).status).toBe(400);
    expect((await post('')).status).toBe(200);
  });

  test('reports an unknown path, a wrong method and an exception in a handler', async () => {
    const { url, lines } = await serve();
    expect((await fetch(`${url}/nowhere`)).status).toBe(404);
    expect((await fetch(`${url}/open`, { method: 'POST' })).status).toBe(405);
    expect((await fetch(`${url}/open`, { method: 'HEAD' })).status).toBe(200);
    expect(await failure(call(url, { path: '/fails' }))).toMatch(/^INTERNAL/);
    expect(lines.join('')).toMatch(/"code":"INTERNAL"/);
  });

  test('a streamed response is read in full', async () => {
    const { url } = await serve({ tokenFile: tokenFile(TOKEN) });
    const stream = await openStream(url, { path: '/log', token: TOKEN });
    const parts = await stream.map(String).toArray();
    expect(parts.join('')).toBe('one two three');
  });

  test('the client reports an error page from a proxy and a refused connection', async () => {
    const { url, server } = await serve();
    expect(await failure(call(url, { path: '/proxy-page' }))).toMatch(/^HTTP_REQUEST: .*502/);
    await server.close();
    expect(await failure(call(url, { path: '/open' }))).toMatch(/^STATUS_UNREACHABLE: .*REFUSED/);
  });

  test('a route cannot be registered twice', () => {
    const table = new RouteTable();
    const route = ROUTES[0] as Route;
    table.add(route);
    expect(() => table.add(route)).toThrow('GET /open is already registered');
  });
});
