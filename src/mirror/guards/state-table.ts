import {
  admitIn,
  IN_REHEARSAL,
  promotions,
  refuse,
  type Row,
  standbyOnly,
  type StepRows,
  WHILE_PROMOTING,
} from '../../base/errors/state-table.ts';
import {
  type CommandForm,
  FAIL_OVER,
  STANDBY_AS_IT_IS,
  STANDBY_ONLY,
} from '../../base/model/commands.ts';
import type { PromotionStep } from '../../base/model/promotion-step.ts';
import { type StageName, stageNameOf } from '../../checkpoint/stage.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';

/*
 * Every state of mirror mode against every command. The pair's state is the stage of its checkpoint.
 * A command that goes through the service also depends on that instance's role.
 */

type ReplicaOnly =
  | 'switchover'
  | 'switchover --abort'
  | 'switchover --force'
  | 'adopt'
  | 'release'
  | 'leave --release-standby';
type State = Row<Exclude<CommandForm, ReplicaOnly>>;
type RoleRow = Row<'promote' | typeof FAIL_OVER | 'rehearse' | 'check --repair'>;

/** The destination's data belongs to its clients. */
const NO_OVERWRITE = {
  'bootstrap --from-source': refuse('DEST_PROMOTED'),
  resync: refuse('DEST_PROMOTED'),
  lift: refuse('DEST_PROMOTED'),
  'check --repair': refuse('REPAIR_NOT_NOW'),
} as const;

const WRITING: RoleRow = {
  reason: 'the standby is replicating',
  promote: 'promotes the standby once it has every write',
  [FAIL_OVER]: 'fails over, also if the primary is down',
  rehearse: 'begins a rehearsal',
  'check --repair': 'rewrites what differs',
};

const REPLICATING: State = {
  ...WRITING,
  run: 'continues to replicate',
  'promote --undo': 'reports that the standby is not promoted',
  'rehearse --confirm-cleanup': 'accepts what a test has left at the standby',
  'promote --confirm-primary': 'records the source as the primary, but refuses the standby',
  undo: 'takes writes back at the primary',
  ...standbyOnly('fails over once every instance has stopped'),
  failback: refuse(
    'FAILBACK_REFUSED',
    '{the standby} has not been promoted, and still follows {the primary}',
  ),
  'failback --abort': refuse(
    'FAILBACK_REFUSED',
    "no overwrite is pending at {either cluster}. A failback that is still saving the old primary does not show there, and continues: to stop it, run this on its host, with the service's options, or interrupt its command if no service runs there",
    [],
  ),
  'bootstrap --from-source': 'writes a snapshot to the standby',
  resync: 'requests a comparison of all data, if the primary has diverged',
  lift: "prints the commands that raise the standby's revision",
  'auth settle': 'marks a held change as resolved',
  leave: 'removes the learner',
  reset: 'empties the data directory',
};

const incomplete = (reason: string): State => ({
  ...REPLICATING,
  reason,
  run: 'completes the copy',
  ...promotions('proceeds only if the copy can be completed'),
  [STANDBY_ONLY]: refuse(
    'PROMOTE_INCONSISTENT',
    `${reason}. Restore a backup of the primary instead, or add --accept-incomplete`,
    [STANDBY_AS_IT_IS],
  ),
  [STANDBY_AS_IT_IS]: 'promotes the data that it has',
  'check --repair': refuse('REPAIR_NOT_NOW'),
});

const PROMOTED: State = {
  ...REPLICATING,
  reason: 'the standby was promoted',
  instead: ['failback'],
  run: 'waits for a failback, with --after-promote',
  ...promotions('reports that the standby has been promoted'),
  'promote --undo': 'takes the promotion back, with --cluster-id',
  'promote --confirm-primary':
    'records the promoted cluster as the primary, or with --accept-loss the old primary',
  undo: 'takes writes back at the promoted cluster',
  ...standbyOnly('reports that the standby has been promoted'),
  failback: 'makes the old primary its standby',
  ...NO_OVERWRITE,
};

const REHEARSING: State = {
  ...REPLICATING,
  ...IN_REHEARSAL,
  run: 'resumes it, or learns that it has ended',
  failback: refuse('FAILBACK_REFUSED', 'the standby is in a rehearsal', ['promote --undo']),
  ...NO_OVERWRITE,
  'auth settle':
    'marks a held change as resolved, although the undo may discard a fix made during the rehearsal',
  leave: "removes the learner, so a failover will lack the primary's later writes",
  reset: "needs --force, and deletes this instance's copy of the primary's writes",
};

const FAILING_BACK = {
  'promote --confirm-primary':
    'records the promoted cluster as the primary, but refuses the old primary',
  undo: PROMOTED.undo,
} as const;

export const STATES: Readonly<Record<StageName, State>> = {
  replicating: REPLICATING,
  unclaimed: {
    ...incomplete('the standby has no readable checkpoint of this primary'),
    'rehearse --confirm-cleanup': refuse('DEST_CHECKPOINT_LOST'),
    'promote --confirm-primary': 'records the cluster that it names as the primary',
  },
  seeding: incomplete('the standby has only part of a snapshot or a large entry, or no data'),
  resyncing: {
    ...incomplete('a resync may have rewritten part of the standby'),
    [STANDBY_ONLY]: refuse(
      'PROMOTE_INCONSISTENT',
      'a resync was requested, and may have rewritten part of the standby. If the service has not run since, the data is unchanged. To promote it as it is, add --accept-incomplete',
      [STANDBY_AS_IT_IS],
    ),
    resync: 'reports that it has been requested already',
  },
  superseded: {
    ...REPLICATING,
    reason: 'a resync has replaced this primary, so pass --cluster-id={SUCCESSOR}',
    run: 'starts again with the new primary',
    ...standbyOnly(refuse('HISTORY_SUPERSEDED')),
  },

  'promoted: opening': {
    ...PROMOTED,
    reason: 'the promotion of {the standby} was interrupted, or is still running',
    instead: [FAIL_OVER],
    promote: 'finishes it',
    [FAIL_OVER]: 'finishes it',
    'promote --confirm-primary': REPLICATING['promote --confirm-primary'],
    ...standbyOnly('finishes it once every instance has stopped'),
    failback: refuse('FAILBACK_REFUSED'),
  },
  promoted: PROMOTED,

  // An undo changes the stage only with its last step, so until then it is simply repeated.
  'rehearsing: opening': REHEARSING,
  rehearsing: REHEARSING,
  undoing: {
    ...incomplete("an undo has replaced only part of the standby's own writes"),
    resync:
      'refuses after a rehearsal until the service has finished the undo, or needs --force if the data directory is lost',
  },

  // These are the stages of the reverse direction's checkpoint, at the old source.
  'failing-back: saved': {
    ...incomplete(
      'a failback has not begun to overwrite this cluster, which still has all its own data',
    ),
    ...FAILING_BACK,
    [STANDBY_ONLY]: refuse('FAILBACK_UNDER_WAY', undefined, ['failback --abort']),
    'failback --abort': 'keeps that data, so that clients can move here',
  },
  'failing-back: seeding': {
    ...incomplete('a failback has overwritten only part of the old primary'),
    ...FAILING_BACK,
    'failback --abort': refuse(
      'FAILBACK_REFUSED',
      'it is too late to abort: {the old primary} is being overwritten. Its data is in the folder failback-TIME of the data directory',
    ),
  },
};

const OPENING = ['promoted: opening', 'rehearsing: opening'] as const;

export const PROMOTION_STEPS: StepRows<PromotionStep, StageName> = {
  'asking the source': ['replicating'],
  draining: ['replicating'],
  checking: ['replicating'],
  measuring: ['replicating'],
  'ending replication': ['replicating', ...OPENING],
  'raising the revision': OPENING,
  'writing keys once more': OPENING,
  'raising the raft index': OPENING,
  'giving leases their own lifetimes': OPENING,
  'ending our keepalives': OPENING,
  'settling leases': ['promoted'],
  done: ['promoted', 'rehearsing'],
  refused: ['replicating'],
};

const NOT_WRITING: RoleRow = {
  reason: 'this instance is not writing to the standby',
  promote: refuse('PROMOTE_SOURCE_SILENT', 'not connected to the primary yet', [FAIL_OVER]),
  [FAIL_OVER]: 'fails over if the primary is down for good',
  rehearse: refuse('PROMOTE_INCONSISTENT', 'a rehearsal needs running replication'),
  'check --repair': refuse('REPAIR_NOT_NOW'),
};

/** ../control/admission.ts looks up each name of its `Role` here, and so does not compile if one is missing. */
export const ROLES = {
  replicating: WRITING,
  rehearsing: REHEARSING,
  discarding: REHEARSING,
  undone: NOT_WRITING,
  starting: NOT_WRITING,
  connecting: NOT_WRITING,
  rejoining: NOT_WRITING,
  promoting: NOT_WRITING,
  promoted: NOT_WRITING,
  paused: NOT_WRITING,
  resetting: NOT_WRITING,
  stopped: NOT_WRITING,
  'waiting for the destination': {
    ...NOT_WRITING,
    promote: refuse(
      'DEST_UNREACHABLE',
      'the standby has not accepted a write from this process yet',
    ),
  },
  passive: {
    ...NOT_WRITING,
    reason: 'this instance is passive; {another one is active}',
    ...promotions(refuse('PROMOTE_STANDBY')),
  },
  // No instance is active, so any of them may fail over.
  halted: {
    ...NOT_WRITING,
    reason: 'this instance is passive; {the election is halted}',
    promote: refuse('PROMOTE_STANDBY', undefined, [FAIL_OVER]),
    [FAIL_OVER]: 'promotes the standby as it is',
  },
} as const satisfies Record<string, RoleRow>;

/** What the service's status adds to the stage. */
export const CONDITIONS = {
  'running a promotion': WHILE_PROMOTING,
} as const satisfies Record<string, Row>;

/** Throws if the checkpoint's stage refuses the command. */
export function admitAt(checkpoint: Checkpoint | undefined, form: CommandForm): void {
  admitIn(STATES[stageNameOf(checkpoint)], form);
}
