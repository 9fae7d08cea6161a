// @module-tag ci

import { request } from 'node:https';
import { describe, expect, test } from 'vitest';
import { Authority, CertificateFolder, type CertificatePaths } from '../kit/certs.ts';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { until } from '../kit/until.ts';
import { both, expectNoSecrets, expectReported, waitForValue } from './bad-input-helpers.ts';

describe('mutual TLS on all ports', () => {
  test('replicates, restarts and drains, exposes no key, and requires a certificate on the peer port', async () => {
    using certs = new CertificateFolder();
    const authority = await Authority.create('the authority');
    const setup = await TlsSetup.create(certs, authority);
    await using pair = await setup.start(['--log-level=trace']);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await pair.source.etcdctl(['put', 'over', 'tls-and-secret']);
    await waitForValue(pair.destination, 'over', 'tls-and-secret');

    const ca = authority.pem;
    await expect(getVersion(pair.syncer.peerUrl, { ca })).rejects.toThrow(
      /alert|ECONNRESET|hang up/,
    );
    const stranger = await (await Authority.create('a stranger')).issue({ name: 'stranger' });
    await expect(getVersion(pair.syncer.peerUrl, { ca, ...stranger })).rejects.toThrow(
      /alert|ECONNRESET|hang up/,
    );
    expect(pair.syncer.output).toContain('"code":"TLS_PEER_REFUSED"');
    const trusted = await authority.issue({ name: 'friend' });
    expect(await getVersion(pair.syncer.peerUrl, { ca, ...trusted })).toBe(200);

    expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    expect(pair.syncer.output).not.toContain('Warning');
    pair.syncer.start();
    await pair.source.etcdctl(['put', 'over', 'tls-again']);
    await waitForValue(pair.destination, 'over', 'tls-again');
    await expectNoSecrets(pair.syncer, [...certs.keyLines, 'tls-and-secret', 'tls-again']);
  });

  test('all certificates rotate to a new CA without a restart', async () => {
    using certs = new CertificateFolder();
    const before = await Authority.create('the old authority');
    const setup = await TlsSetup.create(certs, before);
    await using pair = await setup.start();
    pair.syncer.start();
    await pair.syncer.caughtUp();
    const { pid } = pair.syncer;
    const writer = new Writer(pair);
    const after = await Authority.create('the new authority');

    // Rotate as an operator would: trust both CAs, replace the certificates, then trust only the
    // new CA.
    certs.write('ca.crt', before.pem + after.pem);
    certs.write('our-ca.crt', before.pem + after.pem);
    await waitForReloads(pair, 1);
    await setup.issueSyncerCert(after);
    await waitForReloads(pair, 2);
    await setup.issueServerCert(after);
    certs.write('ca.crt', after.pem);
    for (const cluster of [pair.source, pair.destination]) {
      await cluster.members[0]?.stop();
      cluster.members[0]?.start();
      await cluster.ready();
    }
    await pair.source.etcdctl(['put', 'after', 'the rotation']);
    await waitForValue(pair.destination, 'after', 'the rotation');
    certs.write('our-ca.crt', after.pem);
    await waitForReloads(pair, 3);
    await pair.source.etcdctl(['put', 'after', 'all of it']);
    await waitForValue(pair.destination, 'after', 'all of it');

    expect(await writer.stop()).toBeGreaterThan(10);
    await pair.source.etcdctl(['put', 'after', 'the writer']);
    await waitForValue(pair.destination, 'after', 'the writer');
    const all = ['get', 'during/', '--prefix'];
    expect(await pair.destination.etcdctl(all)).toBe(await pair.source.etcdctl(all));

    // The peer port presents the new certificate, and rejects clients of the old CA.
    const old = await before.issue({ name: 'old' });
    // Each component reloads the files on its own schedule.
    await until(async () => {
      const response = getVersion(pair.syncer.peerUrl, { ca: after.pem, ...old });
      await expect(response).rejects.toThrow(/alert|ECONNRESET|hang up/);
      return true;
    }, 'the peer port to reject the old CA');
    const renewed = await after.issue({ name: 'young' });
    expect(await getVersion(pair.syncer.peerUrl, { ca: after.pem, ...renewed })).toBe(200);
    expect(pair.syncer.pid).toBe(pid);
    await expectNoSecrets(pair.syncer, certs.keyLines);
  });

  nightlyTest('variant')(
    'an unusable new file is reported as TLS_FILES in /status and /metrics, and the old one stays in use',
    async () => {
      using certs = new CertificateFolder();
      const authority = await Authority.create('the authority');
      const setup = await TlsSetup.create(certs, authority);
      await using pair = await setup.start();
      pair.syncer.start();
      await pair.syncer.caughtUp();
      const other = await authority.issue({ name: 'other' });
      const key = certs.write('our.key', other.key);
      await expectReported(pair.syncer, 'TLS_FILES');
      expect(await pair.syncer.get('/status')).toContain(`the key in ${key} does not match `);
      expect(await pair.syncer.get('/metrics')).toMatch(/errors_total\{code="TLS_FILES"\} [1-9]/);
      await restart(pair);
      await pair.source.etcdctl(['put', 'still', 'here']);
      await waitForValue(pair.destination, 'still', 'here');
      await expectNoSecrets(pair.syncer, [
        ...certs.keyLines,
        ...other.key.split('\n').filter(line => line.length > 5 && !line.startsWith('---')),
      ]);
    },
  );

  nightlyTest('variant')(
    'certificates that expire within 30 days are reported in the log and metrics, without failed handshakes at members',
    async () => {
      using certs = new CertificateFolder();
      const authority = await Authority.create('the authority');
      const setup = await TlsSetup.create(certs, authority);
      const { cert } = await certs.issue(authority, 'our', { name: 'ours', days: 7 });
      await certs.issue(authority, 'server', { name: 'server', days: 8 });
      await using pair = await setup.start();
      pair.syncer.start();
      await pair.syncer.caughtUp();
      const waitForLog = (words: string): Promise<void> =>
        until(() => pair.syncer.output.includes(words), `the log to contain: ${words}`);
      await waitForLog(`the certificate in ${cert} (CN=ours) expires in 6 days`);
      const [source, destination] = [pair.source.members[0], pair.destination.members[0]];
      for (const url of [source?.clientUrl, source?.peerUrl, destination?.clientUrl]) {
        await waitForLog(`the certificate of ${url} (CN=server) expires in 7 days`);
      }
      expect(await pair.syncer.get('/metrics')).toContain(
        `etcd_syncer_certificate_expiry_timestamp_seconds{file="${cert}"} `,
      );
      expect(await pair.syncer.get('/metrics')).toContain(
        `etcd_syncer_server_certificate_expiry_timestamp_seconds{url="${destination?.clientUrl}"} `,
      );
      for (const member of [source, destination]) {
        expect(member?.log()).not.toMatch(/rejected connection/);
      }
    },
  );
});

describe('TLS failures', () => {
  test.each(
    firstVariant([
      ['--peer-trusted-ca-file', 'peer port'],
      ['--source-cacert', 'source'],
    ]),
  )(
    'an unknown CA for %s (%s) reports TLS_UNTRUSTED with subject and file, until the file is fixed',
    async (flag, _name) => {
      using certs = new CertificateFolder();
      const authority = await Authority.create('the authority');
      const wrong = await Authority.create('a wrong authority');
      const setup = await TlsSetup.create(certs, authority);
      const file = certs.write('wrong-ca.crt', wrong.pem);
      await using pair = await setup.start([`${flag}=${file}`]);
      pair.syncer.start();
      await expectReported(pair.syncer, 'TLS_UNTRUSTED');
      expect(pair.syncer.output).toContain(file);
      expect(pair.syncer.output).toContain('CN=server');
      expect(pair.syncer.output).toContain('CN=a wrong authority');
      expect(await pair.syncer.code('/readyz')).toBe(503);
      certs.write('wrong-ca.crt', authority.pem);
      await pair.syncer.caughtUp();
      await expectNoSecrets(pair.syncer, certs.keyLines);
    },
  );

  nightlyTest('variant')(
    'an expired server certificate is reported as TLS_EXPIRED, until it is replaced',
    async () => {
      using certs = new CertificateFolder();
      const authority = await Authority.create('the authority');
      const setup = await TlsSetup.create(certs, authority);
      await using pair = await setup.start();
      await certs.issue(authority, 'server', { name: 'server', days: -1 });
      pair.syncer.start();
      await expectReported(pair.syncer, 'TLS_EXPIRED');
      expect(pair.syncer.output).toContain('CN=server');
      await setup.issueServerCert(authority);
      await pair.syncer.caughtUp();
    },
  );

  nightlyTest('variant')(
    'an expired etcd-syncer certificate is reported as TLS_EXPIRED and TLS_REFUSED, until it is replaced',
    async () => {
      using certs = new CertificateFolder();
      const authority = await Authority.create('the authority');
      const setup = await TlsSetup.create(certs, authority);
      await using pair = await setup.start();
      const expired = await certs.issue(authority, 'our', { name: 'ours', days: -1 });
      pair.syncer.start();
      await expectReported(pair.syncer, 'TLS_REFUSED');
      expect(pair.syncer.output).toContain('"code":"TLS_EXPIRED"');
      expect(pair.syncer.output).toContain(expired.cert);
      expect(pair.syncer.output).toContain('CN=ours');
      await setup.issueSyncerCert(authority);
      await pair.syncer.caughtUp();
      await expectNoSecrets(pair.syncer, certs.keyLines);
    },
  );

  test('a certificate for another host name is reported as TLS_NAME', async () => {
    using certs = new CertificateFolder();
    const authority = await Authority.create('the authority');
    const setup = await TlsSetup.create(certs, authority);
    await using pair = await setup.start();
    await certs.issue(authority, 'server', { name: 'server', hosts: ['elsewhere.example'] });
    pair.syncer.start();
    await expectReported(pair.syncer, 'TLS_NAME');
    expect(pair.syncer.output).toContain('elsewhere.example');
  });

  const addresses = ['--source-peers', '--source-endpoints', '--dest-endpoints'];
  nightlyTest('variant').each(addresses)(
    'an http URL in %s for a TLS port is reported as TLS_MISMATCH',
    async flag => {
      using certs = new CertificateFolder();
      const setup = await TlsSetup.create(certs, await Authority.create('the authority'));
      await using pair = await setup.start();
      const [url = ''] =
        flag === '--source-peers'
          ? pair.source.members.map(member => member.peerUrl)
          : pair[flag === '--source-endpoints' ? 'source' : 'destination'].endpoints;
      pair.syncer.start([`${flag}=${url.replace('https', 'http')}`]);
      await expectReported(pair.syncer, 'TLS_MISMATCH');
    },
  );

  nightlyTest('variant')(
    'an https URL for a plaintext port is reported as TLS_MISMATCH',
    async () => {
      await using pair = await Pair.start(both);
      const [url = ''] = pair.destination.endpoints;
      pair.syncer.start([`--dest-endpoints=${url.replace('http', 'https')}`]);
      await expectReported(pair.syncer, 'TLS_MISMATCH');
    },
  );

  nightlyTest('variant')(
    'stops with TLS_FILES for a certificate without a key, an invalid CA file or a missing file',
    async () => {
      using certs = new CertificateFolder();
      const authority = await Authority.create('the authority');
      const { cert } = await certs.issue(authority, 'some', { name: 'some' });
      const garbage = certs.write('garbage.crt', 'garbage');
      await using pair = await Pair.start(both);
      for (const [flag, words] of [
        [`--dest-cert=${cert}`, 'must be set together'],
        [`--dest-cacert=${garbage}`, 'contains no certificate'],
        ['--peer-trusted-ca-file=/nowhere/ca.crt', '/nowhere/ca.crt'],
      ] as const) {
        pair.syncer.output = '';
        pair.syncer.start([flag]);
        expect(await pair.syncer.exited()).toBe(3);
        expect(pair.syncer.output).toContain('\nTLS_FILES: ');
        expect(pair.syncer.output).toContain(words);
      }
    },
  );
});

/** The certificates of both clusters and of etcd-syncer, for mutual TLS on every port. */
class TlsSetup {
  readonly #certs: CertificateFolder;
  readonly #serverCert: CertificatePaths;
  readonly #syncerCert: CertificatePaths;
  readonly #ca: string;
  readonly #syncerCa: string;

  private constructor(
    certs: CertificateFolder,
    ca: string,
    syncerCa: string,
    serverCert: CertificatePaths,
    ours: CertificatePaths,
  ) {
    this.#certs = certs;
    this.#ca = ca;
    this.#syncerCa = syncerCa;
    this.#serverCert = serverCert;
    this.#syncerCert = ours;
  }

  static async create(certs: CertificateFolder, authority: Authority): Promise<TlsSetup> {
    return new TlsSetup(
      certs,
      certs.write('ca.crt', authority.pem),
      certs.write('our-ca.crt', authority.pem),
      await certs.issue(authority, 'server', { name: 'server' }),
      await certs.issue(authority, 'our', { name: 'ours' }),
    );
  }

  async issueServerCert(authority: Authority): Promise<void> {
    await this.#certs.issue(authority, 'server', { name: 'server' });
  }

  async issueSyncerCert(authority: Authority): Promise<void> {
    await this.#certs.issue(authority, 'our', { name: 'ours' });
  }

  /** @param args flags for etcd-syncer, which follow the TLS flags */
  async start(args: readonly string[] = []): Promise<Pair> {
    const { cert, key } = this.#serverCert;
    const client = [
      '--client-cert-auth',
      `--trusted-ca-file=${this.#ca}`,
      `--cert-file=${cert}`,
      `--key-file=${key}`,
    ];
    const peer = [
      '--peer-client-cert-auth',
      `--peer-trusted-ca-file=${this.#ca}`,
      `--peer-cert-file=${cert}`,
      `--peer-key-file=${key}`,
    ];
    const clientFlags = ['source', 'dest'].flatMap(side => [
      `--${side}-cacert=${this.#syncerCa}`,
      `--${side}-cert=${this.#syncerCert.cert}`,
      `--${side}-key=${this.#syncerCert.key}`,
    ]);
    return await Pair.start({
      ...both,
      sourceTls: { client, peer },
      destinationTls: { client },
      ctlFlags: [`--cacert=${this.#ca}`, `--cert=${cert}`, `--key=${key}`],
      syncerOptions: { scheme: 'https' },
      syncerArgs: [
        ...clientFlags,
        `--peer-trusted-ca-file=${this.#syncerCa}`,
        `--peer-cert-file=${this.#syncerCert.cert}`,
        `--peer-key-file=${this.#syncerCert.key}`,
        ...args,
      ],
    });
  }
}

/** Puts one key after another. Puts fail while a server restarts. */
class Writer {
  readonly #done: Promise<number>;
  #stopped = false;

  constructor({ source }: Pair) {
    this.#done = (async () => {
      let written = 0;
      for (let i = 0; !this.#stopped; i += 1) {
        const put = source.etcdctl(['put', `during/${i}`, `v${i}`, '--command-timeout=1s']);
        // A failed put may still have been applied, so the test compares the clusters instead of
        // counting keys.
        written += await put.then(
          () => 1,
          () => 0,
        );
      }
      return written;
    })();
  }

  /** Returns the number of successful puts. */
  async stop(): Promise<number> {
    this.#stopped = true;
    return await this.#done;
  }
}

/** Waits until all three sets of TLS files have been reloaded this many times. */
async function waitForReloads({ syncer }: Pair, times: number): Promise<void> {
  await until(
    async () => syncer.output.split('reloaded certificate files').length - 1 >= 3 * times,
    `reload number ${times} of the TLS files`,
  );
}

/** Restarts both clusters, which closes every connection. */
async function restart({ source, destination }: Pair): Promise<void> {
  for (const cluster of [source, destination]) {
    await cluster.members[0]?.stop();
    cluster.members[0]?.start();
    await cluster.ready();
  }
}

/** Returns the HTTP status of GET /version on the peer port. */
function getVersion(
  url: string,
  tls: { readonly ca: string; readonly cert?: string; readonly key?: string },
): Promise<number> {
  return new Promise((resolve, reject) => {
    const sent = request(`${url}/version`, { ...tls, agent: false }, response => {
      response.resume();
      resolve(response.statusCode ?? 0);
    });
    sent.once('error', reject);
    sent.end();
  });
}
