import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { UNEXAMINED } from '../../../src/server/restarts/client-watch.ts';
import { findGraceWarnings } from '../../../src/server/restarts/grace-warnings.ts';

const group = (prefix: string) => [{ prefix: prefix as ByteString, count: 1 }];
const CLIENTS = { ...UNEXAMINED, registrations: group('/services/'), locks: group('/jobs/l/') };

test.each([
  [0, [], false, undefined],
  [180, [], false, undefined],
  [180, ['/jobs/'], true, 'covers locks ("/jobs/l/")'],
  [180, ['/jobs/l/1'], false, 'covers locks'],
  [180, ['/services/shop/'], false, undefined],
  [180, ['/services/', '/typo/'], false, 'known under "/typo/":'],
  [180, ['/typo/'], true, undefined],
])(
  'a grace of %i s for %j (partial survey: %s)',
  (leaseGrace, leaseGracePrefixes, isPartial, text) => {
    const warnings = findGraceWarnings(
      { ...CLIENTS, isPartial },
      { leaseGrace, leaseGracePrefixes },
    );
    expect(warnings).toEqual(text && [expect.stringContaining(text)]);
  },
);

test('a lock that is newer than the survey counts too', () => {
  const find = (...leaseGracePrefixes: string[]) =>
    findGraceWarnings(UNEXAMINED, { leaseGrace: 180, leaseGracePrefixes }, '/jobs/l/1f');
  expect(find('/jobs/')).toEqual([expect.stringContaining('covers locks ("/jobs/l/1f")')]);
  expect(find('/services/')).toBeUndefined();
});

test('keys of unknown use are named only under a grace for all leases', () => {
  const find = (...leaseGracePrefixes: string[]) =>
    findGraceWarnings(
      { ...UNEXAMINED, isPartial: false, unknown: group('/app/') },
      { leaseGrace: 180, leaseGracePrefixes },
    );
  expect(find()).toEqual([expect.stringContaining('may be locks ("/app/")')]);
  expect(find('/app/')).toBeUndefined();
});
