import { copyOf, type Directory } from './directory.ts';
import type { Host } from './network.ts';
import { ModelProcess } from './process.ts';
import { StepFailure } from './steps.ts';
import type { World } from './world.ts';

/** Which faults a schedule has. Each kind includes those of the previous one. */
export type FaultKind = 'none' | 'crashes' | 'network' | 'stale copies' | 'two processes';

/** The points at which a process dies: around each write to its data directory. */
export const CRASH_POINTS = [
  'adopting',
  'fencing',
  'claiming',
  'the new direction',
  "the leader's record",
  'promoting',
  'completed',
  'rolling-back',
  'rolled-back',
].flatMap(what => [`before ${what}`, `after ${what}`]);

/** The events that faults are aimed at, because random times rarely hit the short steps. */
const TRIGGER =
  /^(wrote (?!the)|draining|campaigning|leading|member elected|transferring|claim-refused)/;
const MAX_FAULTS = 14;

/** Runs the processes, and injects faults until `stop` is called. */
export class Faults {
  /** Every directory that a process has run on. */
  readonly directories: Directory[] = [];
  readonly #world: World;
  readonly #kind: FaultKind;
  /** Every state that a directory has been in. */
  readonly #backups: Directory[] = [];
  #processes: ModelProcess[] = [];
  /** The crash point that this seed always uses, so that a small sample covers them all. */
  #assigned: string | undefined;
  #starts = 0;
  #left: number;
  #isStopped = false;

  constructor(world: World, kind: FaultKind, seed: number) {
    const { dice } = world;
    this.#world = world;
    this.#kind = kind;
    if (kind !== 'none') this.#assigned = CRASH_POINTS[seed % CRASH_POINTS.length];
    this.#left = kind === 'none' ? 0 : 2 + dice.roll(MAX_FAULTS);
    if (this.#hasNetworkFaults) world.network.faultRate = dice.pick([0, 0, 0.003, 0.02, 0.06]);
    world.network.buffersPartitions = dice.chance(0.5);
    world.onEvent = (event, host) => this.#onEvent(event, host);
  }

  get running(): readonly ModelProcess[] {
    return this.#processes.filter(({ isUp }) => isUp);
  }

  get #hasNetworkFaults(): boolean {
    return this.#kind !== 'none' && this.#kind !== 'crashes';
  }

  get #hasCopies(): boolean {
    return this.#kind === 'stale copies' || this.#kind === 'two processes';
  }

  start(directory: Directory): ModelProcess {
    const { dice } = this.#world;
    if (!this.directories.includes(directory)) this.directories.push(directory);
    const name = `process ${++this.#starts} (directory ${this.directories.indexOf(directory)})`;
    const process = new ModelProcess(this.#world, name, directory);
    const target = dice.pick(CRASH_POINTS);
    process.crashesAt = point => {
      if (point !== this.#assigned) return point === target && dice.chance(0.7) && this.#spend();
      this.#assigned = undefined;
      return true;
    };
    this.#processes = [...this.running, process];
    process.start();
    return process;
  }

  /** Ends all faults. The processes keep running, but are no longer restarted. */
  stop(): void {
    const world = this.#world;
    this.#left = 0;
    this.#assigned = undefined;
    world.onEvent = () => undefined;
    world.network.faultRate = 0;
    for (const host of [...world.members, ...this.running]) host.cutUntil.clear();
    for (const member of world.members) if (!member.isUp) member.start();
    this.#isStopped = true;
  }

  #spend(): boolean {
    return this.#left-- > 0;
  }

  #onEvent(event: string, host: Host): void {
    const { dice, network } = this.#world;
    if (host instanceof ModelProcess) {
      if (this.#hasCopies && event.startsWith('wrote')) this.#backups.push(copyOf(host.directory));
      if (event === 'draining' && this.#assigned?.endsWith('-back'))
        network.after(dice.roll(10), host, () => host.switchover?.abort(new StepFailure()));
      if (!host.isUp) network.after(this.#duration(), undefined, () => this.#restart(host));
    }
    if (!TRIGGER.test(event) || !this.#world.counts.has('wrote adopting')) return;
    while (this.#left > 0 && dice.chance(0.3)) {
      this.#spend();
      const delayMs = dice.roll(dice.pick([3, 30, 30, 400]));
      network.after(delayMs, undefined, () => this.#inject(host));
    }
  }

  #restart({ directory }: ModelProcess): void {
    const { dice } = this.#world;
    if (this.#isStopped) return;
    if (this.running.length >= (this.#kind === 'two processes' ? 2 : 1)) return;
    if (this.#hasCopies && dice.chance(0.4)) this.#startCopy('restart from a stale copy');
    else {
      const unused = this.directories.filter(each => !this.running.some(p => p.directory === each));
      if (unused.length === 0) return;
      this.start(unused.includes(directory) && dice.chance(0.7) ? directory : dice.pick(unused));
    }
  }

  #startCopy(event: string): void {
    const { dice, invariants } = this.#world;
    const age = dice.roll(dice.pick([1, 4, 8, this.#backups.length]));
    const backup = this.#backups.at(-1 - age) ?? dice.pick(this.directories);
    invariants.allowsSnapshots = true;
    this.#world.count(event);
    this.start(copyOf(backup));
  }

  #duration(): number {
    const { dice } = this.#world;
    return dice.roll(dice.pick([50, 500, 2_500, 4_000]));
  }

  /** @param subject the host at which the triggering event occurred */
  #inject(subject: Host): void {
    if (this.#isStopped) return;
    const world = this.#world;
    const { dice, network } = world;
    const hosts = [...world.members, ...this.running];
    const victim = dice.chance(0.5) ? subject : dice.pick(hosts);
    const process = this.running[dice.roll(this.running.length)];
    const weight = this.#hasNetworkFaults ? 1 : 0;
    const fault = dice.weighted([
      [2, 'crash'],
      [1, 'abort'],
      [2 * weight, 'member crash'],
      [3 * weight, 'isolation'],
      [2 * weight, 'partition'],
      [this.#kind === 'two processes' ? 4 : 0, 'second process'],
    ] as const);
    if (fault === 'crash') process?.crash(`crash while ${process.switchover?.step ?? 'idle'}`);
    else if (fault === 'abort') {
      const isAccepted = process?.switchover?.abort(new StepFailure('aborted'));
      if (process && isAccepted !== undefined)
        world.note(isAccepted ? 'abort accepted' : 'abort refused', process);
    } else if (fault === 'second process') {
      if (this.running.length < 2) this.#startCopy(fault);
    } else if (fault === 'member crash') this.#crashMember(victim);
    else {
      const durationMs = this.#duration();
      const others = hosts.filter(() => fault === 'isolation' || dice.chance(0.5));
      for (const other of others) network.cut(victim, other, durationMs);
      const names = fault === 'isolation' ? 'all' : others.map(({ name }) => name).join(', ');
      world.note(fault, victim, `from ${names} for ${durationMs} ms`);
    }
  }

  #crashMember(victim: Host): void {
    const { members, dice, network } = this.#world;
    const leader = dice.chance(0.5) ? members.find(({ leading }) => leading) : undefined;
    const member = members.find(each => each === victim) ?? leader ?? dice.pick(members);
    if (!member.isUp) return;
    member.crash();
    this.#world.note('member crash', member);
    network.after(this.#duration(), undefined, () => {
      if (!member.isUp) member.start();
    });
  }
}
