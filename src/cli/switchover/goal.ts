import { InvalidArgumentError } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { SIDES, type Side } from '../../base/model/side.ts';
import { situationOf } from '../../server/status/situation.ts';
import { configuredName, type Status } from '../../server/status/status.ts';
import { activeSwitchover } from '../../server/status/text/switchover-text.ts';
import type { SwitchoverEnd } from './report.ts';

/* Decides what a repeated `switchover` has left to do. Pure. */

type Facts = Pick<Status, 'switchover' | 'direction' | 'overview'>;

/** Returns a cluster's name in the configuration, or its ID as the status has it. */
export function parseGoal(text: string): string {
  if (SIDES.includes(text as Side)) return text;
  if (/^(0x)?[\da-f]{1,16}$/i.test(text)) return BigInt(text.replace(/^(0x)?/i, '0x')).toString(16);
  throw new InvalidArgumentError('must be source, destination, or a cluster ID in hex.');
}

/**
 * - reached: the cluster is the primary.
 * - approaching: the switchover that is in progress makes it the primary.
 * - away: it is the standby, or the old primary after a promotion.
 *
 * Throws while the roles are unknown, or changing in the other direction.
 */
export function assessGoal(goal: string, status: Facts): 'reached' | 'approaching' | 'away' {
  const active = activeSwitchover(status.switchover);
  if (active !== undefined) {
    if (goal === active.to_configured_as) return 'approaching';
    if (!SIDES.includes(goal as Side) && sideWithId(goal, [active.from, active.to]) !== 'source')
      return 'approaching';
    const text = `another switchover is in progress, to cluster ${active.to}: wait until it has ended, or run \`etcd-syncer switchover --abort\``;
    throw new SyncerError('SWITCHOVER_UNDER_WAY', text);
  }
  const { overview, switchover } = status;
  if (overview?.primary.cluster === undefined || switchover?.pending) {
    const text =
      'the primary is changing, or is not known yet: repeat this command once `etcd-syncer status` names it';
    throw new SyncerError('SWITCHOVER_REFUSED', text);
  }
  const side =
    SIDES.find(each => configuredName(each, status) === goal) ??
    sideWithId(goal, [overview.source.cluster_id, overview.destination.cluster_id]);
  return side === overview.primary.cluster ? 'reached' : 'away';
}

/** Returns how the last switchover ended, unless that is unknown, or no longer describes the roles. */
export function findLastEnd(status: Status): SwitchoverEnd | undefined {
  const { switchover, primary_record: record, overview } = status;
  const situation = situationOf(status);
  if (switchover === undefined || ['changing', 'promoted', 'superseded'].includes(situation))
    return undefined;
  const { attempt, rolled_back, count } = switchover;
  const [primary, standby] = [overview?.source.cluster_id, overview?.destination.cluster_id];
  if (attempt?.step === 'completed' && !rolled_back && attempt.to === (primary ?? attempt.to))
    return { outcome: 'completed', from: attempt.from, to: attempt.to };
  if (attempt?.step === 'rolled-back' && rolled_back)
    return { outcome: 'rolled-back', from: attempt.from, to: attempt.to };
  // A restart forgets the attempt.
  if (primary === undefined || standby === undefined) return undefined;
  if (rolled_back) return { outcome: 'rolled-back', from: primary, to: standby };
  // The count includes failbacks.
  const isSwitched = count > 0 && record?.cause === 'switchover' && record.cluster_id === primary;
  return isSwitched ? { outcome: 'completed', from: standby, to: primary } : undefined;
}

/** @param ids in the direction of replication */
function sideWithId(id: string, ids: readonly [string | undefined, string | undefined]): Side {
  const [side, another] = SIDES.filter((_, index) => ids[index] === id);
  if (side !== undefined && another === undefined) return side;
  const reason = another ? 'both clusters have' : 'neither cluster is known to have';
  const text = `${reason} the ID ${id}: use --to=source or --to=destination, as in the configuration`;
  throw new SyncerError('CONFIG_INVALID', text);
}
