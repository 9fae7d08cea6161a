import type { Syncer } from '../test/kit/syncer.ts';
import { finite } from './report.ts';
import type { Figures } from './types.ts';

/** Looks up a metric by its name without the prefix. NaN if the mode does not have it. */
type Metrics = (name: string) => number;

async function readMetrics(syncer: Syncer | undefined): Promise<Metrics> {
  const text = (await syncer?.get('/metrics')) ?? '';
  return name => Number(new RegExp(`^etcd_syncer_${name} (\\S+)$`, 'm').exec(text)?.[1]);
}

/**
 * Returns a function that reports etcd-syncer's batches and log fsyncs since this call. It reports
 * nothing for another program.
 */
export async function countWork(syncer: Syncer | undefined): Promise<() => Promise<Figures>> {
  const before = await readMetrics(syncer);
  return async () => {
    const after = await readMetrics(syncer);
    const added: Metrics = name => after(name) - before(name);
    const [batches, fsyncs] = [added('batch_seconds_count'), added('log_fsync_seconds_count')];
    return finite([
      ['received_mb', added('peer_received_bytes_total') / 1024 ** 2],
      ['batches', batches],
      ['batch_ms', (1_000 * added('batch_seconds_sum')) / batches],
      ['guard_failures', added('guard_failures_total')],
      ['fsyncs', fsyncs],
      ['fsync_ms', (1_000 * added('log_fsync_seconds_sum')) / fsyncs],
    ]);
  };
}

export async function stallFigures(syncer: Syncer): Promise<Figures> {
  return { stall_p999_ms: 1_000 * (await readMetrics(syncer))('event_loop_stall_p999_seconds') };
}
