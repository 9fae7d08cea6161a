import { APPLIES, type PairConfiguration } from '../../base/model/configuration.ts';
import { pairConfigurationOf } from '../../config/configuration.ts';
import type { Status } from './status.ts';

/* Interprets a status for its source and mode. */

/** The source counts as silent after this long. Leaders send heartbeats several times a second. */
const SILENT_SECONDS = 10;

/** The stages that an entry passes through, in order. */
export const POSITIONS = [
  'received',
  'committed',
  'durable',
  'resolved',
  'confirmed',
  'checkpoint',
] as const;

export function configurationIn({ mode, source }: Status): PairConfiguration {
  return pairConfigurationOf({ mode, source: source.kind });
}

/** True when etcd-syncer follows the source as a learner, and so has raft streams and a peer port. */
export function hasLearner(status: Status): boolean {
  return APPLIES.learner.some(each => each === configurationIn(status));
}

/**
 * True when the source's heartbeats are overdue. An open connection is not enough, since it may be
 * to a follower.
 */
export function isSilent({
  source,
}: {
  readonly source: Pick<Status['source'], 'silent_seconds' | 'heartbeat_seconds'>;
}): boolean {
  return source.silent_seconds > Math.max(SILENT_SECONDS, 2 * (source.heartbeat_seconds ?? 0));
}

/** True if the source is open, but nothing arrives from it. */
export function hasLostSource(status: Status): boolean {
  return status.source.cluster_id !== '0' && (!status.source.connected || isSilent(status));
}

/** The source revision that the standby has; 0 if that is unknown, as during a rehearsal. */
export function replicatedRevision({ phase, replica, destination, positions }: Status): number {
  if (phase === 'rehearsing') return 0;
  return replica ? destination.revision : positions.source_revision;
}

/** A replica reports its position only to a leader. Until then, `lag` counts the whole log. */
export function isBacklogKnown({ replica, positions }: Status): boolean {
  return replica?.leading !== false || positions.confirmed > 0;
}

/** False if a lag of zero would only mean that nothing is being measured. */
export function isLagKnown(status: Status): boolean {
  const { lag, phase, source } = status;
  const isApplying = phase !== 'promoted' && phase !== 'passive' && phase !== 'rehearsing';
  if (source.cluster_id === '0' || !isApplying) return false;
  return lag.seconds > 0 || !hasLostSource(status);
}

/** True while `lag` describes a running replication. A promoted replica has its own leader. */
export function hasLag({ source, replica, phase }: Status): boolean {
  return source.cluster_id !== '0' && !(replica !== undefined && phase === 'promoted');
}

export function secondsOf(milliseconds: number | undefined): number | undefined {
  return milliseconds === undefined ? undefined : Math.round(milliseconds) / 1_000;
}

export function timeOf(unixMs: number | undefined): string | undefined {
  return unixMs === undefined ? undefined : new Date(unixMs).toISOString();
}

/** Names each fallback path that is in use, and the preferred one that it replaces. */
export function fallbackPaths({ source, destination, replica }: Status): string[] {
  const instead = (used: string | undefined, preferred: string | undefined): string[] =>
    preferred === undefined ? [] : [`${used} instead of ${preferred}`];
  const dialed = new Set(source.peers.flatMap(peer => peer.dialsFallbackUrl ?? []));
  return [
    ...source.peers.flatMap(({ url, preferredUrl }) => instead(url, preferredUrl)),
    ...[...dialed].map(url => `the primary dials ${url}`),
    ...(replica === undefined
      ? instead(destination.endpoint, destination.preferred_endpoint)
      : replica.members.flatMap(({ url, preferred_url }) => instead(url, preferred_url))),
  ];
}
