import type { Host } from '../machine/host.ts';
import type { Instance } from './instance.ts';
import type { Operator } from './operator.ts';
import type { Fault } from './plan.ts';
import type { World } from './world.ts';

/** The events that faults are aimed at, because random times rarely hit the short steps. */
const TRIGGER =
  /^(after (switchover|failback|undo|adoption|an ended|standby)|member elected|change requested|installs|marks|\w+ accepted)/;

/** Injects faults until `stop` is called. Each ends by itself, and whatever is down is restarted. */
export class Faults {
  /** The events at which a process is yet to die. */
  readonly crashPoints = new Set<string>();
  readonly #world: World;
  readonly #operator: Operator;
  #pending: Fault[];

  constructor(world: World, operator: Operator, planned: readonly Fault[]) {
    this.#world = world;
    this.#operator = operator;
    this.#pending = [...planned];
    world.listeners.add((event, host) => this.#onEvent(event, host));
  }

  stop(): void {
    this.#pending = [];
    this.crashPoints.clear();
    this.#world.network.faultRate = 0;
  }

  disable(instance: Instance, fault: Fault, durationMs: number): void {
    if (!instance.isUp || instance.isFrozen) return;
    this.#world.note(fault, instance, `for ${durationMs} ms`);
    if (fault === 'freeze') {
      instance.freeze();
      this.#world.console.after(durationMs, () => instance.thaw());
    } else if (fault === 'slow write') instance.disk.stallMs = durationMs;
    else if (fault === 'stop') instance.stop();
    else this.#crash(instance, durationMs, fault === 'power loss');
  }

  crashMember(member: Host, durationMs: number): void {
    if (!member.isUp) return;
    this.#world.note('member crash', member, `for ${durationMs} ms`);
    this.#crash(member, durationMs, false);
  }

  get #hosts(): readonly Host[] {
    return [...this.#world.members, ...this.#world.instances];
  }

  #crash(host: Host, durationMs: number, losesPower: boolean): void {
    if (losesPower) {
      host.disk.losePower();
      host.network.partition([host], this.#hosts, durationMs);
    }
    host.crash();
    this.#restart(host, durationMs);
  }

  #restart(host: Host, delayMs: number): void {
    this.#world.console.after(1 + delayMs, () => {
      if (!host.isUp && this.#hosts.includes(host)) host.start();
    });
  }

  #onEvent(event: string, host: Host): void {
    const world = this.#world;
    const { dice } = world;
    if (event.startsWith('exit')) this.#restart(host, 200 + this.#duration());
    if (host.isUp && this.crashPoints.delete(event)) {
      world.note(`crash ${event}`, host);
      this.#crash(host, this.#duration(), dice.chance(0.3));
    }
    if (this.#pending.length === 0 || !TRIGGER.test(event)) return;
    while (dice.chance(0.2))
      world.console.after(dice.roll(dice.pick([3, 30, 30, 400])), () => this.#inject(host));
  }

  #duration(): number {
    const { dice } = this.#world;
    return dice.roll(dice.pick([50, 500, 2_500, 5_000]));
  }

  /** @param subject the host at which the triggering event occurred */
  #inject(subject: Host): void {
    const fault = this.#pending.shift();
    if (fault === undefined) return;
    const { dice, members, instances } = this.#world;
    const pick = <T extends Host>(hosts: readonly T[]): T =>
      hosts.find(host => host === subject && dice.chance(0.6)) ?? dice.pick(hosts);
    const leaders = members.filter(({ leading }) => leading);
    if (fault === 'abort') void this.#operator.abort(pick(instances));
    else if (fault === 'member crash')
      this.crashMember(pick([...members, ...leaders, ...leaders]), this.#duration());
    else if (fault === 'isolation' || fault === 'partition' || fault === 'one-way cut')
      this.#cutOff(pick([...this.#hosts, ...leaders]), fault);
    else this.disable(pick(instances), fault, this.#duration());
  }

  #cutOff(victim: Host, fault: Fault): void {
    const { dice, network } = this.#world;
    const durationMs = this.#duration();
    const others = this.#hosts.filter(
      host => host !== victim && (fault === 'isolation' || dice.chance(0.5)),
    );
    if (fault === 'one-way cut') for (const other of others) network.cut(victim, other, durationMs);
    else network.partition([victim], others, durationMs);
    this.#world.note(fault, victim, `from ${others.map(({ name }) => name)} for ${durationMs} ms`);
  }
}
