import { describe, expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import {
  type ByteString,
  utf8ToByteString as bytes,
  toByteString,
} from '../../src/base/model/bytes.ts';
import type { AuthState, Role, User } from '../../src/base/model/changes.ts';
import { KeyFilter } from '../../src/base/model/key-filter.ts';
import { authDifferences } from '../../src/check/auth.ts';
import { type Authenticate, compareLogins } from '../../src/check/logins.ts';
import { persistentDifferences } from '../../src/check/recheck.ts';
import { type CheckReport, Findings, resultOf } from '../../src/check/report.ts';
import { isSampled } from '../../src/check/sampling.ts';
import { scopeOf } from '../../src/check/scope.ts';
import type { Difference } from '../../src/check/types.ts';
import { checkObject, checkText, EXIT_CODES } from '../../src/cli/check/report.ts';
import { confirmedIndexProbe } from '../../src/cli/check/run.ts';
import { Pace } from '../../src/etcd/paging/pace.ts';
import { removableAuth } from '../../src/ownership/ownership.ts';

describe('sampling', () => {
  const keys = Array.from({ length: 20_000 }, (_, i) => bytes(`/registry/pods/${i}`));

  test.each([0.01, 0.1, 0.5])('selects about %f of the keys', share => {
    const taken = keys.filter(key => isSampled(key, 1, share)).length;
    expect(taken / keys.length).toBeGreaterThan(share * 0.8);
    expect(taken / keys.length).toBeLessThan(share * 1.2);
  });

  test('selects keys by seed, and a larger share includes a smaller one', () => {
    const taken = (seed: number, share: number) =>
      new Set(keys.filter(key => isSampled(key, seed, share)));
    expect(taken(7, 0.05)).toEqual(taken(7, 0.05));
    const other = taken(8, 0.05);
    const common = [...taken(7, 0.05)].filter(key => other.has(key)).length;
    expect(common).toBeLessThan(other.size * 0.2);
    const more = taken(7, 0.2);
    for (const key of taken(7, 0.05)) expect(more.has(key)).toBe(true);
    expect(taken(7, 1).size).toBe(keys.length);
  });
});

test('pacing limits keys per second but lets a single large page through immediately', async () => {
  let now = 0;
  const pace = new Pace({
    perSecond: 100,
    share: 1,
    isBehind: async () => false,
    now: () => now,
    sleep: async delayMs => {
      now += delayMs;
    },
  });
  expect(pace.pageKeys).toBe(100);
  for (let i = 0; i < 50; i += 1) await pace.take(20, 7);
  expect(now).toBe(9_800);
  now = 60_000;
  await pace.take(100, 7);
  expect(now).toBe(60_000);
  await pace.take(1, 7);
  expect(now).toBe(61_000);
});

test('pacing pauses longer after slower responses, and while replication lags', async () => {
  let now = 0;
  let lag = 0;
  const pace = new Pace({
    perSecond: 0,
    share: 0.25,
    isBehind: async () => lag > 0,
    now: () => now,
    sleep: async delayMs => {
      now += delayMs;
      lag -= delayMs;
    },
  });
  await pace.take(1_000, 10);
  expect(now).toBe(30);
  await pace.take(1_000, 100);
  expect(now).toBe(330);
  lag = 2_100;
  await pace.take(1, 0);
  expect(now).toBe(2_830);
});

test('reports only logins that one side accepts and the other refuses', async () => {
  const logins = ['both', 'source', 'destination', 'neither'].map(user => ({
    user,
    password: 'p',
  }));
  const side =
    (name: string): Authenticate =>
    async ({ user }) =>
      user === 'both' || user === name ? 'logs in' : 'refused';
  const look = await compareLogins(logins, side('source'), side('destination'));
  expect(look.tried).toBe(2);
  expect(look.differences.map(({ subject, source }) => `${subject} ${source}`)).toEqual([
    'source logs in',
    'destination refused',
  ]);
  const off = async (): Promise<'off'> => 'off';
  const { differences, uncompared } = await compareLogins(logins, side('source'), off);
  expect([differences, uncompared.length]).toEqual([[], logins.length]);
});

describe('scope', () => {
  const filterOf = (prefixes: string[], destPrefix?: string) =>
    new KeyFilter({
      prefixes: prefixes.map(bytes),
      excludePrefixes: [],
      destPrefix: destPrefix === undefined ? undefined : bytes(destPrefix),
      checkpointPrefix: bytes('__etcd_syncer__/'),
    });

  test.each([
    [[], undefined, '', [''], ['']],
    [[], undefined, '/a/', ['/a/'], ['/a/']],
    [['/b/', '/a/'], undefined, '', ['/a/', '/b/'], ['/a/', '/b/']],
    [['/b/', '/a/'], undefined, '/a/x', ['/a/x'], ['/a/x']],
    [['/b/', '/a/'], undefined, '/', ['/a/', '/b/'], ['/a/', '/b/']],
    [['/a/'], '/z/', '/a/x', ['/a/x'], ['/z/x']],
    [['/a/'], '', '/a/x', ['/a/x'], ['x']],
    [[], '/z', '/a', ['/a'], ['/z/a']],
    [['/a/'], '/z/', '/b/', [], []],
  ])('prefixes %j renamed to %j, restricted to %j', (prefixes, to, only, source, destination) => {
    expect(scopeOf(filterOf(prefixes, to), bytes(only))).toEqual({ source, destination });
  });
});

function user(name: string, ...roles: string[]): [ByteString, User] {
  return [
    bytes(name),
    { name: bytes(name), password: 'unknown', roles: roles.map(bytes), noPassword: undefined },
  ];
}

function role(name: string, ...ranges: [number, string, string][]): [ByteString, Role] {
  const permissions = ranges.map(([permType, key, rangeEnd]) => ({
    permType,
    key: bytes(key),
    rangeEnd: bytes(rangeEnd),
  }));
  return [bytes(name), { name: bytes(name), permissions }];
}

function auth(users: [ByteString, User][], roles: [ByteString, Role][]): AuthState {
  return { enabled: false, revision: 1, users: new Map(users), roles: new Map(roles) };
}

describe('users and roles', () => {
  const rules = { ownUser: undefined, keptUsers: [] };
  const source = auth(
    [user('ann', 'reader', 'writer'), user('bob')],
    [role('reader', [0, 'a', 'b'], [0, 'c', '']), role('writer', [2, '', '\0'])],
  );

  test('finds no differences between equal states', () => {
    expect(authDifferences(source, source, rules)).toEqual([]);
  });

  test('finds each kind of difference and ignores users and roles that only the destination has', () => {
    const destination = auth(
      [user('ann', 'reader', 'root'), user('eve')],
      [role('reader', [1, 'a', 'b'], [0, 'd', '']), role('root')],
    );
    const found = authDifferences(source, destination, rules).map(
      ({ kind, subject, source: left, destination: right }) =>
        `${kind} ${subject}: ${left} / ${right}`,
    );
    expect(found).toEqual([
      'user-role ann: role writer / not granted',
      'user-role ann: not granted / role root',
      'user-missing bob: there / missing',
      'permission reader: read [a, b) / write [a, b)',
      'permission reader: read c / not granted',
      'permission reader: not granted / read d',
      'role-missing writer: there / missing',
    ]);
  });

  test('ignores the permissions listed for the root role, which vary by etcd version', () => {
    const [listed, bare] = [role('root', [2, '', '\0']), role('root')];
    expect(authDifferences(auth([], [bare]), auth([], [listed]), rules)).toEqual([]);
  });

  test("compares only the root role for etcd-syncer's own user", () => {
    const wanted = auth([user('ann', 'reader', 'root')], [...source.roles]);
    const actual = auth([user('ann')], [...source.roles]);
    const found = authDifferences(wanted, actual, { ...rules, ownUser: 'ann' });
    expect(found).toMatchObject([{ kind: 'user-role', source: 'role root' }]);
  });

  test('ignores kept users', () => {
    const destination = auth(
      [user('ann', 'operator'), user('ops', 'operator')],
      [...source.roles, role('operator')],
    );
    const keptUsers = ['ann', 'bob', 'ops'];
    expect(authDifferences(source, destination, { ...rules, keptUsers })).toEqual([]);
  });

  test("never removes root, etcd-syncer's user, kept users or their roles", () => {
    const destination = auth(
      [
        user('root', 'root'),
        user('syncer', 'writes'),
        user('ops', 'operator'),
        user('eve', 'left'),
      ],
      [role('root'), role('writes'), role('operator'), role('left')],
    );
    const own = { ownUser: 'syncer', keptUsers: ['ops', 'gone'] };
    const removable = { users: ['eve'], roles: ['left'] };
    expect(removableAuth(source, destination, own)).toEqual(removable);
  });
});

describe('rechecking', () => {
  const difference = (id: string): Difference => ({
    kind: 'lease-missing',
    subject: bytes(id),
    source: bytes('there'),
    destination: bytes('missing'),
  });
  const recheck = (rounds: string[][], arrives: boolean) =>
    persistentDifferences({
      compare: async () =>
        (rounds.length > 1 ? (rounds.shift() ?? []) : (rounds[0] ?? [])).map(difference),
      committedIndex: async () => 12,
      pairs: { reaches: async index => index === 12 && arrives },
      retryBudget: { signal: new AbortController().signal },
    });

  test('is certain when nothing differs', async () => {
    expect(await recheck([[]], false)).toEqual({ differences: [], isCertain: true });
  });

  test('drops differences that were in flight and ignores those that appear later', async () => {
    const { differences, isCertain } = await recheck(
      [
        ['1', '2'],
        ['2', '3'],
        ['2', '4'],
      ],
      true,
    );
    expect([differences, isCertain]).toEqual([[difference('2')], true]);
  });

  test('without confirmation that the entries arrived, is certain only if no difference remains', async () => {
    expect((await recheck([['1'], ['1']], false)).isCertain).toBe(false);
    expect(await recheck([['1'], ['2']], false)).toEqual({ differences: [], isCertain: true });
  });
});

describe('report', () => {
  const findings = new Findings(1);
  findings.add([
    {
      kind: 'value',
      subject: toByteString(Buffer.from([0x2f, 0x00, 0x1b, 0xff])),
      source: bytes('3 bytes, sha256 0123456789ab'),
      destination: bytes('4 bytes, sha256 0123456789ac'),
    },
    { kind: 'key-extra', subject: bytes('b'), source: bytes(''), destination: bytes('') },
  ]);
  const report: CheckReport = {
    clusterId: 0xfedc_ba98_7654_3210n,
    pairs: [{ index: 9, sourceRevision: 7, destinationRevision: 5 }],
    sourceRevision: 10,
    isStale: false,
    keys: 4,
    values: 3,
    leases: 2,
    users: 1,
    roles: 1,
    logins: 0,
    foreignKeys: 0,
    foreignLeases: 1,
    foreignUsers: [bytes('mallory'), bytes('eve')],
    foreignRoles: [],
    unknownKeys: 0,
    total: findings.total,
    counts: findings.counts,
    first: findings.first,
    unsettled: 0,
    firstUnsettled: [],
    seconds: 1.25,
  };

  test('a report without differences does not pass if a key could not be compared', () => {
    const partial = { ...report, total: 0, unknownKeys: 2 };
    expect(EXIT_CODES[resultOf(partial)]).toBe(3);
    expect(checkText(partial, 20)).toMatch(
      /Not confirmed: 2 more keys .*\nNo differences in the rest/,
    );
  });

  test('the text report escapes bytes and counts the differences that it omits', () => {
    expect(checkText(report, 20)).toBe(
      [
        'Primary revision 7 (entry 9), standby revision 5.',
        'The primary, or its snapshot, is 3 revisions ahead of that.',
        'Compared 4 keys, 3 values, 2 leases, 1 user and 1 role in 1.3 s.',
        '0 keys and 1 lease exist only at the standby, which is allowed.',
        'These users exist only at the standby: mallory, eve. Delete any that neither you nor another tenant needs.',
        '2 differences: 1 key-extra, 1 value.',
        '  value  /\\x00\\x1b\\xff  primary: 3 bytes, sha256 0123456789ab; standby: 4 bytes, sha256 0123456789ac',
        '  and 1 more (--limit)',
        '',
      ].join('\n'),
    );
  });

  const input = { standby: 'http://b:2379', snapshot: 'backup.db' };

  test('the JSON report says when hashes were compared instead of keys', () => {
    const proofOf = (isByHash: boolean) =>
      checkObject({ report: { ...report, isByHash }, input }, 20).proof;
    expect([proofOf(true), proofOf(false)]).toEqual([{ kind: 'present-hash' }, undefined]);
  });

  test('the JSON report has the result, what was read, positions and differences', () => {
    expect(checkObject({ report, input }, 20)).toMatchObject({
      result: 'different',
      input,
      cluster_id: 'fedcba9876543210',
      pairs: [{ index: '9', source_revision: '7', destination_revision: '5' }],
      differences: 2,
      by_kind: { value: 1, 'key-extra': 1, binding: 0 },
      first: [{ kind: 'value', subject: '/\\x00\\x1b\\xff' }],
    });
  });

  test('exits with 0 if equal, 1 if different and 3 if unknown', () => {
    expect(EXIT_CODES[resultOf(report)]).toBe(1);
    expect(EXIT_CODES[resultOf({ ...report, total: 0 })]).toBe(0);
    expect(EXIT_CODES[resultOf({ ...report, total: 0, unsettled: 1 })]).toBe(3);
    expect(EXIT_CODES[resultOf({ ...report, unsettled: 1 })]).toBe(1);
  });

  test('exits with 3 when nothing differs but replication has stopped', () => {
    const stale = { ...report, total: 0, isStale: true };
    expect(EXIT_CODES[resultOf(stale)]).toBe(3);
    expect(checkText(stale, 20)).toMatch(
      /No differences up to that point\.\nThe standby is not up to date: .*\n$/,
    );
    expect(checkObject({ report: stale, input }, 20)).toMatchObject({
      result: 'unknown',
      stale: true,
    });
  });
});

test('ignores the progress of an instance that replicates another pair of clusters', async () => {
  const status = {
    source: { cluster_id: 'a' },
    destination: { cluster_id: 'b' },
    positions: { confirmed: 9 },
  };
  const running = { call: async () => status };
  const confirmedIndex = confirmedIndexProbe(
    running,
    createLogger({ level: 'fatal', format: 'json' }),
  );
  expect(await confirmedIndex(0xan, 0xbn)).toBe(9);
  expect(await confirmedIndex(0xan, 0xcn)).toBeUndefined();
  expect(await confirmedIndex(0xcn, 0xbn)).toBeUndefined();
});
