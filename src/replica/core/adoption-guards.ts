import { formatCountOf } from '../../base/util/units.ts';
import type { AdoptRequest } from '../../modes/commands.ts';

/*
 * Decides whether a cluster may become the standby, which replaces its data. A mistake in the options
 * can name any cluster, so each rule assumes that it is looking at production.
 */

/** The revision of a cluster that has never had a key. */
export const EMPTY_REVISION = 1;

/** What a cluster would lose. */
export interface Contents {
  readonly revision: number;
  readonly leases: number;
  /** Other than root and --dest-user. */
  readonly users: number;
  readonly hasV2Keys: boolean;
}

/** Where the destination's data came from. */
export type Origin =
  /** Mirror mode has copied it from this source, and nothing else has added a key. */
  | 'mirror'
  /** Replica mode has, and the cluster is still a standby. */
  | 'standby'
  | 'mirror-with-other-keys'
  | 'standby-of-other'
  /** It was a standby in either mode, and has been promoted or released. */
  | 'promoted'
  | 'unknown';

export interface Destination {
  readonly clusterId: bigint;
  readonly contents: Contents;
  readonly origin: Origin;
  readonly watchers: number;
  /** True if its revision was seen to rise. */
  readonly isWritten: boolean;
}

export interface Source {
  readonly clusterId: bigint;
  readonly revision: number;
  /** The clusters that etcd-syncer replicates to it, in either mode. */
  readonly upstream: readonly bigint[];
  /** True if it is the configured destination, because the roles have been reversed. */
  readonly isReversed: boolean;
  /** True if the data directory records a switchover or failback, even one back to the configured roles. */
  readonly hasChangedRoles: boolean;
  /** The learner that etcd-syncer has added to it, if any. */
  readonly learnerId?: bigint | undefined;
}

/** What the destination's member list shows. */
export interface ListedDestination {
  readonly clusterId: bigint;
  readonly endpoints: readonly string[];
  readonly learnerId?: bigint | undefined;
}

const SWAPPED = 'check that --source-endpoints and --dest-endpoints are not swapped';
/** The instances share the options' order, so one that has missed a change of roles must not swap them. */
const OUTDATED =
  'if clients use it, the data directory is outdated, so run `etcd-syncer reset` here, and start this instance again';
const FAIL_BACK =
  'Clients may be using it. To make the old primary its standby, start etcd-syncer with --after-promote, and run `etcd-syncer failback`';

/** Why data is not known to be a mere copy of the source's. */
const SUSPICIOUS_ORIGINS: Readonly<Partial<Record<Origin, string>>> = {
  'mirror-with-other-keys': 'is a mirror, but has keys that the source lacks',
  'standby-of-other': 'is the standby of another cluster',
  promoted: 'is a former standby that has been promoted or released',
  unknown: 'has data that etcd-syncer has not copied from this source',
};

/** Returns undefined if the cluster is empty. */
export function describeContents(contents: Contents): string | undefined {
  const { revision, leases, users, hasV2Keys } = contents;
  const parts = [
    revision > EMPTY_REVISION && `writes up to revision ${revision}`,
    leases > 0 && formatCountOf(leases, 'lease'),
    users > 0 && `${formatCountOf(users, 'user')} besides root and --dest-user`,
    hasV2Keys && 'keys in the v2 API',
  ];
  return parts.filter(Boolean).join(', ') || undefined;
}

/** The rules that need only the destination's member list. No flag overrides them. */
export function findPairBlocker(
  source: Source,
  { clusterId, endpoints, learnerId }: ListedDestination,
): string | undefined {
  const id = clusterId.toString(16);
  if (clusterId === source.clusterId) {
    const remedy = source.isReversed
      ? 'the data directory records that the roles are reversed, so --source-endpoints and --dest-endpoints must keep their original order'
      : 'correct --dest-endpoints or, if it is another cluster, create it with another --initial-cluster-token';
    return `the source and the destination are both cluster ${id}: ${remedy}`;
  }
  if (source.upstream.includes(clusterId))
    return `the source is a standby of the destination: ${SWAPPED}, as they are if a switchover has reversed the direction and the data directory is new`;
  if (learnerId === undefined) return undefined;
  const remove = `\`etcdctl --endpoints=${endpoints.join()} member remove ${learnerId.toString(16)}\``;
  const advice = source.hasChangedRoles ? OUTDATED : SWAPPED;
  return `the destination, cluster ${id}, has a learner, as a source would: ${advice}. Only if clients have left that cluster for the source, remove the learner with ${remove}`;
}

/** @param request undefined for `run`, which never overwrites */
export function findDataBlockers(
  source: Source,
  destination: Destination,
  request: AdoptRequest | undefined,
): readonly string[] {
  const { clusterId, contents, origin } = destination;
  const [id, data] = [clusterId.toString(16), describeContents(contents)];
  const subject = `the destination, cluster ${id},`;
  const wayBack = source.isReversed ? `. ${adviseConfiguredDirection(source, id)}` : '';
  if (request?.overwrite !== undefined && request.overwrite !== clusterId)
    return [`the destination is cluster ${id}, not ${request.overwrite.toString(16)}`];
  if (contents.revision > EMPTY_REVISION && source.revision === EMPTY_REVISION)
    return [
      `the source is empty, and ${subject} has data (${data}): ${checkDirection(source)}${wayBack}`,
    ];
  if (request?.overwrite !== undefined) return overwriteBlockers(source, destination, request);

  const command = `\`etcd-syncer adopt --overwrite=${id}\``;
  if (origin === 'promoted' && (data !== undefined || request === undefined))
    return [
      `${subject} ${SUSPICIOUS_ORIGINS.promoted}. ${FAIL_BACK}. Only to discard its data, run ${command} with --force`,
    ];
  if (origin === 'standby' || origin === 'standby-of-other')
    return [`${subject} is a standby already. To save its data and seed it again, run ${command}`];
  if (origin === 'mirror' || origin === 'mirror-with-other-keys')
    return [`${subject} is a mirror of the source. To convert it, run ${command}`];
  if (data === undefined) return [];
  return [
    `${subject} is not empty (${data}): ${checkDirection(source)}. Use a new cluster, or see \`etcd-syncer adopt --help\`${wayBack}`,
  ];
}

/** An open watch would silently miss events if the revision falls. */
export function findWatcherBlocker(watchers: number): string | undefined {
  if (watchers === 0) return undefined;
  return `the destination has ${formatCountOf(watchers, 'watcher')}, and a watch would miss changes: stop its clients, and any etcd-syncer that writes to it`;
}

/** Once the roles are reversed, the data directory decides the direction, and swapped options cannot correct it. */
function checkDirection({ isReversed, clusterId }: Source): string {
  return isReversed
    ? `the roles have been reversed, so check that clients use cluster ${clusterId.toString(16)}`
    : SWAPPED;
}

/** A new data directory would find the reversed direction again for as long as the learner exists. */
function adviseConfiguredDirection({ clusterId, learnerId }: Source, destination: string): string {
  const steps = [
    'stop etcd-syncer',
    learnerId !== undefined && `run \`etcdctl member remove ${learnerId.toString(16)}\``,
    'run `etcd-syncer reset` at every instance',
    `and then \`etcd-syncer adopt --overwrite=${clusterId.toString(16)} --force\``,
  ];
  return `Only if clients use cluster ${destination} instead, make the other cluster its standby: ${steps.filter(Boolean).join(', ')}, which saves that cluster's data first`;
}

function overwriteBlockers(
  source: Source,
  { origin, contents, watchers, isWritten }: Destination,
  { force }: AdoptRequest,
): readonly string[] {
  const suspicion = describeContents(contents) && SUSPICIOUS_ORIGINS[origin];
  return [
    findWatcherBlocker(watchers),
    isWritten &&
      `the destination is receiving writes: ${checkDirection(source)}, and stop its clients and any etcd-syncer that writes to it`,
    !force &&
      suspicion &&
      `the destination ${suspicion}: ${checkDirection(source)}, and add --force only if its data is not needed`,
  ].filter(text => typeof text === 'string');
}
