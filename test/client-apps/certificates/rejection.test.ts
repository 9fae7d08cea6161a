import { expect, test } from 'vitest';
import type { MemberTls } from '../../../src/client-apps/certificates/compare.ts';
import { assessClientTrust } from '../../../src/client-apps/certificates/rejection.ts';

const A: MemberTls = {
  url: 'https://a',
  acceptsAnonymous: false,
  clientAuthorities: ['CN=ca'],
  accepts: { 'a.crt': true },
  isTrustedBy: { 'ca.crt': true },
};
const B = { ...A, url: 'https://b' };
const REFUSING = { ...B, accepts: { 'a.crt': false } };

test.each<[string, MemberTls, MemberTls[]]>([
  ['http://b does not use TLS', A, [{ url: 'http://b' }]],
  ['https://b requires TLS', { url: 'http://a' }, [B]],
  ['https://b requires a client certificate', { ...A, acceptsAnonymous: true }, [B]],
  ['https://b refuses a.crt', A, [{ ...B, url: 'https://c' }, REFUSING]],
  [
    'https://b refuses certificates issued by CN=ca',
    A,
    [{ ...REFUSING, clientAuthorities: ['CN=b'] }],
  ],
  [
    'https://b has a certificate that is not trusted by ca.crt, and refuses a.crt',
    A,
    [{ ...REFUSING, isTrustedBy: { 'ca.crt': false } }],
  ],
])('finds that the standby at %s', (reason, primary, standby) => {
  expect(assessClientTrust([primary, primary], standby)).toMatchObject({
    reason: `the standby at ${reason}`,
  });
});

test.each<[string, string, MemberTls, MemberTls[]]>([
  ['no TLS', 'plain', { url: 'http://a' }, [{ url: 'http://b' }]],
  ['one CA and a member that is down', 'accepted', A, [B, { url: 'https://c' }]],
  ['a more lenient standby', 'accepted', A, [{ ...B, acceptsAnonymous: true }]],
  ['a lost primary', 'unknown', { url: A.url }, [REFUSING]],
  ['a late answer', 'unknown', A, [{ ...B, accepts: { 'a.crt': undefined } }]],
  ['no client URL of the standby', 'unknown', A, []],
])('with %s, the result is %s', (_, result, primary, standby) => {
  expect(assessClientTrust([primary], standby)).toBe(result);
});
