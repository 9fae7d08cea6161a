import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { ERROR_CODES } from '../../src/base/errors/error-codes.ts';
import { call } from '../../src/base/http/client.ts';
import { createLogger } from '../../src/base/logger.ts';
import { Metrics } from '../../src/base/metrics.ts';
import { utf8ToByteString } from '../../src/base/model/bytes.ts';
import { fetchOwnStatus } from '../../src/cli/pair/own-service.ts';
import { nameLease } from '../../src/client-apps/inherited-leases/name-lease.ts';
import { describeLease } from '../../src/client-apps/inherited-leases/report.ts';
import { loadConfig } from '../../src/config/load.ts';
import { describeKeys } from '../../src/etcd/wire/describe.ts';
import { openRunning } from '../../src/server/admin-client.ts';
import { healthRoutes } from '../../src/server/http/health-routes.ts';
import { hideNames, withoutNames } from '../../src/server/http/hide-names.ts';
import { type HttpOptions, HttpServer, isForeignHost } from '../../src/server/http/server.ts';
import { listNames } from '../../src/server/restarts/restarts.ts';
import { describeChangedKeys } from '../../src/status/audit-status.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';

const TOKEN = 'correct-horse-battery-staple';
const NAMED = 'a client writes "/sessions/SECRET"';
const HIDDEN = 'a client writes [1 hidden name]';
const logger = createLogger({ level: 'error', format: 'json', destination: process.stderr });

describe('hiding names', () => {
  test.each([
    ['locks ("/a/", "/b/" and 2 more)', 'locks ([2 hidden names] and 2 more)'],
    ['key "a", user "b"', 'key [1 hidden name], user [1 hidden name]'],
    ['shortened: "/sessions/SEC', 'shortened: [hidden]'],
    ['user o"brien has written "SECRET"', 'user o[hidden]'],
    ['see "Retire an instance" in docs/x.md', 'see "Retire an instance" in docs/x.md'],
  ])('%s', (text, hidden) => {
    expect(hideNames(text)).toBe(hidden);
  });

  test.each(['SECRET', '"SECRET', 'SECRET\\', 'a", SECRET, "b', 'a" in docs/SECRET', '\nSECRET'])(
    'no way of describing the key %j reveals it',
    key => {
      const texts = [
        listNames([key, key]),
        describeKeys(key, `${key}z`),
        describeLease(nameLease(1n, 5, [utf8ToByteString(key)])),
        describeChangedKeys({ changed_keys: 1, examples: [key], comparing_all: false }),
      ];
      expect(texts.map(hideNames).join()).not.toContain('SECRET');
    },
  );

  test('the advice for every error stays complete', () => {
    for (const { action, actionIn = {} } of Object.values(ERROR_CODES))
      for (const advice of [action, ...Object.values(actionIn)])
        expect(hideNames(advice)).toBe(advice);
  });

  test('fields with bare names keep their types, and counts stay', () => {
    const status = {
      audit: { changed_keys: 7, examples: ['a', 'b'], stray_put: { key: 'c', seconds: 1 } },
      promotion: { unrenewed_leases: [{ keys: ['d'] }, { keys: [] }] },
      written_by_both: { count: 1, keys: [{ key: 'e', key_base64: btoa('e') }] },
      check: { keys: 9 },
      keys: { kubernetes: true },
      archive: { retention_seconds: 60, key: 'confirmed' },
    };
    const one = '[1 hidden name]';
    expect(withoutNames(status)).toEqual({
      ...status,
      audit: {
        changed_keys: 7,
        examples: ['[2 hidden names]'],
        stray_put: { key: one, seconds: 1 },
      },
      promotion: { unrenewed_leases: [{ keys: [one] }, { keys: [] }] },
      written_by_both: { count: 1, keys: [{ key: one, key_base64: btoa(one) }] },
    });
  });
});

async function serve(options: Partial<HttpOptions> = {}) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-anonymous-'));
  const tokenFile = join(dir, 'token');
  writeFileSync(tokenFile, TOKEN, { mode: 0o600 });
  const server = new HttpServer({ listen: '127.0.0.1:0', tls: {}, tokenFile, ...options }, logger);
  const metrics = new Metrics('gateway');
  onTestFinished(async () => {
    await server.close();
    metrics.close();
    rmSync(dir, { recursive: true });
  });
  server.add(
    ...healthRoutes(metrics, {
      status: () => ({ text: NAMED }),
      withSummary: status => ({ ...status, summary: NAMED }),
      ready: () => false,
      reason: () => NAMED,
    }),
  );
  await server.listen();
  return { server, dir, tokenFile, url: `http://127.0.0.1:${server.port}` };
}

describe('the HTTP port', () => {
  test.each(['/status', '/status?fresh&summary', '/readyz'])(
    '%s names keys only for the right token',
    async path => {
      const { url } = await serve();
      const read = async (token?: string): Promise<string> => {
        const headers = token === undefined ? {} : { Authorization: `Bearer ${token}` };
        return await (await fetch(url + path, { headers })).text();
      };
      for (const text of [await read(), await read('wrong')]) {
        expect(text).toContain(HIDDEN);
        expect(text).not.toContain('SECRET');
      }
      expect(await read(TOKEN)).toContain('SECRET');
    },
  );

  test("/health answers in etcd's format, and names no keys", async () => {
    const response = await fetch(`${(await serve()).url}/health`);
    expect(response.status).toBe(503);
    const text = await response.text();
    expect(JSON.parse(text)).toEqual({ health: 'false', reason: expect.stringContaining(HIDDEN) });
    expect(text).not.toContain('SECRET');
  });

  test('`status` gets the names with a token or on the admin socket, and counts otherwise', async () => {
    const { server, dir, tokenFile, url } = await serve();
    const statusWith = async (options: Record<string, string>): Promise<unknown> => {
      const config = loadConfig({ dataDir: dir, ...options }, {});
      using running = await openRunning(config, logger);
      return await fetchOwnStatus(running, config);
    };
    expect(await statusWith({ httpUrl: url })).toEqual({ text: HIDDEN });
    expect(await statusWith({ httpUrl: url, httpTokenFile: tokenFile })).toEqual({ text: NAMED });
    const unreadable = { httpUrl: url, httpTokenFile: join(dir, 'missing') };
    expect(await statusWith(unreadable)).toEqual({ text: HIDDEN });
    await using _ = await server.listenOnAdminSocket(new DataDir(dir));
    expect(await statusWith({})).toEqual({ text: NAMED });
  });

  test('on loopback, a foreign Host is refused unless the caller has the token', async () => {
    const { url } = await serve({ instanceUrl: 'http://a.example:9380' });
    const codeFor = (headers: Record<string, string>): Promise<number | undefined> =>
      new Promise((resolve, reject) =>
        get(`${url}/status`, { headers, agent: false }, response =>
          resolve(response.resume().statusCode),
        ).on('error', reject),
      );
    expect(await codeFor({ Host: 'other.example' })).toBe(403);
    expect(await codeFor({ Host: 'other.example', Authorization: 'Bearer wrong' })).toBe(403);
    expect(await codeFor({ Host: 'other.example', Authorization: `Bearer ${TOKEN}` })).toBe(200);
    expect(await codeFor({ Host: 'a.example:9380' })).toBe(200);
    expect(await call(url, { path: '/status' })).toEqual({ text: HIDDEN });
  });
});

test.each([
  ['127.0.0.1:9380', false],
  ['[::1]:9380', false],
  ['LocalHost:8080', false],
  ['10.1.0.4', false],
  [undefined, false],
  ['127.0.0.1.other.example', true],
  ['localhost.other.example:9380', true],
  ['', true],
])('the Host %s is foreign: %s', (header, isForeign) => {
  expect(isForeignHost(header, ['http://127.0.0.1:9380'])).toBe(isForeign);
});
