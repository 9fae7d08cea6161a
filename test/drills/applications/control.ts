import { isProviderAt } from './registry.ts';
import { type Outcome, Run, type Setting } from './run.ts';

export interface Control extends Outcome {
  /** The providers at the second site that never left the registry. */
  readonly survivors: readonly string[];
}

/** The same outage without etcd-syncer: the only cluster returns when a pair would be promoted. */
export async function runControl(setting: Setting): Promise<Control> {
  await using resources = new AsyncDisposableStack();
  const group = { ...setting.group, advertisesGateway: false };
  const run = await Run.create(resources, { ...setting, group }, ['a']);
  const { cities, fleet } = run;
  await run.startClients(() => true);
  const providers = cities.primary.registry.providers.filter(name => isProviderAt('b', name));
  await run.loseFirstSite();
  const outcome = await run.observe(['a'], async () => {
    await run.restartFirstCluster();
    return await fleet.recover(fleet.at('b'), run.outageTimeoutMs);
  });
  return { ...outcome, survivors: providers.filter(name => !outcome.dropped.includes(name)) };
}
