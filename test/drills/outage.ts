import { setTimeout as sleep } from 'node:timers/promises';
import { readContents } from '../kit/compare.ts';
import { Load } from '../kit/load.ts';
import { wholeLog } from '../kit/log-flags.ts';
import { Pair } from '../kit/pair.ts';
import { DESTINATION_PROCESSOR, pinToProcessor, SOURCE_PROCESSOR } from '../kit/processor.ts';
import { until } from '../kit/until.ts';
import { type Drill, median, spread } from './findings.ts';
import { MemorySampler, mib } from './memory.ts';

const SETTLE_MS = 300_000;
const WORKERS = 16;
/**
 * The size of a small Kubernetes object, so that the backlog outgrows the log's cache and its first
 * segment.
 */
const VALUE_BYTES = 3_000;
/** Pause before each window, to let the effects of starting or stopping etcd-syncer settle. */
const SETTLING_MS = 1_500;
/** Entries that may still be in flight to etcd-syncer when its window begins. */
const MAX_IN_FLIGHT = 500;
/**
 * Covers the Node.js runtime, the store's pages, a full queue and overlay, and uncollected garbage.
 */
const MEMORY_LIMIT = 512 * 1024 * 1024;
/**
 * A loose bound. It only distinguishes a source that is blocked from one that shares its CPUs and
 * disk.
 */
const MIN_RATIO = 0.5;
/** With fewer windows, the median is not meaningful. */
const MIN_WINDOWS = 4;

/**
 * Stops the destination, and measures the effect on the source, etcd-syncer's memory, and the time
 * to catch up.
 */
export const outage: Drill = {
  name: 'outage',
  about: "the destination stopped under load: the source's write rate, memory, catching up",
  async run(options, findings) {
    await using pair = await Pair.start({
      ...options,
      sourceFlags: wholeLog(options.source),
    });
    const { syncer, source, destination } = pair;
    syncer.start();
    await syncer.caughtUp();
    const memory = new MemorySampler(() => syncer.pid);
    const load = new Load({
      endpoints: source.endpoints,
      seed: options.seed,
      workers: WORKERS,
      valueBytes: VALUE_BYTES,
    });
    if (options.apart) {
      for (const { pid } of [process, ...source.members])
        await pinToProcessor(SOURCE_PROCESSOR, pid);
    }
    await sleep(SETTLING_MS);
    const idle = memory.max;
    await destination.members[0]?.stop('SIGKILL');
    const startedMs = performance.now();

    const attached: number[] = [];
    const stopped: number[] = [];
    // Alternate the order (AB, BA, AB, ...) so that slow drift on the machine affects both alike.
    for (let round = 0; round < options.windows; round += 1) {
      const order = round % 2 === 0 ? [true, false] : [false, true];
      for (const isAttached of order) {
        await attach(pair, isAttached);
        if (options.apart && isAttached) await pinToProcessor(DESTINATION_PROCESSOR, syncer.pid);
        (isAttached ? attached : stopped).push(await writeRate(load, options.window));
      }
    }
    await attach(pair, true);
    await sleep(options.outage * 1_000);

    const { lag, log_bytes = 0 } = await syncer.status();
    await destination.members[0]?.start();
    await destination.ready();
    const backMs = performance.now();
    await load.stop();
    const found = await pair.settledDifferences(SETTLE_MS);
    const caughtUpMs = performance.now();
    await syncer.caughtUp();
    memory.stop();
    findings.none('differences at the end', found);
    findings.figure('seconds of destination outage', seconds(backMs - startedMs));
    findings.figure('of which uninterrupted, with etcd-syncer running', options.outage);
    findings.figure(
      'requests per second, etcd-syncer running',
      `${spread(attached)} of ${attached.length}`,
    );
    findings.figure(
      'requests per second, etcd-syncer stopped',
      `${spread(stopped)} of ${stopped.length}`,
    );
    const ratio = median(attached) / median(stopped);
    if (options.windows < MIN_WINDOWS) findings.figure('ratio of the medians', ratio.toFixed(3));
    else {
      const what = `ratio of the medians, above ${MIN_RATIO}`;
      findings.check(what, ratio > MIN_RATIO, ratio.toFixed(3));
      const least = Math.min(...stopped);
      const isNoise = median(attached) >= least ? 'yes' : `no, below ${least.toFixed(0)}`;
      findings.figure('rate with etcd-syncer is within the noise of the rate without', isNoise);
    }
    findings.figure('lag in entries at the end of the outage', lag.entries);
    findings.figure('local log size at the end of the outage', mib(log_bytes));
    findings.figure('seconds until equal, with the load stopped', seconds(caughtUpMs - backMs));
    const { total, anonymous } = memory.max;
    findings.figure('RSS before the outage', mib(idle.total));
    findings.figure('RSS samples', memory.samples.length);
    findings.figure('peak anonymous RSS', mib(anonymous));
    findings.check(`peak RSS, below ${mib(MEMORY_LIMIT)}`, total < MEMORY_LIMIT, mib(total));
    const { keys, leases } = await readContents(destination.endpoints);
    findings.figure('successful requests', load.done);
    findings.figure('keys, leases compared', `${keys.size}, ${leases.size}`);
  },
};

/** Starts or stops etcd-syncer as needed. */
async function attach(pair: Pair, isAttached: boolean): Promise<void> {
  const { syncer } = pair;
  if (!isAttached) await syncer.kill('SIGKILL');
  else if (!syncer.isRunning) {
    syncer.start();
    await untilKeepingUp(pair);
  }
}

/** Waits until etcd-syncer keeps up with the source's commits. */
async function untilKeepingUp({ source, syncer }: Pair): Promise<void> {
  await until(async () => {
    const [status] = JSON.parse(await source.etcdctl(['endpoint', 'status', '-w', 'json'])) as {
      Status: { raftIndex: number };
    }[];
    const { received } = (await syncer.status()).positions;
    return status !== undefined && status.Status.raftIndex - received < MAX_IN_FLIGHT;
  }, "etcd-syncer to keep up with the source's commits");
}

/** Successful requests per second at the source. */
async function writeRate(load: Load, windowSeconds: number): Promise<number> {
  await sleep(SETTLING_MS);
  const [before, startedMs] = [load.done, performance.now()];
  await sleep(windowSeconds * 1_000);
  return ((load.done - before) / (performance.now() - startedMs)) * 1_000;
}

function seconds(ms: number): string {
  return (ms / 1_000).toFixed(1);
}
