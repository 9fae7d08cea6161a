import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { TestArchive, untilArchived } from '../../test/kit/archive.ts';
import { Program } from '../../test/kit/program.ts';
import { Seaweed } from '../../test/kit/seaweed.ts';
import { Syncer } from '../../test/kit/syncer.ts';
import { measureRestores, type RestoreCase } from '../archive/restore.ts';
import { loadInBulk } from '../bulk-load.ts';
import { startSource } from '../clusters.ts';
import { MIRROR_MODE, REPLICA_MODE } from '../contenders.ts';
import { startAgedSource } from '../life/clusters.ts';
import { measureStep } from '../life/step-meter.ts';
import { nowMs } from '../measure.ts';
import { LAG_FIGURES, observeLags } from '../measure-lag.ts';
import { benchKey, benchValue, RawClient } from '../raw-client.ts';
import { untilReplicated } from '../replica.ts';
import { rounds, scaled, type Variant } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';

const RESTORES: Readonly<Record<string, RestoreCase>> = {
  '344 MB': { databaseBytes: 344e6, revisions: 131_000, values: 'text' },
  '0.2 GB': { databaseBytes: 0.2e9, revisions: 20_000, values: 'text', hasDayOfSlices: true },
  '2 GB': { databaseBytes: 2e9, revisions: 20_000, values: 'text', hasDayOfSlices: true },
  '0.2 GB of noise': { databaseBytes: 0.2e9, revisions: 20_000, values: 'random' },
  '2 GB of noise': { databaseBytes: 2e9, revisions: 20_000, values: 'random' },
};
const STEADY_SECONDS = 40;
const REST_MINUTES = 10;
const PATIENCE_MS = 30 * 60_000;

type Mode = typeof MIRROR_MODE;

export const archive: Scenario = {
  name: 'archive',
  what: 'With SeaweedFS on loopback: restores from an archive, its recovery point, its requests at rest, and what it costs beside a standby.',
  compared: ['whole_s', 'replica_cpu_s', ...LAG_FIGURES],
  run: options =>
    rounds(options, [
      ...Object.entries(RESTORES).map(
        ([size, each]): Variant => ({
          name: `restore, ${size}`,
          measure: (run, record) =>
            measureRestores(
              run,
              {
                ...each,
                databaseBytes: scaled(run, each.databaseBytes),
                revisions: scaled(run, each.revisions),
              },
              record,
            ),
        }),
      ),
      ...[MIRROR_MODE, REPLICA_MODE].flatMap(mode =>
        offAndOn(`100/s, ${mode.name}`, (run, flags) => measureSteady(run, mode, flags)),
      ),
      ...offAndOn('memory at 2 GB', measureMemory),
      { name: 'recovery point', measure: measureRecoveryPoint },
      { name: 'rest', measure: measureRest },
    ]),
};

/** Both variants keep a local history. */
function offAndOn(
  name: string,
  measure: (options: ScenarioOptions, flags: readonly string[]) => Promise<Figures>,
): Variant[] {
  const withArchive = async (options: ScenarioOptions): Promise<Figures> => {
    await using server = await Seaweed.start();
    using archive = await TestArchive.create(server);
    const build = { ...options.build, env: archive.env };
    return await measure({ ...options, build }, archive.writerFlags);
  };
  return [
    { name: `${name}, off`, measure: options => measure(options, ['--history-retention=24h']) },
    { name: `${name}, on`, baselines: [`${name}, off`], measure: withArchive },
  ];
}

/** Waits for the history's first base, and with an archive for the first proof. */
function untilSettled(syncer: Syncer): Promise<unknown> {
  return syncer.until(
    ({ history, archive }) => (archive ? archive.proven_at : history?.windows[0]) !== undefined,
    PATIENCE_MS,
  );
}

async function measureSteady(
  options: ScenarioOptions,
  mode: Mode,
  flags: readonly string[],
): Promise<Figures> {
  await using source = await startSource(options);
  await using replica = await mode.start(options, source, {}, flags);
  await untilSettled(replica.syncer);
  const seconds = STEADY_SECONDS * Math.min(1, options.scale);
  return (await observeLags(options, source, replica, { kind: 'puts', rate: 100, seconds }))
    .figures;
}

async function measureMemory(options: ScenarioOptions, flags: readonly string[]): Promise<Figures> {
  await using source = await startAgedSource(options, scaled(options, 1_000_000), 10);
  await using replica = await REPLICA_MODE.start(options, source, {}, flags);
  const { syncer } = replica;
  const figures = await measureStep(
    () => ({ syncer: [syncer.pid] }),
    syncer.dataDir,
    () => untilSettled(syncer),
  );
  await untilReplicated(source, replica);
  return figures;
}

/** Kills the primary and the service under load, just before a slice is due. */
async function measureRecoveryPoint(options: ScenarioOptions): Promise<Figures> {
  await using server = await Seaweed.start();
  using archive = await TestArchive.create(server);
  await using source = await startSource(options);
  await using syncer = await startService(options, source.endpoints, archive);
  using client = new RawClient(source);
  const acknowledgedMs = new Map<number, number>();
  let isDue = false;
  const untilDue = (async () => {
    await sleep(10_000);
    await syncer.until(({ archive }) => (archive?.loss_seconds ?? 0) >= 4.8);
    isDue = true;
  })();
  for (let number = 0; !isDue; number += 1)
    acknowledgedMs.set(await client.put(benchKey(number), benchValue(number)), nowMs());
  await Promise.all([untilDue, syncer.kill(), ...source.members.map(each => each.stop('SIGKILL'))]);

  const args = [
    'restore',
    '--json',
    `--out=${join(archive.dir, 'out.db')}`,
    ...archive.readerFlags,
  ];
  await using program = new Program(args, archive.env, options.build);
  if ((await program.exited()) !== 0) throw new Error(program.stderr);
  const lastMs = [...acknowledgedMs.values()].at(-1) ?? 0;
  const restoredMs = acknowledgedMs.get(JSON.parse(program.stdout).revision) ?? Number.NaN;
  return { lost_s: (lastMs - restoredMs) / 1_000 };
}

/** Counts the requests at a relay in front of the store. */
async function measureRest(options: ScenarioOptions): Promise<Figures> {
  await using server = await Seaweed.start();
  using archive = await TestArchive.create(server);
  let requests = 0;
  await using relay = createServer(socket => {
    const store = connect(Number(new URL(server.endpoint).port), '127.0.0.1');
    socket.on('data', chunk => {
      if (/^[A-Z]+ \/\S* HTTP/.test(chunk.toString('latin1', 0, 2_000))) requests += 1;
    });
    socket.on('error', () => store.destroy()).pipe(store);
    store.on('error', () => socket.destroy()).pipe(socket);
  }).listen(0, '127.0.0.1');
  await once(relay, 'listening');
  const endpoint = `--archive-endpoint=http://127.0.0.1:${(relay.address() as AddressInfo).port}`;
  await using source = await startSource(options);
  await loadInBulk(source, 1_000, 128);
  await using _ = await startService(options, source.endpoints, archive, [endpoint]);
  await sleep(15_000);
  const [before, minutes] = [requests, REST_MINUTES * Math.min(1, options.scale)];
  await sleep(minutes * 60_000);
  return { requests_per_min: (requests - before) / minutes };
}

async function startService(
  { build }: ScenarioOptions,
  endpoints: readonly string[],
  { writerFlags, env }: TestArchive,
  flags: readonly string[] = [],
): Promise<Syncer> {
  const args = ['--join', `--source-endpoints=${endpoints}`, ...writerFlags, ...flags];
  const syncer = await Syncer.create(args, { ...build, env });
  syncer.start();
  await untilArchived(syncer);
  await untilSettled(syncer);
  return syncer;
}
