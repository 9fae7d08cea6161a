import { describe, expect, test } from 'vitest';
import { findRefusal } from '../../../src/replica/core/admission.ts';
import { PROMOTED, rehearsingSince } from '../../../src/replica/core/end-reason.ts';
import {
  type ActiveView,
  type Command,
  commandsFor,
  decidePassive,
  findReasonToStepDown,
  isDeposedBy,
  isPromotionOvertaken,
  nextRole,
  type Outcome,
  type PassiveDecision,
  type PassiveView,
  type ProcessEvent,
  type Role,
  roleOf,
  type State,
  type SwitchoverState,
} from '../../../src/replica/core/role.ts';

type Change = Partial<State>;

const ACTIVE: State = {
  ha: false,
  afterPromote: false,
  phase: 'running',
  directions: { current: 'replicate', next: undefined },
  isFirstDirection: true,
  directionRole: 'active',
  session: 'connected',
  otherActive: undefined,
  promotion: 'none',
  planning: undefined,
  switchover: undefined,
  failback: undefined,
};

const stateWith = (...changes: Change[]): State => Object.assign({ ...ACTIVE }, ...changes);

function stored(step: SwitchoverState['step'], rest: Partial<SwitchoverState> = {}): Change {
  const hasCut = step === 'claiming' || step === 'promoting';
  return { switchover: { step, hasCut, isRunning: false, rollback: 'unreviewed', ...rest } };
}

const running = (step: SwitchoverState['step']) => stored(step, { isRunning: true });
const HA: Change = { ha: true };
const ALLOWED = stored('fencing', { rollback: 'allowed' });
const SUSPENDED = stored('fencing', { rollback: 'suspended' });
const PASSIVE: Change = { ha: true, directionRole: 'passive', session: 'none' };
const IDLE: Change = { directionRole: 'promoted', session: 'none' };

describe('requests', () => {
  const [SWITCHING, FAILING_BACK, REFUSED] = [
    'SWITCHOVER_UNDER_WAY',
    'FAILBACK_UNDER_WAY',
    'SWITCHOVER_REFUSED',
  ];

  // An admitted failback's plan still requires the promotion's marker.
  test.each<[Change, role: string, promote: string, switchover: string, failback: string]>([
    [{}, 'active', '', '', ''],
    [{ promotion: 'dry-run' }, 'active', '', '', ''],
    [{ promotion: 'dismissed' }, 'active', '', '', ''],
    [{ session: 'connecting' }, 'active', '', REFUSED, ''],
    [{ directionRole: 'joining', session: 'none' }, 'joining', '', REFUSED, ''],
    [{ directionRole: 'offline' }, 'offline', '', REFUSED, ''],
    [{ directionRole: 'paused', session: 'none' }, 'paused', 'DATA_DIR', REFUSED, ''],
    [PASSIVE, 'passive', '', REFUSED, ''],
    [
      { ...PASSIVE, otherActive: { name: 'b', url: '' } },
      'passive',
      'PROMOTE_STANDBY',
      REFUSED,
      '',
    ],
    [{ promotion: 'running' }, 'promoting', '', REFUSED, 'FAILBACK_REFUSED'],
    [{ promotion: 'recorded' }, 'promoting', '', REFUSED, 'FAILBACK_REFUSED'],
    [{ session: 'ended' }, 'promoting', '', REFUSED, ''],
    [{ promotion: 'done', session: 'ended' }, 'promoted', 'STANDBY_REMOVED', REFUSED, ''],
    [IDLE, 'promoted', 'STANDBY_REMOVED', REFUSED, ''],
    [{ planning: 'switchover' }, 'switching', SWITCHING, SWITCHING, SWITCHING],
    [running('fencing'), 'switching', SWITCHING, SWITCHING, SWITCHING],
    [stored('claiming'), 'switching', SWITCHING, REFUSED, SWITCHING],
    [running('rolling-back'), 'active', '', SWITCHING, SWITCHING],
    [SUSPENDED, 'active', '', REFUSED, ''],
    [{ phase: 'starting' }, 'active', '', REFUSED, 'FAILBACK_REFUSED'],
    [{ phase: 'stopping' }, 'active', 'PROMOTE_CALLED_OFF', REFUSED, 'FAILBACK_REFUSED'],
    [{ ...IDLE, planning: 'failback' }, 'failing-back', FAILING_BACK, FAILING_BACK, FAILING_BACK],
    [{ failback: 'seeding' }, 'failing-back', FAILING_BACK, FAILING_BACK, FAILING_BACK],
  ])('in %j', (change, ...expected) => {
    const state = stateWith(change);
    const requests = ['promote', 'switchover', 'failback'] as const;
    const codes = requests.map(request => findRefusal(state, request)?.code ?? '');
    expect([roleOf(state), ...codes]).toEqual(expected);
  });

  test.each<[Change, string[]]>([
    [{}, []],
    [running('fencing'), ['abort-switchover']],
    [running('rolling-back'), ['abort-switchover']],
    [running('claiming'), ['force-switchover']],
    [running('promoting'), []],
    [stored('fencing'), []],
    [stored('claiming'), []],
    [{ failback: 'fencing' }, ['abort-failback']],
    [{ failback: 'fencing', phase: 'starting' }, []],
    [{ failback: 'seeding' }, []],
  ])('%j admits %j', (change, expected) => {
    const requests = ['abort-switchover', 'force-switchover', 'abort-failback'] as const;
    expect(requests.filter(request => !findRefusal(stateWith(change), request))).toEqual(expected);
  });
});

describe('the next role', () => {
  const found = { kind: 'found', purpose: 'replicate', canFinishPromotion: false } as const;
  const full = { kind: 'disk-full', error: '' } as const;
  const marked = { kind: 'end-marker', endReason: PROMOTED, error: 'marker' } as const;
  const removed = { kind: 'removed', endReason: undefined, isStopping: false, error: '' } as const;

  test.each<[Change, Role, Outcome, Role]>([
    [{}, 'starting', found, 'joining'],
    [{}, 'starting', { ...found, canFinishPromotion: true }, 'promoting'],
    [HA, 'starting', { ...found, canFinishPromotion: true }, 'passive'],
    [HA, 'starting', { ...found, purpose: 'claim' }, 'claiming'],
    [HA, 'starting', { ...found, purpose: 'promote-only' }, 'promoting'],
    [{}, 'joining', { kind: 'source-unreachable' }, 'offline'],
    [{}, 'offline', { kind: 'members-changed' }, 'offline'],
    [{}, 'offline', { kind: 'source-reachable' }, 'joining'],
    [HA, 'promoting', { kind: 'deposed' }, 'passive'],
    [HA, 'starting', marked, 'halted'],
    [
      { ...HA, isFirstDirection: false },
      'starting',
      { ...removed, endReason: PROMOTED },
      'promoted',
    ],
    [HA, 'passive', marked, 'promoted'],
    [{}, 'starting', { ...marked, endReason: rehearsingSince(1) }, 'entering-rehearsal'],
    [HA, 'passive', { ...removed, endReason: rehearsingSince(1) }, 'entering-rehearsal'],
    [{ afterPromote: true }, 'starting', marked, 'promoted'],
    [{ afterPromote: true }, 'starting', { ...marked, endReason: undefined }, 'halted'],
    [SUSPENDED, 'starting', marked, 'promoted'],
    [{}, 'active', full, 'paused'],
    [PASSIVE, 'passive', full, 'paused'],
    [{ promotion: 'recorded' }, 'active', full, 'halted'],
    [ALLOWED, 'active', full, 'halted'],
    [HA, 'active', removed, 'halted'],
    [HA, 'passive', { ...removed, endReason: PROMOTED }, 'promoted'],
    [running('promoting'), 'active', removed, 'halted'],
  ])('with %j, after %s and %j, is %s', (change, role, outcome, expected) => {
    expect(nextRole(stateWith(change), role, outcome)).toBe(expected);
  });

  test('an instance keeps running when another finishes the same switchover first', () => {
    expect(nextRole(stateWith(HA, running('claiming')), 'active', removed)).toBe('promoted');
  });

  test('a thawed instance keeps running when the switchover has ended without it', () => {
    expect(nextRole(stateWith(HA), 'active', { ...removed, isStopping: true })).toBe('promoted');
  });
});

describe('under --ha', () => {
  const vacant: PassiveView = {
    active: 'none',
    record: 'replicating',
    isPromotionListed: false,
    source: 'reachable',
    turnMs: 0,
    mayActiveRecover: false,
    isBackingOff: false,
    isElected: false,
    isActiveBorrowing: false,
  };
  const leading: ActiveView = {
    role: 'active',
    session: 'open',
    leadership: 'held',
    sinceElectedMs: 0,
    successor: undefined,
    stalledBy: undefined,
    isSourceLost: false,
  };
  const requested: Change = { promotion: 'waiting' };

  test.each<[Change, Partial<PassiveView>, PassiveDecision]>([
    [{}, {}, 'campaign'],
    [{}, { active: 'impaired' }, 'campaign'],
    [{}, { active: 'impaired', mayActiveRecover: true }, 'wait'],
    [{}, { active: 'none', mayActiveRecover: true }, 'campaign'],
    [{}, { active: 'working' }, 'follow'],
    [{}, { isElected: true }, 'elected'],
    [{}, { turnMs: -1 }, 'wait'],
    [{}, { isBackingOff: true }, 'wait'],
    [{}, { source: 'unreachable' }, 'wait'],
    [{}, { isPromotionListed: true }, 'report-promotion'],
    [{}, { record: 'ended', active: 'impaired' }, 'follow'],
    [{}, { record: 'ended' }, 'wait'],
    [{}, { record: 'ended', turnMs: 1_000, isPromotionListed: true }, 'promotion-interrupted'],
    [requested, { isBackingOff: true }, 'campaign'],
    [requested, { source: 'unknown' }, 'wait'],
    [requested, { source: 'unreachable', record: 'none' }, 'wait'],
    [requested, { source: 'unreachable', isElected: true }, 'elected-for-failover'],
    [stored('fencing'), {}, 'follow'],
    [stored('rolling-back'), {}, 'campaign'],
  ])('a passive instance with %j and %j decides: %s', (change, view, expected) => {
    expect(decidePassive(stateWith(PASSIVE, change), { ...vacant, ...view })).toBe(expected);
  });

  test.each<[Change, Partial<ActiveView>, boolean]>([
    [{}, { isSourceLost: true, sinceElectedMs: 60_000 }, false],
    [{}, { leadership: 'lost' }, true],
    [{}, { successor: 'b' }, true],
    [{}, { leadership: 'pending', sinceElectedMs: 3_001 }, true],
    [{}, { leadership: 'pending', isSourceLost: true }, true],
    [{ promotion: 'running' }, { leadership: 'pending', isSourceLost: true }, false],
    [requested, { leadership: 'pending', isSourceLost: true, role: 'offline' }, false],
    [{ promotion: 'dismissed' }, { role: 'offline' }, true],
    [{ promotion: 'recorded' }, { leadership: 'lost' }, false],
    [{}, { leadership: 'lost', session: 'ended' }, false],
    [{ promotion: 'recorded' }, { session: 'ended', stalledBy: 'b' }, true],
    [running('claiming'), { leadership: 'lost', role: 'claiming' }, false],
    [{}, { leadership: 'lost', role: 'claiming' }, true],
    [{}, { role: 'promoting', leadership: 'pending', successor: 'other' }, true],
  ])('an active instance with %j and %j yields: %s', (change, view, expected) => {
    const reason = findReasonToStepDown(stateWith(HA, change), { ...leading, ...view });
    expect(reason !== undefined).toBe(expected);
  });

  test('the loss of the learner or the virtual members only deposes an instance', () => {
    expect(isDeposedBy('SEAT_REMOVED')).toBe(true);
    expect(isDeposedBy('STANDBY_REMOVED')).toBe(true);
    expect(isDeposedBy('DATA_DIR')).toBe(false);
  });

  test('a promotion that another instance has overtaken is dropped, unless it is marked', () => {
    const resumed: ActiveView = { ...leading, role: 'promoting', leadership: 'pending' };
    expect(isPromotionOvertaken(resumed, false)).toBe(true);
    expect(isPromotionOvertaken(resumed, true)).toBe(false);
    expect(isPromotionOvertaken({ ...resumed, role: 'offline' }, false)).toBe(false);
  });
});

describe('commands', () => {
  const none: Change = { directions: { current: undefined, next: undefined } };
  const claiming: Change = { directions: { current: 'replicate', next: 'claim' } };
  const onlyClaiming: Change = { directions: { current: 'promote-only', next: 'claim-only' } };
  const started = { kind: 'started' } as const;
  const replaced = { kind: 'record-replaced', isNewDirection: false, wasRunning: false } as const;
  const [START, STOP] = ['start current replicate', 'stop current next'];
  const REPLICATE = `${START}, delete-other-directions`;
  const print = (command: Command) => Object.values(command).flat().join(' ');

  test.each<[Change[], ProcessEvent, string]>([
    [[none], started, REPLICATE],
    [[none, ALLOWED], started, 'resume-switchover'],
    [[none, ALLOWED, HA], started, REPLICATE],
    [[none, SUSPENDED], started, REPLICATE],
    [[none, stored('claiming')], started, `cancel-promotion, ${STOP}, resume-switchover`],
    [[none, stored('claiming'), HA], started, 'cancel-promotion'],
    [[none, SUSPENDED, { failback: 'fencing' }], started, 'cancel-promotion, resume-failback'],
    [[{ directionRole: 'paused' }], { kind: 'space-freed' }, `stop current, ${START}`],
    [[{ directionRole: 'paused' }, stored('claiming')], { kind: 'space-freed' }, ''],
    [[], { kind: 'space-freed' }, ''],
    [[ALLOWED], { kind: 'rollback-reviewed' }, 'resume-switchover'],
    [[ALLOWED, HA], { kind: 'rollback-reviewed' }, ''],
    [[SUSPENDED], { kind: 'rollback-reviewed' }, 'halt-switchover the standby is being promoted'],
    [
      [SUSPENDED, { phase: 'stopping' }],
      { kind: 'rollback-reviewed' },
      'halt-switchover the standby is being promoted',
    ],
    [[ALLOWED, { phase: 'stopping' }], { kind: 'rollback-reviewed' }, ''],
    [[SUSPENDED, HA], { kind: 'switchover-abandoned' }, ''],
    [[stored('fencing'), HA], { kind: 'switchover-abandoned' }, ''],
    [[running('claiming'), HA], { kind: 'switchover-abandoned' }, ''],
    [[none, { phase: 'starting' }], replaced, ''],
    [[stored('claiming')], replaced, ''],
    [[none], replaced, `${STOP}, ${REPLICATE}`],
    [[], { ...replaced, wasRunning: true }, `${STOP}, ${REPLICATE}`],
    [
      [],
      { ...replaced, isNewDirection: true },
      `cancel-promotion, ${STOP}, forget-promotion, ${REPLICATE}`,
    ],
    [[], { kind: 'releasing-source' }, ''],
    [[none], { kind: 'releasing-source' }, START],
    [[claiming], { kind: 'releasing-source' }, `stop next, stop current, ${START}`],
    [[claiming], { kind: 'standby-promoted' }, 'stop current, forget-promotion'],
    [[onlyClaiming], { kind: 'standby-promoted' }, 'stop current, forget-promotion, stop next'],
    [[claiming], { kind: 'switched' }, 'make-next-current'],
    [[none], { kind: 'switched' }, START],
    [[], { kind: 'failback-began' }, `${STOP}, forget-promotion, start current idle`],
  ])('for %j and %j', (changes, event, expected) => {
    expect(
      commandsFor(stateWith(...changes), event)
        .map(print)
        .join(', '),
    ).toBe(expected);
  });
});
