import { describe, expect, test } from 'vitest';
import { ERROR_CODES } from '../../../src/base/errors/error-codes.ts';
import { MAY_KEEP_LOST_WRITES } from '../../../src/promotion/issues.ts';
import type { PromotionStatus } from '../../../src/promotion/types.ts';
import { buildStatus } from '../../../src/server/status/build-status.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { conditionsOf } from '../../../src/server/status/verdict/conditions.ts';
import { VerdictTracker } from '../../../src/server/status/verdict/verdict.ts';
import { PHASES } from '../../../src/status/phase.ts';
import { FOLLOWING, REPLICA } from './example-status.ts';

const AT_MS = Date.parse('2026-01-01T03:00:00.000Z');

/** The verdict for a status with no earlier samples. */
const verdictOf = (status: Status) => new VerdictTracker().verdictOf(status, AT_MS);

describe('the verdict', () => {
  const healthy = FOLLOWING;
  const promoted: Status = {
    ...healthy,
    phase: 'promoted',
    old_source: { state: 'fenced', seconds: 1 },
  };
  const base = buildStatus('replicating', 1, [], undefined, { mode: 'mirror', source: 'raft' });

  test('is good when the lag is small', () => {
    expect(verdictOf(healthy)).toEqual({
      state: 'good',
      text: 'The standby is keeping up with the primary',
      detail: '',
    });
    const { state } = verdictOf({ ...healthy, lag: { entries: 1, bytes: 9, seconds: 0.003 } });
    expect(state).toBe('good');
  });

  test.each([
    [3, 'restored from a backup'],
    [52, 'Check the firewall'],
    [60, 'Check the firewall'],
  ])('advises on a silent primary at revision %i, with 52 replicated', (revision, advice) => {
    const { action } = verdictOf({
      ...healthy,
      source: { ...healthy.source, silent_seconds: 60 },
      positions: { ...healthy.positions, source_revision: 52 },
      source_serving: { revision, members: [] },
    });
    expect(action).toContain(advice);
  });

  test('does not count the whole log as pending after a restart without the source', () => {
    const detailWith = (confirmed: number) =>
      verdictOf({
        ...healthy,
        source: { ...healthy.source, silent_seconds: 60 },
        positions: { ...healthy.positions, confirmed },
        lag: { entries: 900 - confirmed, bytes: 9, seconds: 0 },
        mode: 'replica',
        replica: REPLICA,
      }).detail;
    expect(detailWith(0)).toContain('The backlog is not known');
    expect(detailWith(800)).toContain('100 entries are pending');
  });

  test('does not call a promotion complete if a member did not serve', () => {
    const result: Partial<PromotionStatus> = {
      warnings: [],
      not_serving: [{ name: 'b3', client_urls: [] }],
    };
    const old_source = { state: 'unreachable', seconds: 1 } as const;
    const { text } = verdictOf({ ...promoted, old_source, promotion: result as PromotionStatus });
    expect(text).toMatch(/^Promoted \(b3 did not serve\), but the old primary /);
  });

  test.each([
    [['3.5.30'], ['3.6.11'], /Retire it.*go-back-to-the-older-version/],
    [['3.6.11', '3.5.30'], ['3.6.11'], /Retire it/],
    [['3.6.1'], ['3.6.11'], /"args":\["failback"\]/],
    [[], ['3.6.11'], /"args":\["failback"\]/],
  ])('advises a failback only if etcd %j can be the standby of %j', (old, promotedTo, step) => {
    const member_lists = {
      source: { endpoints: [], members: [], versions: old },
      destination: { endpoints: [], members: [], versions: promotedTo },
    };
    expect(JSON.stringify(verdictOf({ ...promoted, member_lists }).next_step)).toMatch(step);
  });

  test("names a member that is down even without the promotion's result", () => {
    const members = [
      { id: '1', name: 'b1', responds: true },
      { id: '2', name: 'b2', responds: true },
      { id: '3', name: 'b3', responds: false },
    ];
    const member_lists = {
      source: { endpoints: [], members: [] },
      destination: { endpoints: [], members },
    };
    expect(verdictOf({ ...promoted, member_lists }).text).toBe(
      'Promoted (no response from b3): switch clients to the new primary',
    );
  });

  test.each(['promoted', 'passive'] as const)(
    'is bad in the phase %s if the new primary has lost its quorum',
    phase => {
      const members = [true, false, false].map((responds, i) => ({
        id: `${i}`,
        name: `b${i}`,
        responds,
      }));
      const member_lists = {
        source: { cluster_id: 'a', endpoints: [], members: [] },
        destination: { cluster_id: 'b', endpoints: [], members },
      };
      const verdictWith = (state: 'writable' | 'unreachable') =>
        verdictOf({ ...promoted, phase, member_lists, old_source: { state } });
      expect(verdictWith('writable')).toMatchObject({
        state: 'bad',
        text: 'The new primary has no quorum (no response from b1, b2)',
        action: expect.stringContaining('--confirm-primary=a --cluster-id=b --accept-loss'),
      });
      expect(verdictWith('unreachable').action).not.toContain('--confirm-primary');
    },
  );

  test.each([
    [false, 'warning'],
    [true, 'good'],
    [undefined, 'good'],
  ])("with responds=%s at one of a mirror's three members, is %s", (responds, state) => {
    const members = [true, true, responds].map((each, i) => ({
      id: `${i}`,
      name: `b${i}`,
      responds: each,
    }));
    const member_lists = {
      source: { endpoints: [], members: [] },
      destination: { endpoints: [], members },
    };
    const verdict = verdictOf({ ...healthy, member_lists });
    expect([verdict.state, verdict.text.includes('b2 is not responding')]).toEqual([
      state,
      responds === false,
    ]);
  });

  test('warns while the ZooKeeper digest differs', () => {
    const zookeeper = { digest_differs: true } as NonNullable<Status['zookeeper']>;
    expect(verdictOf({ ...healthy, zookeeper })).toMatchObject({
      state: 'warning',
      code: 'ZOOKEEPER_DIGEST_MISMATCH',
    });
  });

  test('notes that a merged destination may keep deleted keys', () => {
    const verdict = verdictOf({
      ...healthy,
      destination: { ...healthy.destination, merged: true },
    });
    expect(verdict).toMatchObject({ state: 'good', detail: expect.stringContaining('=merge') });
  });

  test('allows two heartbeat intervals of silence when the source has a long interval', () => {
    const stateAt = (silent_seconds: number): string =>
      verdictOf({
        ...healthy,
        source: { ...healthy.source, silent_seconds, heartbeat_seconds: 15 },
      }).state;
    expect([stateAt(14), stateAt(31)]).toEqual(['good', 'bad']);
  });

  test.each<[string, Partial<Status>, string]>([
    ['no stream, though the lag is 0', { source: base.source }, 'bad'],
    ['a silent leader', { source: { ...healthy.source, silent_seconds: 40 } }, 'bad'],
    ['a lag of 6 s', { lag: { entries: 5, bytes: 5, seconds: 6 } }, 'warning'],
    ['a lag of 31 s', { lag: { entries: 5, bytes: 5, seconds: 31 } }, 'bad'],
    [
      'blocked writes, though the lag is 0',
      { destination: { ...base.destination, blocked: true } },
      'bad',
    ],
    [
      'a partly written transaction',
      { destination: { ...base.destination, consistent: false } },
      'warning',
    ],
    ['differences', { check: { at: '', keys: 1, differences: 1, seconds: 1 } }, 'warning'],
    [
      'held auth changes',
      { auth_held: [{ code: 'AUTH_HELD', what: '', subject: '', since: '' }] },
      'warning',
    ],
    ['no active instance', { phase: 'passive' }, 'bad'],
  ])('is not good with %s', (_, change, state) => {
    expect(verdictOf({ ...healthy, ...change }).state).toBe(state);
  });

  test("gives the remaining time of a watch source's first copy, unless it has stalled", () => {
    const read = {
      step: 'reading',
      index: 0,
      done: 1_200,
      total: 4_800,
      writes: 0,
      seconds: 6,
    } as const;
    const detailOf = (bootstrap: NonNullable<Status['bootstrap']>): string =>
      verdictOf({ ...healthy, phase: 'bootstrapping', bootstrap }).detail;
    expect(detailOf(read)).toBe('Reading 1,200 of 4,800 (25 %), 200/s, 18.0 s left.');
    expect(detailOf({ ...read, stalled: true })).toBe('Reading 1,200 of 4,800 (25 %), stalled.');
  });

  test('reports members that are waiting for a snapshot in replica mode', () => {
    const members = [{ id: 'a', state: 'installing', index: 0 }];
    const replica = { ...REPLICA, leading: true, index: 9, members };
    const { state, text } = verdictOf({
      ...healthy,
      mode: 'replica',
      phase: 'catching-up',
      replica,
    });
    expect([state, text]).toEqual(['warning', expect.stringContaining('Sending a snapshot')]);
  });

  test('relies on `connected` when the status has it', () => {
    const source = { ...healthy.source, connected: false };
    expect(verdictOf({ ...healthy, source }).state).toBe('bad');
    const peers = source.peers.map(peer => ({ ...peer, msgappStream: false }));
    const connected = { ...source, peers, connected: true };
    expect(verdictOf({ ...healthy, source: connected }).state).toBe('good');
  });

  test('names a refused member as the reason why nothing is connected', () => {
    const code = 'STANDBY_SOURCE_DIVIDED';
    const source = { ...healthy.source, connected: false };
    const last_errors = [{ code, at: new Date(AT_MS).toISOString(), message: 'a1 differs' }];
    expect(verdictOf({ ...healthy, source, last_errors })).toMatchObject({ state: 'bad', code });
  });

  test('ranks check differences above held auth changes', () => {
    const check = { at: '', keys: 9, differences: 2, seconds: 1 };
    const auth_held = [{ code: 'AUTH_HELD', what: '', subject: '', since: '' }] as const;
    const { text, detail } = verdictOf({ ...healthy, check, auth_held });
    expect(text).toContain('2 differences');
    expect(detail).toContain('has not been applied');
  });

  test('treats an unreachable cluster as a fault while catching up, except just after startup', () => {
    const dead: Status = { ...healthy, phase: 'catching-up', source: base.source };
    const starting = new VerdictTracker();
    const states = [0, 9_000, 11_000].map(ms => starting.verdictOf(dead, AT_MS + ms).state);
    expect(states).toEqual(['warning', 'warning', 'bad']);
    const running = new VerdictTracker();
    running.verdictOf(healthy, AT_MS);
    expect(running.verdictOf(dead, AT_MS + 1).state).toBe('bad');
  });

  test('blames a full queue on the destination, although it disconnects from ZooKeeper', () => {
    const source = { ...healthy.source, kind: 'zookeeper', connected: false } as const;
    expect(verdictOf({ ...healthy, source, log_full: true })).toMatchObject({
      state: 'bad',
      side: 'destination',
      code: 'ZOOKEEPER_LEFT',
      text: expect.stringContaining('in-memory queue is full'),
    });
  });

  test('blames a full log on a rehearsal, and names the limit of a queue in memory', () => {
    const rehearsing: Status = { ...healthy, phase: 'rehearsing' };
    expect(verdictOf({ ...rehearsing, log_full: true })).toMatchObject({
      state: 'bad',
      code: 'LOG_FULL',
      text: expect.stringMatching(/^A rehearsal .* local log is full/),
    });
    const source = { ...healthy.source, kind: 'zookeeper' } as const;
    expect(verdictOf({ ...rehearsing, source }).detail).toContain('64 MiB');
  });

  test('names what blocks a failover during a rehearsal, and advises a dry run', () => {
    const reason = 'add --cluster-id=3f to the undo or the failover';
    const status: Status = { ...healthy, phase: 'rehearsing', failover: { answer: 'no', reason } };
    const tracker = new VerdictTracker();
    tracker.verdictOf(status, AT_MS);
    expect(tracker.verdictOf(status, AT_MS + 60_000)).toMatchObject({
      text: expect.stringContaining(reason),
      action: expect.stringContaining('--dry-run'),
    });
  });

  test('mentions v2 keys, which are not replicated by design, and stays good', () => {
    const { state, detail } = verdictOf({ ...healthy, v2_keys: { writes: 1 } });
    expect([state, detail]).toEqual(['good', expect.stringContaining('v2 API')]);
  });

  test('stays good with a low destination revision', () => {
    const destination = { ...healthy.destination, revision_state: 'low' } as const;
    expect(verdictOf({ ...healthy, destination }).state).toBe('good');
  });

  test('is not bad in replica mode while a first copy keeps the standby without a leader', () => {
    const verdict = verdictOf({
      ...healthy,
      phase: 'stalled',
      destination: { ...healthy.destination, blocked: true },
      bootstrap: { step: 'saving', index: 0, done: 1, total: 2, writes: 0, seconds: 20 },
      mode: 'replica',
      replica: REPLICA,
    });
    expect(verdict.state).toBe('warning');
  });

  test('is good for a passive instance only when it follows an active one that could fail over', () => {
    const writer = { name: 'one', url: 'http://one' };
    const ha = { role: 'passive', replica: 'two', writer, takeovers: 0 } as const;
    const passive = { warm: true, durable: 9, confirmed: 9, lag_entries: 0 };
    const stateOf = (now: Partial<typeof passive> | undefined): string =>
      verdictOf({
        ...healthy,
        phase: 'passive',
        ha: now === undefined ? ha : { ...ha, passive: { ...passive, ...now } },
      }).state;
    expect([stateOf({}), stateOf({ warm: false }), stateOf(undefined)]).toEqual([
      'good',
      'warning',
      'warning',
    ]);
    const failover = {
      answer: 'no',
      code: 'CONFIG_INVALID',
      reason: 'an option is refused',
    } as const;
    expect(
      verdictOf({ ...healthy, phase: 'passive', ha: { ...ha, passive }, failover }),
    ).toMatchObject({
      state: 'warning',
      action: expect.stringContaining('Correct the configuration'),
    });
  });

  test.each([
    ['by this process', 'done', false, 'good'],
    ['resumed from an earlier process', 'settling leases', true, 'good'],
    ['that an earlier process completed', 'done', true, 'warning'],
  ] as const)('reflects a promotion %s', (_, step, promoted_before, state) => {
    const promotion: Partial<PromotionStatus> = { step, promoted_before, warnings: [] };
    expect(verdictOf({ ...promoted, promotion: promotion as PromotionStatus }).state).toBe(state);
  });

  test.each([
    [MAY_KEEP_LOST_WRITES, 'met', 'may keep a write'],
    [{ text: 'clients were renewing leases' }, 'unmet', 'the promotion warned: clients were'],
  ])('looks back on the warning %j', (issue, state, evidence) => {
    const promotion: Partial<PromotionStatus> = { step: 'done', warnings: [issue] };
    const conditions = conditionsOf({ ...promoted, promotion: promotion as PromotionStatus }, 0);
    expect(conditions.find(({ name }) => name === 'promotion')).toMatchObject({
      state,
      evidence: expect.stringContaining(evidence),
    });
  });

  test.each(['unreachable', 'replaced'] as const)('warns if the old source is %s', state => {
    expect(verdictOf({ ...promoted, old_source: { state, seconds: 1 } })).toMatchObject({
      state: 'warning',
      code: 'OLD_SOURCE_WRITABLE',
      text: expect.stringMatching(
        /if it is only cut off, it still accepts writes|may be taking writes/,
      ),
    });
  });

  test.each(PHASES)('describes the phase %s in words', phase => {
    const { text } = verdictOf({ ...healthy, phase });
    expect(text).not.toBe(phase);
    expect(text.length).toBeGreaterThan(6);
  });

  describe('during a problem', () => {
    const error = (at: string, code: string) => ({
      at: `2026-01-01T${at}.000Z`,
      code,
      message: '',
    });
    const blocked = { ...healthy, destination: { ...base.destination, blocked: true } };

    test('reports the start time, the cause and what to do', () => {
      const watch = new VerdictTracker();
      watch.verdictOf(healthy, AT_MS - 60_000);
      const last_errors = [error('02:59:58', 'DEST_NOSPACE')];
      watch.verdictOf({ ...blocked, last_errors }, AT_MS);
      expect(watch.verdictOf({ ...blocked, last_errors }, AT_MS + 300_000)).toMatchObject({
        state: 'bad',
        side: 'destination',
        text: 'The standby is not accepting writes',
        since: '2026-01-01T03:00:00.000Z',
        code: 'DEST_NOSPACE',
        action: ERROR_CODES.DEST_NOSPACE.action,
      });
      expect(watch.verdictOf(healthy, AT_MS + 400_000)).not.toHaveProperty('since');
    });

    test('does not blame an earlier error or an error from the other cluster', () => {
      const source = { ...healthy.source, silent_seconds: 40 };
      const last_errors = [
        error('02:50:00', 'SOURCE_UNREACHABLE'),
        error('02:59:59', 'DEST_UNREACHABLE'),
      ];
      const verdict = verdictOf({ ...healthy, source, last_errors });
      expect(verdict).not.toHaveProperty('code');
      expect(verdict.since).toBe('2026-01-01T02:59:20.000Z');
      expect(verdict.action).toContain('promote --accept-loss --dry-run');
      // Without --endpoints, etcdctl on a standby host would query the standby.
      expect(verdict.action).toContain('--endpoints=SOURCE');
    });

    test('can blame blocked writes on an expired certificate', () => {
      const last_errors = [error('02:59:59', 'TLS_EXPIRED')];
      expect(verdictOf({ ...blocked, last_errors })).toMatchObject({
        code: 'TLS_EXPIRED',
        action: ERROR_CODES.TLS_EXPIRED.action,
      });
    });

    test.each(['seating', 'catching-up'] as const)('waits for a repair while %s', phase => {
      const next_step = { action: 'wait' } as const;
      const last_errors = [{ ...error('02:59:59', 'LOG_LOST'), next_step }];
      const verdict = verdictOf({ ...base, phase, last_errors });
      expect(verdict).toMatchObject({ state: 'warning', next_step });
    });

    test("names the standby's fault that keeps a learner from being added", () => {
      const last_errors = [error('02:59:59', 'FAILBACK_UNSAVED_WRITES')];
      const { code } = verdictOf({ ...base, phase: 'seating', last_errors });
      expect(code).toBe('FAILBACK_UNSAVED_WRITES');
    });

    test('is good after a promotion, despite errors that blocked it earlier', () => {
      const last_errors = [error('02:59:59', 'PROMOTE_SOURCE_WRITTEN')];
      expect(verdictOf({ ...promoted, last_errors })).toEqual({
        state: 'good',
        text: 'Promotion complete: switch clients to the new primary',
        detail: 'Replication has ended permanently.',
        action: expect.stringContaining('Then run `etcd-syncer failback`.'),
        next_step: expect.objectContaining({ action: 'run', args: ['failback'] }),
      });
    });
  });
});

test('names a refused snapshot as the reason why a replica has not been elected', () => {
  const code = 'SNAPSHOT_REFUSED';
  const at = new Date(AT_MS - 60_000).toISOString();
  const member = { id: 'b1', state: 'following' } as never;
  const verdict = verdictOf({
    ...FOLLOWING,
    phase: 'stalled',
    replicated_at: new Date(AT_MS - 90_000).toISOString(),
    destination: { ...FOLLOWING.destination, blocked: true },
    mode: 'replica',
    replica: { ...REPLICA, members: [member] },
    last_errors: [{ code, at, message: 'not enough disk space' }],
  });
  expect(verdict).toMatchObject({ state: 'bad', code });
});
