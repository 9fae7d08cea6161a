import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Server } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { status } from '@grpc/grpc-js';
import Long from 'long';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import type { PathProbe } from '../../src/base/net/black-hole.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { contextOf } from '../../src/config/context.ts';
import { loadConfig } from '../../src/config/load.ts';
import { etcdserverpb as pb } from '../../src/etcd/wire/generated/rpc.js';
import { watchPreflight } from '../../src/watch/watch-checks.ts';
import { checkServerCertificates } from '../../src/preflight/certificate-expiry.ts';
import { checkMembers } from '../../src/preflight/members.ts';
import type { SourcePreflightOptions } from '../../src/preflight/options.ts';
import { checkPacketSize } from '../../src/preflight/packet-size.ts';
import { fakeMember } from '../check/fake-member.ts';
import { Authority } from '../kit/certs.ts';

/* A check of `preflight` that gets no evidence is not reported as passed. */

const logger = createLogger({ level: 'fatal', format: 'json' });
const { signal } = new AbortController();

function optionsWith(flags: Record<string, unknown>): SourcePreflightOptions {
  return { ...contextOf(loadConfig(flags, {}), logger), signal, isStandalone: true };
}

/** Listens until the test ends, and returns the URL. */
async function serve(scheme: 'http' | 'https', server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return `${scheme}://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('the certificates are unknown unless a server presents one', async () => {
  const certificate = await (await Authority.create('ca')).issue({ name: 'etcd', days: 80 });
  const secure = await serve(
    'https',
    createTlsServer(certificate).on('secureConnection', socket => socket.destroy()),
  );
  const hangsUp = await serve(
    'https',
    createServer().on('connection', socket => socket.destroy()),
  );
  const statesAt = async (...urls: string[]): Promise<string[]> => {
    const findings = await checkServerCertificates(
      'source',
      urls.map(url => ({ url, files: {} })),
    );
    return findings.map(({ state }) => state);
  };
  expect(await statesAt(hangsUp)).toEqual(['unknown']);
  expect(await statesAt(hangsUp, secure)).toEqual(['ok']);
  expect(await statesAt(await serve('http', createServer()))).toEqual([]);
});

test.each([
  ['skipped', false],
  ['ok', true],
])('the clocks are %s if sending a Date header is %s', async (state, sendDate) => {
  const member = createServer((_, response) => {
    response.sendDate = sendDate;
    response.setHeader('connection', 'close').end('{"etcdserver":"3.6.5"}');
  });
  const [url, tls] = [await serve('http', member), await TlsSource.open({}, logger)];
  const findings = await checkMembers('destination', [url], tls, signal);
  expect(findings.find(({ check }) => check === 'destination clocks')?.state).toBe(state);
});

test.each<[string, PathProbe['echoLarge']]>([
  ['skipped', () => Promise.reject(new Error('404 Not Found'))],
  ['ok', () => Promise.resolve()],
])(
  'the MTU is %s, depending on whether the server echoes the request',
  async (state, echoLarge) => {
    const { hostname: host, port } = new URL(await serve('http', createServer()));
    const probe = { name: 'member', host, port: Number(port), smallRequest: '', echoLarge };
    expect(await checkPacketSize('MTU', [probe], optionsWith({}))).toMatchObject([{ state }]);
  },
);

test.each([
  ['skipped', undefined],
  ['notice', '3.5.9'],
  ['ok', '3.6.5'],
])("a watch's release is %s if the primary reports the version %s", async (state, version) => {
  const header = { cluster_id: Long.ONE, member_id: Long.ONE, revision: Long.ONE };
  const denied = { code: status.PERMISSION_DENIED, details: 'etcdserver: permission denied' };
  const endpoint = await fakeMember(
    {
      'KV/Range': () => pb.RangeResponse.encode({ header }).finish(),
      'Cluster/MemberList': () => pb.MemberListResponse.encode({ header }).finish(),
    },
    {
      'Maintenance/Status': stream => {
        if (version === undefined) stream.emit('error', denied);
        else
          stream.write(pb.StatusResponse.encode({ header, version }).finish(), () => stream.end());
      },
    },
  );
  const options = optionsWith({ source: 'watch', sourceEndpoints: endpoint });
  let release: string | undefined;
  for await (const finding of watchPreflight(options)) {
    if (finding.check !== 'source release') continue;
    release = finding.state;
    break;
  }
  expect(release).toBe(state);
});
