import { APPLIES, type Configuration, configurationOf } from '../../base/model/configuration.ts';
import type { Figure, Status } from './status.ts';

/*
 * Says what a status means in its configuration. `etcd-syncer status` may ask a process of an older release, so these
 * functions also work without the fields `mode`, `source.kind` and `source.connected`.
 */

/** Leaders send heartbeats several times a second. */
const SILENT_SECONDS = 10;

/** The positions that an entry passes, in order. */
export const POSITIONS = [
  'received',
  'committed',
  'durable',
  'resolved',
  'confirmed',
  'checkpoint',
] as const;

/** The figures that a configuration does not have. */
const NOT_APPLICABLE: Readonly<Record<Configuration, readonly Figure[]>> = {
  raft: [],
  watch: [],
  zookeeper: ['positions.durable', 'positions.source_revision', 'auth_held'],
  replica: [
    'positions.resolved',
    'positions.checkpoint',
    'destination.batches',
    'destination.operations',
    'destination.guard_failures',
    'destination.retries',
    'destination.consistent',
    'auth_held',
  ],
};

/** The figures that only exist while this process replicates. */
const OF_REPLICATION: readonly Figure[] = [
  ...NOT_APPLICABLE.replica,
  'positions.received',
  'positions.committed',
  'positions.durable',
  'positions.confirmed',
  'positions.source_revision',
  'destination.revision',
  'destination.leases',
  'lag',
  'throughput',
  'log_bytes',
];

export function configurationIn({
  mode,
  source,
  replica,
  watch,
  zookeeper,
}: Status): Configuration {
  const bySection = zookeeper ? 'zookeeper' : watch ? 'watch' : 'raft';
  return configurationOf({
    mode: mode ?? (replica ? 'replica' : 'mirror'),
    source: source.kind ?? bySection,
  });
}

/** True when etcd-syncer follows the source as a learner, and so has raft streams and a peer port. */
export function hasLearner(status: Status): boolean {
  return APPLIES.learner.some(each => each === configurationIn(status));
}

export function isConnected({ source }: Status): boolean {
  return source.connected ?? source.peers.some(peer => peer.msgappStream);
}

/** True when the source's heartbeats are overdue. A connection proves nothing: it may be to a member that does not lead. */
export function isSilent({ source }: Status): boolean {
  return source.silent_seconds > Math.max(SILENT_SECONDS, 2 * (source.heartbeat_seconds ?? 0));
}

/** Lists the fields whose values are placeholders: they do not apply, or are not known yet. */
export function unavailableFigures(status: Status): readonly Figure[] {
  const { source, positions, destination, replica } = status;
  if (source.cluster_id === '0') return OF_REPLICATION;
  const figures = new Set(NOT_APPLICABLE[configurationIn(status)]);
  if (positions.source_revision === 0) figures.add('positions.source_revision');
  if (destination.revision === 0) figures.add('destination.revision');
  if (replica !== undefined && replica.leases === undefined) figures.add('destination.leases');
  return [...figures];
}

/** Returns a filter that passes the value of a figure, or undefined in place of a placeholder. */
export function realFigures(status: Status): <T>(figure: Figure, value: T) => T | undefined {
  const unavailable = unavailableFigures(status);
  return (figure, value) => (unavailable.includes(figure) ? undefined : value);
}
