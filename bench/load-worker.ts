// A load generator that runs in its own process, so that it does not distort the benchmark's
// timing. It takes a Job as its argument, and prints a Report.
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { Timed } from './arrivals.ts';
import { nowMs } from './measure.ts';
import { forEachNumber, RawClient } from './raw-client.ts';
import { type SteadyLoad, workloadOf } from './steady-load.ts';

const HIGHEST_IN_FLIGHT = 32;
/** etcd refuses writes once 5,000 committed entries are waiting to be applied. */
const MAX_SCHEDULED_IN_FLIGHT = 1_000;

export interface Job extends SteadyLoad {
  readonly endpoint: string;
  /** The number of the first request. */
  readonly from: number;
}

export interface Report {
  readonly seconds: number;
  /** One element for each request, in order. The revision is 0 if it wrote nothing. */
  readonly acknowledged: readonly Timed[];
}

const job = JSON.parse(process.argv[2] ?? '') as Job;
using client = new RawClient(job.endpoint);
const send = await workloadOf(job).workload(client);
await client.revision();
const acknowledged: Timed[] = [];

async function request(number: number): Promise<void> {
  const revision = await send(job.from + number);
  acknowledged[number] = [revision, nowMs()];
}

/** Sends each request on schedule, unless the source has fallen far behind. */
async function sendAtRate(): Promise<void> {
  const inFlight = new Set<Promise<void>>();
  for (let number = 0; number < job.rate * job.seconds; number += 1) {
    const wait = startedMs + (1_000 * number) / job.rate - nowMs();
    // Yield even when late. Otherwise responses would be timed late, which understates the lag.
    await (wait > 0 ? sleep(wait) : nextTurn());
    if (inFlight.size >= MAX_SCHEDULED_IN_FLIGHT) await inFlight.values().next().value;
    const sent = request(number).finally(() => inFlight.delete(sent));
    inFlight.add(sent);
  }
  await Promise.all(inFlight);
}

const startedMs = nowMs();
const isDone = (): boolean => nowMs() > startedMs + 1_000 * job.seconds;
if (job.rate > 0) await sendAtRate();
else await forEachNumber(0, Number.POSITIVE_INFINITY, HIGHEST_IN_FLIGHT, request, isDone);
const report: Report = { seconds: (nowMs() - startedMs) / 1_000, acknowledged };
process.stdout.write(JSON.stringify(report));
