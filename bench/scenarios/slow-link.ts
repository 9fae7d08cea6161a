import { EtcdCluster } from '../../test/kit/cluster.ts';
import { FaultLink } from '../../test/kit/fault-link.ts';
import { Uplink } from '../../test/kit/uplink.ts';
import { putsOnly } from '../backlog.ts';
import { startDestination } from '../clusters.ts';
import { RawClient } from '../raw-client.ts';
import { type Replica, startLearner, startSyncer } from '../replicas.ts';
import { rounds } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';
import { fill, WHOLE_LOG } from './catch-up.ts';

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
  what: "A backlog of single 256 B puts over a slow link that all of the source's connections share. A ratio of 1 is the size of the log, or the time the link needs to carry it.",
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  await using toSource = await FaultLink.start();
  await using toReplica = await FaultLink.start();
  await using source = await EtcdCluster.start({
    programs: options.source,
    flags: WHOLE_LOG,
    advertisePeer: async url => {
      toSource.target = url;
      return toSource.url;
    },
  });
  const backlog = putsOnly(Math.max(1_000, Math.round(BACKLOG * options.scale)), VALUE_BYTES);
  await fill(options, source, backlog);
  const logBytes = backlog.entries * (VALUE_BYTES + OVERHEAD_BYTES);

  const overLink =
    (mbit: number, roundTripMs: number, start: (destination: EtcdCluster) => Promise<Replica>) =>
    async (): Promise<Figures> => {
      const bytesPerSecond = (mbit * 1_000_000) / 8;
      const [sent, answered] = [new Uplink(bytesPerSecond), new Uplink(bytesPerSecond)];
      const delayMs = roundTripMs / 2;
      toSource.set({ delayMs, uplinks: { answers: sent, requests: answered } });
      toReplica.set({ delayMs, uplinks: { answers: answered, requests: sent } });
      await using destination = await startDestination(options);
      await using replica = await start(destination);
      const client = new RawClient(replica.readUrl);
      try {
        await until(async () => sent.bytes > TRANSFER_STARTED_BYTES);
        const startedMs = performance.now();
        await until(() => client.has(backlog.last));
        const seconds = (performance.now() - startedMs) / 1_000;
        return {
          time_ratio: (seconds * bytesPerSecond) / logBytes,
          bytes_ratio: sent.bytes / logBytes,
          seconds_s: seconds,
        };
      } finally {
        client.close();
      }
    };

  const variants: Record<string, () => Promise<Figures>> = {};
  for (const mbit of LINKS_MBIT) {
    for (const roundTripMs of ROUND_TRIPS_MS) {
      const link = `${mbit} Mbit/s, ${roundTripMs} ms`;
      variants[`${link}: etcd-syncer`] = overLink(mbit, roundTripMs, destination =>
        startSyncer(source, destination, options.profileDir, { peer: toReplica }),
      );
      variants[`${link}: native learner`] = overLink(mbit, roundTripMs, () =>
        startLearner(source, WHOLE_LOG, toReplica),
      );
    }
  }
  await rounds(options, variants);
}
