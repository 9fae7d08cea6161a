import { formatCount, formatSeconds } from '../../../base/util/units.ts';

/** A skip that takes no longer than this is not worth a sentence. */
const BRIEF_SECONDS = 5;

/** How a failover would pass the revisions that a lost source may have issued. */
export interface SkipStatus {
  /** The real outage, or an assumed one while the source is up. */
  readonly outage_seconds: number;
  /** How many revisions the source may issue in that time. */
  readonly revisions: number;
  /** `none` if the standby is above them already. */
  readonly method: 'none' | 'writes' | 'snapshot';
  /** An estimate; absent if unknown. For a mirror, it is the time that a sufficient skip needs. */
  readonly seconds?: number | undefined;
  /** False if the stored options allow only a part. */
  readonly sufficient: boolean;
}

/** @param remedy what makes the skip sufficient */
export function describeSkip(skip: SkipStatus, remedy?: string): string | undefined {
  const { outage_seconds, revisions, method, seconds, sufficient } = skip;
  if (sufficient && seconds !== undefined && seconds <= BRIEF_SECONDS) return undefined;
  const after = `After an outage of ${formatSeconds(outage_seconds)}, it would`;
  const count = `${formatCount(revisions)} revisions`;
  if (!sufficient)
    return `${after} not skip all ${count} that the primary may issue meanwhile, so clients that have seen those would need a restart.${remedy ? ` To avoid that, ${remedy}.` : ''}`;
  const how = method === 'snapshot' ? ' by sending the standby a snapshot' : '';
  const time = seconds === undefined ? '' : `, which takes about ${formatSeconds(seconds)}`;
  return `${after} skip ${count}${how}${time}.`;
}
