import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import type { Logger } from '../../../src/base/logger.ts';
import { Metrics } from '../../../src/base/metrics.ts';
import { readFileExpiries } from '../../../src/base/tls/certificate-expiry.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { CertificateWatch } from '../../../src/server/status/probes/certificate-watch.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';

const DAY_MS = 86_400_000;

test('uses the earliest expiry in a certificate chain and the latest in a CA bundle', async () => {
  using certs = new CertificateFolder();
  const authority = await Authority.create('the authority');
  const [long, short] = [
    await authority.issue({ name: 'long', days: 80 }),
    await authority.issue({ name: 'short', days: 5 }),
  ];
  const cert = certs.write('chain.crt', long.cert + short.cert);
  const ca = certs.write('ca.crt', short.cert + long.cert);
  // A file that is used for several connections is reported once.
  const expiries = await readFileExpiries([{ cert, ca }, { cert }, {}]);
  expect(expiries.map(({ location, subject }) => [location, subject]).toSorted()).toEqual([
    [ca, 'CN=long'],
    [cert, 'CN=short'],
  ]);
});

test('exports the expiry of the certificates in use, and logs those that expire soon once a day', async () => {
  using certs = new CertificateFolder();
  const authority = await Authority.create('the authority');
  const localCert = await certs.issue(authority, 'ours', { name: 'ours', days: 35 });
  const memberCert = await authority.issue({ name: 'theirs', days: 9 });
  const server = createServer(memberCert);
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;

  const lines: string[] = [];
  const log = (_: unknown, text: string): number => lines.push(text);
  const logger = { warn: log, debug: log } as unknown as Logger;
  const metrics = new Metrics();
  onTestFinished(() => metrics.close());
  let members = [url];
  const flags = {
    peerCertFile: localCert.cert,
    peerKeyFile: localCert.key,
    destEndpoints: 'http://plain:1',
  };
  const watch = new CertificateWatch({
    config: async () => loadConfig(flags, {}),
    members: () => members,
    metrics,
    logger,
  });
  const exported = async (): Promise<(readonly [string, number])[]> => {
    const text = await metrics.text();
    const found = text.matchAll(/^etcd_syncer_\w*certificate_expiry\w+\{(.+)\} (\S+)$/gm);
    return [...found]
      .sort()
      .map(([, labels = '', value]) => [
        labels,
        Math.round((Number(value) * 1_000 - Date.now()) / DAY_MS),
      ]);
  };

  const now = Date.now();
  await watch.check(now);
  expect(await exported()).toEqual([
    [`file="${localCert.cert}"`, 35],
    [`url="${url}"`, 9],
  ]);
  // Nothing is logged yet, because the startup checks already report certificates that expire soon.
  expect(lines).toEqual([]);

  await watch.check(now + 1.1 * DAY_MS);
  await watch.check(now + 1.2 * DAY_MS);
  expect(lines).toEqual([
    expect.stringMatching(`the certificate of ${url} \\(CN=theirs\\) expires in 7 days, on `),
  ]);
  await watch.check(now + 6.2 * DAY_MS);
  expect(lines.slice(1)).toEqual([
    expect.stringMatching(/ours\.crt \(CN=ours\) expires in 28 days, on /),
    expect.stringMatching(/expires in 2 days/),
  ]);

  // The local certificate is renewed, and the member leaves the source.
  await certs.issue(authority, 'ours', { name: 'ours', days: 80 });
  members = [];
  await watch.check(now + 6.3 * DAY_MS);
  expect(await exported()).toEqual([[`file="${localCert.cert}"`, 80]]);

  // An unreadable file keeps its last metric, so that an alert does not clear.
  certs.write('ours.crt', 'half');
  await watch.check(now + 6.4 * DAY_MS);
  expect(await exported()).toEqual([[`file="${localCert.cert}"`, 80]]);
  expect(lines.at(-1)).toContain('contains no certificate');
});
