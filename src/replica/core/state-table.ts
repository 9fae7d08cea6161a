import type { ErrorCode } from '../../base/errors/error-codes.ts';
import {
  IN_REHEARSAL,
  promotions,
  refuse,
  type Row,
  standbyOnly,
  type StepRows,
} from '../../base/errors/state-table.ts';
import {
  type CommandForm,
  FAIL_OVER,
  STANDBY_AS_IT_IS,
  STANDBY_ONLY,
} from '../../base/model/commands.ts';
import type { Role } from './role.ts';
import type { AdoptionStep, FailbackStep, ReplicaPromotionStep } from './steps.ts';
import type { SwitchoverProgress } from './switchover.ts';
import type { UndoStep } from './undo.ts';

/*
 * Every state of replica mode against every command. admission.ts finds the state of a running
 * service, and ../records/stored-state.ts that of a data directory.
 */

type MirrorOnly = 'bootstrap --from-source' | 'resync' | 'lift' | 'check --repair' | 'auth settle';
type State = Row<Exclude<CommandForm, MirrorOnly>>;
type Steps<Step extends string> = 'planning' | Step | 'rolling-back';

export type StateName =
  | Role
  | `promoting: ${'running' | 'recorded'}`
  | `undoing: ${Steps<UndoStep>}`
  | `switching: ${Steps<SwitchoverProgress['step']>}`
  | `failing-back: ${Steps<FailbackStep>}`
  | `adopting: ${AdoptionStep | 'rolling-back'}`;

/** The cluster with virtual members may be the primary. `leave` and `reset` are the way out if one is lost. */
const dismantling = (code: ErrorCode, ...then: CommandForm[]) =>
  ({
    adopt: refuse(code, undefined, ['run', ...then]),
    leave: 'removes the learner, which the operation may need to finish',
    'leave --release-standby': refuse(code, undefined, ['run', ...then]),
    reset: 'deletes its record, which may leave a cluster without a leader',
  }) as const;

const NO_REHEARSAL = refuse(
  'PROMOTE_INCONSISTENT',
  'a rehearsal needs a standby that is replicating',
  [],
);

/** For an operation that fences a cluster. */
const CONFIRMS_WRITABLE =
  'records the cluster that it names as the primary, if that has its own leader';

const ACTIVE: State = {
  reason: 'the standby is replicating',
  run: 'continues to replicate',
  promote: 'promotes the standby once it has every write',
  [FAIL_OVER]: 'fails over, also if the primary is down',
  rehearse: 'begins a rehearsal',
  'promote --undo': 'reports that the standby is not promoted',
  'rehearse --confirm-cleanup':
    "ends a rehearsal's hold on writes, if this instance leads the standby",
  'promote --confirm-primary': 'records the source as the primary, but refuses the standby',
  undo: 'takes writes back at the primary',
  release: 'finds nothing to release at the primary, and refuses the standby',
  ...standbyOnly('fails over once every instance has stopped'),
  switchover: 'swaps the roles of the clusters',
  'switchover --abort': refuse('SWITCHOVER_REFUSED', 'no switchover is in progress', []),
  'switchover --force': refuse(
    'SWITCHOVER_REFUSED',
    'no switchover is waiting for a fenced primary',
    [],
  ),
  failback: 'reports that the standby is not promoted',
  'failback --abort': refuse('FAILBACK_REFUSED', 'no failback is in progress', []),
  adopt: 'saves the standby and starts again, with --overwrite',
  leave: 'removes the learner',
  'leave --release-standby': 'leaves two ordinary clusters',
  reset: 'empties the data directory',
};

const CONNECTING: State = {
  ...ACTIVE,
  reason: 'etcd-syncer is not connected to both clusters',
  rehearse: NO_REHEARSAL,
  switchover: refuse('SWITCHOVER_REFUSED'),
};

const ADOPTING: State = {
  ...CONNECTING,
  reason: 'the standby is being adopted, and has no data',
  run: 'resumes the adoption, or rolls it back',
  ...promotions(refuse('PROMOTE_INCONSISTENT')),
  ...standbyOnly('reports that the cluster is not a standby yet'),
  adopt: 'finishes the adoption, or starts it again',
  'promote --confirm-primary': CONFIRMS_WRITABLE,
  release: 'frees a cluster that is fenced, but not seeded yet',
};

const PROMOTING: State = {
  ...CONNECTING,
  reason: 'the promotion has not finished',
  instead: [FAIL_OVER],
  run: 'finishes it if it has ended replication',
  promote: 'follows it to its end',
  [FAIL_OVER]: 'follows it to its end',
  'promote --undo': refuse('PROMOTE_UNDER_WAY'),
  'leave --release-standby': 'reports that the standby is being promoted',
  undo: 'takes writes back at the primary or, once replication has ended for good, at the standby',
};

const PROMOTION_RUNNING: State = { ...PROMOTING, failback: refuse('FAILBACK_REFUSED') };

const PROMOTED: State = {
  ...CONNECTING,
  reason: 'the standby has been promoted already, and has its own leader',
  instead: ['failback'],
  run: 'waits for a failback, with --after-promote',
  ...promotions(refuse('STANDBY_REMOVED', undefined, [])),
  'promote --undo': 'takes the promotion back, with --cluster-id',
  'rehearse --confirm-cleanup': 'reports that there is nothing to confirm',
  'promote --confirm-primary':
    'records the promoted cluster as the primary, or with --accept-loss the old primary',
  undo: 'takes writes back at the promoted cluster',
  release: 'finds nothing to release',
  ...standbyOnly('reports that the standby has been promoted'),
  failback: 'makes the old primary its standby',
};

const REHEARSING: State = {
  ...ACTIVE,
  ...IN_REHEARSAL,
  run: 'resumes it',
  release: PROMOTED.release,
  switchover: refuse('SWITCHOVER_REFUSED'),
  failback: refuse('FAILBACK_REFUSED'),
  ...dismantling('PROMOTE_UNDER_WAY', 'promote --undo'),
  leave: "removes the learner, so a failover will lack the primary's later writes",
  reset: "needs --force, and deletes this instance's copy of the primary's writes",
};

const UNDOING: State = {
  ...REHEARSING,
  reason: '{a rehearsal or promotion} is being undone',
  instead: ['promote --undo'],
  names: {},
  [FAIL_OVER]: "finishes a rehearsal's undo or rolls back a promotion's, and fails over",
  'promote --undo': 'follows it to its end',
  'rehearse --confirm-cleanup': refuse('PROMOTE_UNDER_WAY'),
  'promote --confirm-primary':
    'records the cluster that it names as the primary, unless that is fenced or rehearsing',
  undo: 'takes writes back at the primary, unless that is fenced',
  release: 'frees a standby that is not seeded yet, without promoting it',
  [STANDBY_ONLY]: refuse(
    'PROMOTE_INCONSISTENT',
    "an undo has not replaced the standby's own writes by the primary's yet. Promote with etcd-syncer's data directory instead, or add --accept-incomplete",
    [STANDBY_AS_IT_IS],
  ),
  [STANDBY_AS_IT_IS]: 'rolls the undo back, and promotes the standby with its own writes',
  ...dismantling('PROMOTE_UNDER_WAY', 'promote --undo'),
};

const SWITCHING: State = {
  ...ACTIVE,
  reason: 'a switchover is in progress',
  instead: ['switchover --abort'],
  run: 'rolls it back',
  ...promotions(refuse('SWITCHOVER_UNDER_WAY')),
  'promote --undo': refuse('SWITCHOVER_UNDER_WAY'),
  switchover: refuse('SWITCHOVER_UNDER_WAY'),
  'switchover --abort': 'rolls it back',
  'rehearse --confirm-cleanup': refuse('PROMOTE_UNDER_WAY', undefined, []),
  'promote --confirm-primary': CONFIRMS_WRITABLE,
  undo: UNDOING.undo,
  release: 'makes the primary writable again',
  failback: refuse('SWITCHOVER_UNDER_WAY'),
  ...dismantling('SWITCHOVER_UNDER_WAY'),
};

const SWITCHING_FOR_GOOD: State = {
  ...SWITCHING,
  reason: 'a switchover has passed its point of no return, and has to finish',
  instead: [],
  run: 'finishes it',
  release: refuse('RELEASE_REFUSED'),
  'switchover --abort': refuse('SWITCHOVER_REFUSED'),
};

const FAILING_BACK: State = {
  ...PROMOTED,
  reason: 'a failback is in progress',
  instead: ['failback --abort'],
  run: 'resumes it',
  ...promotions(refuse('FAILBACK_UNDER_WAY')),
  'promote --undo': refuse('FAILBACK_UNDER_WAY'),
  switchover: refuse('FAILBACK_UNDER_WAY'),
  failback: refuse('FAILBACK_UNDER_WAY'),
  'failback --abort': 'rolls it back',
  'rehearse --confirm-cleanup': refuse('PROMOTE_UNDER_WAY', undefined, []),
  'promote --confirm-primary': CONFIRMS_WRITABLE,
  release: 'frees an old primary that is not seeded yet, unless it can reach the promoted cluster',
  ...dismantling('FAILBACK_UNDER_WAY'),
};

export const STATES: Readonly<Record<StateName, State>> = {
  active: ACTIVE,
  starting: CONNECTING,
  joining: CONNECTING,
  passive: CONNECTING,
  claiming: CONNECTING,
  halted: CONNECTING,
  offline: { ...CONNECTING, reason: 'the primary is unreachable', instead: [FAIL_OVER] },
  paused: {
    ...CONNECTING,
    reason:
      'the disk of --data-dir is full (ENOSPC). Free some space and repeat the command, or use another instance',
    ...promotions(refuse('DATA_DIR', undefined, [STANDBY_ONLY])),
    ...standbyOnly('fails over without that disk'),
  },

  adopting: ADOPTING,
  'adopting: reserving': ADOPTING,
  'adopting: adopting': ADOPTING,
  'adopting: fencing': ADOPTING,
  'adopting: checking': ADOPTING,
  'adopting: saving': ADOPTING,
  'adopting: preparing': ADOPTING,
  'adopting: rolling-back': ADOPTING,

  // A rehearsal begins with these steps too.
  'promoting: running': PROMOTION_RUNNING,
  'promoting: recorded': PROMOTION_RUNNING,
  promoting: PROMOTING,
  'entering-rehearsal': PROMOTING,
  promoted: PROMOTED,

  rehearsing: REHEARSING,
  'undoing: planning': {
    ...REHEARSING,
    reason: 'an undo is just starting, so try again',
    instead: [],
    [FAIL_OVER]: refuse('PROMOTE_UNDER_WAY'),
    'promote --undo': refuse('PROMOTE_UNDER_WAY'),
    'rehearse --confirm-cleanup': refuse('PROMOTE_UNDER_WAY'),
    switchover: refuse('SWITCHOVER_UNDER_WAY'),
    failback: refuse('PROMOTE_UNDER_WAY'),
    ...dismantling('PROMOTE_UNDER_WAY'),
  },
  'undoing: adopting': UNDOING,
  'undoing: fencing': UNDOING,
  'undoing: saving': UNDOING,
  'undoing: rolling-back': UNDOING,
  'undoing: seeding': {
    ...UNDOING,
    [FAIL_OVER]: 'finishes the undo, and fails over',
    [STANDBY_ONLY]: "fails over if a member has installed the primary's snapshot",
    [STANDBY_AS_IT_IS]:
      "fails over with the primary's snapshot, or else with the standby's own writes",
  },

  'switching: planning': {
    ...SWITCHING,
    instead: [],
    'switchover --abort': ACTIVE['switchover --abort'],
  },
  'switching: adopting': SWITCHING,
  'switching: fencing': SWITCHING,
  'switching: claiming': {
    ...SWITCHING_FOR_GOOD,
    instead: ['switchover --force'],
    'switchover --force': 'finishes it if the primary is dead',
    release: 'makes the primary writable again, unless the claim is committed',
  },
  'switching: promoting': SWITCHING_FOR_GOOD,
  // A rollback may wait for a dead source, and must not prevent a failover.
  'switching: rolling-back': {
    ...SWITCHING,
    reason: 'a switchover is being rolled back',
    instead: [],
    promote: ACTIVE.promote,
    [FAIL_OVER]: 'suspends the rollback, and fails over',
    rehearse: NO_REHEARSAL,
  },

  'failing-back: planning': {
    ...FAILING_BACK,
    instead: [],
    'failback --abort': ACTIVE['failback --abort'],
  },
  'failing-back: adopting': FAILING_BACK,
  'failing-back: fencing': FAILING_BACK,
  'failing-back: saving': FAILING_BACK,
  'failing-back: rolling-back': FAILING_BACK,
  'failing-back: seeding': {
    ...FAILING_BACK,
    instead: [],
    ...standbyOnly('promotes the old primary if a member has installed the snapshot'),
    'failback --abort': refuse(
      'FAILBACK_REFUSED',
      'the old primary has been saved, and is being overwritten, so the failback has to finish',
    ),
  },
};

/** After a restart, the role says that replication has ended. */
const RECORDED = ['promoting: recorded', 'promoting', 'entering-rehearsal'] as const;

export const PROMOTION_STEPS: StepRows<ReplicaPromotionStep, StateName> = {
  'asking the source': ['promoting: running'],
  draining: ['promoting: running'],
  checking: ['promoting: running'],
  'ending replication': RECORDED,
  'raising the revision': RECORDED,
  done: ['promoted', 'rehearsing'],
  refused: ['active'],
};

const PASSIVE = 'this instance is passive; the active instance is {another one}';

const LOADING: Row = {
  reason: 'etcd-syncer is starting, so try again once it is running',
  'promote --undo': refuse('PROMOTE_CALLED_OFF'),
  switchover: refuse('SWITCHOVER_REFUSED'),
  failback: refuse('FAILBACK_REFUSED'),
  'failback --abort': refuse('FAILBACK_REFUSED'),
};

/** What can keep one instance from running a command that the state allows. */
export const CONDITIONS = {
  loading: LOADING,
  'loading a rehearsal or undo': { ...LOADING, [FAIL_OVER]: refuse('PROMOTE_CALLED_OFF') },
  stopping: {
    ...LOADING,
    reason: 'etcd-syncer is stopping, so try again once it is running',
    ...promotions(refuse('PROMOTE_CALLED_OFF')),
  },
  disconnected: { reason: CONNECTING.reason, switchover: refuse('SWITCHOVER_REFUSED') },
  'another instance is active': {
    reason: PASSIVE,
    ...promotions(refuse('PROMOTE_STANDBY')),
    'promote --undo': refuse('PROMOTE_STANDBY'),
    switchover: refuse('SWITCHOVER_REFUSED'),
  },
  'another instance is active, but cannot fail over': {
    reason: PASSIVE,
    'promote --undo': refuse('PROMOTE_STANDBY'),
  },
  'another instance began the switchover': {
    reason:
      'another instance began the switchover. Repeat the command there or, if that instance has failed, on the one that takes over',
    switchover: refuse('SWITCHOVER_REFUSED'),
    'switchover --abort': refuse('SWITCHOVER_REFUSED'),
    'switchover --force': refuse('SWITCHOVER_REFUSED'),
  },
  'a failover has suspended a rollback': {
    reason:
      'the standby has been promoted, and a switchover has left the old primary without a leader',
    instead: ['failback'],
    rehearse: NO_REHEARSAL,
    'promote --undo': refuse('SWITCHOVER_UNDER_WAY'),
    switchover: refuse('SWITCHOVER_REFUSED'),
    failback: PROMOTED.failback,
    'rehearse --confirm-cleanup': refuse('PROMOTE_UNDER_WAY'),
    release: 'makes the old primary writable again, unless it can reach the promoted cluster',
  },
} as const satisfies Record<string, Row>;
