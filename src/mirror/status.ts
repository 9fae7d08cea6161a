import type { NotedError } from '../base/errors/error-log.ts';
import { stepsBetween } from '../base/model/position.ts';
import { VERSION } from '../base/version.ts';
import { NO_THROUGHPUT, type Throughput } from '../server/status/history.ts';
import type { Phase } from '../server/status/phase.ts';
import type { Status } from '../server/status/status.ts';
import { revisionsOf } from './guards/revisions.ts';
import type { Pipeline } from './pipeline/pipeline.ts';

/** Gathers the answer of /status; before the seat is taken most of it is empty. */
export function statusOf(
  phase: Phase,
  uptimeSeconds: number,
  lastErrors: readonly NotedError[],
  pipeline: Pipeline | undefined,
  throughput: Throughput = NO_THROUGHPUT,
): Status {
  return {
    version: VERSION,
    phase,
    uptime_seconds: uptimeSeconds,
    ...(pipeline === undefined ? NOTHING : statusOfParts(pipeline)),
    throughput,
    last_errors: lastErrors,
  };
}

type PartStatus = Omit<
  Status,
  'version' | 'phase' | 'uptime_seconds' | 'last_errors' | 'throughput'
>;

function statusOfParts(pipeline: Pipeline): PartStatus {
  const { source, destination, lag, progress, stall, confirmed } = pipeline;
  const { backlog, received, committed } = source;
  const { client, leases, writer, auth } = destination;
  const { state } = pipeline.storage;
  return {
    ...(progress === undefined ? {} : { bootstrap: progress }),
    ...(stall === undefined ? {} : { stall }),
    source: source.status,
    positions: {
      received,
      committed,
      durable: backlog.durableIndex,
      resolved: state.resolved.index,
      confirmed,
      checkpoint: writer.checkpoint?.index ?? 0,
      source_revision: state.revision,
    },
    lag: {
      entries: stepsBetween(confirmed, pipeline.sourceCommitted),
      bytes: committed > confirmed ? backlog.bytesAfter(confirmed) : 0,
      seconds: lag.lagMs(performance.now()) / 1000,
    },
    destination: {
      cluster_id: client.clusterId?.toString(16),
      endpoint: client.endpoint,
      revision: writer.revision,
      revision_state: revisionsOf(pipeline)?.state,
      leases: leases.size,
      batches: writer.stats.batches,
      operations: writer.stats.operations,
      guard_failures: writer.stats.guardFailures,
      retries: writer.stats.retries,
      consistent: writer.consistent,
      blocked: pipeline.isBlocked,
    },
    log_bytes: backlog.sizeBytes,
    ...source.sections,
    auth_held: auth?.held ?? [],
  };
}

const NOTHING: PartStatus = {
  source: { cluster_id: '0', member_id: '0', leader: '0', term: 0, silent_seconds: 0, peers: [] },
  positions: {
    received: 0,
    committed: 0,
    durable: 0,
    resolved: 0,
    confirmed: 0,
    checkpoint: 0,
    source_revision: 0,
  },
  lag: { entries: 0, bytes: 0, seconds: 0 },
  destination: {
    cluster_id: undefined,
    endpoint: '',
    revision: 0,
    revision_state: undefined,
    leases: 0,
    batches: 0,
    operations: 0,
    guard_failures: 0,
    retries: 0,
    consistent: true,
    blocked: false,
  },
  log_bytes: 0,
  auth_held: [],
};
