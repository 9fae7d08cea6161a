import { ok } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { GatewayStatus } from '../../../src/gateway/status.ts';
import { cleanEnvironment } from '../../kit/cluster.ts';
import { monitorForCrash } from '../../kit/crashes.ts';
import { clientFlags, type Identity } from '../../kit/etcd-pki.ts';
import { clusterIdAt, GatewayProcess } from '../../kit/gateway.ts';
import { runCommand } from '../../kit/run-command.ts';
import type { Action } from './action.ts';
import { GatewayAudit } from './gateway-audit.ts';
import { ROOT } from './member.ts';
import type { Site } from './site.ts';
import { certificateFlags } from './tls.ts';
import type { World } from './world.ts';

const PROBE_MS = 250;
const LOGIN = `${ROOT.name}:${ROOT.password}`;

/** It leaves the pair healthy. With `down`, the gateway misses the rest of the episode. */
export const GATEWAY_FAULT: Action = {
  name: 'gateway',
  weight: 0,
  args: [['killed', 'disk-lost', 'down']],
  appliesTo: ({ gateway }) => gateway,
  isPossible: ({ gateway }) => gateway !== undefined,
  async run({ gateway }, { args: [fault] }) {
    await (fault === 'disk-lost' ? gateway?.loseDisk() : gateway?.kill());
    if (fault !== 'down') await gateway?.restart();
  },
};

/** A gateway at site b, and a client that keeps asking it for new connections. */
export class Gateway implements AsyncDisposable {
  readonly process: GatewayProcess;
  readonly #world: World;
  readonly #identity: Identity | undefined;
  readonly #audit = new GatewayAudit();
  readonly #siteById = new Map<string, Site>();
  readonly #probing: Promise<void>;
  readonly #stopMonitoring: () => void;
  #violation: string | undefined;
  #connections = 0;
  #wasPromoted = false;
  #isDown = false;
  #isDisposed = false;

  /** From now on, every wait fails if the gateway exits, or has misdirected a connection. */
  static async start(world: World): Promise<Gateway> {
    const { machine, identity } = await world.network.addGatewayHost();
    const process = await GatewayProcess.startOn(machine, flagsFor(world, identity));
    return new Gateway(world, process, identity);
  }

  private constructor(world: World, process: GatewayProcess, identity: Identity | undefined) {
    this.process = process;
    this.#world = world;
    this.#identity = identity;
    this.#stopMonitoring = monitorForCrash(() =>
      this.#isDown || process.program.isRunning
        ? this.#violation && `the gateway is wrong: ${this.#violation}`
        : `the gateway has exited: ${process.output.slice(-600)}`,
    );
    this.#probing = this.#keepProbing();
  }

  async kill(): Promise<void> {
    this.#isDown = true;
    await this.process.program.kill();
  }

  async loseDisk(): Promise<void> {
    await this.kill();
    this.process.eraseDisk();
    this.#audit.forgetEpoch();
  }

  /** Uses the members' current addresses. */
  async restart(): Promise<void> {
    await this.kill();
    this.process.flags = flagsFor(this.#world, this.#identity);
    await this.process.restart();
    this.#isDown = false;
  }

  async beforeStep({ to, movesRecord }: Action): Promise<void> {
    if (to === 'promoted' || movesRecord) this.#audit.primary = undefined;
    // The drill can replace a whole cluster between two of the gateway's readings.
    const flags = this.process.flags.join();
    const isListed = (site: Site): boolean => site.clientUrls.some(url => flags.includes(url));
    if (!this.#isDown && !this.#world.sites.every(isListed)) await this.restart();
  }

  /** Once the pair has recovered, a write must reach the primary. */
  async checkRecovered(): Promise<void> {
    const world = this.#world;
    const { primary } = world;
    if (this.#isDown) {
      this.#audit.primary = primary.name;
      await this.restart();
    }
    await world.eventually('the gateway to serve the primary', async () => {
      const { verdict, gateway } = await this.process.status();
      ok(gateway.serving !== undefined && (await this.#reach()) === primary, verdict.text);
    });
    const key = await world.eventually('a write through the gateway', () =>
      world.clients.ledger.record(name => this.#put(primary.keyRoot + name)),
    );
    const row = await world.eventually('a read', () => primary.any.get(primary.keyRoot + key));
    ok(row, 'a write through the gateway has not reached the primary');
    this.#audit.primary = primary.name;
    this.#wasPromoted = world.isPromoted;
    world.log(`  ${this.#connections} connections through the gateway have been checked`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    this.#stopMonitoring();
    await this.process[Symbol.asyncDispose]();
    await this.#probing;
  }

  get #url(): string {
    return `${this.#identity === undefined ? 'http' : 'https'}://${this.process.address}`;
  }

  async #keepProbing(): Promise<void> {
    // Connections fail during faults. Only those that arrive can be wrong.
    while (!this.#isDisposed) await Promise.allSettled([this.#probe(), sleep(PROBE_MS)]);
  }

  async #probe(): Promise<void> {
    const world = this.#world;
    const { program } = this.process;
    const { primary } = this.#audit;
    const before = await this.process.status();
    const site = await this.#reach();
    const isRehearsing = site === world.standby && world.episode.trial?.isRehearsing === true;
    const after = await this.process.status();
    if (site === undefined || !program.isRunning || primary !== this.#audit.primary) return;
    if (site.name === 'a' && this.#cannotKnow(before)) return;
    const epoch = epochOf(before) === epochOf(after) ? epochOf(after) : undefined;
    this.#violation ??= this.#audit.check({ site: site.name, epoch, isRehearsing });
    this.#connections += 1;
  }

  /** gateway.md: a new gateway that reaches only the source serves it, unless it is marked as a standby. */
  #cannotKnow({ gateway }: GatewayStatus): boolean {
    const { episode, isDisturbed, hasLostOwnKeys } = this.#world;
    const isUnmarked = this.#wasPromoted || hasLostOwnKeys || episode.isAdopting === true;
    return isDisturbed && isUnmarked && gateway.clusters.destination.cluster_id === undefined;
  }

  /** Returns the site at which a new connection arrives. A restore gives a site another ID. */
  async #reach(): Promise<Site | undefined> {
    const id = await clusterIdAt(this.#url, this.#identity);
    const identify = async (site: Site): Promise<void> => {
      this.#siteById.set(await clusterIdAt(site.any.server.clientUrl), site);
    };
    if (!this.#siteById.has(id)) await Promise.allSettled(this.#world.sites.map(identify));
    return this.#siteById.get(id);
  }

  /** Returns the write's revision. */
  async #put(key: string): Promise<number> {
    const { programs, conditions } = this.#world;
    const args = [
      ...['put', key, 'gateway', '-w=json', `--endpoints=${this.#url}`],
      ...(this.#identity === undefined ? [] : clientFlags('', this.#identity)),
      ...(conditions.auth ? [`--user=${LOGIN}`] : []),
    ];
    const output = await runCommand(programs.etcdctl, args, { env: cleanEnvironment() });
    return JSON.parse(output).header.revision;
  }
}

/** They stay the same whichever site is the primary. */
function flagsFor({ sites: [a, b], conditions }: World, identity: Identity | undefined): string[] {
  return [
    `--source-endpoints=${a.clientUrls}`,
    `--dest-endpoints=${b.clientUrls}`,
    ...certificateFlags(identity, ['source', 'dest']),
    ...(conditions.auth ? [`--source-user=${LOGIN}`, `--dest-user=${LOGIN}`] : []),
  ];
}

/** Undefined in a conflict. */
function epochOf({ primary_record: record }: GatewayStatus): number | undefined {
  return record === undefined ? 0 : record.epoch;
}
