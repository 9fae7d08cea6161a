import { setTimeout as sleep } from 'node:timers/promises';
import type { Host } from '../../kit/sites/host.ts';
import { until } from '../../kit/until.ts';
import { Ensemble } from '../../mirror/sources/zookeeper/kit/ensemble.ts';
import { Cities } from '../applications/cities.ts';
import type { Findings } from '../findings.ts';
import { Checks } from './checks.ts';
import { City, type Shared } from './city.ts';
import { Operator } from './operator.ts';
import { type Provider, Providers } from './providers.ts';

const STATUS = 'etcd-syncer status';
const CAN_FAIL_OVER = /^Can fail over +Yes(?!, after)/m;
const IS_GOOD = /"verdict":\s*\{\s*"state":\s*"good"/;
const CLUSTERS = { size: 1, isAged: false };
const CONDITIONS = { hasAuth: true, advertisesGateway: false };

export interface Variant {
  readonly name: string;
  readonly mode: 'replica' | 'mirror';
  /** Whether the copier runs in the first city, and is lost with it. */
  readonly losesCopier: boolean;
}

export interface Setting extends Variant, Omit<Shared, 'cities'> {
  readonly findings: Findings;
  readonly outageMs: number;
  log(text: string): void;
}

interface Deployment {
  readonly cities: Cities;
  readonly ensemble: Ensemble;
  readonly first: City;
  readonly second: City;
  /** Runs the service of the pair from the first city to the second. */
  readonly pairHost: Host;
  readonly operator: Operator;
  readonly providers: Providers;
  readonly checks: Checks;
}

type Run = Setting & Deployment;

/** Follows the guide from its first command to its last. */
export async function migrate(resources: AsyncDisposableStack, setting: Setting): Promise<void> {
  const run = { ...setting, ...(await deploy(resources, setting)) };
  try {
    for (const chapter of [setUp, copy, rehearse, failOver, failBack, moveBack, finish])
      await chapter(run);
  } catch (error) {
    setting.log(await run.operator.logTails());
    throw error;
  }
}

/** ZooKeeper's majority is in the second city. */
async function deploy(resources: AsyncDisposableStack, setting: Setting): Promise<Deployment> {
  const { programs, findings, name, log } = setting;
  const cities = await Cities.start(resources, programs, CONDITIONS, ['a', 'b'], CLUSTERS);
  const { a, b } = cities.sites;
  const machines = [await a.addHost(), ...(await b.addHosts(2))];
  // ZooKeeper looks addresses up, and would wait for the lost site's name server.
  for (const host of [...machines, ...Object.values(cities.hosts)])
    host.setNameServers([host.site]);
  const ensemble = resources.use(await Ensemble.start({ machines }));
  const cityAt = (site: Host['site']): City => {
    const servers = machines.filter(host => host.site === site).map(host => host.address());
    return resources.use(new City({ ...setting, cities }, site, servers));
  };
  const [first, second] = [cityAt('a'), cityAt('b')];
  const operator = new Operator(resources, cities, machines, log);
  const providers = resources.use(new Providers(cities));
  const checks = new Checks(cities, providers, findings, name);
  const pairHost = await b.addHost();
  return { cities, ensemble, first, second, pairHost, operator, providers, checks };
}

async function setUp(run: Run): Promise<void> {
  const { cities, first, second, operator, providers, pairHost, mode } = run;
  for (const city of [first, second]) await city.startDubbo();
  const direct = await providers.start('go', first, cities.addressOf(cities.hosts.a, 'nearby'));
  await untilListed(run, [direct]);
  const plan = await operator.setUpStandby(pairHost, mode);
  const chosen = /(replica|mirror) mode/i.exec(plan)?.[0] ?? '';
  run.findings.check(`${run.name}: init's mode`, chosen.toLowerCase().startsWith(mode), chosen);
  await operator.untilPrints(pairHost, STATUS, CAN_FAIL_OVER);
  for (const host of Object.values(cities.hosts)) await operator.startGateway(host);
  await providers.stop(direct);
  // These live for as long as their city.
  await providers.startIn([first, second]);
}

/** Starts the copier, takes that back, starts it again, and moves the consumers to etcd. */
async function copy(run: Run): Promise<void> {
  const { cities, first, second, operator, providers, checks } = run;
  const both = [first, second];
  const host = cities.hosts[run.losesCopier ? 'a' : 'b'];
  await providers.churnIn(both);
  await operator.setUpCopier(host);
  await checks.after('first copy', both);
  await operator.type('leave', host);
  await checks.after('copy abandoned', both, { lists: isGo });
  await operator.type('resume', host);
  for (const city of both) {
    await city.startGatewayConsumer();
    await city.startReaders();
  }
  await checks.after('consumers at etcd', both);
  await untilGood(run, host);
  await operator.untilPrints(
    run.pairHost,
    `${STATUS} --verbose`,
    /ZooKeeper into \/dubbo: it follows/,
  );
}

async function rehearse(run: Run): Promise<void> {
  const { first, second, operator, checks, pairHost } = run;
  // Its keepalives pass through the standby, and block a rehearsal until 30 s after the last one.
  if (run.mode === 'replica') await second.consumers.get('Dubbo consumer at b')?.kill();
  await operator.untilSucceeds(pairHost, 'etcd-syncer rehearse --dry-run');
  await operator.type('rehearse', pairHost);
  const readsPrimary = (consumer: string): boolean => /gateway|at a$/.test(consumer);
  await checks.after('rehearsal', [first, second], { asks: readsPrimary });
  await operator.type('end-rehearsal', pairHost);
  if (run.mode === 'replica') await second.startReaders();
  await checks.after('end of the rehearsal', [first, second]);
}

async function failOver(run: Run): Promise<void> {
  const { cities, ensemble, first, second, operator, providers, checks, pairHost } = run;
  await operator.untilPrints(pairHost, STATUS, CAN_FAIL_OVER);
  // These changes reach the primary, but not the standby.
  const doomed = await providers.start('java', second);
  await until(() => cities.nearest('b').registry.providers.includes(doomed.name), 'a provider');
  await pairHost.dropOnly(['ip saddr 10.0.0.0/24']);
  await providers.stop(doomed);
  await untilListed(run, await providers.startIn([second]));

  run.log('the first city is lost');
  await providers.churnIn([second]);
  await cities.sites.a.disconnect();
  providers.lose(first);
  await Promise.all([
    ...cities.nearest('a').cluster.members.map(member => member.stop('SIGKILL')),
    ensemble.servers[0]?.stop(),
    first[Symbol.asyncDispose](),
    operator.crash(cities.hosts.a),
  ]);
  await pairHost.reconnect();
  await sleep(run.outageMs);
  await checks.promoting('b', () => operator.type('fail-over', pairHost));
  if (run.losesCopier) await operator.setUpCopier(cities.hosts.b);
  await checks.after('failover', [second]);
  await untilGood(run, cities.hosts.b);
}

async function failBack(run: Run): Promise<void> {
  const { cities, ensemble, first, second, operator, providers, checks, pairHost } = run;
  const { cluster } = cities.nearest('a');
  run.log('the first city returns');
  for (const member of cluster.members) member.start();
  await cluster.ready();
  await cities.sites.a.reconnect();
  ensemble.servers[0]?.start();
  await operator.startGateway(cities.hosts.a);
  await ensemble.ready();
  await first.startDubbo();
  await first.startGatewayConsumer();
  await providers.startIn([first]);
  await providers.churnIn([first, second]);
  await checks.after('return', [first, second]);
  await operator.type('fail-back', pairHost);
  await first.startReaders();
  await checks.after('failback', [first, second]);
}

async function moveBack(run: Run): Promise<void> {
  const { cities, first, second, operator, providers, checks, pairHost, mode } = run;
  const both = [first, second];
  // A planned promotion needs a primary without writes.
  if (mode === 'mirror') await providers.churnIn([]);
  await checks.untilGraceHasEnded();
  await checks.after('end of the grace', both);
  await operator.untilPrints(pairHost, STATUS, CAN_FAIL_OVER);
  const block = mode === 'replica' ? 'switch-over' : 'promote-back';
  await checks.promoting('a', () => operator.type(block, pairHost));
  await providers.churnIn(both);
  await checks.after('way back', both);
  await untilGood(run, cities.hosts.b);
}

/** Moves the Java providers, promotes the copier, takes that back, and ends without ZooKeeper. */
async function finish(run: Run): Promise<void> {
  const { cities, ensemble, first, second, operator, providers, checks } = run;
  const both = [first, second];
  const host = cities.hosts.b;
  providers.registerJavaIn('zookeeper', 'etcd');
  // Dubbo loads its etcd client now, which must not count against the step's time limit.
  await untilListed(run, await providers.startIn(both));
  await checks.after('providers in both registries', both);
  providers.registerJavaIn('etcd');
  await checks.after('providers in etcd only', both);
  await operator.type('promote-copier', host);
  // The undo needs a prefix without writes.
  await providers.churnIn([]);
  await checks.untilGraceHasEnded();
  await checks.after('copier promoted', both);

  const id = /--cluster-id=\w+/.exec(await operator.type('plan-undo', host))?.[0] ?? '';
  await operator.type('undo', host, script => script.replace('--cluster-id=ID', id));
  providers.registerJavaIn('zookeeper', 'etcd');
  await providers.churnIn(both);
  await checks.after('promotion undone', both);
  await untilGood(run, host);
  providers.registerJavaIn('etcd');
  await checks.after('providers in etcd only again', both);
  await operator.type('promote-copier', host);
  await operator.type('retire', host);
  await Promise.all(ensemble.servers.map(server => server.stop()));
  await checks.after('etcd alone', both);
  await providers.churnIn([]);
  await untilGood(run, run.pairHost);
  run.findings.figure(`${run.name}: providers that died`, providers.dead.length);
}

function isGo({ process }: Provider): boolean {
  return process !== undefined;
}

function untilListed({ cities }: Run, providers: readonly Provider[]): Promise<void> {
  const isListed = ({ name }: Provider): boolean =>
    cities.primary.registry.providers.includes(name);
  return until(() => providers.every(isListed), 'the providers to register');
}

async function untilGood({ operator }: Run, host: Host): Promise<void> {
  await operator.untilPrints(
    host,
    `${STATUS} --json --config=/etc/etcd-syncer/config.yaml`,
    IS_GOOD,
  );
}
