import { type BaseFile, continuesPrevious, type TimelineFolder } from '../../store/layout.ts';
import type { TimeMark } from '../../store/time-marks.ts';
import type { HeaderFields } from '../format/header.ts';

/*
 * Decides which local timeline the archive follows, and where its next timeline begins. Pure.
 * The "head" is the archive's newest slice, and "own" is the local timeline that it came from.
 */

/** A recorder that is connected writes a mark every second. */
export const CURRENT_MS = 3_000;

export type Head = Pick<HeaderFields, 'cluster' | 'source' | 'last' | 'revision'>;

/** Returns the local timeline that the archive should move on to, if there is one. */
export function nextTimeline<Local extends TimelineFolder>(
  timelines: readonly Local[],
  own: Local | undefined,
  primary: bigint | undefined,
): Local | undefined {
  const newest = timelines.findLast(({ clusterId }) => clusterId === primary);
  if (newest === undefined || newest === own || newest.bases.length === 0) return undefined;
  if (own === undefined) return newest;
  // Just after a change of roles, the primary's newest timeline is the one from its previous turn.
  // That has the higher number if an undo has let `own` continue since.
  const isOutdated = ({ id, clusterId, endMs }: Local): boolean =>
    (id < own.id || clusterId !== own.clusterId) && endMs <= own.endMs;
  if (isOutdated(newest)) return undefined;
  // After an outage of the store, several may be waiting.
  const isWaiting = ({ id, bases }: Local): boolean =>
    id > own.id && id < newest.id && bases.some(({ index }) => index > 0);
  return timelines.find(each => isWaiting(each) && !isOutdated(each)) ?? newest;
}

/** Returns the end of `own`, if a switchover has carried its data over to `next`. It may lack that mark. */
export function switchoverMark(
  own: TimelineFolder | undefined,
  next: TimelineFolder | undefined,
): TimeMark | undefined {
  if (own === undefined || next?.id !== own.id + 1 || !continuesPrevious(next)) return undefined;
  const index = next.switchover?.fromIndex ?? 0;
  return { index, timeMs: next.bases[0]?.timeMs ?? 0, isLate: own.lastIndex < index };
}

export interface Situation {
  /** undefined if the archive is empty. */
  readonly head: Head | undefined;
  /** The new timeline must not begin earlier. */
  readonly floorMs: number;
  /** False if the head's data, or the way to it, may be wrong. */
  readonly isHeadSound: boolean;
  readonly own: TimelineFolder | undefined;
  /** The timeline to follow, which has a base. */
  readonly local: TimelineFolder;
  readonly source: Head['source'];
  readonly lastMark: TimeMark | undefined;
  /** The clusters of which the primary is a proven successor. */
  readonly predecessors: readonly bigint[];
  readonly hasConsent: boolean;
  readonly nowMs: number;
}

export interface Beginning {
  readonly kind: 'begin';
  readonly index: number;
  readonly timeMs: number;
  /** The local base at `index`. Without one, the data there must be replayed. */
  readonly base?: BaseFile;
  readonly continues: boolean;
  /** Data with a lower revision shows that the primary has been restored. */
  readonly minRevision: number;
}

export type Plan = Beginning | { readonly kind: 'wait' | 'other-cluster' | 'gone-back' };

export function planTimeline(situation: Situation): Plan {
  const { head, floorMs, isHeadSound, own, local, source, lastMark, hasConsent, nowMs } = situation;
  const isSameCluster = head?.cluster === local.clusterId;
  if (head && !isSameCluster && !hasConsent && !situation.predecessors.includes(head.cluster))
    return { kind: 'other-cluster' };

  // Within one history, the new timeline must not begin before the head. A watch's indexes are its log's own.
  const isSameHistory = isSameCluster && (local === own || !hasConsent);
  const sharesIndexes =
    isSameHistory && (local === own || (source === 'raft' && head.source === 'raft'));
  const minIndex = sharesIndexes ? head.last : 0;
  const minRevision = isSameHistory ? head.revision : 0;
  const begin = (index: number, timeMs: number): Beginning => ({
    kind: 'begin',
    index,
    timeMs: Math.max(timeMs, floorMs),
    continues: false,
    minRevision,
  });
  const isOnTime = lastMark?.isLate === false;
  const isCurrent = isOnTime && Math.abs(nowMs - lastMark.timeMs) <= CURRENT_MS;
  if (local.lastIndex < minIndex) return { kind: isCurrent ? 'gone-back' : 'wait' };
  // A restored primary reaches the head's index too, but from a base that is later than the head.
  const leadsToHead = ({ index, timeMs }: BaseFile): boolean =>
    index === minIndex || (index < minIndex && timeMs <= floorMs);
  if (sharesIndexes && isHeadSound && local.bases.some(leadsToHead))
    return { ...begin(minIndex, floorMs), continues: true };

  const base = (head && isHeadSound ? local.bases : local.bases.slice(-1)).find(
    ({ index, revision, timeMs }) =>
      index >= Math.max(1, minIndex) &&
      revision >= minRevision &&
      (timeMs >= floorMs || (own !== undefined && own.id < local.id)),
  );
  if (base !== undefined) {
    const isInherited = base === local.bases[0] && switchoverMark(own, local)?.index === head?.last;
    const continues = head !== undefined && isHeadSound && isInherited;
    return { ...begin(base.index, base.timeMs), base, continues };
  }
  // The data of an earlier moment must not be passed off as that of `floorMs`.
  const isRecent = isCurrent || (isOnTime && lastMark.timeMs >= floorMs);
  return isRecent ? begin(local.lastIndex, lastMark.timeMs) : { kind: 'wait' };
}
