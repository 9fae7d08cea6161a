import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { classifyLeasedKeys } from '../../src/client-apps/survey/leased-keys.ts';
import { loadConfig } from '../../src/config/load.ts';
import { configText } from '../../src/init/config-text.ts';
import type { Facts } from '../../src/init/facts.ts';
import { inboundRules, outboundRules } from '../../src/init/firewall.ts';
import { findCheckpointPrefix, findOtherPrimary } from '../../src/init/other-pairs.ts';
import { plan } from '../../src/init/plan.ts';
import type { Settings } from '../../src/init/request.ts';
import { planZooKeeper } from '../../src/init/zookeeper-plan.ts';
import { type CheckpointFields, checkpointWith } from '../checkpoint/build.ts';
import { type Case, EMPTY, factsOf, membersAt, USED } from './facts.ts';

const KUBERNETES = { contents: { ...USED, isKubernetes: true } };
const OCCUPIED = { contents: USED, foreignKeys: 'the destination already holds keys' };
const identity = (side: string) => ({
  ca: `/${side}-ca.crt`,
  cert: `/${side}.crt`,
  key: `/${side}.key`,
  request: `/${side}.csr`,
});

const textOf = (each: Case): string => configText(plan(factsOf(each)).choices);
const fileOf = (each: Case): Record<string, unknown> => parse(textOf(each));

test('plain clusters get replica mode, a history and scheduled checks', () => {
  expect(fileOf({})).toEqual({
    source: 'raft',
    mode: 'replica',
    'source-endpoints': ['http://10.0.0.1:2379'],
    'dest-endpoints': ['http://10.1.0.1:2379'],
    join: true,
    'listen-peer-urls': ['http://10.1.0.9:2390'],
    'history-retention': '24h',
    'check-interval': '24h',
    'data-dir': '/data',
    'after-promote': true,
  });
});

test.each<[string, Case, boolean | undefined]>([
  ['an empty standby of a watch', { given: { source: 'watch', prefix: ['/a/'] } }, true],
  ['a pruned standby', { given: { onNonempty: 'prune' }, dest: OCCUPIED }, true],
  ['a merged standby', { given: { onNonempty: 'merge' } }, undefined],
  ['a shared cluster', { given: { prefix: ['/a/'] }, dest: { contents: USED } }, undefined],
  ['a login without the root role', { dest: { contents: undefined } }, undefined],
  ['a replica', { source: KUBERNETES }, undefined],
  ['an operator who declines', { given: { compactStandby: false } }, false],
])('chooses compact-standby for %s', (_, each, expected) => {
  expect(fileOf(each)['compact-standby']).toBe(expected);
});

test.each([
  [true, 7001, ['http://10.1.0.1:7001']],
  [true, 2380, undefined],
  [false, 7001, undefined],
])("with auth %s, a replica's peer port %d is written as %j", (hasAuth, port, expected) => {
  const members = [{ clientUrls: ['http://10.1.0.1:2379'], peerUrls: [`http://10.1.0.1:${port}`] }];
  const file = fileOf({ given: { mode: 'replica' }, source: { hasAuth }, dest: { members } });
  expect(file['standby-peers']).toEqual(expected);
});

test.each<[number, Settings, string | undefined]>([
  [10_000, {}, undefined],
  [1_000_000, {}, '161GiB'],
  [10_000, { historyRetention: '168h' }, '12GiB'],
  [1_000_000, { historyRetention: '0' }, undefined],
  [1_000_000, { source: 'watch' }, undefined],
  [1_000_000, { logMaxSize: '1GiB' }, '1GiB'],
])('at %d bytes/s and with %j, log-max-size is %s', (bytesPerSecond, given, expected) => {
  const source = { writeRate: { bytesPerSecond, seconds: 7_200 } };
  expect(fileOf({ given, source })['log-max-size']).toBe(expected);
});

const MANAGED = { contents: { ...KUBERNETES.contents, manager: 'k3s' } };

describe('the source and the mode', () => {
  const local = { members: [{ peerUrls: ['http://localhost:2380'], clientUrls: [] }] };
  const k8s = (rest: Case): Case => ({ source: KUBERNETES, ...rest });

  test.each<[string, Case, string, string]>([
    ["Kubernetes' data", k8s({}), 'raft', 'replica'],
    ['already uses it', { dest: { isStandby: true, contents: undefined } }, 'raft', 'replica'],
    ['primary is managed by k3s', { source: MANAGED }, 'watch', 'mirror'],
    [
      'as requested',
      { source: MANAGED, given: { source: 'raft', mode: 'mirror' } },
      'raft',
      'mirror',
    ],
    ['on another host', { source: local }, 'watch', 'mirror'],
    ['as requested', k8s({ given: { mode: 'mirror' } }), 'raft', 'mirror'],
    ['as requested', k8s({ given: { source: 'watch' } }), 'watch', 'mirror'],
    ['as requested', { dest: OCCUPIED, given: { mode: 'replica' } }, 'raft', 'replica'],
    ['outside --prefix', { given: { prefix: ['/app/'] } }, 'watch', 'mirror'],
    ['outside --prefix', { given: { prefix: ['/app/'], mode: 'mirror' } }, 'watch', 'mirror'],
    ['select or rename', { given: { prefix: ['/app/'], source: 'raft' } }, 'raft', 'mirror'],
    [
      'has used so far',
      { given: { prefix: ['/app/'] }, dest: { hasLearnerCheckpoint: true } },
      'raft',
      'mirror',
    ],
    ['select or rename', { given: { destPrefix: '/copy' } }, 'raft', 'mirror'],
    [
      'outside --prefix',
      { source: { contents: undefined }, given: { prefix: ['/app/'], sourceUser: 'app' } },
      'watch',
      'mirror',
    ],
    ['all users', k8s({ given: { auth: 'skip' } }), 'raft', 'mirror'],
    ['never written to', k8s({ dest: { contents: USED } }), 'raft', 'mirror'],
    ['standby is managed', k8s({ dest: MANAGED }), 'raft', 'mirror'],
    ['loopback', k8s({ dest: local }), 'raft', 'mirror'],
    ['only one cluster has TLS', k8s({ dest: membersAt(1, 1, 'https') }), 'raft', 'mirror'],
    [
      'these versions',
      k8s({ dest: { contents: { ...EMPTY, version: '3.5.30' } } }),
      'raft',
      'mirror',
    ],
  ])('%s (%#)', (reason, each, source, mode) => {
    expect(fileOf(each)).toMatchObject({ source, mode });
    expect(plan(factsOf(each)).summary[0]).toContain(reason);
  });

  test('a watch gets no option of a learner', () => {
    expect(textOf({ source: MANAGED })).not.toMatch(/^(join|listen-peer-urls|history-retention):/m);
  });

  test("replica mode does not pause Kubernetes' source for checks that compactions give", () => {
    expect(fileOf(k8s({}))).not.toHaveProperty('check-interval');
    expect(fileOf({ given: { mode: 'replica' } })).toHaveProperty('check-interval', '24h');
  });
});

test.each<[RegExp, Case]>([
  [/both cluster a/, { dest: { clusterId: 0xan } }],
  [/names a standby.*swapped/, { source: { isStandby: true } }],
  [
    /primary is empty.*swapped/,
    { source: { contents: EMPTY }, dest: OCCUPIED, given: { onNonempty: 'prune' } },
  ],
  [/swapped.*--on-nonempty=merge/, { dest: OCCUPIED }],
  [/--mode=replica to replace/, { source: KUBERNETES, dest: OCCUPIED }],
  [/to delete them$/, { source: MANAGED, dest: OCCUPIED }],
  [/to delete them$/, { source: KUBERNETES, dest: { ...OCCUPIED, ...MANAGED } }],
  [/primary .* k3s.*omit --source/, { source: MANAGED, given: { source: 'raft' } }],
  [/primary .* k3s.*omit --mode/, { source: MANAGED, given: { mode: 'replica' } }],
  [/standby .* k3s.*omit --mode/, { dest: MANAGED, given: { mode: 'replica' } }],
  [/app lacks the root role/, { source: { contents: undefined }, given: { sourceUser: 'app' } }],
  [
    /set --dest-user/,
    { source: { hasAuth: true }, dest: { hasAuth: true }, given: { mode: 'mirror' } },
  ],
  [
    /others use it too.*--auth=skip/,
    { source: { hasAuth: true }, dest: { hasOtherTenants: true }, given: { prefix: ['/app/'] } },
  ],
  [
    /app may not read the users.*--auth=skip/,
    {
      source: { hasAuth: true, contents: undefined },
      given: { source: 'watch', sourceUser: 'app' },
    },
  ],
  [/set --source-pki/, { source: membersAt(0, 1, 'https') }],
  [/set --dest-pki/, { dest: membersAt(1, 1, 'https'), given: { mode: 'replica' } }],
  [/no route/, { host: { addresses: { source: [], dest: [] } } }],
])('refuses with %s', (message, each) => {
  expect(() => plan(factsOf(each))).toThrow(message);
});

test.each<[string, Case, object]>([
  [
    'other members',
    { source: membersAt(0, 2) },
    { 'source-endpoints': ['http://10.0.0.1:2379', 'http://10.0.0.2:2379'] },
  ],
  ['a proxy', { source: membersAt(5, 2) }, { 'source-endpoints': ['http://10.0.0.1:2379'] }],
  [
    'IPv6',
    { host: { addresses: { source: ['fd00::9'], dest: [] } } },
    { 'listen-peer-urls': ['http://[fd00::9]:2390'] },
  ],
  [
    'a source on this host',
    { source: KUBERNETES, host: { addresses: { source: ['127.0.0.1'], dest: ['10.1.0.9'] } } },
    { 'listen-peer-urls': ['http://10.1.0.9:2390'] },
  ],
  [
    'an advertised name',
    { given: { initialAdvertisePeerUrls: ['http://syncer:3000'] } },
    {
      'listen-peer-urls': ['http://0.0.0.0:3000'],
      'initial-advertise-peer-urls': ['http://syncer:3000'],
    },
  ],
  [
    'a wildcard',
    { given: { listenPeerUrls: ['http://0.0.0.0:3000'] } },
    {
      'listen-peer-urls': ['http://0.0.0.0:3000'],
      'initial-advertise-peer-urls': ['http://10.1.0.9:3000'],
    },
  ],
  [
    'a given address',
    { given: { listenPeerUrls: ['http://10.2.0.9:3000'] } },
    { 'listen-peer-urls': ['http://10.2.0.9:3000'] },
  ],
  [
    'seven members',
    { source: KUBERNETES, dest: membersAt(1, 7) },
    { 'virtual-member-ports': '2391-2406' },
  ],
  [
    'limits',
    { given: { mode: 'mirror' }, dest: { maxTxnOps: 64, maxRequestBytes: 1_000_000 } },
    { 'max-txn-ops': 64, 'max-request-bytes': 1_000_000 },
  ],
  [
    'given settings',
    { given: { source: 'raft', historyRetention: '7d', join: false, prefix: ['a: #b'] } },
    { 'history-retention': '7d', join: false, prefix: ['a: #b'] },
  ],
  [
    'auth',
    {
      source: { hasAuth: true },
      given: { mode: 'mirror', sourceUser: 'root', sourcePasswordFile: '/pw' },
    },
    {
      'dest-user': 'etcd-syncer-standby',
      'dest-keep-users': ['etcd-syncer-standby'],
      'dest-password-file': '/standby-password',
    },
  ],
  [
    'auth with --ha',
    {
      source: { hasAuth: true },
      given: { mode: 'mirror', ha: true, sourceUser: 'root', sourcePasswordFile: '/pw' },
    },
    { 'dest-user': 'root', 'dest-password-file': '/pw' },
  ],
  [
    'an open, shared standby with --auth=skip',
    {
      source: { hasAuth: true },
      dest: { hasOtherTenants: true },
      given: { prefix: ['/app/'], auth: 'skip' },
    },
    { auth: 'skip' },
  ],
  [
    'separate CAs',
    {
      source: membersAt(0, 1, 'https'),
      dest: membersAt(1, 1, 'https'),
      identities: { source: identity('source'), dest: identity('dest') },
    },
    {
      'source-cacert': '/source-ca.crt',
      'listen-peer-urls': ['https://10.1.0.9:2390'],
      'peer-cert-file': '/source.crt',
      'standby-peer-cert-file': '/dest.crt',
    },
  ],
])('settings for %s', (_, each, expected) => {
  expect(fileOf(each)).toMatchObject(expected);
});

test('a given setting does not keep the reason of the one that it replaces', () => {
  expect(textOf({ given: { historyRetention: '7d' } })).not.toContain('a day');
});

test("a server's text cannot add a setting", () => {
  const contents = { ...USED, version: '3.6\nha: true\n' };
  expect(fileOf({ source: { contents } })).not.toHaveProperty('ha');
});

test('the firewall rules name real addresses, and a watch needs no inbound one', () => {
  const rulesOf = (each: Case): readonly string[] => {
    const facts = factsOf(each);
    const settings = Object.assign({}, ...plan(facts).choices.map(choice => choice.settings));
    const config = loadConfig(settings, {});
    return [...outboundRules(config, facts), ...inboundRules(config, facts)];
  };
  expect(rulesOf({ source: KUBERNETES })).toEqual([
    'from this host to the primary at 10.0.0.1:2379-2380',
    'from this host to the standby at 10.1.0.1:2379-2380',
    'from the primary (10.0.0.1) to 10.1.0.9:2390-2402',
    'from the standby (10.1.0.1) to 10.1.0.9:2390-2402',
  ]);
  const ha = { given: { ha: true }, host: { httpListen: '10.1.0.9:9380' } };
  expect(rulesOf({ ...ha, given: { ha: true, mode: 'mirror' } }).at(-1)).toContain(
    'other instances to 10.1.0.9:9380, and',
  );
  expect(rulesOf(ha).at(-1)).toContain('10.1.0.9:2390-2402,9380, and');
  expect(rulesOf({ given: { source: 'watch' } })).toEqual([
    'from this host to the primary at 10.0.0.1:2379',
    'from this host to the standby at 10.1.0.1:2379',
  ]);
});

test('a proxy is given as the reason for a watch, or for mirror mode', () => {
  const proxy = { members: [{ clientUrls: ['10.0.0.3:2379'], peerUrls: [] }] };
  const reasonIn = (each: Case) => plan(factsOf(each)).summary[0];
  expect(reasonIn({ source: proxy })).toMatch(/^A watch .* the primary is a proxy/);
  expect(reasonIn({ source: KUBERNETES, dest: proxy })).toMatch(/^Mirror .* is a proxy/);
});

test("the source's members replace an address in front of them only if most of them answer", () => {
  const { members } = membersAt(5, 3);
  const urls = members.flatMap(({ clientUrls }) => clientUrls);
  const choiceWith = (count: number) =>
    plan(factsOf({ source: { members, answering: urls.slice(0, count) } })).choices[1];
  expect(choiceWith(2)?.settings).toEqual({ sourceEndpoints: urls });
  expect(choiceWith(1)).toEqual({
    settings: { sourceEndpoints: ['http://10.0.0.1:2379'] },
    reason: expect.stringContaining('Warning: no member advertises'),
  });
});

describe("the source's applications", () => {
  const using = (...names: string[]) => {
    const keys = names.map((key, i) => ({
      key: key as ByteString,
      lease: key.endsWith('/ab') ? 0xabn : BigInt(100 + i),
    }));
    const uses = classifyLeasedKeys(keys, new Map());
    return { usage: { ...uses, isKubernetes: false, isPartial: false, tokens: 'none' as const } };
  };
  const [PROVIDER, LOCK] = ['/shop/services/cart/10.0.0.1:80', '/shop/jobs/ab'];
  const WATCHES = { 'skip-compaction': true };
  const GRACE = { 'lease-grace': '180s', 'leases-in-background': true, ...WATCHES };
  const optionsOf = (each: Case): object =>
    Object.fromEntries(
      Object.entries(fileOf(each)).filter(([key]) => /^(lease|skip|keep)/.test(key)),
    );

  test.each<[string, Partial<Facts['source']>, object]>([
    ['Every lease gets that grace', using(), GRACE],
    ['unless it holds a lock', using('/pg/leader'), GRACE],
    ['under "/app/", whose keys may be locks', using('/app/job'), WATCHES],
    [
      'If those are registrations, extend lease-grace-prefix',
      using(PROVIDER, '/shop/other/1'),

      { ...GRACE, 'lease-grace-prefix': ['/shop/services/'] },
    ],
    ['keys under "/shop/"', using(PROVIDER), GRACE],
    ['two holders', using(LOCK), GRACE],
    [
      'Only registrations',
      using(PROVIDER, LOCK, '/shop/other/1', 'bin\xff/a.b:80', '\xff/a.b:80'),

      { ...GRACE, 'lease-grace-prefix': ['/shop/services/', 'bin'] },
    ],
    ['do not log in again', { usage: { ...using().usage, tokens: 'jwt' } }, GRACE],
    ['simple tokens may hang', { usage: { ...using().usage, tokens: 'simple' } }, GRACE],
    ['revision 5,000,000', { ...using(), contents: { ...USED, revision: 5e6 } }, GRACE],
    ['empty primary', { ...using(), contents: EMPTY }, GRACE],
    ['Kubernetes must list again', { ...using(PROVIDER), ...KUBERNETES }, {}],
  ])('%s', (reason, source, options) => {
    expect([fileOf({ source }).mode, optionsOf({ source })]).toEqual(['replica', options]);
    expect(textOf({ source, given: { mode: 'mirror' } }).replaceAll('\n# ', ' ')).toContain(reason);
  });

  test.each<[string, Case]>([
    ['as requested', { given: { mode: 'mirror' } }],
    ['never written to', { dest: { contents: USED } }],
    ['--bump-limit does not apply', { given: { bumpLimit: '9' } }],
    ["standby's auth", { dest: { hasAuth: true } }],
  ])('get a mirror, and a note of its cost: %s', (reason, rest) => {
    const each = { ...rest, source: using(PROVIDER, LOCK) };
    expect(plan(factsOf(each)).summary[0]).toMatch(new RegExp(`^Mirror.*${reason}.*two holders`));
  });

  test.each([[[]], [[LOCK]]])('the reasons fit the given options (%#)', found => {
    const reasons = (given = {}) =>
      plan(factsOf({ given, source: using(...found) }))
        .choices.map(({ reason }) => reason)
        .join();
    expect(reasons()).toMatch(/180s.*Watches continue/);
    const text = reasons({ leaseGrace: '40', skipCompaction: true });
    expect(text).toMatch(/gives leases a grace.*Watches continue/);
    expect(text).not.toMatch(/180s/);
  });

  test('an option that is turned off takes its companions with it', () => {
    const given = { leaseGrace: '0', skipCompaction: false };
    expect(optionsOf({ given, source: using(PROVIDER, LOCK) })).toEqual({
      'lease-grace': 0,
      'skip-compaction': false,
    });
  });
});

test('a gateway that both clusters advertise replaces no endpoint, and draws a warning as one', () => {
  const gateway = ['http://gateway:23790'];
  const at = (site: number) => ({
    members: membersAt(site).members.map(member => ({ ...member, clientUrls: gateway })),
    answering: gateway,
  });
  const clusters = { source: at(0), dest: at(1) };
  expect(fileOf(clusters)['source-endpoints']).toEqual(['http://10.0.0.1:2379']);
  const { summary } = plan(factsOf({ ...clusters, given: { sourceEndpoints: gateway } }));
  expect(summary.join()).toContain('Warning: several members advertise');
});

describe('a ZooKeeper source', () => {
  const ENSEMBLE = { source: 'zookeeper', sourceEndpoints: ['zk1:2888'], prefix: ['/dubbo'] };
  const fileFor = ({ given, ...rest }: Case): Record<string, unknown> =>
    parse(
      configText(planZooKeeper(factsOf({ ...rest, given: { ...ENSEMBLE, ...given } })).choices),
    );

  test('gets a compacted standby, and no option that needs an etcd source', () => {
    expect(fileFor({})).toEqual({
      source: 'zookeeper',
      'source-endpoints': ['zk1:2888'],
      'dest-endpoints': ['http://10.1.0.1:2379'],
      'compact-standby': true,
      'data-dir': '/data',
      prefix: ['/dubbo'],
    });
  });

  test.each([{ dest: { contents: USED } }, { dest: OCCUPIED, given: { onNonempty: 'merge' } }])(
    'leaves the history of a shared standby alone (%#)',
    each => expect(fileFor(each)).not.toHaveProperty('compact-standby'),
  );

  test('refuses a standby that it may not write to', () => {
    expect(() => fileFor({ dest: OCCUPIED })).toThrow('--on-nonempty=merge');
    expect(() => fileFor({ dest: { isStandby: true } })).toThrow('replica mode');
  });
});

describe('other pairs', () => {
  const pairsWith = (fields: CheckpointFields) => ({
    clusterId: 0xbn,
    records: [],
    copies: [],
    checkpoints: [
      {
        prefix: '__etcd_syncer__/' as ByteString,
        revision: 2,
        checkpoint: checkpointWith({ clusterId: 0xcn, ...fields }),
      },
    ],
  });

  test("another cluster's standby draws a warning, and a shared destination none", () => {
    expect(findOtherPrimary(pairsWith({}), 0xan)).toBe(0xcn);
    for (const fields of [{ clusterId: 0xan }, { keepsForeign: true }, { filter: '01' }] as const)
      expect(findOtherPrimary(pairsWith(fields), 0xan)).toBeUndefined();
    expect(textOf({ given: { mode: 'mirror' }, dest: { mirrorOf: 0xcn } })).toContain(
      'the standby of cluster c',
    );
  });

  test('a second prefix of one source gets a checkpoint prefix of its own', () => {
    const pairs = pairsWith({ clusterId: 0xan, filter: '01' });
    const config = loadConfig({ prefix: ['/shop/'] }, {});
    expect(findCheckpointPrefix(config, 0xan, pairs)).toBe('__etcd_syncer__/shop/');
    expect(findCheckpointPrefix(config, 0xdn, pairs)).toBeUndefined();
    expect(() => findCheckpointPrefix(loadConfig({}, {}), 0xan, pairs)).toThrow('limit it');
  });

  test("Dubbo's consumers can write at a replica's standby", () => {
    const given = { mode: 'replica' };
    expect(fileOf({ given, source: { hasDubbo: true } })).toHaveProperty('forward-writes', true);
    expect(fileOf({ given })).not.toHaveProperty('forward-writes');
  });
});

test('a learner that was added without TLS is not used at a primary whose peers have it', () => {
  const facts = factsOf({
    source: membersAt(0, 1, 'https'),
    identities: { source: identity('source') },
  });
  const planWith = (url: string) => () => plan({ ...facts, learnerUrls: [url] });
  expect(planWith('http://10.1.0.9:2390')).toThrow('--peer-urls=https://10.1.0.9:2390');
  expect(planWith('https://10.1.0.9:2390')).not.toThrow();
});
