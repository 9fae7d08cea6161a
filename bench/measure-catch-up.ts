import { wholeLog } from '../test/kit/log-flags.ts';
import { prepareLoader } from './bulk-load.ts';
import { pidsOf, startDestination, startSource } from './clusters.ts';
import type { Contender, Proxies } from './contenders.ts';
import { Meter, nowMs } from './measure.ts';
import { PipelinedCalls } from './pipelined-calls.ts';
import { benchValue, forEachNumber, RawClient } from './raw-client.ts';
import { meterOf, newMarker, type Replica, untilReplicated } from './replica.ts';
import { finite } from './report.ts';
import { countWork } from './syncer-metrics.ts';
import type { Figures, ScenarioOptions } from './types.ts';
import { until } from './until.ts';
import type { Backlog, PlainBacklog, Send } from './workloads.ts';

const FILL_IN_FLIGHT = 256;

/** The figures by which catch-ups are compared. */
export const CATCH_UP_FIGURES = ['rate_per_s', 'entry_us', 'start_s'];

/**
 * Freezes a replicating process while the backlog is written to the source, and measures from
 * SIGCONT until the last write can be read at the copy.
 *
 * @param afterwards measures more while the process is still running
 */
export async function measureCatchUp(
  options: ScenarioOptions,
  contender: Contender,
  backlog: Backlog,
  proxies: Proxies = {},
  afterwards?: (replica: Replica, catchUp: Figures) => Promise<Figures>,
): Promise<Figures> {
  await using source = await startSource(options, wholeLog(options.source), proxies.sourcePeers);
  await using replica = await contender.start(options, source, proxies);
  await untilReplicated(source, replica);
  const start_s = (nowMs() - replica.startedMs) / 1_000;
  using original = new RawClient(source, PipelinedCalls);
  using copy = new RawClient(replica.readUrl);
  const send = await backlog.workload(original);
  await untilReplicated(source, replica);
  const readWork = await countWork(replica.syncer);

  const marker = newMarker();
  process.kill(replica.pid, 'SIGSTOP');
  try {
    await fill(send, backlog);
    await original.put(marker, benchValue(0));
  } catch (error) {
    // A frozen process would not respond to SIGTERM.
    process.kill(replica.pid, 'SIGCONT');
    throw error;
  }
  const figures = await timed(meterOf(source, replica), backlog, () => {
    process.kill(replica.pid, 'SIGCONT');
    return until(() => copy.has(marker));
  });
  const work = await readWork();
  await replica.expectEqual();
  return { ...figures, start_s, ...work, ...(await afterwards?.(replica, figures)) };
}

/**
 * Measures the destination's highest write rate, from the first prepared transaction until the last
 * write can be read. The destination is polled as in `measureCatchUp`.
 */
export async function measureLimit(
  options: ScenarioOptions,
  backlog: PlainBacklog,
): Promise<Figures> {
  const load = prepareLoader(backlog);
  await using destination = await startDestination(options);
  using writer = new RawClient(destination);
  using reader = new RawClient(destination);
  await Promise.all([writer.revision(), reader.revision()]);
  const marker = newMarker();
  return await timed(new Meter({ destination: pidsOf(destination) }), backlog, () =>
    Promise.all([
      load(writer).then(() => writer.put(marker, benchValue(0))),
      until(() => reader.has(marker)),
    ]),
  );
}

/** Writes the backlog, one request per entry. */
export async function fill(send: Send, { entries, barriers = [] }: Backlog): Promise<void> {
  let from = 0;
  for (const to of [...barriers, entries]) {
    await forEachNumber(from, to, FILL_IN_FLIGHT, send);
    from = to;
  }
}

/** Takes the time and the CPU use over the same interval. */
async function timed(
  meter: Meter,
  { entries }: Backlog,
  work: () => Promise<unknown>,
): Promise<Figures> {
  const startedMs = nowMs();
  await work();
  const whole_s = (nowMs() - startedMs) / 1_000;
  const used = meter.read();
  const perEntry = finite([
    ['entry_us', (1e6 * Number(used.replica_cpu_s)) / entries],
    ['destination_entry_us', (1e6 * Number(used.destination_cpu_s)) / entries],
  ]);
  return { rate_per_s: entries / whole_s, whole_s, ...perEntry, ...used };
}
