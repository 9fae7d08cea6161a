import { expect, test } from 'vitest';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import { completionText } from '../../../src/cli/promote/report.ts';
import { failoverWith } from '../../../src/promotion/options.ts';
import type { SkipEffect } from '../../../src/promotion/skip-plan.ts';
import type { PromotionRequest, PromotionStatus } from '../../../src/promotion/types.ts';
import type { MirrorOutcome, Restart } from '../../../src/promotion/restarts.ts';
import { lockWarnings } from '../../../src/mirror/promote/lock-keys.ts';
import { surveyDelayMs, UNEXAMINED } from '../../../src/server/restarts/client-watch.ts';
import { predictMargin, predictRestarts } from '../../../src/server/restarts/facts.ts';
import { type Clients, findRestarts } from '../../../src/server/restarts/restarts.ts';
import { buildStatus } from '../../../src/server/status/build-status.ts';
import { printed } from '../../kit/printed.ts';

interface Case {
  readonly clients?: Partial<Clients>;
  readonly request?: Partial<PromotionRequest>;
  readonly mirror?: Partial<MirrorOutcome>;
  readonly isFailover?: boolean;
  readonly isDone?: boolean;
  readonly isWatch?: boolean;
  readonly skipEffect?: SkipEffect;
  readonly lost?: { readonly after: string | undefined };
}

/** By default, a replica's failover with --skip-compaction. */
function find({
  clients,
  request,
  mirror,
  isFailover = true,
  isDone = false,
  isWatch = false,
  skipEffect,
  lost,
}: Case): readonly Restart[] {
  return findRestarts({
    clients: { ...UNEXAMINED, isPartial: false, ...clients },
    request: { ...failoverWith({}), skipCompaction: true, ...request },
    mirror: mirror && { revisions: 'raised', tokens: undefined, ...mirror },
    isFailover,
    isDone,
    isWatch,
    skipEffect,
    lost,
  });
}

const groups = (...prefixes: string[]) =>
  prefixes.map(prefix => ({ prefix: prefix as ByteString, count: 1 }));
const gap = (index_gap: number) => ({ tokens: { kind: 'simple', index_gap } }) as const;
const compacting = { skipCompaction: false };
const registry = { registrations: groups('a/', 'b/') };

test.each<Case>([
  { mirror: { revisions: 'low' } },
  { mirror: { revisions: 'high' } },
  { mirror: {}, clients: { tokenKind: 'jwt', tokenTrial: 'outdated' } },
  { mirror: gap(1e9) },
  { mirror: { lockKey: '/lock/1f' } },
])('replica mode is a remedy only where a learner can join: %j', facts => {
  expect(JSON.stringify(find(facts))).toContain('--mode=replica');
  expect(JSON.stringify(find({ ...facts, isWatch: true }))).not.toContain('replica');
});

test.each<[string, Case, string]>([
  ['another CA', { clients: { rejection: { reason: 'why', remedy: 'how' } } }, 'certificates'],
  ['a compaction', { request: compacting }, 'proxies watchers'],
  [
    "a replica's planned promotion",
    { request: compacting, clients: registry, isFailover: false },
    '',
  ],
  [
    "a mirror's planned promotion",
    { request: compacting, mirror: {}, isFailover: false },
    'proxies watchers',
  ],
  ['Kubernetes', { request: compacting, clients: { isKubernetes: true } }, ''],
  ['kept watches', { request: { ...compacting, keepWatches: true } }, 'proxies watchers revisions'],
  ['a skip by snapshot', { skipEffect: 'cancels-idle-watches' }, 'proxies watchers'],
  ['a short skip', { skipEffect: 'falls-short' }, 'proxies revisions'],
  ['a lifted mirror', { mirror: { revisions: 'high' } }, 'proxies watchers'],
  ['low revisions', { mirror: { revisions: 'low' } }, 'proxies revisions'],
  ['simple tokens', { clients: { tokenKind: 'simple' } }, 'proxies logins'],
  ['accepted JWTs', { clients: { tokenKind: 'jwt', tokenTrial: 'accepted' } }, ''],
  ['another JWT key', { clients: { tokenKind: 'jwt', tokenTrial: 'invalid' } }, 'proxies logins'],
  ['untried JWTs', { clients: { tokenKind: 'jwt' } }, 'proxies logins'],
  ['a gap that the promotion closes', { mirror: gap(9_000) }, ''],
  ['a wide gap', { mirror: gap(90_000) }, 'tokens'],
  ['a wide gap with enough time', { mirror: gap(90_000), request: { bumpLimit: 60 } }, ''],
  ['a gap that is left', { mirror: gap(1), isDone: true }, 'tokens'],
  ['an unknown gap', { mirror: { tokens: { kind: 'simple' } } }, 'tokens'],
  ['locks in a replica', { clients: { locks: groups('l/') } }, ''],
  ['locks in a mirror', { clients: { locks: groups('l/') }, mirror: {} }, 'locks'],
  ['a lock that the survey missed', { mirror: { lockKey: 'l/abc' } }, 'locks'],
  ['leader keys', { clients: { leaders: groups('l/') }, mirror: {} }, ''],
  ['no grace', { clients: registry }, 'registrations'],
  ['a grace', { clients: registry, request: { leaseGrace: 150 } }, 'registrations'],
  [
    'a grace for some',
    { clients: registry, request: { leaseGrace: 150, leaseGracePrefixes: ['a/'] } },
    'registrations',
  ],
  ['unknown keys', { clients: { unknown: groups('u/') } }, 'unknown'],
  [
    'unknown keys that the operator has named',
    { clients: { unknown: groups('u/') }, request: { leaseGrace: 9, leaseGracePrefixes: ['u/'] } },
    'registrations',
  ],
  ['Vault', { clients: { applications: ['Vault'] } }, 'discovery'],
  ['a partial survey', { clients: { isPartial: true } }, 'unknown'],
])('names the restarts for %s', (_, given, kinds) => {
  expect(
    find(given)
      .map(({ kind }) => kind)
      .join(' '),
  ).toBe(kinds);
});

test('offers only the remedies that can still work', () => {
  expect(find({ mirror: gap(1e6) })[0]?.remedy).toContain('takes at least 16.7 min');
  expect(find({ mirror: gap(1e9) })[0]?.remedy).not.toContain('close the gap');
  expect(find({ mirror: gap(1e6), isDone: true })[0]).not.toHaveProperty('remedy');
});

test('shows a few names, as plain text', () => {
  const [restart] = find({ clients: { registrations: groups('`rm`\n', 'b', 'c', 'd') } });
  expect(restart?.clients).toContain('("\\x60rm\\x60\\x0a", "b", "c" and 1 more)');
});

test('prints a lock once, with or without a list of restarts', () => {
  const warnings: PromotionStatus['warnings'] = lockWarnings({ count: 1, example: 'jobs/abc' });
  for (const restarts of [undefined, find({ mirror: { lockKey: 'jobs/abc' } })])
    expect(
      printed(completionText({ warnings, restarts, destination: 'b' } as PromotionStatus)).match(
        /jobs/g,
      ),
    ).toHaveLength(1);
});

test('says what a grace does not do for providers, and which of them lack it', () => {
  const withGrace = (...leaseGracePrefixes: string[]) =>
    find({ clients: registry, request: { leaseGrace: 150, leaseGracePrefixes } })[0];
  expect(withGrace()?.remedy).toBe('have them register again when their keepalive ends');
  expect(withGrace('a/')?.clients).toContain('("a/", "b/")');
  expect(withGrace('a/')?.remedy).toContain('add "b/" to --lease-grace-prefix');
});

test("the margin grows with the source's rate, over the real outage or an assumed one", () => {
  const lost = {
    ...buildStatus('replicating', 1, [], undefined, { mode: 'mirror', source: 'raft' }),
    caught_up_at: new Date(0).toISOString(),
  };
  const up = { ...lost, source: { ...lost.source, caught_up_seconds: 0 } };
  expect([undefined, 100, 5_000].map(rate => predictMargin(up, rate, 0))).toEqual([
    1_000, 10_000, 20_000,
  ]);
  expect(predictMargin(lost, 100, 5_000)).toBe(1_500);
});

test.each([
  [1_000, 100, 1_000, false],
  [500_000, 100, 1_000, true],
  [0, 9_500, 1_000, true],
  [0, 0, 20_000, true],
  [0, -15_000, 20_000, false],
])(
  '%i keys, a gap of %i and a margin of %i leave low revisions: %s',
  (keys, revisionGap, margin, isLow) => {
    const known = { clients: UNEXAMINED, revisionGap, keys };
    const restarts = predictRestarts({ mode: 'mirror' }, known, failoverWith({}), margin);
    expect(restarts.some(({ kind }) => kind === 'revisions')).toBe(isLow);
  },
);

test('surveys become rare, and an expensive one is never repeated soon', () => {
  expect([0, 1, 5_000].map(count => surveyDelayMs(count, 0))).toEqual([10_000, 20_000, 240_000]);
  expect(surveyDelayMs(0, 2_000)).toBe(200_000);
});

test('clients that wrote in the lost period need a restart, unless they are API servers', () => {
  const lost = { after: '2027-01-05T04:02:18.900Z' };
  expect(find({ lost })).toMatchObject([
    { kind: 'writers', clients: 'clients that wrote to the primary after 2027-01-05T04:02:18Z' },
  ]);
  expect(find({ lost: { after: undefined } })[0]?.clients).toContain('since replication stopped');
  expect(find({ lost, clients: { isKubernetes: true } })).toEqual([]);
});

test('an overruled --skip-compaction is no remedy for watchers', () => {
  const restarts = find({ request: { ...compacting, compactsFor: 'known' } });
  expect(restarts.find(({ kind }) => kind === 'watchers')).toHaveProperty('remedy', undefined);
});
