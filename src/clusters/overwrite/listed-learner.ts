import type { Member } from '../../base/model/changes.ts';
import { compareVersions } from '../../base/model/versions.ts';
import type { KnownVersions } from '../../storage/data-dir/known-versions.ts';
import type { Continuity } from './history.ts';

/*
 * What it proves that the source still lists a learner. Pure.
 *
 * In older releases, --force-new-cluster overlooks a learner that is in the member's last raft
 * snapshot (etcd-io/etcd#20893). In every release, it removes all voters but one.
 */

export type Listed = Extract<Continuity, { kind: 'unbroken-membership' | 'listed-learner' }>;

interface ListedLearner {
  readonly learnerId: bigint;
  /** The source's releases; undefined if none is recorded. */
  readonly versions: KnownVersions | undefined;
  /** The source's voters when it last supplied the standby; empty if they are unknown. */
  readonly formerVoters: readonly bigint[];
  readonly members: Iterable<Member>;
}

/** For a learner that is still a member, or was until etcd-syncer itself replaced it. */
export function continuityOfListed({
  learnerId,
  versions,
  formerVoters,
  members,
}: ListedLearner): Listed {
  const remaining = votersAmong(members).filter(id => formerVoters.includes(id));
  if (remaining.length > 1 || !mayKeepLearner(versions)) return { kind: 'unbroken-membership' };
  return { kind: 'listed-learner', learnerId, hasLostVoters: formerVoters.length > 1 };
}

export function votersAmong(members: Iterable<Member>): bigint[] {
  return [...members].filter(({ isLearner }) => !isLearner).map(({ id }) => id);
}

/** The source may have been forced before an upgrade, so the releases before the present ones count too. */
function mayKeepLearner({ now, eras }: KnownVersions = { now: [], eras: [] }): boolean {
  const releases = [...now, ...eras.flatMap(({ versions }) => versions)];
  return now.length === 0 || !releases.every(removesLearner);
}

function removesLearner(release: string): boolean {
  if (!/^\d+\.\d+\.\d+$/.test(release)) return false;
  return compareVersions(release, release.startsWith('3.5.') ? '3.5.25' : '3.6.6') >= 0;
}
