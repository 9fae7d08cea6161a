import { encodeBulkTxn, LOAD_OPS, loadInBulk } from '../bulk-load.ts';
import { startSource } from '../clusters.ts';
import { type Contender, MIRROR_MODE, REPLICA_MODE } from '../contenders.ts';
import { nowMs } from '../measure.ts';
import { benchKey, benchValue, forEachNumber, RawClient } from '../raw-client.ts';
import { newMarker, type SyncerReplica, untilReplicated, verify } from '../replica.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';

const KEYS = 300_000;
const VALUE_BYTES = 256;
/** Every fourth key changes during the outage. */
const STRIDE = 4;
const SNAPSHOT_COUNT = 1_000;
/** etcd keeps 5,000 entries beyond a snapshot. */
const ENTRIES_TO_OUTRUN = 5_000 + 2 * SNAPSHOT_COUNT;
const IN_FLIGHT = 64;
const POLL_MS = 50;

export const outage: Scenario = {
  name: 'outage',
  what: 'Catching up by snapshot, after an outage in which a quarter of the keys were overwritten.',
  compared: ['whole_s'],
  run: options =>
    rounds(
      options,
      [MIRROR_MODE, REPLICA_MODE].map(contender => ({
        ...contender,
        measure: run => measure(run, contender),
      })),
    ),
};

async function measure(
  options: ScenarioOptions,
  contender: Contender<SyncerReplica>,
): Promise<Figures> {
  const keys = scaled(options, KEYS);
  await using source = await startSource(options, [`--snapshot-count=${SNAPSHOT_COUNT}`]);
  await loadInBulk(source, keys, VALUE_BYTES);
  await using replica = await contender.start(options, source);
  await untilReplicated(source, replica);
  await replica.syncer.caughtUp();
  await replica.syncer.kill('SIGTERM');

  using client = new RawClient(source);
  const changes = Math.floor(keys / STRIDE);
  const change = (n: number) => ({
    key: benchKey(STRIDE * n),
    value: benchValue(keys + n, VALUE_BYTES),
  });
  for (let from = 0; from < changes; from += LOAD_OPS)
    await client.txn(encodeBulkTxn(change, from, Math.min(changes, from + LOAD_OPS)));
  await forEachNumber(0, ENTRIES_TO_OUTRUN, IN_FLIGHT, n => client.put(benchKey(1), benchValue(n)));
  // It sorts after the other keys, which a mirror writes in order.
  const marker = newMarker();
  await client.put(marker, benchValue(0));

  using copy = new RawClient(replica.readUrl);
  const startedMs = nowMs();
  replica.syncer.start([`--source-endpoints=${source.endpoints.join()}`]);
  await until(() => copy.has(marker), POLL_MS);
  const whole_s = (nowMs() - startedMs) / 1_000;
  await verify(source, replica);
  return { whole_s };
}
