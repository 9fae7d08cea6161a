import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer } from 'node:tls';
import { expect, test } from 'vitest';
import {
  fetchClientAuthorities,
  parseClientAuthorities,
} from '../../../src/base/tls/client-authorities.ts';
import { loadTlsFiles } from '../../../src/base/tls/tls-files.ts';
import { Authority } from '../../kit/certs.ts';

/** One record with a CertificateRequest for CN=a. */
const REQUEST = Buffer.from(
  '160303001c' + '0d000018' + '0140' + '00020403' + '0010000e' + '300c310a300806035504030c0161',
  'hex',
);

test('reads the CAs from a server that then rejects the client', async () => {
  const long = `${'n'.repeat(60)}, O=${'o'.repeat(60)}, OU=unit`;
  const [first, second] = [await Authority.create('first'), await Authority.create(long)];
  const own = await first.issue({ name: 'server' });
  await using server = createServer({ ...own, ca: [first.pem, second.pem], requestCert: true });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const material = await loadTlsFiles({});
  expect(await fetchClientAuthorities(url, material)).toEqual(['CN=first', `CN=${long}`]);
});

test('a truncated request names no CA, and a damaged one does not throw', () => {
  expect(parseClientAuthorities(REQUEST)).toEqual(['CN=a']);
  for (const at of REQUEST.keys()) {
    expect(parseClientAuthorities(REQUEST.subarray(0, at))).toBeUndefined();
    for (const byte of [0, 0x80, 0x87, 0xff]) {
      const damaged = Buffer.from(REQUEST).fill(byte, at, at + 1);
      expect(() => parseClientAuthorities(damaged)).not.toThrow();
    }
  }
});
