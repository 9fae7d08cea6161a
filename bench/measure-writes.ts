import { MemorySampler } from '../test/drills/memory.ts';
import { loadInBulk } from './bulk-load.ts';
import { startSource } from './clusters.ts';
import { SYNCER } from './contenders.ts';
import { nowMs } from './measure.ts';
import { RawClient } from './raw-client.ts';
import { meterOf, untilReplicated, verify } from './replica.ts';
import { stallFigures } from './syncer-metrics.ts';
import type { Figures, ScenarioOptions } from './types.ts';

/** Both clusters, with etcd-syncer in mirror mode replicating between them and caught up. */
export interface Setup {
  readonly sourceEndpoints: readonly string[];
  readonly source: RawClient;
  readonly destination: RawClient;
  readonly replicaPid: number;
  readonly untilReplicated: () => Promise<void>;
}

/** Replicates the initial keys, then measures `act`, which must wait for its writes to arrive. */
export async function measureWrites(
  options: ScenarioOptions,
  initial: { readonly keys: number; readonly valueBytes: number },
  act: (setup: Setup) => Promise<Figures>,
): Promise<Figures> {
  await using cluster = await startSource(options);
  await loadInBulk(cluster, initial.keys, initial.valueBytes);
  await using replica = await SYNCER.start(options, cluster);
  using source = new RawClient(cluster);
  using destination = new RawClient(replica.readUrl);
  const memory = new MemorySampler(() => replica.pid);
  using _sampling = { [Symbol.dispose]: () => memory.stop() };
  await untilReplicated(cluster, replica);
  const [meter, startedMs] = [meterOf(cluster, replica), nowMs()];
  const own = await act({
    sourceEndpoints: cluster.endpoints,
    source,
    destination,
    replicaPid: replica.pid,
    untilReplicated: () => untilReplicated(cluster, replica),
  });
  const figures = {
    seconds: (nowMs() - startedMs) / 1_000,
    ...own,
    ...meter.read(),
    // Most of the RSS of a large state is its memory-mapped file.
    replica_anonymous_mb: memory.max.anonymous / 1024 ** 2,
    ...(await stallFigures(replica.syncer)),
  };
  await verify(cluster, replica);
  return figures;
}
