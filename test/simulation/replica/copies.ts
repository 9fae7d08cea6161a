import type { Disk } from '../machine/disk.ts';
import { type Instance, recordOn } from './instance.ts';
import type { Operator } from './operator.ts';
import type { Copy } from './plan.ts';
import type { World } from './world.ts';

const STEPS = [undefined, 'rolling-back', 'adopting', 'fencing', 'claiming', 'promoting'];
const ATTEMPT_MS = 25_000;

/** Runs a single instance on earlier copies of its data directory, as after a restored backup. */
export class Copies {
  readonly #world: World;
  readonly #instance: Instance;
  /** Every state that the directory has been in. */
  readonly #backups: Disk[];
  /** Every directory that a process has run on. */
  readonly #used: Disk[];

  constructor(world: World, instance: Instance) {
    this.#world = world;
    this.#instance = instance;
    this.#backups = [instance.disk.copy()];
    this.#used = [instance.disk];
    world.listeners.add((event, host) => {
      if (/^after .*(switchover|standby)/.test(event)) this.#backups.push(host.disk.copy());
    });
  }

  /** Replaces the instance's process by one on a copy, or runs that next to it. */
  run(fault: Copy): void {
    const world = this.#world;
    const { dice, invariants, instances } = world;
    const host = fault === 'second process' ? this.#instance.clone() : this.#instance;
    const age = dice.roll(dice.pick([2, 4, this.#backups.length]));
    const disk = (this.#backups.at(-1 - age) ?? dice.pick(this.#backups)).copy();
    invariants.allowsSnapshots = true;
    invariants.allowsRefusals = true;
    if (!instances.includes(host)) instances.push(host);
    this.#used.push(disk);
    world.note(fault, host, stepOf(disk));
    host.restartOn(disk);
  }

  /** Copies that have each made progress are tried in turn, the most advanced first. */
  async recover(operator: Operator): Promise<void> {
    for (const clone of this.#world.instances.splice(1)) clone.crash();
    const problems: string[] = [];
    for (const disk of this.#used.toSorted((a, b) => progressOf(b) - progressOf(a))) {
      this.#world.note('recovery from a copy', this.#instance, stepOf(disk));
      this.#instance.restartOn(disk);
      const problem = await operator.tryToConverge(ATTEMPT_MS);
      if (problem === undefined) return;
      problems.push(problem);
    }
    throw new Error(`no convergence on any copy: ${problems.join('; ')}`);
  }
}

function stepOf(disk: Disk): string | undefined {
  return recordOn(disk).pending?.progress.step;
}

function progressOf(disk: Disk): number {
  return recordOn(disk).count * STEPS.length + STEPS.indexOf(stepOf(disk));
}
