import { performance } from 'node:perf_hooks';
import type { ByteString } from '../../src/base/model/bytes.ts';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { type Backlog, putsOnly } from '../backlog.ts';
import { startDestination, startSource } from '../clusters.ts';
import { benchValue, RawClient } from '../raw-client.ts';
import { startLearner, startMakeMirror, startReplicaMode, startSyncer } from '../replicas.ts';
import { rounds } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';
import { fill, measureCatchUp, WHOLE_LOG } from './catch-up.ts';
import { measure, NATIVE_WARM_UP, type Start } from './steady.ts';

const BACKLOG = 300_000;
/** Puts per second. */
const RATES = [100, 300];
/** A key outside the backlog's prefix. Its arrival shows that replication has started. */
const FIRST_KEY = '/follows' as ByteString;

export const replicaMode: Scenario = {
  name: 'replica-mode',
  what: 'Replica mode compared with mirror mode, make-mirror and a native learner: catching up on single puts that accumulated while the process was frozen, and lag as in `steady`.',
  ratio: { figure: 'rate_per_s', of: 'native learner, backlog' },
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const backlog = putsOnly(Math.max(1_000, Math.round(BACKLOG * options.scale)));
  const replica: Start = from => startReplicaMode(from, options.destination, options.profileDir);
  const learner: Start = from => startLearner(from, WHOLE_LOG);
  const lags = RATES.flatMap(
    rate =>
      [
        [`replica mode, ${rate}/s`, () => measure(options, rate, replica)],
        [`mirror mode, ${rate}/s`, () => measure(options, rate, startSyncer)],
        [`make-mirror, ${rate}/s`, () => measure(options, rate, startMakeMirror, NATIVE_WARM_UP)],
        [`native learner, ${rate}/s`, () => measure(options, rate, learner, NATIVE_WARM_UP)],
      ] as const,
  );
  await rounds(options, {
    'replica mode, backlog': () => catchUp(options, backlog, replica),
    'mirror mode, backlog': () => catchUp(options, backlog, startSyncer),
    'native learner, backlog': () => catchUp(options, backlog, learner),
    ...Object.fromEntries(lags),
  });
}

/**
 * Freezes a replicating process, fills the source, and times the catch-up from SIGCONT. A new
 * process would not do: in replica mode it receives a snapshot instead of the log.
 */
async function catchUp(options: ScenarioOptions, backlog: Backlog, start: Start): Promise<Figures> {
  await using source = await startSource(options, WHOLE_LOG);
  await using destination = await startDestination(options);
  await using replica = await start(source, destination);
  await untilReplicating(source, replica.readUrl);
  process.kill(replica.pid, 'SIGSTOP');
  try {
    await fill(options, source, backlog);
  } finally {
    process.kill(replica.pid, 'SIGCONT');
  }
  const figures = await measureCatchUp(source, replica, backlog, performance.now(), {});
  const { whole_s = Number.NaN, replica_cpu_s = Number.NaN } = figures;
  const { entries } = backlog;
  return { ...figures, rate_per_s: entries / whole_s, entry_us: (1e6 * replica_cpu_s) / entries };
}

async function untilReplicating(source: EtcdCluster, readUrl: string): Promise<void> {
  const original = new RawClient(source.endpoints[0] ?? '');
  const copy = new RawClient(readUrl);
  try {
    await original.put(FIRST_KEY, benchValue(0));
    await until(() => copy.has(FIRST_KEY));
  } finally {
    original.close();
    copy.close();
  }
}
