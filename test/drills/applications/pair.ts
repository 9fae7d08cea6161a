import { setTimeout as sleep } from 'node:timers/promises';
import type { SiteName } from '../../kit/sites/addresses.ts';
import { until } from '../../kit/until.ts';
import { type Deployed, isNearby, type Recovery } from './fleet.ts';
import { Operator } from './operator.ts';
import { PutWatch } from './put-watch.ts';
import { isProviderAt } from './registry.ts';
import { type Outcome, Run, type Setting } from './run.ts';

/** Long enough for an unrenewed registration to expire, and for a stray client to write. */
const LINGER_MS = 25_000;
const GRACE_MS = 300_000;

export interface Stage extends Outcome {
  readonly name: 'rehearsal' | 'failover' | 'return' | 'failback' | 'way back';
  /** The kinds of restart that `status` showed beforehand. */
  readonly predicted: readonly string[];
}

/** Filled as the run proceeds, so that a run that is aborted still has its earlier results. */
export interface PairResult {
  mode?: string;
  readonly stages: Stage[];
  putAtOldPrimary?: readonly string[];
}

/** Takes a group from `init` through a disaster, and back to the first site. */
export async function runPair(
  setting: Setting,
  acceptsMode: boolean,
  result: PairResult,
): Promise<void> {
  await using resources = new AsyncDisposableStack();
  const run = await Run.create(resources, setting, ['a', 'b']);
  const operator = resources.use(
    new Operator(run.cities, await run.cities.sites.b.addHost(), setting.log),
  );
  let predicted: string[] = [];
  const stage = async (
    name: Stage['name'],
    sites: SiteName[],
    steps: () => Promise<Recovery>,
  ): Promise<void> => {
    result.stages.push({ name, predicted, ...(await run.observe(sites, steps)) });
  };
  try {
    await setUp(run, operator, acceptsMode);
    result.mode = operator.mode;
    predicted = await operator.untilReplicating();
    await stage('rehearsal', ['a', 'b'], () => rehearse(run, operator));
    predicted = await operator.untilReplicating();
    await stage('failover', ['b'], () => failOver(run, operator));
    await stage('return', ['b'], () => bringBack(run, operator, result));
    await stage('failback', ['b'], () => failBack(run, operator));
    predicted = await operator.untilReplicating();
    await stage('way back', ['a', 'b'], () => moveBack(run, operator));
  } catch (error) {
    setting.log(`${error}\n${operator.logTails}`);
    throw error;
  }
}

function readsAt(site: SiteName, client: Deployed): boolean {
  return client.site === site && isNearby(client);
}

/** The applications run before `init`, which chooses by their keys. */
async function setUp(run: Run, operator: Operator, acceptsMode: boolean): Promise<void> {
  await operator.gateways.a.start();
  await operator.gateways.b.start();
  await run.startClients(client => !readsAt('b', client));
  await operator.setUp(acceptsMode);
  await run.startClients(client => readsAt('b', client));
}

async function rehearse({ cities, fleet, timeoutMs }: Run, operator: Operator): Promise<Recovery> {
  await operator.type('rehearse --yes --accept-frozen-watchers');
  await cities.nearest('b').cluster.etcdctl(['put', 'test/rehearsal', 'discarded']);
  await sleep(LINGER_MS);
  const during = await fleet.recover(
    fleet.all.filter(client => !readsAt('b', client)),
    timeoutMs,
  );
  await operator.type('rehearse --end --yes --accept-frozen-watchers');
  await operator.type('rehearse --confirm-cleanup --yes');
  const after = await fleet.recover(fleet.all, timeoutMs);
  return new Map([...after, ...[...during].filter(([, seconds]) => seconds === 'restart')]);
}

async function failOver(run: Run, operator: Operator): Promise<Recovery> {
  const { cities, fleet } = run;
  await run.loseFirstSite(operator.gateways.a);
  const typedMs = performance.now();
  await operator.type('promote --accept-loss');
  cities.primarySite = 'b';
  const recovery = await fleet.recover(fleet.at('b'), run.outageTimeoutMs, typedMs);
  // The end of the grace must remove the lost providers, and no others.
  const { registry } = cities.primary;
  await until(
    () => !registry.providers.some(name => isProviderAt('a', name)),
    'the lost providers to expire',
    GRACE_MS,
  );
  return recovery;
}

/** The site starts unfenced, and its gateway last knew its own cluster as the primary. */
async function bringBack(run: Run, operator: Operator, result: PairResult): Promise<Recovery> {
  const { cities, fleet, timeoutMs } = run;
  await using puts = new PutWatch(cities.nearest('a').cluster, await run.restartFirstCluster());
  await puts.start();
  await operator.gateways.a.start();
  await fleet.launch(fleet.at('a'));
  await fleet.start(fleet.at('a').filter(client => !isNearby(client)));
  // A reader exits if it starts before its proxy.
  await fleet.launch(fleet.at('a'));
  await sleep(LINGER_MS);
  const recovery = await fleet.recover(
    fleet.all.filter(client => !readsAt('a', client)),
    timeoutMs,
  );
  result.putAtOldPrimary = puts.keys;
  return recovery;
}

async function failBack({ fleet, timeoutMs }: Run, operator: Operator): Promise<Recovery> {
  await operator.type('failback --yes');
  return await fleet.recover(fleet.all, timeoutMs);
}

async function moveBack({ cities, fleet, timeoutMs }: Run, operator: Operator): Promise<Recovery> {
  const commands =
    operator.mode === 'replica' ? ['switchover --yes'] : ['promote', 'failback --yes'];
  for (const command of commands) await operator.type(command);
  cities.primarySite = 'a';
  // After a switchover, the gateways move their connections gradually.
  await sleep(2 * LINGER_MS);
  const recovery = await fleet.recover(fleet.all, timeoutMs);
  await operator.type('check');
  return recovery;
}
