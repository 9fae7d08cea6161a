// The samples with a copier. Instance 0 copies ZooKeeper into `source`, and instance 1 mirrors that
// cluster to `destination`.
import { until } from '../kit/until.ts';
import { DATA, type Sample } from './sample.ts';

/** Written by a client of etcd, next to the copier's keys. */
export const NATIVE = `${DATA}native`;

/** The flags of instance 1. */
export function pairFlags(sample: Sample): string[] {
  return [
    `--source-endpoints=${sample.source.clientUrl}`,
    `--dest-endpoints=${sample.destination.clientUrl}`,
    '--join',
    `--listen-peer-urls=${sample.learnerUrl(1)}`,
    `--data-dir=${sample.dataDir(1)}`,
    ...sample.operatorFlags(1),
  ];
}

/** Promotes `destination` from the data directory of instance 1. `source` must be down. */
export async function failOverPair(sample: Sample): Promise<void> {
  const interrupt = new AbortController();
  const service = sample.command(['run', ...pairFlags(sample)], interrupt.signal);
  await until(async () => {
    const { stdout } = await sample.command(['status', '--json', ...sample.operatorFlags(1)]);
    return JSON.parse(stdout).failover?.answer === 'yes';
  }, 'a failover to be possible');
  await sample.operate(['promote', '--accept-loss', ...sample.promotionFlags], 1);
  interrupt.abort();
  await service;
}
