import { representativeReleases, sourceProfile } from '../../apply/semantics.ts';
import type { SourceProfile } from '../../apply/types.ts';
import type { MembershipState } from '../../base/model/changes.ts';
import { compareVersions } from '../../base/model/versions.ts';
import type { SourceFacts } from '../store/source-facts.ts';

/** A profile, and the last entry for which it holds if the membership stays the same. */
export interface EraProfile extends SourceProfile {
  readonly membership: MembershipState;
  readonly lastIndex: number;
}

/**
 * Lists the ways in which the members may have applied entry `index`, the most likely first. An
 * upgrade is noticed after it has begun, so the next era's versions are possible too. Before the
 * first era, so is every patch release of the cluster's version.
 */
export function profileAt(
  { eras, min_lease_ttl: minLeaseTtl }: SourceFacts,
  index: number,
  membership: MembershipState,
): EraProfile {
  const { clusterVersion, members } = membership;
  const era = eras.findLast(({ after }) => after < index);
  const next = eras.find(({ after }) => after >= index);
  const [seen = [], later = []] = [era?.versions, next?.versions];
  const minor = clusterVersion.replace(/\d+$/, '');
  const fits = (versions: readonly string[]): boolean =>
    versions.some(version => version.startsWith(minor));
  const isOutdated = seen.every(version => compareVersions(version, clusterVersion) < 0);
  const anyPatch = representativeReleases([clusterVersion]);
  const guesses = fits(later) ? [later, anyPatch] : [anyPatch, later];
  const candidates = (isOutdated ? guesses : [seen, later]).filter(({ length }) => length > 0);
  const voters = [...members.values()].filter(({ isLearner }) => !isLearner).length;
  const readings = (candidates.length > 0 ? candidates : [[]]).flatMap(
    versions => sourceProfile(versions, voters, minLeaseTtl).readings,
  );
  return { readings, minLeaseTtl, membership, lastIndex: next?.after ?? Number.POSITIVE_INFINITY };
}
