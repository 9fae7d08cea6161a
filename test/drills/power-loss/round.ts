import { ok } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { throwIfCrashed } from '../../kit/crashes.ts';
import type { Program } from '../../kit/program.ts';
import type { Instance } from '../lifecycle/instance.ts';
import { outputOf } from '../lifecycle/reverse.ts';
import { RETAINED_ENTRIES } from '../lifecycle/site.ts';
import type { World } from '../lifecycle/world.ts';
import { checkLogHolds } from './checks.ts';
import type { Host } from './host.ts';
import type { TappedNetwork } from './network.ts';
import type { Cut } from './plan.ts';
import { Writer } from './writer.ts';

const POLL_MS = 5;
/** The source retains all of these, so a learner that misses them needs no snapshot. */
export const BURST_WRITES = RETAINED_ENTRIES / 4;

export interface Rig {
  readonly world: World;
  readonly network: TappedNetwork;
  readonly timeoutMs: number;
}

/** One cut: the instances that it strikes, the load before it, and the means to time it. */
export class Round implements AsyncDisposable {
  readonly world: World;
  readonly network: TappedNetwork;
  readonly writer: Writer;
  readonly victims: readonly Instance[];
  /** The victim whose activity decides when the power fails. */
  readonly instance: Instance;
  readonly host: Host;
  /** The number of disks that were compared with an acknowledgement. */
  checkedLogs = 0;
  readonly #cut: Cut;
  readonly #timeoutMs: number;

  constructor({ world, network, timeoutMs }: Rig, cut: Cut, victims: readonly Instance[]) {
    ok(victims[0], 'no instance responds');
    this.world = world;
    this.network = network;
    this.writer = new Writer(world);
    this.victims = victims;
    this.instance = victims[0];
    this.host = network.hostOf(this.instance);
    this.#cut = cut;
    this.#timeoutMs = timeoutMs;
  }

  /** Scales the cut's position to a number from 1 to `limit`. */
  upTo(limit: number): number {
    return 1 + Math.floor(this.#cut.position * limit);
  }

  /** Polls fast enough for a moment that lasts milliseconds. */
  async until(what: string, condition: () => boolean): Promise<void> {
    for (const endMs = Date.now() + this.#timeoutMs; !condition(); await sleep(POLL_MS)) {
      throwIfCrashed();
      ok(Date.now() < endMs, `waited ${this.#timeoutMs} ms for ${what}`);
    }
  }

  /** Returns a function that reads the lines which the instance logs from now on. */
  followLog(): () => string[] {
    const { syncer } = this.instance;
    const start = syncer.output.length;
    return () => syncer.output.slice(start).split('\n').slice(0, -1);
  }

  /** Starts a burst of writes, and resolves in the middle of it. */
  async load(): Promise<void> {
    const count = this.writer.writes.length + 10 + this.upTo(BURST_WRITES / 3);
    this.writer.start(BURST_WRITES);
    await this.until('the load', () => this.writer.writes.length >= count);
  }

  /** Cuts the power, checks the disks before anything can repair them, and starts the instances. */
  async cut(whileDown?: () => void): Promise<void> {
    const { world, network, victims } = this;
    throwIfCrashed();
    await Promise.all([...victims.map(victim => victim.kill()), this.writer.stop()]);
    for (const victim of victims) {
      const host = network.hostOf(victim);
      await host.cut(this.#cut);
      const lastMessage = [...victim.syncer.output.matchAll(/"msg":"([^"]{0,80})/g)].at(-1)?.[1];
      world.log(`  ${victim.name} lost power after: ${lastMessage ?? 'its start'}`);
      const acknowledged = network.acknowledgedBy(victim);
      if (acknowledged === undefined) continue;
      await checkLogHolds(host, acknowledged);
      this.checkedLogs += 1;
    }
    whileDown?.();
    for (const victim of victims) victim.start();
  }

  /**
   * Cuts the power once the service has logged up to `lines` lines about a command, or as soon as
   * the command has succeeded. Returns true in that case, in which its outcome must stand.
   */
  async cutDuring(name: string, start: () => Program, lines: number): Promise<boolean> {
    const command = await this.world.eventually(`${name} to begin`, async () => {
      const logged = this.followLog();
      const steps = (): number => logged().filter(line => line.includes('"level":"info"')).length;
      const started = start();
      await this.until(name, () => !started.isRunning || steps() >= this.upTo(lines));
      ok(started.isRunning || (await started.exited()) === 0, outputOf(started));
      return started;
    });
    await this.cut();
    const isDone = (await command.exited()) === 0;
    this.world.log(`  ${name} ${isDone ? 'had succeeded' : 'was interrupted'}`);
    this.world.episode.operation = { name, command, isDone };
    return isDone;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.writer.stop();
  }
}
