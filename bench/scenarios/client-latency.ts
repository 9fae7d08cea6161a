import { setTimeout as sleep } from 'node:timers/promises';
import { FaultLink } from '../../test/kit/fault-link.ts';
import { startSource } from '../clusters.ts';
import {
  addedMemberIds,
  type Contender,
  FOLLOWER,
  REPLICA_MODE,
  variantsOf,
} from '../contenders.ts';
import { nowMs, percentiles, quantile } from '../measure.ts';
import { benchKey, benchValue, forEachNumber, RawClient } from '../raw-client.ts';
import { meterOf, untilReplicated, verify } from '../replica.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';

const ROUND_TRIPS_MS = { near: 0, '40 ms': 40 };
/** The number of measured reads, and of measured writes. */
const REQUESTS = 200;
/** Unmeasured pairs of a write and a read, sent before the delay is set. */
const WARM_UP = 3_000;
const WARM_UP_IN_FLIGHT = 8;
/** The pause between direct writes at the source, which a linearizable read has to wait for. */
const BACKGROUND_GAP_MS = 10;
/** A timer can fire this much early, in each direction. */
const TIMER_ERROR_MS = 2;

const FORWARDING: Contender = {
  ...REPLICA_MODE,
  start: (options, source, proxies) =>
    REPLICA_MODE.start(options, source, proxies, ['--forward-writes']),
};

export const clientLatency: Scenario = {
  name: 'client-latency',
  what: "Linearizable reads and 128 B puts by one client at the second site: at replica mode's standby with --forward-writes, and at an etcd follower behind the same proxies.",
  compared: ['read_p50_ms', 'read_p99_ms', 'write_p50_ms', 'write_p99_ms'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  const variants = Object.entries(ROUND_TRIPS_MS).flatMap(([distance, roundTripMs]) =>
    variantsOf(distance, [FORWARDING, FOLLOWER], FOLLOWER, (run, each) =>
      measure(run, each, roundTripMs),
    ),
  );
  await rounds(options, variants);
}

async function measure(
  options: ScenarioOptions,
  contender: Contender,
  roundTripMs: number,
): Promise<Figures> {
  await using first = await FaultLink.start();
  await using second = await FaultLink.start();
  await using sourceClient = await FaultLink.start();
  await using peer = await FaultLink.start();
  // With two members, the source commits without waiting for the follower's vote.
  const sourcePeers = [first, second];
  await using source = await startSource(options, [], sourcePeers);
  await using replica = await contender.start(options, source, { sourceClient, peer });
  await untilReplicated(source, replica);
  using direct = new RawClient(source);
  using client = new RawClient(replica.readUrl);
  const write = (number: number) => client.put(benchKey(number), benchValue(number));
  const read = (number: number) => client.range({ key: Buffer.from(benchKey(number)) });
  const requests = scaled(options, REQUESTS, 20);
  const warmUp = scaled(options, WARM_UP, requests);
  await forEachNumber(0, warmUp, WARM_UP_IN_FLIGHT, n => write(n).then(() => read(n)));

  const delay = { delayMs: roundTripMs / 2 };
  for (const link of [sourceClient, peer]) link.set(delay);
  // The source's members also reach each other through these proxies, without delay.
  const distant = [...(await addedMemberIds(source)), ''];
  for (const link of sourcePeers) link.set(delay, distant);

  const meter = meterOf(source, replica);
  const [reads, writes]: [number[], number[]] = [[], []];
  let isDone = false;
  const writeDirectly = async (): Promise<void> => {
    for (; !isDone; await sleep(BACKGROUND_GAP_MS))
      await direct.put(benchKey(warmUp), benchValue(0));
  };
  const timeRequests = async (): Promise<void> => {
    try {
      for (let n = 0; n < requests; n += 1) reads.push(await durationMs(() => read(n)));
      for (let n = 0; n < requests; n += 1) writes.push(await durationMs(() => write(n)));
    } finally {
      isDone = true;
    }
  };
  await Promise.all([writeDirectly(), timeRequests()]);
  const used = meter.read();
  const fastestMs = quantile([...reads, ...writes], 0);
  if (fastestMs < roundTripMs - 2 * TIMER_ERROR_MS)
    throw new Error(`a request took only ${fastestMs} ms, so it has bypassed the delay`);
  await verify(source, replica);
  return { ...percentiles('read', reads), ...percentiles('write', writes), ...used };
}

async function durationMs(request: () => Promise<unknown>): Promise<number> {
  const startedMs = nowMs();
  await request();
  return nowMs() - startedMs;
}
