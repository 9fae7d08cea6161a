import { expect, test } from 'vitest';
import type { MemberTls } from '../../../src/client-apps/certificates/compare.ts';
import { findExtraAccess } from '../../../src/client-apps/certificates/extra-access.ts';

const PLAIN = { url: 'http://a:2379' };
const SILENT = { url: 'https://a:2379' };
const OPEN = { ...SILENT, altNames: '', acceptsAnonymous: true };
/** It requires a certificate, but only speaks TLS 1.3, which hides the list of CAs. */
const HIDDEN = { ...OPEN, acceptsAnonymous: false };
const trusting = (...clientAuthorities: string[]) => ({ ...HIDDEN, clientAuthorities });
const namesake = (accepts?: boolean) => ({ ...trusting('CN=ca'), accepts: { 'a.crt': accepts } });

test.each<[string, MemberTls[], MemberTls, string | undefined]>([
  ['no TLS at either', [PLAIN], PLAIN, undefined],
  ['the same CAs', [trusting('CN=a', 'CN=b')], trusting('CN=b', 'CN=a'), undefined],
  ['a stricter old primary', [trusting('CN=a')], trusting('CN=a', 'CN=b'), undefined],
  ['peer ports, which confirm nothing', [namesake()], namesake(), undefined],
  ['no TLS at the old primary', [PLAIN], OPEN, 'without TLS'],
  ['one member that requires no certificate', [namesake(), OPEN], namesake(), 'without a cert'],
  ['another CA', [trusting('CN=a', 'CN=b')], trusting('CN=b'), 'issued by CN=a'],
  ['a CA whose names would become users', [trusting('CN=a')], OPEN, 'issued by CN=a'],
  ['two CAs with one name', [namesake(true)], namesake(false), 'accepts a.crt'],
  ['a port that does not respond', [SILENT], OPEN, 'could not be compared'],
  ['a new primary that does not respond', [OPEN], SILENT, 'could not be compared'],
  ['CAs that are not listed', [HIDDEN], HIDDEN, 'could not be compared'],
])('%s', (_, ports, primaryPort, expected) => {
  expect(findExtraAccess(ports, [primaryPort])).toEqual(
    expected && expect.stringContaining(expected),
  );
});
