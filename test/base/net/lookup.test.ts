import { once } from 'node:events';
import { createSecureServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { openStream } from '../../../src/base/http/client.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { resolver } from '../../../src/base/net/lookup.ts';
import { TlsSource } from '../../../src/base/tls/tls.ts';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { frame } from '../../../src/etcd/client/grpc-frames.ts';
import { Connection } from '../../../src/mirror/sources/zookeeper/connection.ts';
import { PeerHttp } from '../../../src/transport/peer-http.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import { until } from '../../kit/until.ts';

const NAME = 'member.test';

/** Starts a TLS server whose certificate has only NAME, which only the resolver knows. */
async function setUp() {
  using folder = new CertificateFolder();
  const authority = await Authority.create('ca');
  const seen = { serverNames: new Set<unknown>(), authorities: new Set<string>() };
  const certificate = await authority.issue({ name: NAME, hosts: [NAME] });
  const server = createSecureServer({ ...certificate, allowHTTP1: true }, (request, response) => {
    seen.authorities.add(request.headers[':authority'] ?? request.headers.host ?? '');
    response.setHeader('content-type', 'application/grpc');
    response.addTrailers({ 'grpc-status': '0' });
    response.end(frame(new Uint8Array()));
  });
  server.on('secureConnection', ({ servername }: TLSSocket & { servername?: string }) =>
    seen.serverNames.add(servername),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const files = { ca: folder.write('ca.crt', authority.pem) };
  const tls = await TlsSource.open(files, createLogger({ level: 'silent', format: 'json' }));
  const resolve = vi.spyOn(resolver, 'resolve').mockResolvedValue(['127.0.0.1']);
  onTestFinished(() => {
    resolve.mockRestore();
    tls.close();
    server.close();
  });
  const { port } = server.address() as AddressInfo;
  return { url: new URL(`https://${NAME}:${port}`), tls, seen, resolve };
}

function etcdClient({ origin }: URL, tls: TlsSource, usesHttp2: boolean): EtcdClient {
  const anonymous = { user: undefined, password: undefined };
  return new EtcdClient({ endpoints: [origin], tls, sharesTls: true, usesHttp2, ...anonymous });
}

async function range(url: URL, tls: TlsSource, usesHttp2: boolean): Promise<void> {
  using client = etcdClient(url, tls, usesHttp2);
  await client.range({ key: Buffer.from('a') });
}

const CLIENTS: Record<string, (url: URL, tls: TlsSource) => Promise<unknown>> = {
  'grpc-js': (url, tls) => range(url, tls, false),
  'node:http2': (url, tls) => range(url, tls, true),
  admin: async ({ origin }, tls) => (await openStream(origin, { path: '/', tls })).destroy(),
  peer: ({ href }, tls) => {
    const http = new PeerHttp(tls);
    return http.get(href).finally(() => http.close());
  },
  ZooKeeper: async ({ hostname: host, port }, tls) => {
    const { signal } = new AbortController();
    const connection = await Connection.open({ host, port: Number(port), tls }, signal);
    onTestFinished(() => connection.close());
  },
};

describe.each(Object.entries(CLIENTS))('the %s client', (kind, connect) => {
  test("dials the resolver's address, and still presents the name", async () => {
    const { url, tls, seen } = await setUp();
    await connect(url, tls);
    await until(() => seen.serverNames.size > 0, 'the handshake');
    expect([...seen.serverNames]).toEqual([NAME]);
    expect([...seen.authorities]).toEqual(kind === 'ZooKeeper' ? [] : [url.host]);
  });

  test("reports the resolver's error", async () => {
    const { url, tls, resolve } = await setUp();
    resolve.mockRejectedValue(new Error(`the DNS look-up of ${NAME} failed`));
    await expect(connect(url, tls)).rejects.toThrow(`the DNS look-up of ${NAME} failed`);
  });
});

test('a grpc-js channel recovers from a failed look-up, and follows a name that moves', async () => {
  const { url, tls, resolve } = await setUp();
  using client = etcdClient(url, tls, false);
  const outcome = (): Promise<string> =>
    client.range({ key: Buffer.from('a') }).then(() => 'served', String);
  resolve.mockRejectedValue(new Error('the DNS look-up failed'));
  expect(await outcome()).toContain('DNS');
  resolve.mockResolvedValue(['127.0.0.2']);
  await until(async () => (await outcome()).includes('127.0.0.2'), 'a refused connection');
  resolve.mockResolvedValue(['127.0.0.1']);
  await until(async () => (await outcome()) === 'served', 'a response from the new address');
});
