import { FaultLink } from '../../test/kit/fault-link.ts';
import { wholeLog } from '../../test/kit/log-flags.ts';
import { Uplink } from '../../test/kit/uplink.ts';
import { startSource } from '../clusters.ts';
import { type Contender, LEARNER, SYNCER } from '../contenders.ts';
import { nowMs } from '../measure.ts';
import { fill } from '../measure-catch-up.ts';
import { PipelinedCalls } from '../pipelined-calls.ts';
import { benchValue, RawClient } from '../raw-client.ts';
import { meterOf, newMarker } from '../replica.ts';
import { rounds, scaled } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';
import { putsOnly } from '../workloads.ts';

const BACKLOG = 400_000;
const VALUE_BYTES = 256;
/** An entry's size on the wire, excluding its value: key, numbers and length prefixes. */
const OVERHEAD_BYTES = 60;
const LINKS_MBIT = [16, 50, 100];
const ROUND_TRIPS_MS = [20, 80];
/** More than the handshakes need, so beyond this the log transfer has started. */
const TRANSFER_STARTED_BYTES = 64 * 1_024;

export const slowLink: Scenario = {
  name: 'slow-link',
  what: "A new process reads a backlog of single 256 B puts over a slow link that all of the source's connections share. A ratio of 1 is the size of the log, or the time the link needs to carry it.",
  compared: ['seconds_s'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  await using toSource = await FaultLink.start();
  await using peer = await FaultLink.start();
  await using source = await startSource(options, wholeLog(options.source), [toSource]);
  using client = new RawClient(source, PipelinedCalls);
  const backlog = putsOnly(scaled(options, BACKLOG), VALUE_BYTES);
  const marker = newMarker();
  options.progress(`filling the source with ${backlog.entries} entries`);
  await fill(await backlog.workload(client), backlog);
  await client.put(marker, benchValue(0));
  const logBytes = backlog.entries * (VALUE_BYTES + OVERHEAD_BYTES);

  const overLink =
    (mbit: number, roundTripMs: number, contender: Contender) =>
    async (run: ScenarioOptions): Promise<Figures> => {
      const bytesPerSecond = (mbit * 1_000_000) / 8;
      const [sent, answered] = [new Uplink(bytesPerSecond), new Uplink(bytesPerSecond)];
      const delayMs = roundTripMs / 2;
      toSource.set({ delayMs, uplinks: { answers: sent, requests: answered } });
      peer.set({ delayMs, uplinks: { answers: answered, requests: sent } });
      await using replica = await contender.start(run, source, { peer });
      using copy = new RawClient(replica.readUrl);
      await until(async () => sent.bytes > TRANSFER_STARTED_BYTES);
      const [meter, startedMs] = [meterOf(source, replica), nowMs()];
      await until(() => copy.has(marker));
      const seconds_s = (nowMs() - startedMs) / 1_000;
      const figures = {
        time_ratio: (seconds_s * bytesPerSecond) / logBytes,
        bytes_ratio: sent.bytes / logBytes,
        seconds_s,
        ...meter.read(),
      };
      await replica.expectEqual();
      return figures;
    };

  const links = LINKS_MBIT.flatMap(mbit => ROUND_TRIPS_MS.map(ms => [mbit, ms] as const));
  const variants = links.flatMap(([mbit, ms]) =>
    [SYNCER, LEARNER].map(contender => ({
      name: `${mbit} Mbit/s, ${ms} ms: ${contender.name}`,
      isSyncer: contender.isSyncer,
      baselines: contender.isSyncer ? [`${mbit} Mbit/s, ${ms} ms: ${LEARNER.name}`] : [],
      measure: overLink(mbit, ms, contender),
    })),
  );
  await rounds(options, variants);
}
