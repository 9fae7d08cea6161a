import { describe, expect, test } from 'vitest';
import { formatTime } from '../../../src/base/util/units.ts';
import { overviewOf } from '../../../src/server/status/overview/overview.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { formatStatus } from '../../../src/server/status/text/status-text.ts';
import { formatSummary } from '../../../src/server/status/text/summary-text.ts';
import { VerdictTracker } from '../../../src/server/status/verdict/verdict.ts';
import { RECORDED_STATES, type RecordedState, recorded } from './recorded-states.ts';

const [EAST, WEST] = ['east-0, east-1, east-2', 'west-0, west-1, west-2'];
type Change = (status: Status) => Partial<Status>;

function withMembersDown({ member_lists }: Status, side: 'source' | 'destination') {
  const members = member_lists![side].members.map(member => ({ ...member, responds: false }));
  return { member_lists: { ...member_lists!, [side]: { ...member_lists![side], members } } };
}

describe.each(['mirror', 'replica'] as const)('in %s mode', mode => {
  const statusIn = (state: RecordedState, change?: Change) => recorded(mode, state, change).status;
  const overviewIn = (state: RecordedState, change?: Change) => statusIn(state, change).overview;

  test.each([
    ['healthy', EAST, /^As of .* up to date/, 'yes'],
    ['rehearsing', EAST, /^As of .* paused/, 'yes'],
    ['source-down', EAST, /^As of .* s ago/, 'yes'],
    ['promoted', WEST, /^There is no standby/, 'no'],
    ['reversed', WEST, /^As of .* up to date/, 'yes'],
  ] as const)('the answers when %s', (state, primary, data, answer) => {
    const overview = overviewIn(state);
    expect(overview).toMatchObject({ primary: { text: primary }, failover: { answer } });
    expect(`${overview?.standby_data.text} ${overview?.standby_data.detail}`).toMatch(data);
  });

  test.each(RECORDED_STATES)('"source" is the cluster that the options call so: %s', state => {
    const status = statusIn(state);
    const { source, destination } = status.overview!;
    const isEast = source.name === EAST;
    const [east, west] = isEast ? [source, destination] : [destination, source];
    expect([east.configured_as, west.configured_as]).toEqual(['source', 'destination']);
    const text = formatStatus(status);
    expect(text).toContain(`(source, cluster ${east.cluster_id})`);
    expect(text).toContain(`(destination, cluster ${west.cluster_id})`);
    expect(text).not.toMatch(new RegExp(`^source +cluster ${west.cluster_id}`, 'm'));
  });

  test.each(RECORDED_STATES)('only a good verdict gives a good failover: %s', state => {
    const { verdict, overview } = statusIn(state);
    expect(overview?.failover.state === 'good').toBe(verdict?.state === 'good');
  });

  test('a standby without a quorum cannot be failed over to', () => {
    expect(overviewIn('standby-down')).toMatchObject({
      standby_data: { state: 'warning' },
      failover: { answer: 'no' },
    });
  });

  test("a restart does not forget the age of a rehearsal's data", () => {
    const overview = overviewIn('rehearsing', () => ({ replicated_at: undefined }));
    expect(overview?.standby_data.text).toBe("As of the rehearsal's start");
  });

  test('a passive instance does not take its own lack of a connection for an outage', () => {
    const overview = overviewIn('rehearsing', ({ source }) => ({
      phase: 'passive',
      source: { ...source, connected: false },
    }));
    expect(overview?.primary.state).toBe('good');
    expect(overview?.source.note).toBeUndefined();
  });

  test('a primary whose history has diverged is not shown as good', () => {
    const { status, now } = recorded(mode, 'healthy');
    const verdict = { ...status.verdict!, code: 'SOURCE_HISTORY_DIVERGED' };
    expect(overviewOf({ ...status, verdict }, now)?.primary.state).toBe('warning');
  });

  test("only a mirror's untimed rehearsal is unfinished", () => {
    const { status, now } = recorded(mode, 'rehearsing', ({ rehearsal }) => ({
      rehearsal: { ...rehearsal!, failover_seconds: undefined },
    }));
    const { detail } = new VerdictTracker().verdictOf(status, now);
    expect(detail).toContain(mode === 'mirror' ? 'not ready' : 'is writable');
  });

  test('a blocker during a rehearsal makes the verdict bad', () => {
    const { status, now } = recorded(mode, 'rehearsing', () => ({
      failover: { answer: 'no', reason: 'the standby has a learner' },
    }));
    const tracker = new VerdictTracker();
    tracker.verdictOf(status, now - 5_000);
    expect(tracker.verdictOf(status, now)).toMatchObject({ state: 'bad', side: 'destination' });
  });

  test.each(['healthy', 'rehearsing'] as const)('unreachable members do not decide: %s', state => {
    const overview = overviewIn(state, each => withMembersDown(each, 'destination'));
    expect(overview?.failover.answer).toBe('yes');
  });

  test.each<Partial<Status>>([
    { failover: { answer: 'no', reason: 'the cause' } },
    {
      history: {
        retention_seconds: 1,
        bytes: 0,
        limit_bytes: 1,
        windows: [],
        problem: 'the cause',
      },
    },
  ])('the verdict is not good with %j', change => {
    const { status, now } = recorded(mode, 'healthy', () => change);
    expect(new VerdictTracker().verdictOf(status, now)).toMatchObject({
      state: 'warning',
      text: expect.stringContaining('the cause'),
    });
  });

  test('a pause names its cause although the history failed later, and notices a lost primary', () => {
    const { status, now } = recorded(mode, 'healthy', each => ({
      ...withMembersDown(each, 'source'),
      phase: 'stopped',
      source: { ...each.source, cluster_id: '0', peers: [] },
    }));
    const at = new Date(now).toISOString();
    const last_errors = ['LOG_WRITE', 'HISTORY_SHORTENED'].map(code => ({ at, code, message: '' }));
    expect(new VerdictTracker().verdictOf({ ...status, last_errors }, now).code).toBe('LOG_WRITE');
    expect(status.overview?.primary).toMatchObject({ text: EAST, state: 'bad' });
  });

  test('a lagging standby is not called up to date', () => {
    expect(overviewIn('lagging')?.standby_data).toMatchObject({
      state: 'warning',
      detail: 'It has yet to apply newer writes.',
    });
  });

  test('after a restart without the source, the stored time is not given as that of the standby', () => {
    const { overview, caught_up_at = 'missing' } = statusIn('restarted');
    expect(overview?.standby_data.as_of).toBeUndefined();
    expect(overview?.standby_data.detail).toContain(formatTime(caught_up_at));
  });

  test('a passive instance names the primary, and refers to the active one for the rest', () => {
    const writer = { name: 'one', url: 'http://one:9380' };
    const ha = { role: 'passive', replica: 'two', takeovers: 0 } as const;
    const via = { url: writer.url, text: 'Yes, with risks', state: 'warning' } as const;
    const referral = { state: 'unknown', detail: expect.stringContaining(writer.url) };
    expect(
      overviewIn('healthy', () => ({
        phase: 'passive',
        ha: { ...ha, writer },
        failover: { answer: 'yes', via },
      })),
    ).toMatchObject({
      primary: { text: EAST },
      standby_data: referral,
      failover: { ...referral, answer: 'yes', text: via.text, state: via.state },
    });
    expect(overviewIn('healthy', () => ({ phase: 'passive', ha }))).toMatchObject({
      primary: { text: 'Unknown' },
      failover: { detail: expect.stringContaining('`etcd-syncer promote --accept-loss`') },
    });
    const promoting = { ...ha, writer, promoting: true } as const;
    expect(overviewIn('healthy', () => ({ phase: 'passive', ha: promoting }))).toMatchObject({
      primary: { text: 'Changing' },
      standby_data: referral,
    });
    const promoted = { ...ha, promoted: true } as const;
    expect(overviewIn('healthy', () => ({ phase: 'passive', ha: promoted }))?.primary.text).toBe(
      WEST,
    );
  });

  test('an unmet condition is a risk of the failover', () => {
    const keys = { name: 'keys', state: 'unmet', evidence: 'a key was deleted' } as const;
    expect(overviewIn('healthy', () => ({ conditions: [keys] }))?.failover).toMatchObject({
      state: 'warning',
      text: 'Yes, with risks',
      detail: expect.stringContaining('A key was deleted.'),
    });
  });

  test('a passive instance names the risks that the active one reports', () => {
    const keys = { name: 'keys', state: 'unmet', evidence: 'a key was deleted' } as const;
    const { text, risks } = overviewIn('healthy', () => ({ conditions: [keys] }))!.failover;
    const via = { url: 'http://one:9380', state: 'warning', text, risks } as const;
    const overview = overviewIn('healthy', () => ({ failover: { answer: 'yes', via } }));
    expect(overview?.failover.detail).toMatch(/^A key was deleted\. This instance would forward/);
  });

  test('an old primary that accepts writes is not listed as down', () => {
    const overview = overviewIn('promoted', status => ({
      ...withMembersDown(status, 'source'),
      old_source: { state: 'writable' },
    }));
    expect(overview?.source.members.map(({ state }) => state)).toEqual(Array(3).fill('unknown'));
  });

  test.each([
    [2, 'waiting for the grace to end'],
    [1, 'waiting for clients to renew their leases, 0 of 2'],
  ])('with a grace for %i of 2 leases, the promotion is %s', (kept, text) => {
    const status = statusIn('promoted', ({ promotion }) => ({
      promotion: {
        ...promotion!,
        step: 'settling leases',
        leases: { watched: 2, alive: 0, revoked: 0, gone: 0, unknown: 0 },
        lease_grace: { leases: kept, seconds_left: 60 },
      },
    }));
    expect(formatSummary(status, { columns: 120 })).toContain(text);
  });

  test('the text starts with the answers, and has positions only if verbose', () => {
    const status = statusIn('healthy');
    const text = formatStatus(status, { columns: 80 });
    expect(text).toMatch(/^Primary +east-0.*\nStandby's data +As of .*\nCan fail over +Yes\n/s);
    expect(text).toMatch(/PRIMARY.*east-\d +leader +up.*▼.*STANDBY.*west-0.*Conditions/s);
    expect(formatSummary(status)).not.toMatch(/^(received|confirmed|throughput)/m);
    expect(formatStatus(status)).toMatch(/^confirmed +\d+/m);
  });

  test("an earlier dry run's refusal is not shown", () => {
    const status = statusIn('lagging');
    expect(status.promotion).toMatchObject({ dry_run: true, ready: false });
    expect(formatStatus(status)).not.toMatch(/dry run|not ready|refused/);
  });

  test.each(RECORDED_STATES.filter(state => state !== 'restarted'))(
    'each cluster has one term, and its members have names: %s',
    state => {
      const status = statusIn(state, () => ({ last_errors: [] }));
      const text = formatSummary(status).replaceAll(/`[^`]*`/g, '');
      expect(text).not.toMatch(/\b(source|destination)\b/);
      for (const name of `${EAST}, ${WEST}`.split(', '))
        expect(text).toMatch(new RegExp(` ${name} (up|down|catching up)`));
    },
  );

  test('a healthy status gives the lag once', () => {
    const status = statusIn('healthy', () => ({ lag: { entries: 3, bytes: 90, seconds: 1.5 } }));
    expect(formatSummary(status).match(/1\.5 s/g)).toHaveLength(1);
  });

  test.each([
    ['lagging', 'replicating'],
    ['lagging', 'catching-up'],
    ['standby-down', 'stalled'],
  ] as const)('the lag and the backlog are given once: %s, %s', (state, phase) => {
    const lag = { entries: 321, bytes: 90, seconds: 25.5 };
    const text = formatSummary(statusIn(state, () => ({ phase, lag })));
    expect(text.match(/25\.5 s/g)).toHaveLength(1);
    expect(text.match(/321 entries/g)).toHaveLength(1);
  });

  test.each(['lagging', 'rehearsing', 'source-down'] as const)(
    'only one duration says how far the standby is behind: %s',
    state => {
      const [text = ''] = formatSummary(statusIn(state)).split('\nPRIMARY');
      expect(new Set(text.match(/\d[\d.]* m?s\b/g)).size).toBe(1);
    },
  );

  test('the age of the data is given too if the lag does not account for it', () => {
    const overview = overviewIn('lagging', ({ replicated_at = '' }) => ({
      replicated_at: new Date(Date.parse(replicated_at) - 7_200_000).toISOString(),
    }));
    expect(overview?.standby_data.detail).toMatch(/^That is 2.0 h ago.*only from their arrival/);
  });

  test.each(['healthy', 'rehearsing', 'promoted', 'reversed'] as const)(
    'the destination has one leader: %s',
    state => {
      const { members = [] } = overviewIn(state)?.destination ?? {};
      expect(members.filter(({ role }) => role === 'leader')).toHaveLength(1);
    },
  );

  test('nothing is said to be written during a rehearsal', () => {
    expect(overviewIn('rehearsing')?.link.path).not.toContain('writes');
  });

  test('a dead cluster ends "replicating" in the text, but not in the JSON', () => {
    const status = statusIn('source-down');
    expect(status.phase).toBe('replicating');
    expect(formatStatus(status)).toMatch(/^phase +waiting for the primary$/m);
    expect(overviewIn('standby-down')?.activity).toBe('waiting for the standby');
  });

  test('the failover command is shown only while the primary is down', () => {
    const command = '`etcd-syncer promote --accept-loss`';
    expect(overviewIn('source-down')?.failover.detail).toContain(command);
    expect(overviewIn('restarted')?.failover.detail).toContain(command);
    expect(overviewIn('healthy')?.failover.detail).not.toContain(command);
  });

  test.each([
    ['healthy', 'SOURCE_UNREACHABLE', 60, true],
    ['healthy', 'SOURCE_UNREACHABLE', 1, false],
    ['healthy', 'TLS_ENDS_SOON', 60, false],
    ['source-down', 'DEST_UNREACHABLE', 60, true],
    ['source-down', 'SOURCE_UNREACHABLE', 60, false],
  ] as const)('when %s, %s from %d s before the data is resolved: %s', (state, code, age, is) => {
    const status = statusIn(state, ({ replicated_at = '' }) => {
      const at = new Date(Date.parse(replicated_at) - 1_000 * age).toISOString();
      return { last_errors: [{ at, code, message: 'the reason' }] };
    });
    expect(formatStatus(status)).toContain(`${code}${is ? ' (resolved)' : ''} the reason`);
  });

  if (mode === 'replica')
    test.each([
      [[], true],
      [['STANDBY_INDEX_GAP'], undefined],
      [['STANDBY_UNCOMPARED'], undefined],
    ])("with the replica's problems %j, an index gap is resolved: %s", (codes, is) => {
      const status = statusIn('healthy', ({ replica }) => ({
        replica: {
          ...replica,
          problems: codes.map(code => ({ code, text: 'a problem' })),
        } as never,
        last_errors: [{ at: '2000-01-01T00:00:00Z', code: 'STANDBY_INDEX_GAP', message: 'a gap' }],
      }));
      expect(status.last_errors[0]?.resolved).toBe(is);
    });

  test.each([
    [{ name: 'a', url: 'http://a' }, true],
    [undefined, undefined],
  ])('with the active instance %j, the wait for an adoption is resolved: %s', (writer, is) => {
    const status = statusIn('healthy', () => ({
      phase: 'passive',
      ha: { role: 'passive', writer } as never,
      last_errors: [{ at: '2100-01-01T00:00:00Z', code: 'ADOPTION_WAITING', message: 'waiting' }],
    }));
    expect(status.last_errors[0]?.resolved).toBe(is);
  });

  test("a grace is shown without this instance's own promotion", () => {
    const status = statusIn('healthy', () => ({ lease_grace: { leases: 2, seconds_left: 18 } }));
    expect(formatSummary(status)).toMatch(/^grace +keeping 2 leases alive for another 18 s/m);
  });

  test('the lag is unknown, not zero, while the source is down', () => {
    expect(recorded(mode, 'source-down').history.points.at(-1)?.lag_unknown).toBe(true);
    expect(formatStatus(statusIn('source-down'))).toMatch(/^lag +unknown$/m);
    expect(formatStatus(statusIn('source-down'))).toMatch(/^ {2}\? lag /m);
  });
});

test.each([
  [10, true],
  [11, false],
])('a restarted mirror with %d entries dates a failover at entry 10: %s', (committed, isDated) => {
  const caught_up_at = '2020-01-01T00:00:00Z';
  const found = { source_answers: false, promoted_before: true, complete: false, confirmed: 10 };
  const { status } = recorded('mirror', 'promoted', ({ promotion }) => ({
    promotion: { ...promotion!, ...found, committed },
    replicated_at: undefined,
    caught_up_at,
  }));
  expect(status.overview?.standby_data.detail.includes(caught_up_at)).toBe(isDated);
});

test.each([
  [1_000, { state: 'bad', code: 'SEAT_SLOT_TAKEN' }],
  [60_000, { state: 'warning' }],
])('an undo whose learner was refused %d ms ago', (agoMs, expected) => {
  const { status, now } = recorded('replica', 'rehearsing');
  const at = new Date(now - agoMs).toISOString();
  const undoing: Status = {
    ...status,
    undo: { step: 'seeding', started_at: at },
    last_errors: [{ at, code: 'SEAT_SLOT_TAKEN', message: 'too many learners' }],
  };
  expect(new VerdictTracker().verdictOf(undoing, now)).toMatchObject(expected);
});

test("an outdated instance shows the guard's refusal", () => {
  const outdated = 'the standby has been promoted since';
  const failover = { answer: 'no', reason: outdated } as const;
  const { status } = recorded('replica', 'rehearsing', () => ({ outdated, failover }));
  expect(status.overview?.failover.answer).toBe('no');
});

test('a standby without a quorum has no leader, and the advice names its missing members', () => {
  const { overview } = recorded('replica', 'standby-down').status;
  expect(overview?.destination.members.map(({ role }) => role)).not.toContain('leader');
  expect(overview?.verdict?.action).toMatch(/on east-\d, east-\d,/);
});

describe('the primary', () => {
  const during = (change: Change) => recorded('replica', 'healthy', change).status.overview;
  const started = { from: 'a', to: 'b', started_at: '2026-01-01T00:00:00.000Z' };

  test('is changing during a switchover', () => {
    const attempt = { ...started, step: 'fencing' } as const;
    const overview = during(() => ({ switchover: { count: 0, reversed: false, attempt } }));
    expect(overview?.primary).toEqual({
      state: 'warning',
      text: 'Changing',
      detail: `From ${EAST} to ${WEST}.`,
    });
  });

  test('stays the promoted cluster during a failback', () => {
    const failback = { ...started, step: 'saving' } as const;
    const switchover = { count: 0, reversed: false, failback };
    expect(during(() => ({ phase: 'starting', switchover }))).toMatchObject({
      primary: { text: WEST },
      failover: { answer: 'no' },
    });
  });

  test('is bad while clients write to the old one too', () => {
    const { status } = recorded('mirror', 'promoted', () => ({
      old_source: { state: 'writable', last_client_write_at: '2999-01-01T00:00:00.000Z' },
    }));
    expect(status.overview?.primary).toMatchObject({ text: WEST, state: 'bad' });
  });

  test('is named by its address if both clusters use the same names', () => {
    const { overview, member_lists } = recorded('mirror', 'healthy', ({ member_lists: lists }) => ({
      member_lists: lists && {
        ...lists,
        destination: { ...lists.destination, members: lists.source.members },
      },
    })).status;
    expect(`http://${overview?.primary.text}`).toBe(member_lists?.source.endpoints[0]);
  });

  test('is not given the names of another cluster that has taken its address', () => {
    const overview = during(({ source }) => ({ source: { ...source, cluster_id: 'abc' } }));
    expect(JSON.stringify(overview?.source)).not.toContain('east');
  });
});

test('a mirror with part of a snapshot has no time', () => {
  const { status } = recorded('mirror', 'healthy', ({ destination }) => ({
    phase: 'bootstrapping',
    destination: { ...destination, consistent: false },
  }));
  expect(status.overview?.standby_data).not.toHaveProperty('as_of');
});
