import { performance } from 'node:perf_hooks';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { putsOnly } from '../backlog.ts';
import { expectCopied, loadInBulk } from '../bulk-load.ts';
import { pidsOf, startDestination, startSource } from '../clusters.ts';
import { Meter } from '../measure.ts';
import { RawClient } from '../raw-client.ts';
import { startMakeMirror, startWatcher } from '../replicas.ts';
import { rounds } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';
import { mirror } from './catch-up.ts';
import { measure } from './steady.ts';

const KEYS = 1_000_000;
const VALUE_BYTES = 128;
/**
 * The interval between polls for the last key. Each poll makes the destination copy its buffer of
 * recent writes.
 */
const POLL_MS = 100;

export const watch: Scenario = {
  name: 'watch',
  what: `Using client URLs only: the initial copy of keys with ${VALUE_BYTES} B values, then puts at the source's maximum rate.`,
  ratio: { figure: 'rate_per_s', of: 'make-mirror, first copy' },
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const keys = Math.max(1_000, Math.round(KEYS * options.scale));
  await using source = await startSource(options);
  await loadInBulk(source.endpoints[0] ?? '', keys, VALUE_BYTES);
  await rounds(options, {
    'make-mirror, first copy': () => mirror(options, source),
    'etcd-syncer, first copy': () => firstCopy(options, source, keys),
    'make-mirror, following': () => measure(options, 0, startMakeMirror, 1_000),
    'etcd-syncer, following': () => measure(options, 0, startWatcher),
  });
}

/**
 * The rate is measured from process start, because all keys are read before the first is written.
 */
async function firstCopy(
  options: ScenarioOptions,
  source: EtcdCluster,
  keys: number,
): Promise<Figures> {
  await using destination = await startDestination(options);
  const started = performance.now();
  await using replica = await startWatcher(source, destination);
  const client = new RawClient(replica.readUrl);
  try {
    const meter = new Meter({
      replica: replica.pid,
      source: pidsOf(source),
      destination: pidsOf(destination),
    });
    const { last } = putsOnly(keys, VALUE_BYTES);
    await until(() => client.has(last), POLL_MS);
    const ended = performance.now();
    const figures = meter.read();
    const count = await client.count();
    if (count !== keys)
      throw new Error(`the last key has arrived, but the destination has ${count} of ${keys} keys`);
    await replica.syncer.caughtUp();
    await expectCopied(source, destination, keys);
    const rate_per_s = (1_000 * keys) / (ended - started);
    return { rate_per_s, whole_s: (ended - started) / 1_000, ...figures };
  } finally {
    client.close();
  }
}
