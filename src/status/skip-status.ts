import type { Configuration } from '../base/model/configuration.ts';
import { formatCount, formatSeconds } from '../base/util/units.ts';
import { modeFactsIn } from '../config/mode-facts.ts';
import type { PromotionOptions } from '../promotion/options.ts';
import type { SkipEffect } from '../promotion/skip-plan.ts';

/** A skip that takes no longer than this is not worth a sentence. */
const BRIEF_SECONDS = 5;
/** The time rests on assumed speeds, so a skip of more revisions is mentioned anyway. */
const FEW_REVISIONS = 100_000;
/** A longer delay for clients is no alternative to restarting them. */
const MAX_OFFERED_SECONDS = 3_600;

/** How a failover would pass the revisions that a lost source may have issued. */
export interface SkipStatus {
  /** The real outage, or an assumed one while the source is up. */
  readonly outage_seconds: number;
  /** How many revisions the source may issue in that time. */
  readonly revisions: number;
  /** How far a mirror's revision is below the source's already, if it is. */
  readonly gap?: number;
  /** `none` if the standby is above them already. */
  readonly method: 'none' | 'writes' | 'snapshot';
  /** An estimate; absent if unknown. For a mirror, it is the time that a sufficient skip needs. */
  readonly seconds?: number | undefined;
  /** False if the stored options allow only a part. */
  readonly sufficient: boolean;
  /** Present if watches are open at a replica, so that even a short outage takes a snapshot. */
  readonly cancels_watches?: true;
}

export function effectOfSkip(
  { sufficient, method }: SkipStatus,
  keepsHistory = false,
): SkipEffect | undefined {
  if (!sufficient) return 'falls-short';
  return method === 'snapshot' && keepsHistory ? 'cancels-idle-watches' : undefined;
}

/** Returns undefined for a skip that is quick and affects no client. */
export function describeSkip(
  skip: SkipStatus,
  configuration: Configuration,
  options: PromotionOptions = {},
): string | undefined {
  const { outage_seconds, revisions, gap = 0, method, seconds } = skip;
  const effect = effectOfSkip(skip, options.skip_compaction);
  const isSmall = method === 'none' || revisions <= FEW_REVISIONS;
  const isBrief = isSmall && seconds !== undefined && seconds <= BRIEF_SECONDS;
  if (effect === undefined && isBrief) return undefined;
  const after = `After an outage of ${formatSeconds(outage_seconds)}, it would`;
  if (effect === 'falls-short') {
    // A standby with the primary's revisions has no gap that the operator could close in advance.
    const remedy = modeFactsIn(configuration).sharesRevisions
      ? options.keep_watches && 'remove --keep-watches'
      : remedyForMirror(skip, configuration, options);
    const problem =
      gap > revisions
        ? `The standby's revision is ${formatCount(gap)} below the primary's, which is too far to skip, so gateways would hold all clients, and those that cache revisions`
        : `${after} not skip all ${formatCount(revisions)} revisions that the primary may issue meanwhile, so a gateway that has seen those would hold its clients, and they`;
    return `${problem} would need a restart.${remedy ? ` To avoid that, ${remedy}.` : ''}`;
  }
  const how = method === 'snapshot' ? ' by sending the standby a snapshot' : '';
  const time = seconds === undefined ? '' : `, which takes about ${formatSeconds(seconds)}`;
  if (skip.cancels_watches)
    return `However short the outage, it would cancel the open watches${how}${time}.`;
  const watches = effect ? ' That can cancel idle watches at the standby.' : '';
  return `${after} skip ${formatCount(gap + revisions)} revisions${how}${time}.${watches}`;
}

function remedyForMirror(
  { seconds = 0, gap = 0, revisions }: SkipStatus,
  configuration: Configuration,
  options: PromotionOptions,
): string {
  // A primary that is not fenced issues further revisions during the skip.
  const fence = `fence the primary and promote with --bump-limit=${2 * seconds}, which delays clients by about ${formatSeconds(seconds)} (a dry run measures it)`;
  const lift = 'run `etcd-syncer lift` in advance';
  // With --skip-compaction, a lift closes only the present gap.
  const uncompacted =
    configuration === 'raft' ? 'use --mode=replica in advance' : gap > revisions && lift;
  const inAdvance = options.skip_compaction ? uncompacted : lift;
  return [inAdvance, seconds <= MAX_OFFERED_SECONDS && fence].filter(Boolean).join(', or ');
}
