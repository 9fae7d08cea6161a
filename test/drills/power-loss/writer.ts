import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { World } from '../lifecycle/world.ts';

/** Several pages, so that a write can be torn, and a segment of the log is soon full. */
const VALUE_BYTES = 10_000;
const KEYS = 16;
const PAUSE_MS = 10;

export interface Write {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
}

/** The load at the primary: large values for a few keys, and small writes for the ledger. */
export class Writer {
  /** The large writes that the primary has acknowledged. */
  readonly writes: Write[] = [];
  readonly #world: World;
  #remaining = 0;
  #loop: Promise<void> | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  async write(): Promise<Write> {
    const { primary, clients } = this.#world;
    const key = `/large/${this.writes.length % KEYS}`;
    const value = randomBytes(VALUE_BYTES / 2).toString('hex');
    const [revision] = await Promise.all([primary.any.put(key, value), clients.write(primary.any)]);
    const write = { key, value, revision };
    this.writes.push(write);
    return write;
  }

  /** Writes in the background, up to `limit` times. */
  start(limit: number): void {
    this.#remaining = limit;
    this.#loop = this.#run();
  }

  async stop(): Promise<void> {
    this.#remaining = 0;
    await this.#loop;
  }

  async #run(): Promise<void> {
    // A write may time out on a busy machine. The checks rely only on the acknowledged ones.
    for (; this.#remaining > 0; this.#remaining -= 1)
      await Promise.allSettled([this.write(), sleep(PAUSE_MS)]);
  }
}
