import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener, type Server } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { MINOR_VERSIONS } from '../../src/base/model/versions.ts';
import { findNewestReleases } from './binaries-newest.ts';
import { GO_ARCH, WANTED_RELEASES } from './binaries-types.ts';
import { useFakeClock } from './clock.ts';
import { download } from './download.ts';
import { findProgram } from './find-program.ts';
import { runCommandBytes } from './run-command.ts';

// The real one would contact the archive in the machine's apt sources.
const fetchFromDebian = vi.hoisted(() => vi.fn());
vi.mock('./binaries-debian.ts', () => ({ fetchFromDebian }));

const SUMS = '/v3.5.30/SHA256SUMS';
const ARCHIVE = `/v3.5.30/etcd-v3.5.30-linux-${GO_ARCH}.tar.gz`;

let dir: string;
let mirror: { server: Server; url: URL };
let routes: Map<string, RequestListener>;
let requested: string[];
let printed: string;
let kit: typeof import('./binaries.ts');

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-binaries-'));
  routes = new Map();
  requested = [];
  printed = '';
  mirror = await listen((request, response) => {
    requested.push(request.url ?? '');
    const route = routes.get(request.url ?? '');
    if (route === undefined) response.writeHead(404).end();
    else route(request, response);
  });
  // A machine without etcd, Go, Debian's archive or a proxy.
  for (const tool of ['tar', 'gzip']) {
    symlinkSync(findProgram(`${tool.toUpperCase()}_BIN`, [tool]) ?? tool, join(dir, tool));
  }
  for (const name of Object.keys(process.env)) {
    if (/^ETCD_|_proxy$/i.test(name)) vi.stubEnv(name, undefined);
  }
  vi.stubEnv('PATH', dir);
  vi.stubEnv('XDG_CACHE_HOME', join(dir, 'cache'));
  vi.stubEnv('ETCD_DOWNLOAD_URL', mirror.url.href);
  fetchFromDebian.mockRejectedValue(new Error('no Debian archive'));
  vi.spyOn(process.stderr, 'write').mockImplementation(text => {
    printed += text;
    return true;
  });
  await reloadKit();
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  rmSync(dir, { recursive: true });
});

/** Discards the results that the kit keeps for the life of a process. */
async function reloadKit(): Promise<void> {
  vi.resetModules();
  kit = await import('./binaries.ts');
}

async function listen(listener?: RequestListener): Promise<{ server: Server; url: URL }> {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { server, url: new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`) };
}

function send(body: string | Buffer): RequestListener {
  return (_, response) => response.end(body);
}

function redirect(location: string): RequestListener {
  return (_, response) => response.writeHead(302, { location }).end();
}

/** Writes executables that only report their version. */
function install(version: string, folder: string): void {
  mkdirSync(folder, { recursive: true });
  for (const name of ['etcd', 'etcdctl', ...(version.startsWith('3.4.') ? [] : ['etcdutl'])]) {
    const script = `#!/bin/sh\necho '${name} Version: ${version}'\n`;
    writeFileSync(join(folder, name), script, { mode: 0o700 });
  }
}

/** Adds a release to the mirror, and returns its archive. */
async function publish(version: string, reportedVersion = version): Promise<Buffer> {
  const name = `etcd-v${version}-linux-${GO_ARCH}`;
  install(reportedVersion, join(dir, name));
  writeFileSync(join(dir, name, 'README.md'), '');
  const archive = await runCommandBytes('tar', ['-czf', '-', name], { cwd: dir });
  const sum = createHash('sha256').update(archive).digest('hex');
  const sums = `${'0'.repeat(64)}  etcd-v${version}-darwin-amd64.zip\n${sum}  ${name}.tar.gz\n`;
  routes.set(`/v${version}/SHA256SUMS`, send(sums));
  routes.set(`/v${version}/${name}.tar.gz`, send(archive));
  return archive;
}

describe('an official release', () => {
  test.each([
    ['3.4.23', ['etcd', 'etcdctl', 'origin']],
    ['3.5.30', ['etcd', 'etcdctl', 'etcdutl', 'origin']],
  ])('%s is downloaded once, and then found in the cache', async (version, files) => {
    await publish(version);
    const { etcd } = await kit.binariesFor(version);
    expect(readdirSync(dirname(etcd))).toEqual(files);
    expect(printed).toContain('checksum verified');
    await reloadKit();
    expect(await kit.binariesFor(version)).toMatchObject({ etcd, version });
    expect(requested).toHaveLength(2);
  });

  test('prints its progress if the download is slow', async () => {
    const archive = await publish('3.5.30');
    useFakeClock();
    routes.set(ARCHIVE, (_, response) => {
      vi.advanceTimersByTime(2_000);
      response.end(archive);
    });
    await kit.binariesFor('3.5.30');
    expect(printed).toContain(` B of ${archive.length} B\n`);
  });

  const cut: RequestListener = (_, response) => {
    response.writeHead(200, { 'content-length': 100 }).write('half', () => response.destroy());
  };

  test.each([
    ['a wrong checksum', ARCHIVE, send('other bytes'), /has the checksum \w+, but SHA256SUMS/],
    ['a cut transfer', ARCHIVE, cut, /tar\.gz: other side closed/],
    ['a redirect loop', ARCHIVE, redirect(ARCHIVE), /redirect count exceeded/],
    ['missing checksums', SUMS, redirect('/missing'), /SHA256SUMS: HTTP status 404/],
    ['a login page', SUMS, send('<html>'), /SHA256SUMS does not list etcd-v3/],
    ['an oversized file', SUMS, send(Buffer.alloc(100_000)), /exceeds 64\.0 KiB/],
  ])(
    'is not cached after %s, and other releases are still tried',
    async (_, path, route, reason) => {
      await publish('3.5.30');
      routes.set(path, route);
      await expect(kit.binariesFor('3.5.30')).rejects.toThrow(reason);
      expect(readdirSync(kit.cacheFolder())).toEqual([]);
      await publish('3.6.14');
      expect(await kit.binariesFor('3.6')).toMatchObject({ version: '3.6.14' });
    },
  );

  test('is rejected if it reports another version', async () => {
    await publish('3.5.30', '3.5.29');
    await expect(kit.binariesFor('3.5.30')).rejects.toThrow('but reports 3.5.29');
  });

  test("may redirect to another server, which does not get the mirror's password", async () => {
    const archive = await publish('3.5.30');
    const logins: unknown[] = [];
    const storage = await listen(send(archive));
    for (const { server } of [mirror, storage]) {
      server.on('request', ({ headers }) => logins.push(headers.authorization));
    }
    routes.set(ARCHIVE, redirect(storage.url.href));
    vi.stubEnv('ETCD_DOWNLOAD_URL', `http://ci:secret%40@${mirror.url.host}`);
    const { origin } = await kit.binariesFor('3.5.30');
    const login = `Basic ${btoa('ci:secret@')}`;
    expect(logins).toEqual([login, login, undefined]);
    await expect(kit.binariesFor('3.6')).rejects.toThrow('HTTP status 404');
    expect(`${printed}${origin}`).not.toContain('secret');
  });

  test('is replaced by a Debian package if the download fails, and the reason is printed', async () => {
    await publish('3.5.30');
    routes.set(ARCHIVE, send('other bytes'));
    fetchFromDebian.mockImplementation(async ({ version }, target) => {
      install(version, target);
      return { version, origin: 'Debian' };
    });
    expect(await kit.binariesFor('3.5.30')).toMatchObject({ origin: 'Debian' });
    expect(printed).toContain('but SHA256SUMS lists');
  });

  test('is not requested from a server that did not respond before', async () => {
    routes.set(SUMS, request => request.socket.destroy());
    for (const version of ['3.5', '3.6']) {
      await expect(kit.binariesFor(version)).rejects.toThrow(
        /could not download .*\nno Debian archive\nGo is not available/,
      );
    }
    expect(requested).toEqual([SUMS]);
  });

  test('needs a valid ETCD_DOWNLOAD_URL', async () => {
    vi.stubEnv('ETCD_DOWNLOAD_URL', mirror.url.host);
    await expect(kit.binariesFor('3.5')).rejects.toThrow('ETCD_DOWNLOAD_URL must be');
  });

  test.each(['#', '?', '/', '%'])('stops at an unencoded %s in the password', async character => {
    // The second login makes a valid URL, in which the user name has become the host.
    for (const login of ['ci:secret', mirror.url.host]) {
      vi.stubEnv('ETCD_DOWNLOAD_URL', `http://${login}${character}secret@${mirror.url.host}`);
      await reloadKit();
      const message = await kit.anyBinaries('3.4').catch(String);
      expect(message).toContain('percent-encode');
      expect(message).not.toContain('secret');
    }
    expect({ printed, requested }).toEqual({ printed: '', requested: [] });
  });
});

describe('download', () => {
  test('waits for a slow transfer, reports its progress, and fails once it stalls', async () => {
    useFakeClock();
    const { server, url } = await listen();
    const reports: string[] = [];
    const result = download(url, {
      maxBytes: 100,
      onProgress(received, total) {
        reports.push(`${received}/${total}`);
        vi.advanceTimersByTime(received < 3 ? 29_000 : 30_000);
        if (received < 3) response.write('x');
      },
    });
    const [, response] = await once(server, 'request');
    response.writeHead(200, { 'content-length': 9 }).write('x');
    await expect(result).rejects.toThrow('no data for 30.0 s');
    expect(reports).toEqual(['1/9', '2/9', '3/9']);
  });

  test('fails if the server never responds', async () => {
    useFakeClock();
    const { url } = await listen(() => vi.advanceTimersByTime(30_000));
    await expect(download(url, { maxBytes: 100 })).rejects.toThrow('no data for 30.0 s');
  });

  test.each([
    ['', 1],
    ['127.0.0.1', 0],
  ])('with HTTP_PROXY and NO_PROXY="%s" opens %i tunnels', async (noProxy, expected) => {
    const proxy = await listen();
    let tunnels = 0;
    proxy.server.on('connect', (_, client) => {
      tunnels += 1;
      client.write('HTTP/1.1 200 OK\r\n\r\n');
      client.pipe(connect(Number(mirror.url.port), mirror.url.hostname)).pipe(client);
    });
    vi.stubEnv('HTTP_PROXY', proxy.url.href);
    vi.stubEnv('NO_PROXY', noProxy);
    routes.set('/', send('content'));
    expect(String(await download(mirror.url, { maxBytes: 100 }))).toBe('content');
    expect(tunnels).toBe(expected);
  });
});

describe('the release for the demo', () => {
  test.each([
    ['3.4.30', '3.4', '3.4.30'],
    ['3.6.2', '3.5', '3.6.2'],
    ['3.4.30', '3.5', '3.5.30'],
    ['3.3.25', '3.4', '3.5.30'],
    ['3.5.1', '3.4', '3.5.30'],
  ])('with %s on the PATH and at least %s needed is %s', async (installed, oldest, version) => {
    install(installed, dir);
    await publish('3.5.30');
    await publish('3.7.1');
    expect(await kit.anyBinaries(oldest)).toMatchObject({ version });
  });

  test('is taken from the cache before any download', async () => {
    install('3.6.14', join(kit.cacheFolder(), '3.6.14'));
    expect(await kit.anyBinaries('3.4')).toMatchObject({ version: '3.6.14' });
    expect(requested).toEqual([]);
  });

  test('is another one if the preferred one is unavailable', async () => {
    await publish('3.4.23');
    expect(await kit.anyBinaries('3.4')).toMatchObject({ version: '3.4.23' });
    await expect(kit.anyBinaries('3.5')).rejects.toThrow(`${SUMS}: HTTP status 404`);
  });
});

describe('the newest releases', () => {
  /** Installs a `go` that only lists these versions of a module. */
  function listWithGo(versions: string): void {
    writeFileSync(join(dir, 'go'), `#!/bin/sh\necho "$4 ${versions}"\n`, { mode: 0o700 });
  }

  test('are the highest patch of each minor version, without pre-releases', async () => {
    listWithGo('v3.5.0-alpha.0 v3.5.40 v3.5.9 v3.6.2 v3.6.3-rc.0 v3.9.0-alpha.0 v3.10.0');
    expect(await findNewestReleases()).toEqual(['3.5.40', '3.6.2', '3.10.0']);
  });

  test('are never an empty list', async () => {
    await expect(findNewestReleases()).rejects.toThrow('ENOENT');
    listWithGo('');
    await expect(findNewestReleases()).rejects.toThrow('lists no release');
  });

  test('are fetched like any other, but never replaced by another patch', async () => {
    install('3.5.39', join(dir, 'installed'));
    vi.stubEnv('ETCD_BIN_DIR', join(dir, 'installed'));
    await publish('3.5.40');
    expect(await kit.binariesFor('3.5.40')).toMatchObject({ line: '3.5', version: '3.5.40' });
    await expect(kit.binariesFor('3.5.41')).rejects.toThrow('etcd 3.5.41: could not download');
  });
});

test('WANTED_RELEASES has a release of every supported minor version', () => {
  expect(new Set(WANTED_RELEASES.map(({ line }) => line))).toEqual(new Set(MINOR_VERSIONS));
});
