import type { MinorVersion } from '../base/model/versions.ts';

/*
 * To have a name in the source's member list, etcd-syncer's learner must "publish" it, as every
 * member does, by proposing an entry with its attributes. That entry has two encodings ("forms"),
 * and the wrong one crashes the source's members. This file chooses a safe one.
 */

/**
 * How a member's attributes are encoded in the log: as a bare v2 request, or as
 * ClusterMemberAttrSet (field 1301 of InternalRaftRequest).
 */
export type PublishForm = 'v2' | 'attributes';

/** The reason why no attributes entry can be proposed safely. */
interface PublishRefusal {
  readonly refused: string;
}

/**
 * The forms that each minor version can apply. Any other form makes a member panic, and panic again
 * at every restart, since the entry stays in the log. 3.4 has no applier for field 1301, and 3.7 no
 * longer decodes v2 requests.
 */
const SAFE_FORMS: Readonly<Record<string, readonly PublishForm[]>> = {
  '3.4': ['v2'],
  '3.5': ['v2', 'attributes'],
  '3.6': ['v2', 'attributes'],
  '3.7': ['attributes'],
} satisfies Record<MinorVersion, readonly PublishForm[]>;

/**
 * v2 is the last resort: a cluster that is later upgraded to 3.7 crashes on a v2 request that is
 * still in the log after its last snapshot. Proposing one while a member runs 3.4 adds no risk,
 * because that upgrade passes through 3.5, whose members write v2 requests at every start.
 */
const PREFERRED: readonly PublishForm[] = ['attributes', 'v2'];

const SERVER_VERSION = /^(\d+)\.(\d+)\.\d+$/;
const CLUSTER_VERSION = /^(\d+)\.(\d+)\.0$/;

/**
 * Chooses a form of attributes entry that every member can apply, or returns the reason why none is
 * known to be safe.
 *
 * @param versions the etcdserver version of every other member, including learners; undefined if
 *   unknown
 * @param clusterVersion the agreed cluster version, N.N.0; '' if none has been agreed
 */
export function publishForm(
  versions: readonly (string | undefined)[],
  clusterVersion: string,
): PublishForm | PublishRefusal {
  if (versions.length === 0) return { refused: 'no members are known' };
  const minors: number[] = [];
  for (const version of versions) {
    if (version === undefined) return { refused: "a member's version is unknown" };
    const minor = minorOf(version, SERVER_VERSION);
    if (minor === undefined)
      return { refused: `a member runs ${version}, which etcd-syncer does not recognize` };
    minors.push(minor);
  }
  const oldest = Math.min(...minors);
  const clusterMinor = minorOf(clusterVersion, CLUSTER_VERSION);
  // The cluster version matches the oldest member, except during an upgrade or downgrade.
  if (clusterMinor !== oldest) {
    const text = clusterVersion === '' ? 'not decided yet' : clusterVersion;
    return { refused: `the cluster version is ${text}, but the oldest member runs 3.${oldest}` };
  }
  if (Math.max(...minors) - oldest > 1) {
    return { refused: 'the members are more than one minor version apart' };
  }
  const form = PREFERRED.find(candidate =>
    minors.every(minor => SAFE_FORMS[`3.${minor}`]?.includes(candidate)),
  );
  return form ?? { refused: 'no entry format is safe for all members' };
}

/** Returns the minor version number, or undefined if it is not a known one. */
function minorOf(version: string, pattern: RegExp): number | undefined {
  const [, major, minor] = pattern.exec(version) ?? [];
  return `${major}.${minor}` in SAFE_FORMS ? Number(minor) : undefined;
}
