import type { Metrics } from '../../base/metrics.ts';
import { countEntriesBetween } from '../../base/model/position.ts';
import { ownsAllKeys } from '../../checkpoint/scope.ts';
import type { ModeStatus } from '../../server/status/build-status.ts';
import { secondsOf } from '../../server/status/figures.ts';
import type { Traffic } from '../../server/status/history.ts';
import { revisionVerdictOf } from '../guards/revisions.ts';
import type { Pipeline } from '../pipeline/pipeline.ts';

/*
 * Turns the running pipeline into the figures of /status and the metrics. An entry passes these
 * positions: `received` from the source, `durable` on the local disk, known to be `committed`,
 * `resolved` into key changes, and `confirmed` by the destination. `checkpoint` is the position
 * stored at the destination.
 */

export function pipelineStatus(pipeline: Pipeline): Omit<ModeStatus, 'phase'> {
  const { source, destination, lag, stall, confirmed } = pipeline;
  const progress = pipeline.progress ?? source.incomingSnapshot?.transfer;
  const { committed } = source;
  const { backlog, isBacklogFull, received, status, sections } = source.stats();
  const entries = countEntriesBetween(confirmed, pipeline.sourceCommitted);
  const { client, leases, writer, auth } = destination;
  const { state } = pipeline.storage;
  // ZooKeeper has no revisions, and its changes wait in memory.
  const isZooKeeper = sections.zookeeper !== undefined;
  return {
    ...(progress === undefined ? {} : { bootstrap: progress }),
    ...(stall === undefined ? {} : { stall }),
    source: { ...status, caught_up_seconds: secondsOf(pipeline.msSinceCaughtUp) },
    ...pipeline.audits.status,
    positions: {
      received,
      committed,
      ...(!isZooKeeper && { durable: backlog.durableIndex }),
      resolved: state.resolved.index,
      confirmed,
      checkpoint: writer.checkpoint?.index ?? 0,
      source_revision: isZooKeeper ? 0 : state.revision,
    },
    lag: {
      entries,
      bytes: committed > confirmed ? backlog.bytesAfter(confirmed) : 0,
      seconds: lag.lagMs(performance.now()) / 1000,
    },
    destination: {
      cluster_id: client.clusterId?.toString(16),
      endpoint: client.endpoint,
      preferred_endpoint: client.preferredEndpoint,
      revision: writer.revision,
      revision_state: revisionVerdictOf(pipeline)?.state,
      leases: leases.size,
      batches: writer.stats.batches,
      operations: writer.stats.operations,
      guard_failures: writer.stats.guardFailures,
      retries: writer.stats.retries,
      consistent: writer.consistent,
      blocked: pipeline.isBlocked,
      ...(!ownsAllKeys(writer.checkpoint) && { merged: true }),
    },
    log_bytes: backlog.sizeBytes,
    // A log that holds only confirmed entries is trimmed when the next entry arrives, so it does
    // not count as full.
    log_full: isBacklogFull && entries > 0,
    ...sections,
    auth_held: auth?.held ?? [],
  };
}

export function trafficOf({ confirmedEntries, destination, source }: Pipeline): Traffic {
  const { receivedBytes } = source.stats();
  return { entries: confirmedEntries, bytes: destination.writer.stats.bytes, receivedBytes };
}

export function exportCounters(metrics: Metrics, pipeline: Pipeline): void {
  const { destination, storage, outcomes, source } = pipeline;
  const { writer, leases } = destination;
  for (const [outcome, count] of outcomes.take())
    metrics.add('etcd_syncer_entries_total', count, { outcome });
  metrics.setTotal('etcd_syncer_batches_total', writer.stats.batches);
  metrics.setTotal('etcd_syncer_batch_operations_total', writer.stats.operations);
  metrics.setTotal('etcd_syncer_batch_bytes_total', writer.stats.bytes);
  metrics.setTotal('etcd_syncer_guard_failures_total', writer.stats.guardFailures);
  metrics.setTotal('etcd_syncer_destination_retries_total', writer.stats.retries);
  metrics.setTotal('etcd_syncer_split_entries_total', writer.stats.splitEntries);
  metrics.setTotal('etcd_syncer_lease_keepalives_total', leases.stats.keepalives);
  metrics.setTotal('etcd_syncer_leases_lost_total', leases.stats.lost);
  metrics.set('etcd_syncer_overlay_bytes', storage.state.overlayBytes);
  for (const [name, total] of source.stats().totals) metrics.setTotal(name, total);
}
