import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { get } from 'node:https';
import { connect } from 'node:net';
import { afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest';
import { Connections } from '../../src/base/http/connections.ts';
import { createLogger } from '../../src/base/logger.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { ALL_PEERS, isAllowedPeer } from '../../src/transport/allowed-peers.ts';
import { PeerServer } from '../../src/transport/server.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { useFakeClock } from '../kit/clock.ts';
import { freePort } from '../kit/ports.ts';

const HOSTS = ['m0.example', '*.peers.example', '127.0.0.1'];

let authority: Authority;
let member: { cert: string; key: string };
let other: { cert: string; key: string };

beforeAll(async () => {
  authority = await Authority.create('peers');
  member = await authority.issue({ name: 'member', hosts: HOSTS });
  other = await authority.issue({ name: 'm0.example', hosts: ['backup.example'] });
});

describe('the peer allowlist', () => {
  test.each([
    [[], [], true],
    [['member'], [], true],
    [['x', 'member'], [], true],
    [['Member'], [], false],
    [['m0.example'], [], false],
    [[], ['m0.example'], true],
    [[], ['M0.Example'], true],
    [[], ['x', 'a.peers.example'], true],
    [[], ['a.b.peers.example'], false],
    [[], ['127.0.0.1'], true],
    [[], ['127.0.0.2'], false],
    // The common name does not count as a hostname.
    [[], ['member'], false],
  ])(
    'with the common names %j and the hostnames %j, allows the certificate: %s',
    (commonNames, hostnames, expected) => {
      const certificate = new X509Certificate(member.cert);
      expect(isAllowedPeer({ commonNames, hostnames }, certificate)).toBe(expected);
    },
  );

  test('allows a peer without a certificate only when it is empty', () => {
    expect(isAllowedPeer(ALL_PEERS, undefined)).toBe(true);
    expect(isAllowedPeer({ ...ALL_PEERS, commonNames: [''] }, undefined)).toBe(false);
  });
});

describe('the peer port', () => {
  const warn = vi.fn();
  const handled = vi.fn();
  const onUntrustedPeer = vi.fn();
  const logger = { ...createLogger({ level: 'fatal', format: 'json' }), warn, debug: vi.fn() };
  let folder: CertificateFolder;
  let tls: TlsSource;
  let server: PeerServer;
  let url: string;

  beforeEach(async () => {
    useFakeClock();
    vi.clearAllMocks();
    folder = new CertificateFolder();
    const serverFiles = await folder.issue(authority, 'own', { name: 'seat' });
    tls = await TlsSource.open(
      { ca: folder.write('ca.crt', authority.pem), ...serverFiles },
      logger,
    );
    const connections = new Connections(10);
    const allowed = { commonNames: ['member'], hostnames: [] };
    server = new PeerServer(
      { tls, logger, connections, allowed, onUntrustedPeer },
      (_, response) => {
        handled();
        response.end();
      },
    );
    url = `https://127.0.0.1:${await freePort()}`;
    await server.listen([url]);
  });

  afterEach(async () => {
    await server.close();
    tls.close();
    folder[Symbol.dispose]();
  });

  function requestWith(pair: { cert: string; key: string }): Promise<number | undefined> {
    return new Promise((resolve, reject) => {
      const options = { ...pair, ca: authority.pem, agent: false };
      get(url, options, response => resolve(response.resume().statusCode)).on('error', reject);
    });
  }

  test('refuses other certificates from the same CA and logs that once', async () => {
    for (let i = 0; i < 5; i += 1) await expect(requestWith(other)).rejects.toThrow();
    expect(handled).not.toHaveBeenCalled();
    expect(warn).toHaveBeenCalledOnce();
    expect(warn.mock.lastCall?.[0]).toMatchObject({
      code: 'TLS_PEER_REFUSED',
      reason: 'the certificate of m0.example does not match the allowed names',
    });
    expect(onUntrustedPeer.mock.calls).toMatchObject([[{ code: 'TLS_PEER_REFUSED' }]]);
    expect(await requestWith(member)).toBe(200);
  });

  test('logs the reason for refusing a certificate from another CA', async () => {
    const foreign = await (await Authority.create('others')).issue({ name: 'member' });
    await expect(requestWith(foreign)).rejects.toThrow();
    expect(warn.mock.lastCall?.[0]).toMatchObject({ reason: 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY' });
  });

  test('reports a refusal again after a while, and ignores port probes', async () => {
    await expect(requestWith(other)).rejects.toThrow();
    onUntrustedPeer.mockClear();
    vi.advanceTimersByTime(11 * 60_000);
    const socket = connect(Number(new URL(url).port), '127.0.0.1', () => socket.end());
    await once(socket, 'close');
    await expect(requestWith(other)).rejects.toThrow();
    const message = expect.stringContaining('the certificate of m0.example');
    expect(onUntrustedPeer.mock.calls).toMatchObject([[{ code: 'TLS_PEER_REFUSED', message }]]);
  });
});
