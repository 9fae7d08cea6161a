import { expect, test } from 'vitest';
import {
  classifyLeasedKeys,
  folderOf,
  type LeaseUses,
} from '../../../src/applications/survey/leased-keys.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';

const LEASE = 0x694d7a1b2c3d4e05n;
const HEX = LEASE.toString(16);

function classify(data: Record<string, string>): LeaseUses {
  const entries = Object.entries(data) as [ByteString, string][];
  return classifyLeasedKeys(
    entries.map(([key]) => ({ key, lease: LEASE })),
    new Map(entries.map(([key, value]) => [folderOf(key), value])),
  );
}

test.each([
  ['naming/10.0.0.1:80', '', 'registrations', 'naming/', []],
  [`naming/${HEX}`, '{"Op":0,"Addr":"10.0.0.1:80"}', 'registrations', 'naming/', []],
  [`user.rpc/${LEASE}`, '', 'registrations', 'user.rpc/', ['go-zero']],
  ['/dubbo/org.Shop/providers/dubbo%3A%2F%2Fa', '', 'registrations', '/dubbo/', []],
  ['/microservices/shop/5f1c', '', 'registrations', '/microservices/', []],
  ['/skydns/test/shop/clock', '', 'registrations', '/skydns/', []],
  ['/chat/members/a', '{}', 'registrations', '/chat/', []],
  ['alive', '', 'registrations', 'alive', []],
  [`/jobs/daily/${HEX}`, '', 'locks', '/jobs/daily/', []],
  [`/election/${HEX}`, '{"host":"a"}', 'locks', '/election/', []],
  [`/vault/core/lock/${HEX}`, 'id', 'locks', '/vault/core/lock/', ['Vault']],
  ['/service/shop/leader', 'pg1', 'leaders', '/service/shop/', []],
  ['/service/shop/members/pg2', '{"api_url":"x"}', 'leaders', '/service/shop/', ['Patroni']],
])('classifies %s', (key, value, list, prefix, applications) => {
  const none = { registrations: [], locks: [], leaders: [] };
  expect(classify({ [key]: value })).toEqual({
    ...none,
    [list]: [{ prefix, count: 1 }],
    applications,
  });
});

test("a registration's prefix covers no lock, leader key or member of Patroni", () => {
  const { registrations } = classify({
    '/service/shop/members/pg1': '{"api_url":"x"}',
    '/service/web/eu/a': '',
    '/service/web/us/b': '',
    [`/app/mutex/${HEX}`]: '',
    '/app/nodes/a': '',
    'flat/leader': '',
    'flat/a': '',
  });
  expect(registrations).toEqual([
    { prefix: '/service/web/', count: 2 },
    { prefix: '/app/nodes/', count: 1 },
    { prefix: 'flat/a', count: 1 },
  ]);
});
