import { expect, test } from 'vitest';
import {
  compareCertificates,
  compareServerCertificates,
  type MemberTls,
} from '../../../src/client-apps/certificates/compare.ts';

const [A, B] = ['https://a:2379', 'https://b:2379'];

test('reports TLS at one cluster only', () => {
  expect(compareCertificates([{ url: 'http://a:2379' }, { url: B }], '0.0.0.0')).toEqual([
    `clients with TLS can use ${B}, but not http://a:2379: use TLS at both clusters, or at neither`,
  ]);
});

test('a member that was not observed causes no warning', () => {
  const observed = { altNames: 'DNS:gateway', acceptsAnonymous: true, clientAuthorities: ['CN=a'] };
  expect(compareCertificates([{ url: A, ...observed }, { url: B }], 'gateway')).toEqual([]);
});

test.each([
  ['DNS:a, DNS:etcd.example', 'DNS:b, DNS:etcd.example', '0.0.0.0', 0],
  ['DNS:*.example', 'DNS:etcd.example', '0.0.0.0', 0],
  ['DNS:*.example', 'DNS:*.example', '0.0.0.0', 0],
  ['DNS:a, DNS:localhost', 'DNS:b, DNS:localhost', '127.0.0.1', 0],
  ['IP Address:127.0.0.1', 'IP Address:127.0.0.1', 'localhost', 0],
  ['IP Address:127.0.0.1', 'IP Address:127.0.0.1', '127.0.0.6', 1],
  ['DNS:localhost', 'DNS:localhost', '127.0.0.6', 1],
  ['DNS:a', 'DNS:b', undefined, 0],
  ['DNS:a, DNS:localhost', 'DNS:b, DNS:localhost', '0.0.0.0', 1],
  ['IP Address:0:0:0:0:0:0:0:1', 'IP Address:0:0:0:0:0:0:0:1', '10.0.0.1', 1],
  ['DNS:a, DNS:etcd.example', 'DNS:b', '0.0.0.0', 1],
  ['IP Address:10.0.0.1', 'DNS:b', '10.0.0.1', 1],
])('"%s" and "%s" behind a gateway at %s cause %i warnings', (a, b, host, count) => {
  const members = [
    { url: A, altNames: a },
    { url: B, altNames: b },
  ];
  expect(compareCertificates(members, host)).toHaveLength(count);
});

test("a server's text is escaped, and its amount is limited", () => {
  const subjects = Array.from({ length: 100 }, (_, index) => `CN=\n${index}`);
  const warnings = compareCertificates([
    { url: A, clientAuthorities: subjects },
    { url: B, clientAuthorities: ['CN=b'] },
  ]);
  expect(warnings).toHaveLength(10);
  expect(warnings.join()).not.toContain('\n');
});

const OWN_NAME = { altNames: 'DNS:own' };
const SERVER_ONLY = { allowsClientAuth: false };

test.each<[string, Partial<MemberTls>, Partial<MemberTls>, RegExp]>([
  ["lacks the gateway's address", {}, OWN_NAME, /not https:..b: add 127.0.0.1 /],
  ['lacks clientAuth', {}, SERVER_ONLY, /JSON API.*not https:..b: add clientAuth/],
  ["lacks only a member's own name", {}, {}, /^$/],
  ["lacks the gateway's address, as the primary's does", OWN_NAME, OWN_NAME, /^$/],
  ["has more than the primary's", { ...OWN_NAME, ...SERVER_ONLY }, {}, /^$/],
  ['needs no clientAuth', {}, { ...SERVER_ONLY, acceptsAnonymous: true }, /^$/],
])("compares a standby's server certificate that %s", (_, primary, standby, expected) => {
  const at = (host: string, rest: Partial<MemberTls>): MemberTls[] => [
    {
      url: `https://${host}`,
      altNames: `DNS:${host}, IP Address:127.0.0.1`,
      allowsClientAuth: true,
      acceptsAnonymous: false,
      ...rest,
    },
    { url: 'https://down' },
  ];
  const warnings = compareServerCertificates(at('a', primary), at('b', standby), '127.0.0.1');
  expect(warnings.join()).toMatch(expected);
});
