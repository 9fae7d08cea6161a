import { setTimeout as sleep } from 'node:timers/promises';
import { loadInBulk } from '../bulk-load.ts';
import { pidsOf, startDestination, startSource } from '../clusters.ts';
import { Service, type Setup } from '../life/service.ts';
import { anonymousBytes, Meter } from '../measure.ts';
import { scaled, selectVariants, type Variant } from '../rounds.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';

const KEYS = 100;
const VALUE_BYTES = 256;
const WARM_UP_MS = 60_000;
const REST_MS = 60_000;

export const rest: Scenario = {
  name: 'rest',
  what: "A service with init's configuration and 100 keys, for a minute without clients.",
  compared: ['syncer_cpu_s', 'syncer_mb', 'etcd_cpu_s'],
  run: async options => {
    for (let round = 1; round <= options.rounds; round += 1) await restTogether(options, round);
  },
};

/** All variants rest in the same minute, so that the machine's load affects them equally. */
async function restTogether(options: ScenarioOptions, round: number): Promise<void> {
  const allStarted = Promise.withResolvers<void>();
  const allMeasured = Promise.withResolvers<void>();
  let [started, measured] = [0, 0];
  const variantOf = (name: string, mode?: Setup['mode']): Variant => ({
    name,
    isSyncer: mode !== undefined,
    baselines: mode === undefined ? ['mirror mode'] : [],
    measure: each =>
      whileRunning(each, mode, async pids => {
        if (++started === variants.length) allStarted.resolve();
        options.progress(`round ${round}: ${started} of ${variants.length} services have started`);
        await allStarted.promise;
        await sleep(scaled(options, WARM_UP_MS));
        const meter = new Meter(pids);
        await sleep(scaled(options, REST_MS));
        const syncer_mb = anonymousBytes(pids.syncer) / 1024 ** 2;
        const figures = { ...meter.read(), syncer_mb };
        if (++measured === variants.length) allMeasured.resolve();
        await allMeasured.promise;
        return figures;
      }),
  });
  const variants = selectVariants(options, [
    variantOf('replica mode', 'replica'),
    variantOf('mirror mode', 'mirror'),
    variantOf('archive'),
  ]);
  await Promise.all(
    variants.map(async ({ name, baselines = [], measure }) => {
      const figures = await measure(options, () => undefined);
      options.record({ variant: name, baselines, round, figures });
    }),
  );
}

/** @param mode undefined for an archive without a standby */
async function whileRunning(
  options: ScenarioOptions,
  mode: Setup['mode'] | undefined,
  measure: (pids: { syncer: number; etcd: readonly number[] }) => Promise<Figures>,
): Promise<Figures> {
  await using source = await startSource(options);
  await using standby = mode && (await startDestination(options));
  await using service = new Service(options.build, () => undefined);
  await loadInBulk(source, KEYS, VALUE_BYTES);
  if (mode && standby) await service.init({ mode, instances: 1 }, source, standby);
  else await service.initArchive(source);
  service.start();
  await service.untilEach(({ history }) => history?.windows.length === 1);
  const [syncer = 0] = service.pids;
  const etcd = [...pidsOf(source), ...(standby ? pidsOf(standby) : [])];
  const figures = await measure({ syncer, etcd });
  // A service that has stopped following its source would use little CPU too.
  const endedMs = Date.now();
  await service.untilEach(({ history }) => Date.parse(history?.windows[0]?.to ?? '') > endedMs);
  return figures;
}
