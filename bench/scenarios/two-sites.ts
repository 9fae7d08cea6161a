import { setTimeout as sleep } from 'node:timers/promises';
import type { SitePair } from '../../test/kit/sites/site-pair.ts';
import { pidsOf } from '../clusters.ts';
import { variantsOf } from '../contenders.ts';
import { Meter, nowMs } from '../measure.ts';
import { LAG_FIGURES, observeLags, WARM_UP } from '../measure-lag.ts';
import { RawClient } from '../raw-client.ts';
import { type Replica, untilReplicated, verify } from '../replica.ts';
import { rounds } from '../rounds.ts';
import {
  hasSites,
  LEARNER,
  MAKE_MIRROR,
  MIRROR_MODE,
  REPLICA_MODE,
  type SiteContender,
  startSites,
  WATCH_SOURCE,
} from '../site-contenders.ts';
import { runLoad } from '../steady-load.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';

/** Puts per second. make-mirror sustains it too. */
const RATE = 300;
const SECONDS = 10;
/** From the start of the load generator until the line is cut, and from then until it stops. */
const CUT_SECONDS = 3;
/** Each part of a run writes new keys, so that the copy's progress can be counted. */
const KEYS_PER_PART = 10_000_000;

export const twoSites: Scenario = {
  name: 'two-sites',
  what: `Between two sites 30 ms apart: lag and the cost to the source at ${RATE} puts/s, the writes lost when the line is cut, and the rate at which the copy follows a source at its maximum.`,
  compared: [...LAG_FIGURES, 'source_write_us', 'copied_per_s'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  if (!hasSites(options)) return;
  const contenders = [LEARNER, MIRROR_MODE, REPLICA_MODE, WATCH_SOURCE, MAKE_MIRROR];
  const alone = { name: 'no replication', measure: measureAlone };
  await rounds(options, [alone, ...variantsOf('', contenders, LEARNER, measure)]);
}

async function measureAlone(options: ScenarioOptions): Promise<Figures> {
  await using pair = await startSites(options, undefined);
  const { max_put_per_s } = await atMaximum(pair, secondsOf(options));
  return { ...(await costToSource(pair, secondsOf(options))), max_put_per_s };
}

async function measure(options: ScenarioOptions, contender: SiteContender): Promise<Figures> {
  await using pair = await startSites(options, contender);
  const { source } = pair;
  const seconds = secondsOf(options);
  // Replica mode adopts a standby only for a source that has had a write.
  await pair.write('/first', '1');
  await using replica = await contender.start(options, pair);
  const load = { kind: 'puts', rate: RATE, seconds } as const;
  const { lag_p50_ms = 0, lag_p99_ms = 0 } = (await observeLags(options, source, replica, load))
    .figures;
  const cost = await costToSource(pair, seconds);
  const lost_writes = await lostAtCut(pair, replica);
  const rates = await atMaximum(pair, seconds, replica);
  // make-mirror is minutes behind by now.
  if (contender !== MAKE_MIRROR) await verify(source, replica);
  return { lag_p50_ms, lag_p99_ms, ...cost, lost_writes, ...rates };
}

function secondsOf({ scale }: ScenarioOptions): number {
  return Math.max(1, SECONDS * Math.min(1, scale));
}

function put({ source }: SitePair, part: number, rate: number, seconds: number) {
  const from = WARM_UP + part * KEYS_PER_PART;
  return runLoad({ kind: 'puts', rate, seconds, from, endpoint: source.endpoints[0] ?? '' });
}

/** The source's CPU time, and the bytes that it sends into the line, for each write. */
async function costToSource(pair: SitePair, seconds: number): Promise<Figures> {
  const { line } = pair.sites;
  const [meter, before] = [new Meter({ source: pidsOf(pair.source) }), line.bytesFrom('a')];
  const writes = (await put(pair, 1, RATE, seconds)).acknowledged.length;
  return {
    source_write_us: (1e6 * Number(meter.read().source_cpu_s)) / writes,
    write_bytes: (line.bytesFrom('a') - before) / writes,
  };
}

/** Counts the writes that the source acknowledged before the cut, and that the copy then lacks. */
async function lostAtCut(pair: SitePair, replica: Replica): Promise<number> {
  using copy = new RawClient(replica.readUrl);
  await untilReplicated(pair.source, replica);
  const before = await copy.count();
  // The kernel cuts at an exact time, whereas a command would take longer than the lag.
  const cutSecond = Math.ceil(Date.now() / 1_000) + CUT_SECONDS;
  const cutMs = nowMs() + 1_000 * cutSecond - Date.now();
  await pair.sites.line.drop(`meta time >= ${cutSecond}`);
  const { acknowledged } = await put(pair, 2, RATE, 2 * CUT_SECONDS);
  const arrived = (await copy.count()) - before;
  const expected = acknowledged.filter(([, atMs]) => atMs < cutMs).length;
  if (arrived === 0 || arrived === acknowledged.length) throw new Error('the cut missed the load');
  await pair.sites.line.heal();
  await untilReplicated(pair.source, replica);
  return Math.max(0, expected - arrived);
}

/** The first half of the load is a warm-up. */
async function atMaximum(
  pair: SitePair,
  seconds: number,
  replica?: Replica,
): Promise<Figures & { readonly max_put_per_s: number }> {
  const urls = [pair.source.endpoints[0] ?? '', ...(replica ? [replica.readUrl] : [])];
  const count = async (url: string): Promise<number> => {
    using client = new RawClient(url);
    return await client.count();
  };
  const sampleRates = async (): Promise<number[]> => {
    await sleep(1_000 * seconds);
    const [startMs, before] = [nowMs(), await Promise.all(urls.map(count))];
    await sleep(1_000 * seconds);
    const [endMs, after] = [nowMs(), await Promise.all(urls.map(count))];
    return after.map((keys, i) => (1_000 * (keys - Number(before[i]))) / (endMs - startMs));
  };
  const [[max_put_per_s = 0, copied_per_s]] = await Promise.all([
    sampleRates(),
    put(pair, 3, 0, 2 * seconds),
  ]);
  return { max_put_per_s, ...(copied_per_s !== undefined && { copied_per_s }) };
}
