import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { encodeMemberAttrSet } from '../../etcd/wire/member-attributes.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import {
  fetchStandbyMembers,
  isSeeded,
  PROMOTING_SUFFIX,
  type StandbyCluster,
  virtualName,
} from './standby-cluster.ts';

/*
 * An instance that was not following has no record of a promotion. It must not continue to
 * replicate, or reseed the members. So a promotion first renames the leading virtual member, and
 * waits until that is committed. Every member that has a later entry lists the new name.
 *
 * The name ends in `-NUMBER-promoting`, which all releases recognize. An instance writes 0. `promote
 * --standby-only` has no disk, and stores its progress there: a digit for the step, followed by the
 * common revision (format 1).
 */

const STEPS = ['skipping', 'resetting', 'releasing'] as const;
const PROGRESS = /-([1-3])(\d{1,15})-promoting$/;

/** How far `promote --standby-only` has got. */
export interface StandbyOnlyMark {
  readonly step: (typeof STEPS)[number];
  /** The last revision that the standby received from the source; 0 if unknown. */
  readonly commonRevision: number;
}

export function encodeStandbyOnlyMark(
  { id }: Member,
  source: bigint,
  { step, commonRevision }: StandbyOnlyMark,
): Uint8Array {
  const name = `${virtualName(source, STEPS.indexOf(step) + 1)}${commonRevision}${PROMOTING_SUFFIX}`;
  return encodeMemberAttrSet({ requestId: requestId(id), memberId: id, name, clientUrls: [] });
}

/** Returns the most advanced mark among the members, which may come from several lists. */
export function standbyOnlyMarkIn(members: readonly Member[]): StandbyOnlyMark | undefined {
  const marks = members.filter(isVirtual).flatMap(({ name }) => {
    const [, digit, revision] = PROGRESS.exec(name) ?? [];
    const step = STEPS[Number(digit) - 1];
    return step === undefined ? [] : [{ step, commonRevision: Number(revision) }];
  });
  return marks.sort((a, b) => STEPS.indexOf(b.step) - STEPS.indexOf(a.step))[0];
}

export function encodePromotionMark(
  { virtual: [{ id }] }: StandbyCluster,
  source: bigint,
): Uint8Array {
  const name = `${virtualName(source, 0)}${PROMOTING_SUFFIX}`;
  return encodeMemberAttrSet({ requestId: requestId(id), memberId: id, name, clientUrls: [] });
}

/** A name that can be told from an instance's earlier marks. The leading 0 is not one of the steps. */
export function numberedMark(source: bigint, number: number | bigint): string {
  return `${virtualName(source, 0)}${number}${PROMOTING_SUFFIX}`;
}

/** Marks a virtual member that does not lead. Names must differ for a new member's --initial-cluster. */
export function encodeFollowerMark({ id }: Member, source: bigint): Uint8Array {
  const name = numberedMark(source, id);
  return encodeMemberAttrSet({ requestId: requestId(id), memberId: id, name, clientUrls: [] });
}

export function hasPromotionMark(members: readonly Member[]): boolean {
  return members.some(({ name }) => name.endsWith(PROMOTING_SUFFIX));
}

/** True if the mark is listed, or so many virtual members are missing that a real one can lead. */
export function isBeingPromoted(cluster: StandbyCluster): boolean {
  const { real, virtual } = cluster;
  return hasPromotionMark(virtual) || (isSeeded(cluster) && virtual.length <= real.length);
}

export function promotedElsewhere(): SyncerError {
  const text =
    'the standby is being promoted, and this instance has no record of it. If the promotion was interrupted, start the instance that began it, or run `etcd-syncer promote --accept-loss --standby-only`';
  const next = {
    action: 'run',
    args: ['promote', '--accept-loss', '--standby-only'],
    only_if: 'the process that began the promotion is lost',
  } as const;
  return new SyncerError('STANDBY_LED', text, {}, { next });
}

/**
 * Resolves once a majority of the members lists a virtual majority, without the mark. Otherwise
 * throws STANDBY_LED or STANDBY_UNREACHABLE.
 */
export function requireNoPromotion(
  http: PeerHttp,
  { real, virtual }: StandbyCluster,
): Promise<void> {
  let unmarked = 0;
  let failed = 0;
  return new Promise((resolve, reject) => {
    const onMembers = ({ members }: { readonly members: readonly Member[] }): void => {
      // Their number is no sign, because a member may lag behind a membership change.
      const voters = members.filter(({ isLearner }) => !isLearner);
      const listed = voters.filter(
        each => isVirtual(each) || virtual.some(({ id }) => id === each.id),
      );
      if (2 * listed.length <= voters.length || hasPromotionMark(members))
        reject(promotedElsewhere());
      else if (++unmarked > real.length / 2) resolve();
    };
    const onError = (error: unknown): void => {
      const text = `could not read the member list from a majority of the standby: ${errorText(error)}`;
      if (++failed >= real.length / 2) reject(new SyncerError('STANDBY_UNREACHABLE', text));
    };
    for (const member of real)
      http
        .urlOf(member)
        .then(url => fetchStandbyMembers(http, url))
        .then(onMembers, onError);
  });
}

/** Like `requireNoPromotion`, but returns false if a promotion is listed or cannot be ruled out. */
export function isUnmarked(http: PeerHttp, cluster: StandbyCluster): Promise<boolean> {
  return requireNoPromotion(http, cluster).then(
    () => true,
    () => false,
  );
}
