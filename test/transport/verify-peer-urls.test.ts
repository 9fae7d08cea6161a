import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import type { Logger } from '../../src/base/logger.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { PeerHttp } from '../../src/transport/peer-http.ts';
import { verifyPeerUrls } from '../../src/transport/verify-peer-urls.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { FakePeer } from '../kit/fake-peer.ts';
import { freePort } from '../kit/ports.ts';

/**
 * Listens on `listenUrl`, checks that `advertiseUrls` lead to it, and returns the URLs that caused
 * a warning.
 */
async function checkUrls(
  listenUrl: string,
  advertiseUrls: readonly string[],
  files: Parameters<typeof TlsSource.open>[0] = {},
): Promise<unknown[]> {
  const warned: unknown[] = [];
  const silent = (): void => undefined;
  const warn = (facts: { readonly url: string }): number => warned.push(facts.url);
  const logger = { warn, info: silent, debug: silent, error: silent } as unknown as Logger;
  const tls = await TlsSource.open(files, logger);
  const http = new PeerHttp(tls);
  onTestFinished(() => {
    http.close();
    tls.close();
  });
  const { signal } = new AbortController();
  await verifyPeerUrls({ listenUrls: [listenUrl], advertiseUrls, http, tls, logger, signal });
  return warned;
}

const freeUrl = async (scheme = 'http') => `${scheme}://127.0.0.1:${await freePort()}`;

test('logs nothing when the advertised URLs lead to this process, and frees the port', async () => {
  const url = await freeUrl();
  const byName = url.replace('127.0.0.1', 'localhost');
  expect(await checkUrls(url, [url, byName])).toEqual([]);
  expect(await checkUrls(url, [url])).toEqual([]);
});

test('two checks in one process take turns at the port', async () => {
  const url = await freeUrl();
  expect(await Promise.all([checkUrls(url, [url]), checkUrls(url, [url])])).toEqual([[], []]);
});

test('works with mutual TLS, and refuses an expired certificate', async () => {
  using certs = new CertificateFolder();
  const authority = await Authority.create('the authority');
  const ca = certs.write('ca.crt', authority.pem);
  const url = await freeUrl('https');
  const valid = await certs.issue(authority, 'ours', { name: 'ours' });
  expect(await checkUrls(url, [url], { ca, ...valid })).toEqual([]);
  const expired = await certs.issue(authority, 'expired', { name: 'ours', days: -1 });
  const proving = checkUrls(url, [url], { ca, ...expired });
  await expect(proving).rejects.toMatchObject({ code: 'TLS_EXPIRED' });
});

test('only warns about a URL that is unreachable from here or behind a proxy that filters paths', async () => {
  const proxy = createServer((_, response) => response.writeHead(404).end()).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  onTestFinished(() => void proxy.close());
  const address = proxy.address() as { readonly port: number };
  const urls = [await freeUrl(), 'http://seat.invalid:2390', `http://127.0.0.1:${address.port}`];
  expect(await checkUrls(await freeUrl(), urls)).toEqual(urls);
});

test("refuses a member's URL, a port in use, and https without a certificate", async () => {
  await using member = await FakePeer.start({ id: 1n, clusterId: 5n });
  const own = await freeUrl();
  await expect(checkUrls(own, [member.url])).rejects.toMatchObject({ code: 'CONFIG_INVALID' });
  await expect(checkUrls(member.url, [own])).rejects.toMatchObject({ code: 'LISTEN_FAILED' });
  const secure = await freeUrl('https');
  await expect(checkUrls(secure, [secure])).rejects.toMatchObject({ code: 'TLS_FILES' });
});
