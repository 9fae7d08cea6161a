import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import {
  classifyLeasedKeys,
  folderOf,
  isExclusive,
  type LeaseUses,
  mayBeExclusive,
  useOf,
} from '../../../src/client-apps/survey/leased-keys.ts';
import type { ByteString } from '../../../src/base/model/bytes.ts';

const LEASE = 0x694d7a1b2c3d4e05n;
const HEX = LEASE.toString(16);
const ADDRESS = '10.0.0.1:80';

interface Entry {
  readonly key: string;
  readonly value?: string;
  readonly lease?: bigint | string;
}

/** By default, each key has a lease of its own, and the first has LEASE. */
function classify(...entries: readonly Entry[]): LeaseUses {
  const keys = entries.map(({ key, value = '', lease }, i) => ({
    key: key as ByteString,
    value,
    lease: BigInt(lease ?? LEASE + BigInt(i)),
  }));
  return classifyLeasedKeys(keys, new Map(keys.map(each => [folderOf(each.key), each])));
}

test.each([
  [`naming/${ADDRESS}`, '', 'registrations', 'naming/', []],
  [`naming/${HEX}`, `{"Op":0,"Addr":"${ADDRESS}"}`, 'registrations', 'naming/', []],
  ['naming/web-1', '{"Op":0,"Addr":"web-1:80"}', 'registrations', 'naming/', []],
  ['naming/leader', '{"Op":0,"Addr":"web-1:80"}', 'leaders', 'naming/', []],
  [`user.rpc/${LEASE}`, ADDRESS, 'registrations', 'user.rpc/', ['go-zero']],
  [`/services/user/${LEASE}`, ADDRESS, 'registrations', '/services/', []],
  ['/dubbo/org.Shop/providers/dubbo%3A%2F%2Fa', '', 'registrations', '/dubbo/', []],
  ['/micro/shop/5f1c', '{"id":"5f1c","endpoints":["grpc://a"]}', 'registrations', '/micro/', []],
  ['/jobs/daily', `{"id":"worker-1","address":"${ADDRESS}"}`, 'unknown', '/jobs/', []],
  ['/blocks/clock', '', 'unknown', '/blocks/', []],
  ['/chat/members/a', '{}', 'unknown', '/chat/', []],
  [`/redis-master/${ADDRESS}`, '', 'unknown', '/redis-master/', []],
  ['alive', '', 'unknown', 'alive', []],
  [`/jobs/daily/${HEX}`, '', 'locks', '/jobs/daily/', []],
  [`/jobs/daily/${HEX}`, `{"host":"${ADDRESS}"}`, 'locks', '/jobs/daily/', []],
  [`election/billing/${LEASE}`, ADDRESS, 'locks', 'election/billing/', []],
  [`/vault/core/lock/${HEX}`, 'id', 'locks', '/vault/core/lock/', ['Vault']],
  ['/tooz/locksvolume-17', '', 'leaders', '/tooz/', []],
  ['/service/shop/leader', 'pg1', 'leaders', '/service/shop/', []],
  ['/service/shop/members/pg2', '{"api_url":"x"}', 'leaders', '/service/shop/', ['Patroni']],
])('classifies %s with the value %j', (key, value, list, prefix, applications) => {
  const none = { registrations: [], locks: [], leaders: [], unknown: [] };
  expect(classify({ key, value })).toEqual({
    ...none,
    [list]: [{ prefix, count: 1 }],
    applications,
  });
});

test("a registration's prefix covers no key that is or may be a lock", () => {
  const { registrations } = classify(
    { key: `/app/mutex/${HEX}` },
    { key: `/app/nodes/${ADDRESS}` },
    { key: '/service/shop/members/pg1', value: '{"api_url":"x"}' },
    { key: `/service/web/eu/${ADDRESS}` },
    { key: `/service/web/us/${ADDRESS}` },
    { key: 'flat/other' },
    { key: `flat/${ADDRESS}` },
  );
  expect(registrations).toEqual([
    { prefix: '/service/web/', count: 2 },
    { prefix: '/app/nodes/', count: 1 },
    { prefix: `flat/${ADDRESS}`, count: 1 },
  ]);
});

test.each([
  ['/app/leader', 'leaders'],
  ['/app/other', 'unknown'],
] as const)('a folder whose lease also holds %s gets no grace', (key, list) => {
  const uses = classify(
    { key: '/nodes/10.0.0.1:80', lease: 1n },
    { key: '/nodes/10.0.0.2:80', lease: 2n },
    { key, lease: 1n },
  );
  expect(uses.registrations).toEqual([]);
  expect(uses[list]).toContainEqual({ prefix: '/nodes/', count: 2 });
});

/** Model-labelled examples, composed after each product's source or manual. Some details are approximate. */
const LAYOUTS: (Entry & { product: string; use: string })[] = JSON.parse(
  readFileSync(new URL('../../../testdata/leased-key-layouts.json', import.meta.url), 'utf8'),
);

test.each([...new Set(LAYOUTS.map(({ product }) => product))])(
  'no lock of %s gets a grace, and no other product is named',
  product => {
    const entries = LAYOUTS.filter(each => each.product === product);
    const { registrations, applications } = classify(...entries);
    const graced = entries
      .filter(({ key }) => registrations.some(({ prefix }) => key.startsWith(prefix)))
      .map(({ lease }) => lease);
    expect(entries.filter(({ use, lease }) => use === 'lock' && graced.includes(lease))).toEqual(
      [],
    );
    expect(applications.filter(name => name !== product)).toEqual([]);
  },
);

function useIn({ key, value = '', lease = LEASE }: Entry) {
  const leased = { key: key as ByteString, lease: BigInt(lease) };
  return { use: useOf(leased, { ...leased, value }), mayBeExclusive: mayBeExclusive(leased) };
}

test("each product's registrations are recognized", () => {
  const missed = LAYOUTS.filter(
    each => each.use === 'registration' && useIn(each).use !== 'registrations',
  );
  // GreptimeDB's name has a lock's word, an API server never renews a lease, and Patroni's members take
  // the leader key with theirs.
  expect(new Set(missed.map(({ product }) => product))).toEqual(
    new Set(['GreptimeDB', 'Kubernetes apiserver', 'Patroni']),
  );
});

test("each product's locks are recognized, and their names give reason to read the value", () => {
  const missed = LAYOUTS.filter(each => each.use === 'lock' && !isExclusive(useIn(each).use));
  // Its locks have any name, and no value.
  expect(missed.map(({ product }) => product)).toEqual(['npm etcd3']);
  for (const found of LAYOUTS.map(useIn))
    if (isExclusive(found.use)) expect(found.mayBeExclusive).toBe(true);
});
