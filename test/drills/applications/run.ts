import { setTimeout as sleep } from 'node:timers/promises';
import { SITE_NAMES, type SiteName } from '../../kit/sites/addresses.ts';
import type { DrillOptions } from '../findings.ts';
import { Cities } from './cities.ts';
import { type Deployed, Fleet, type Recovery } from './fleet.ts';
import type { Group } from './groups.ts';
import type { Programs } from './programs.ts';
import { isProviderAt } from './registry.ts';
import type { Service } from './service.ts';

/** go-zero replaces its endpoints with the members' after a minute. */
const DISCOVERY_MS = 65_000;

export interface Setting {
  readonly group: Group;
  readonly programs: Programs;
  readonly options: DrillOptions;
  log(text: string): void;
}

export interface Outcome {
  readonly recovery: Recovery;
  /** The providers that left the registry, however briefly, although their host was up. */
  readonly dropped: readonly string[];
}

/** What a pair's run shares with the control: the applications, and the outage. */
export class Run {
  readonly cities: Cities;
  readonly fleet: Fleet;
  readonly setting: Setting;
  #startedMs = 0;

  private constructor(cities: Cities, fleet: Fleet, setting: Setting) {
    this.cities = cities;
    this.fleet = fleet;
    this.setting = setting;
  }

  static async create(
    resources: AsyncDisposableStack,
    setting: Setting,
    clusterSites: readonly SiteName[],
  ): Promise<Run> {
    const { group, programs, log } = setting;
    const cities = await Cities.start(resources, programs, group, clusterSites);
    const fleet = resources.use(new Fleet(log));
    await fleet.deploy(group, cities, programs);
    return new Run(cities, fleet, setting);
  }

  get timeoutMs(): number {
    return this.setting.options.timeout * 1_000;
  }

  /** A client's reconnection delay can grow as long as the outage. */
  get outageTimeoutMs(): number {
    return this.timeoutMs + this.setting.options.deciding * 1_000;
  }

  /** The first site starts first, so that it has the applications' leaders. */
  async startClients(isWanted: (client: Deployed) => boolean): Promise<void> {
    for (const site of SITE_NAMES) await this.fleet.start(this.fleet.at(site).filter(isWanted));
    this.#startedMs = performance.now();
  }

  /** Cuts the first site off, kills everything there, and waits while the operators decide. */
  async loseFirstSite(gateway?: Service): Promise<void> {
    const { cities, fleet, setting } = this;
    await sleep(Math.max(0, this.#startedMs + DISCOVERY_MS - performance.now()));
    setting.log('the first site is lost');
    await cities.sites.a.disconnect();
    await Promise.all([
      ...cities.nearest('a').cluster.members.map(member => member.stop('SIGKILL')),
      fleet.kill(fleet.at('a')),
      gateway?.kill(),
    ]);
    await sleep(setting.options.deciding * 1_000);
  }

  /** Returns the cluster's revision before any client can reach it. */
  async restartFirstCluster(): Promise<number> {
    const { cluster } = this.cities.nearest('a');
    this.setting.log('the first site returns');
    for (const member of cluster.members) member.start();
    await cluster.ready();
    const { header } = JSON.parse(await cluster.etcdctl(['get', 'age', '--write-out=json']));
    await this.cities.sites.a.reconnect();
    return header.revision;
  }

  /** Runs a stage, and notes which providers of the second site leave the registry at these sites. */
  async observe(sites: readonly SiteName[], stage: () => Promise<Recovery>): Promise<Outcome> {
    const registries = sites.map(site => this.cities.nearest(site).registry);
    for (const { dropped } of registries) dropped.clear();
    const recovery = await stage();
    const dropped = new Set(registries.flatMap(registry => [...registry.dropped]));
    return { recovery, dropped: [...dropped].filter(name => isProviderAt('b', name)).sort() };
  }
}
