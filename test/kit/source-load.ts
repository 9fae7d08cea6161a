import type { EtcdCluster } from './cluster.ts';

type Members = Pick<EtcdCluster, 'endpoints'>;

/** Sums the series that match, over all members. */
export async function sumOfMetric({ endpoints }: Members, series: RegExp): Promise<number> {
  const pages = await Promise.all(
    endpoints.map(async url => (await fetch(`${url}/metrics`)).text()),
  );
  const lines = pages.flatMap(page => page.split('\n')).filter(line => series.test(line));
  if (lines.length === 0) throw new Error(`no metric matches ${series}`);
  return lines.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
}

/** Counts how often the members have read their whole database, for a client or a peer. */
export async function bulkReadsAt(
  cluster: Members,
): Promise<{ hashes: number; snapshots: number }> {
  return {
    hashes: await sumOfMetric(cluster, /^etcd_mvcc_hash(_rev)?_duration_seconds_count/),
    snapshots: await sumOfMetric(cluster, /^etcd_disk_backend_snapshot_duration_seconds_count/),
  };
}
