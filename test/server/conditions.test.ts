import { expect, onTestFinished, test } from 'vitest';
import { Metrics } from '../../src/base/metrics.ts';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import type { OldSourceStatus } from '../../src/status/old-source-status.ts';
import type { SaveStatus } from '../../src/status/save-status.ts';
import { exportMetrics } from '../../src/server/status/export-metrics.ts';
import type { Condition, ConditionName, Status } from '../../src/server/status/status.ts';
import { formatStatus } from '../../src/server/status/text/status-text.ts';
import { conditionsOf } from '../../src/server/status/verdict/conditions.ts';
import { VerdictTracker } from '../../src/server/status/verdict/verdict.ts';
import { assess, FOLLOWING as MIRROR, REPLICA } from './status/example-status.ts';

const NOW_MS = Date.parse('2026-01-01T03:00:00.000Z');

const verdictOf = (status: Status) => new VerdictTracker().verdictOf(status, NOW_MS);
const mirror = (change: Partial<Status>): Status => ({ ...MIRROR, ...change });
const source = (change: Partial<Status['source']>) =>
  mirror({ source: { ...MIRROR.source, ...change } });
const destination = (change: Partial<Status['destination']>) =>
  mirror({ destination: { ...MIRROR.destination, ...change } });
const audit = (change: Partial<NonNullable<Status['audit']>>) =>
  mirror({ audit: { seconds: 1, changed_keys: 0, examples: [], comparing_all: false, ...change } });
const workspace = (change: Partial<NonNullable<Status['workspace']>>) =>
  mirror({ workspace: { free_bytes: 2 ** 30, seconds: 1, ...change } });
const version = (version: string) =>
  source({ peers: MIRROR.source.peers.map(peer => ({ ...peer, version })) });
const problem = (code: string) => replica({ problems: [{ code, text: 'a problem' }] });

function replica(change: Partial<NonNullable<Status['replica']>> = {}): Status {
  const members = [{ id: 'a', state: 'following', index: 9 }];
  const progress = { ...REPLICA, leading: true, index: 9, committed: 9, compared: 9 };
  const section = { ...progress, members, checked_seconds: 1, forwards_writes: true, ...change };
  return mirror({ mode: 'replica', replica: section, audit: undefined, keys: undefined });
}

function kubernetes(source_revision: number, revision_state: 'high' | 'low'): Status {
  const positions = { ...MIRROR.positions, source_revision };
  return { ...destination({ revision_state }), positions, keys: { kubernetes: true } };
}

function history(change: Partial<NonNullable<Status['history']>> = {}): Status {
  const time = new Date(NOW_MS).toISOString();
  const windows = [{ timeline: 1, cluster_id: 'a', from_revision: 1, from: time, to: time }];
  const limits = { retention_seconds: 3_600, limit_bytes: 2 ** 30 };
  return mirror({ history: { ...limits, bytes: 1, windows, ...change } });
}

const WARM = { warm: true, durable: 9, confirmed: 9, lag_entries: 0 };

function passive(change: Partial<NonNullable<Status['ha']>> = {}): Status {
  const writer = { name: 'one', url: 'http://one' };
  const ha = { role: 'passive', replica: 'two', writer, takeovers: 0, passive: WARM } as const;
  return mirror({ phase: 'passive', ha: { ...ha, ...change } });
}

function promoted(
  change: Partial<OldSourceStatus> = {},
  warnings: PromotionStatus['warnings'] = [],
): Status {
  const promotion = { step: 'done', warnings } as PromotionStatus;
  return mirror({
    phase: 'promoted',
    promotion,
    old_source: { state: 'fenced', seconds: 1, ...change },
  });
}

const WARNINGS = [{ code: 'DEST_REVISION_LOW', text: 'the revision is low' }] as const;

test.each([
  ['mirror mode', MIRROR, 'source destination lag keys filter version promotion auth'],
  ['replica mode', replica(), 'source destination lag keys version promotion'],
  [
    'Kubernetes',
    kubernetes(9_000, 'high'),
    'source destination lag keys filter revisions version promotion auth',
  ],
  ['a passive instance', passive(), 'takeover promotion'],
  ['a promoted destination', promoted(), 'old_source promotion'],
  ['a completed failback', promoted({ state: 'standby' }, WARNINGS), 'old_source'],
])('the verdict for %s is good once all its conditions are met', (_, status, names) => {
  expect(conditionsOf(status, NOW_MS)).toMatchObject(
    names.split(' ').map(name => ({ name, state: 'met' })),
  );
  expect(verdictOf(status).state).toBe('good');
});

test('unsafe revisions suggest replica mode only where a learner can join', () => {
  const low = kubernetes(9_000, 'low');
  expect(verdictOf(low).action).toContain('--mode=replica');
  const watch = verdictOf({ ...low, source: { ...low.source, kind: 'watch' } });
  expect(watch.action).toBe('Run the commands that `etcd-syncer lift` prints.');
});

test('forwarding and the TLS settings of API servers are not said to work', () => {
  const status = { ...replica({ forwards_writes: true }), keys: { kubernetes: true } };
  const names = conditionsOf(status, NOW_MS).map(({ name }) => name);
  expect(names).not.toContain('forwarding');
  expect(names).not.toContain('clients');
  expect(verdictOf(status).state).toBe('good');
});

test('without a prefix, none is said to match', () => {
  const conditions = conditionsOf(mirror({ keys: { kubernetes: false, no_prefix: true } }), NOW_MS);
  expect(conditions.find(({ name }) => name === 'filter')?.evidence).toMatch(/^no --prefix/);
});

test.each<[ConditionName, Condition['state'], string, Status, string?]>([
  ['source', 'met', 'evidence at its age limit', source({ caught_up_seconds: 30 })],
  [
    'source',
    'met',
    'a long heartbeat interval',
    source({ caught_up_seconds: 45, heartbeat_seconds: 15 }),
  ],
  ['source', 'unmet', 'no connection', source({ connected: false })],
  ['source', 'unmet', 'silence', source({ silent_seconds: 11 })],
  ['source', 'unknown', 'no evidence', source({ caught_up_seconds: undefined })],
  ['source', 'unknown', 'stale evidence', source({ caught_up_seconds: 31 })],
  [
    'source',
    'unknown',
    'stale evidence and rare heartbeats',
    source({ caught_up_seconds: 61, heartbeat_seconds: 600 }),
  ],
  ['destination', 'unmet', 'blocked writes', destination({ blocked: true })],
  ['destination', 'unmet', 'a partial transaction', destination({ consistent: false })],
  [
    'destination',
    'unmet',
    'an absent member',
    replica({ members: [{ id: 'a', state: 'away', index: 0 }] }),
  ],
  [
    'destination',
    'unmet',
    'a member that does not apply',
    problem('STANDBY_NOT_APPLYING'),
    'STANDBY_NOT_APPLYING',
  ],
  [
    'clients',
    'unmet',
    'another CA',
    mirror({ api_servers_rejected: true }),
    'TLS_CLIENTS_REJECTED',
  ],
  ['history', 'met', 'a verified snapshot', history()],
  ['history', 'unknown', 'no snapshot', history({ windows: [] })],
  ['history', 'unknown', 'unverified files', history({ verifying: true })],
  ['history', 'unmet', 'a problem and no snapshot', history({ windows: [], problem: 'disk full' })],
  ['lag', 'met', 'a lag of 5 s', mirror({ lag: { entries: 1, bytes: 1, seconds: 5 } })],
  ['lag', 'unmet', 'a lag of 6 s', mirror({ lag: { entries: 1, bytes: 1, seconds: 6 } })],
  ['lag', 'unmet', 'the phase catching-up', mirror({ phase: 'catching-up' })],
  ['lag', 'unmet', 'the phase stalled', mirror({ phase: 'stalled' })],
  [
    'keys',
    'unmet',
    'a changed key',
    audit({ changed_keys: 1, examples: ['k'] }),
    'CHECK_DIFFERENT',
  ],
  [
    'keys',
    'unmet',
    'a failed check',
    mirror({ check: { at: '', keys: 1, differences: 1, seconds: 1 } }),
  ],
  ['keys', 'unmet', 'a standby that differs', problem('STANDBY_DIFFERS'), 'STANDBY_DIFFERS'],
  [
    'keys',
    'unmet',
    'a client that a failback has left behind',
    audit({ stray_put: { key: 'k', seconds: 299 } }),
    'CHECK_DIFFERENT',
  ],
  ['keys', 'met', 'a client that has left since', audit({ stray_put: { key: 'k', seconds: 300 } })],
  ['keys', 'unknown', 'no audit', mirror({ audit: undefined })],
  [
    'keys',
    'unknown',
    'an unfinished comparison',
    audit({ seconds: undefined, comparing_all: true }),
  ],
  ['keys', 'unknown', 'a stale audit', audit({ seconds: 31, failure: 'timeout' })],
  ['keys', 'unknown', 'unchecked members', replica({ checked_seconds: undefined })],
  ['keys', 'unknown', 'a stale check of the members', replica({ checked_seconds: 31 })],
  [
    'forwarding',
    'unmet',
    'failing keep-alives',
    problem('STANDBY_KEEPALIVES'),
    'STANDBY_KEEPALIVES',
  ],
  [
    'filter',
    'unmet',
    'an unmatched prefix',
    mirror({ keys: { kubernetes: false, unmatched: 'no key' } }),
    'PREFIX_UNMATCHED',
  ],
  ['filter', 'unknown', 'no survey', mirror({ keys: undefined })],
  ['revisions', 'met', 'a young source', kubernetes(2_000, 'low')],
  ['revisions', 'unmet', 'a low revision', kubernetes(2_001, 'low'), 'DEST_REVISION_LOW'],
  ['version', 'met', 'etcd 3.7', version('3.7.9')],
  ['version', 'unmet', 'etcd 3.8', version('3.8.0'), 'SOURCE_UNSUPPORTED_VERSION'],
  ['version', 'unknown', 'no version', source({ peers: [], connected: true })],
  ['promotion', 'unmet', 'an unwritable directory', workspace({ failure: 'EROFS' }), 'DATA_DIR'],
  ['promotion', 'unmet', 'mixed endpoints', mirror({ config_error: 'two' }), 'CONFIG_INVALID'],
  ['promotion', 'unmet', 'a full disk', workspace({ free_bytes: 2 ** 20 }), 'DISK_SPACE'],
  ['promotion', 'unmet', 'no reserve', workspace({ free_bytes: 200 * 2 ** 20 }), 'DISK_SPACE'],
  [
    'promotion',
    'unmet',
    'no space for a snapshot',
    replica({ database_bytes: 2 ** 30 }),
    'DISK_SPACE',
  ],
  ['promotion', 'unmet', 'a warning of the promotion', promoted({}, WARNINGS), 'DEST_REVISION_LOW'],
  ['promotion', 'unknown', 'no evidence', mirror({ workspace: undefined })],
  ['promotion', 'unknown', 'no evidence while passive', { ...passive(), workspace: undefined }],
  ['promotion', 'unknown', 'stale evidence', workspace({ seconds: 31 })],
  [
    'auth',
    'unmet',
    'a held change',
    mirror({ auth_held: [{ code: 'AUTH_HELD', what: '', subject: '', since: '' }] }),
  ],
  ['takeover', 'unmet', 'no active instance', mirror({ phase: 'passive' })],
  ['takeover', 'unmet', 'no data', passive({ passive: { ...WARM, warm: false } })],
  ['takeover', 'unmet', 'missing entries', passive({ passive: { ...WARM, lacks_entries: true } })],
  [
    'takeover',
    'unmet',
    'a blocker',
    passive({ blocker: { side: 'source', code: 'SOURCE_UNREACHABLE', message: 'down' } }),
    'SOURCE_UNREACHABLE',
  ],
  ['old_source', 'met', 'evidence at its age limit', promoted({ seconds: 60 })],
  [
    'old_source',
    'unmet',
    'a writable cluster',
    promoted({ state: 'writable' }),
    'OLD_SOURCE_WRITABLE',
  ],
  [
    'old_source',
    'unknown',
    'an unreachable cluster',
    promoted({ state: 'unreachable' }),
    'OLD_SOURCE_WRITABLE',
  ],
  [
    'old_source',
    'unknown',
    'a replaced cluster',
    promoted({ state: 'replaced' }),
    'OLD_SOURCE_WRITABLE',
  ],
  [
    'old_source',
    'unknown',
    'a failed save',
    promoted({ save_error: 'full' }),
    'OLD_SOURCE_UNSAVED',
  ],
  ['old_source', 'unknown', 'no evidence', mirror({ phase: 'promoted' })],
  ['old_source', 'unknown', 'no evidence while passive', passive({ promoted: true })],
  ['old_source', 'unknown', 'stale evidence', promoted({ seconds: 61 })],
])(
  '%s is %s with %s, and the verdict is good only if it is met',
  (name, state, _, status, code) => {
    const notMet = conditionsOf(status, NOW_MS).filter(each => each.state !== 'met');
    const implied = name === 'source' ? [['lag', 'unknown', undefined]] : [];
    expect(notMet.map(each => [each.name, each.state, each.code])).toEqual(
      state === 'met' ? [] : [[name, state, code], ...implied],
    );
    expect(conditionsOf(status, NOW_MS).map(each => each.name)).toContain(name);
    expect(verdictOf(status).state === 'good').toBe(state === 'met');
  },
);

test('a full disk during a rehearsal is not said to prevent a promotion', () => {
  const status: Status = { ...workspace({ free_bytes: 0 }), phase: 'rehearsing' };
  const condition = conditionsOf(status, NOW_MS).find(({ code }) => code === 'DISK_SPACE');
  expect(condition?.evidence).toMatch(/^the data directory has only .* for the primary's changes/);
});

test('the verdict names the first unmet condition, and lists the others with the age of stale evidence', () => {
  const status = {
    ...audit({ changed_keys: 1, examples: ['k'] }),
    workspace: { free_bytes: 2 ** 30, seconds: 40 },
  };
  expect(verdictOf(status)).toMatchObject({
    state: 'warning',
    text: expect.stringMatching(/^Replicating, but another client has changed .*"k"/),
    detail: expect.stringMatching(/data directory has not been checked.*40.* s old/),
  });
});

test('`status` and the metrics show only the current state of each condition', async () => {
  const withConditions = (status: Status): Status => ({
    ...status,
    conditions: conditionsOf(status, NOW_MS),
  });
  let current = withConditions(MIRROR);
  const metrics = new Metrics();
  onTestFinished(() => metrics.close());
  exportMetrics(metrics, () => current);
  expect(await metrics.text()).toContain('{condition="keys",state="met"} 1');
  current = withConditions(promoted({ state: 'unreachable' }));
  expect((await metrics.text()).match(/^etcd_syncer_condition\b.*/gm)).toEqual([
    'etcd_syncer_condition{condition="old_source",state="unknown"} 1',
    'etcd_syncer_condition{condition="promotion",state="met"} 1',
  ]);
  const conditions = current.conditions ?? [];
  expect(formatStatus(assess({ ...MIRROR, conditions }))).toMatch(
    /^Conditions\n {2}\? old primary +the old primary is not responding.*\n {2}✓ promotion /m,
  );
});

test("the primary's alarm is named in both modes", () => {
  const list = { endpoints: [], members: [] };
  const member_lists = { source: { ...list, alarms: ['NOSPACE'] as const }, destination: list };
  for (const status of [mirror({ member_lists }), replica({ source_full: true })])
    expect(verdictOf(status)).toMatchObject({
      text: expect.stringContaining('the primary has a NOSPACE alarm'),
      action: expect.stringMatching(/higher --quota-backend-bytes.*SOURCE alarm disarm/),
    });
});

test('the verdict does not say to switch clients while the primary record is closed', () => {
  const primary_record = { open: false, problem: 'it is closed' };
  for (const old_source of [promoted().old_source, undefined])
    expect(verdictOf({ ...promoted(), old_source, primary_record }).text).not.toContain('switch');
});

test('a save is a warning only if it may have newer data, and each is named with its command', () => {
  const save = (kind: SaveStatus['kind'], folder: string, may_be_newer?: true): SaveStatus => ({
    folder,
    kind,
    saved_at: '2026-01-01T02:00:00.000Z',
    bytes: 1,
    reason: 'a reason',
    may_be_newer,
    undo: { action: 'run', args: ['undo', `--saved=${folder}`] },
  });
  const ordinary = [save('catch-up', '/new'), save('catch-up', '/old'), save('overwrite', '/a b')];
  expect(verdictOf(mirror({ saves: ordinary })).state).toBe('good');
  expect(formatStatus(assess(mirror({ saves: ordinary }))).match(/--saved=[^`]+/g)).toEqual([
    "--saved='/a b'",
    '--saved=/new',
  ]);
  for (const status of [MIRROR, replica()]) {
    const verdict = verdictOf({ ...status, saves: [...ordinary, save('overwrite', '/x', true)] });
    expect(verdict).toMatchObject({ state: 'warning', code: 'STANDBY_OVERWRITTEN' });
    expect(verdict.action).toContain('`etcd-syncer undo --saved=/x`');
  }
});

test.each(['SNAPSHOT_WRITE', 'STANDBY_CLIENT_PORT', 'STANDBY_SOURCE_DIVIDED'])(
  'a catch-up that waits because of %s says so while that error recurs',
  code => {
    const since = (seconds: number): Status => {
      const at = new Date(NOW_MS - 1_000 * seconds).toISOString();
      return mirror({ phase: 'catching-up', last_errors: [{ code, at, message: 'a reason' }] });
    };
    expect(verdictOf(since(60))).toMatchObject({ state: 'bad', code, detail: 'A reason.' });
    expect(verdictOf(since(600)).code).toBeUndefined();
  },
);
