import { Option } from 'commander';
import { formatCountOf } from '../../base/util/units.ts';
import type { PromotionRequest, PromotionStatus } from '../../promotion/types.ts';
import type { UndoPlan } from '../../promotion/undo.ts';

/*
 * An undo lowers a replica's revision, and etcd tells no watcher. After --skip-compaction the watches
 * stay open, so one that has seen the higher revision keeps the test's values, without an error. A
 * routine passes --yes before it knows of any watcher, so that does not confirm this.
 */

const FLAG = '--accept-frozen-watchers';
const REMEDY = `stop them first, or add ${FLAG} and restart them after the undo`;

export interface WatcherFlags {
  readonly acceptFrozenWatchers?: boolean;
}

export function watcherOption(): Option {
  return new Option(
    FLAG,
    "start a replica's rehearsal, or undo it, although the standby has watchers that would silently miss changes afterwards",
  );
}

/** Returns the dry run of a rehearsal, with a blocker if the undo would freeze the present watchers. */
export function blockRehearsal(
  plan: PromotionStatus,
  { skipCompaction }: PromotionRequest,
  flags: WatcherFlags,
): PromotionStatus {
  const hasWatchers = plan.warnings.some(({ kind }) => kind === 'standby-watchers');
  if (!(hasWatchers && skipCompaction) || flags.acceptFrozenWatchers) return plan;
  const text = `the standby's watchers would silently miss changes after the rehearsal, if they receive one during it: ${REMEDY}`;
  return { ...plan, ready: false, hindrances: [...plan.hindrances, { text }] };
}

/** Adds the same blocker to the plan of an undo, since watchers may have arrived meanwhile. */
export function blockUndo(plan: UndoPlan, flags: WatcherFlags): UndoPlan {
  const { open_watchers: count = 0 } = plan;
  if (count === 0 || flags.acceptFrozenWatchers) return plan;
  const text = `the standby has ${formatCountOf(count, 'watcher')}, which may silently miss changes when its revision falls: ${REMEDY}`;
  return { ...plan, blockers: [...plan.blockers, text] };
}
