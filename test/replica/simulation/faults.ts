import { CRASH_POINTS } from './crash-points.ts';
import { Instance } from './instance.ts';
import type { Host } from './machine/host.ts';
import type { Operator } from './operator.ts';
import type { World } from './world.ts';

/** The events that faults are aimed at, because random times rarely hit the short steps. */
const TRIGGER =
  /^(after (switchover|failback|an ended|standby)|member elected|installs|\w+ accepted)/;
const MAX_FAULTS = 6;

/** Which faults a schedule has. Each level includes those of the previous one. */
export type FaultLevel = 'none' | 'processes' | 'network';

/** Injects faults until `stop` is called. Each ends by itself, and whatever is down is restarted. */
export class Faults {
  readonly #world: World;
  readonly #operator: Operator;
  readonly #level: FaultLevel;
  /** The writes at which a process is yet to die. */
  readonly #crashPoints = new Set<string>();
  #left = 0;

  constructor(world: World, operator: Operator, level: FaultLevel) {
    const { dice, network } = world;
    this.#world = world;
    this.#operator = operator;
    this.#level = level;
    world.listeners.add((event, host) => this.#onEvent(event, host));
    network.buffersPartitions = dice.chance(0.5);
    if (level !== 'none') this.#left = 1 + dice.roll(MAX_FAULTS);
    if (level === 'network') network.faultRate = dice.pick([0, 0, 0, 0.003, 0.02]);
    if (network.faultRate > 0) world.note('lossy network');
    if (level !== 'none' && dice.chance(0.5)) this.crashAt(dice.pick(CRASH_POINTS).event);
  }

  crashAt(event: string): void {
    this.#crashPoints.add(event);
  }

  stop(): void {
    this.#left = 0;
    this.#crashPoints.clear();
    this.#world.network.faultRate = 0;
  }

  /** Takes a host out of service in one of the ways that apply to it. */
  disable(host: Host, durationMs = this.#duration()): void {
    const world = this.#world;
    if (!host.isUp || host.isFrozen) return;
    const isInstance = host instanceof Instance;
    const fault = isInstance
      ? world.dice.pick(['kill', 'power loss', 'stop', 'freeze', 'freeze'])
      : 'member crash';
    world.note(fault, host, `for ${durationMs} ms`);
    if (fault === 'freeze') {
      host.freeze();
      world.console.after(durationMs, () => host.thaw());
    } else if (isInstance && fault === 'stop') host.stop();
    else this.#crash(host, durationMs, fault === 'power loss');
  }

  #crash(host: Host, durationMs: number, losesPower: boolean): void {
    const { network, members, instances } = this.#world;
    if (losesPower) {
      host.disk.losePower();
      network.partition([host], [...members, ...instances], durationMs);
    }
    host.crash();
    this.#restart(host, durationMs);
  }

  #restart(host: Host, delayMs: number): void {
    const { console, members, instances } = this.#world;
    console.after(1 + delayMs, () => {
      if (!host.isUp && [...members, ...instances].some(each => each === host)) host.start();
    });
  }

  #onEvent(event: string, host: Host): void {
    const world = this.#world;
    const { dice } = world;
    if (event.startsWith('exit')) this.#restart(host, 200 + this.#duration());
    if (host.isUp && this.#crashPoints.delete(event)) {
      world.note(`crash ${event}`, host);
      this.#crash(host, this.#duration(), dice.chance(0.3));
    }
    if (this.#left === 0 || !TRIGGER.test(event)) return;
    while (dice.chance(0.2))
      world.console.after(dice.roll(dice.pick([3, 30, 30, 400])), () => this.#inject(host));
  }

  #duration(): number {
    const { dice } = this.#world;
    return dice.roll(dice.pick([50, 500, 2_500, 5_000]));
  }

  /** @param subject the host at which the triggering event occurred */
  #inject(subject: Host): void {
    if (this.#left === 0) return;
    this.#left -= 1;
    const { dice, members, instances } = this.#world;
    const pick = <T extends Host>(hosts: readonly T[]): T =>
      hosts.find(host => host === subject && dice.chance(0.6)) ?? dice.pick(hosts);
    const weight = this.#level === 'network' ? 1 : 0;
    const leaders = members.filter(({ leading }) => leading);
    dice.weighted<() => unknown>([
      [4, () => this.disable(pick(instances))],
      [1, () => this.#operator.abort(pick(instances))],
      [3 * weight, () => this.disable(pick([...members, ...leaders, ...leaders]))],
      [5 * weight, () => this.#cutOff(pick([...members, ...leaders, ...instances]))],
    ])();
  }

  #cutOff(victim: Host): void {
    const { dice, network, members, instances } = this.#world;
    const fault = dice.pick(['isolation', 'isolation', 'partition', 'partition', 'one-way cut']);
    const durationMs = this.#duration();
    const others = [...members, ...instances].filter(
      host => host !== victim && (fault === 'isolation' || dice.chance(0.5)),
    );
    if (fault === 'one-way cut') for (const other of others) network.cut(victim, other, durationMs);
    else network.partition([victim], others, durationMs);
    this.#world.note(fault, victim, `from ${others.map(({ name }) => name)} for ${durationMs} ms`);
  }
}
