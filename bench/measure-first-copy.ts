import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdCluster } from '../test/kit/cluster.ts';
import { type Contender, MAKE_MIRROR } from './contenders.ts';
import { nowMs } from './measure.ts';
import { benchKey, RawClient } from './raw-client.ts';
import { meterOf, type Replica } from './replica.ts';
import type { Figures, ScenarioOptions } from './types.ts';
import { until } from './until.ts';

/** Each poll makes the destination copy its buffer of recent writes. */
const POLL_MS = 50;
const SAMPLE_SECONDS = 10;

/**
 * Measures from process start until the last of the keys that `loadInBulk` wrote can be read. Keys
 * are copied in order.
 */
export async function measureFirstCopy(
  options: ScenarioOptions,
  contender: Contender,
  source: EtcdCluster,
  keys: number,
): Promise<Figures> {
  await using replica = await contender.start(options, source);
  return await timeFirstCopy(source, replica, keys);
}

/** Like `measureFirstCopy`, for a contender that has just been started. */
export async function timeFirstCopy(
  source: EtcdCluster,
  replica: Replica,
  keys: number,
): Promise<Figures> {
  const meter = meterOf(source, replica);
  using copy = new RawClient(replica.readUrl);
  await until(() => copy.has(benchKey(keys - 1)), POLL_MS);
  const whole_s = (nowMs() - replica.startedMs) / 1_000;
  const used = meter.read();
  await replica.expectEqual();
  return { rate_per_s: keys / whole_s, whole_s, ...used };
}

/** make-mirror is too slow to finish a first copy, so its rate is taken over the first seconds. */
export async function sampleMakeMirror(
  options: ScenarioOptions,
  source: EtcdCluster,
): Promise<Figures> {
  await using replica = await MAKE_MIRROR.start(options, source);
  const meter = meterOf(source, replica);
  using copy = new RawClient(replica.readUrl);
  await until(() => copy.has(benchKey(0)));
  const [before, startedMs] = [await copy.count(), nowMs()];
  await sleep(SAMPLE_SECONDS * 1_000 * Math.min(1, 4 * options.scale));
  const copied = (await copy.count()) - before;
  return { rate_per_s: (1_000 * copied) / (nowMs() - startedMs), ...meter.read() };
}
