import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { replyJson } from '../../src/base/http/reply.ts';
import { createLogger } from '../../src/base/logger.ts';
import { type GivenFlags, loadConfig } from '../../src/config/load.ts';
import { openRemote, openRunning } from '../../src/server/admin-client.ts';
import { HttpServer } from '../../src/server/http/server.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { emptyDataDir } from '../../src/storage/data-dir/former-state.ts';
import { Authority } from '../kit/certs.ts';
import { freePort } from '../kit/ports.ts';

const logger = createLogger({ level: 'silent', format: 'json' });
const CHANGE = { method: 'POST', path: '/change', asOperator: true } as const;
const NAME = { path: '/name' };
const TOKEN = 'correct-horse-battery-staple';

function folder(name = 'data'): string {
  const root = mkdtempSync(join(tmpdir(), 'etcd-syncer-admin-'));
  onTestFinished(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, name));
  return join(root, name);
}

function file(text: string): string {
  const path = join(folder(), 'file');
  writeFileSync(path, text);
  return path;
}

/** Starts an HTTP server whose routes respond with `name`. */
async function serve(name: string, tokenFile?: string) {
  const listen = `127.0.0.1:${await freePort()}`;
  const server = new HttpServer({ listen, tls: {}, tokenFile }, logger);
  server.add(
    { ...CHANGE, access: 'operator', handle: (_, response) => replyJson(response, name) },
    { ...NAME, method: 'GET', access: 'open', handle: (_, response) => replyJson(response, name) },
  );
  await server.listen();
  onTestFinished(() => server.close());
  return { listen, socketIn: (dir: string) => server.listenOnAdminSocket(new DataDir(dir)) };
}

async function command(flags: GivenFlags) {
  const running = await openRunning(loadConfig(flags, {}), logger);
  onTestFinished(() => running[Symbol.dispose]());
  return running;
}

function leaveStaleSocket(dir: string): void {
  const script =
    "require('node:net').createServer().listen('admin.sock', () => process.kill(process.pid, 9))";
  spawnSync(process.execPath, ['-e', script], { cwd: dir });
  expect(statSync(join(dir, 'admin.sock')).isSocket()).toBe(true);
}

describe('the admin socket', () => {
  test.each([
    ['a short path', 'data'],
    ['a path that is too long for a socket', 'd'.repeat(150)],
  ])('needs no token, is private, and replaces a stale one: %s', async (_, name) => {
    const dataDir = folder(name);
    const path = join(dataDir, 'admin.sock');
    const { listen, socketIn } = await serve('local');
    leaveStaleSocket(dataDir);
    {
      await using _socket = await socketIn(dataDir);
      expect(statSync(path).mode & 0o777).toBe(0o600);
      const missing = join(dataDir, 'missing');
      const flags = { httpListen: listen, httpTokenFile: missing, httpServerCaFile: missing };
      const running = await command({ dataDir, ...flags });
      expect(await running.call(CHANGE)).toBe('local');
      expect(running.url).toBe(`unix:${path}`);
    }
    expect(existsSync(path)).toBe(false);
  });

  test('is found through --data-dir alone, even after the directory was emptied', async () => {
    const dataDir = folder();
    await using _ = await (await serve('local')).socketIn(dataDir);
    await emptyDataDir(new DataDir(dataDir));
    expect(await (await command({ dataDir })).call(CHANGE)).toBe('local');
  });

  test('is not used with --http-url, or with the --http-listen of another process', async () => {
    const dataDir = folder();
    const [local, other] = [await serve('local'), await serve('other')];
    await using _ = await local.socketIn(dataDir);
    for (const flags of [{ httpUrl: `http://${other.listen}` }, { httpListen: other.listen }])
      expect(await (await command({ dataDir, ...flags })).call(NAME)).toBe('other');
    const remote = await command({ dataDir, httpUrl: `http://${local.listen}` });
    await expect(remote.call(CHANGE)).rejects.toMatchObject({ code: 'HTTP_FORBIDDEN' });
  });

  test('is skipped in favor of the HTTP port if it is absent or stale', async () => {
    const httpTokenFile = file(TOKEN);
    const { listen } = await serve('older', httpTokenFile);
    const stale = folder();
    leaveStaleSocket(stale);
    for (const dataDir of [folder(), join(stale, 'missing'), stale]) {
      const running = await command({ dataDir, httpListen: listen, httpTokenFile });
      expect(await running.call(CHANGE)).toBe('older');
      expect(running.url).toBe(`http://${listen}`);
    }
  });

  test('does not fall back to the HTTP port if it closes after a command has used it', async () => {
    const dataDir = folder();
    const { listen, socketIn } = await serve('local');
    const running = await command({ dataDir, httpListen: listen });
    {
      await using _ = await socketIn(dataDir);
      await running.call(NAME);
    }
    await expect(running.call(NAME)).rejects.toMatchObject({ code: 'STATUS_UNREACHABLE' });
  });
});

describe('the admin token', () => {
  test('is not sent to an http URL when TLS is configured', async () => {
    const httpTokenFile = file(TOKEN);
    const url = `http://${(await serve('plain', httpTokenFile)).listen}`;
    const pem = file((await Authority.create('ca')).pem);
    for (const flags of [{ httpCertFile: pem }, { httpServerCaFile: pem }]) {
      using remote = await openRemote(loadConfig({ httpTokenFile, ...flags }, {}), logger, url);
      await expect(remote.call(CHANGE)).rejects.toThrow('refusing to send the admin token');
      await expect(remote.stream(CHANGE)).rejects.toThrow('refusing to send the admin token');
      expect(await remote.call(NAME)).toBe('plain');
    }
  });

  test('is read from a file with a byte order mark and trailing whitespace', async () => {
    const { listen } = await serve('plain', file(`\uFEFF${TOKEN} \r\n\r\n`));
    const running = await command({ httpUrl: `http://${listen}`, httpTokenFile: file(TOKEN) });
    expect(await running.call(CHANGE)).toBe('plain');
  });
});
