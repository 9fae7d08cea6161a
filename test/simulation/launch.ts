import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { SerialQueue } from '../../src/base/util/serial-queue.ts';
import { bundle } from './bundle.ts';
import type { Job, Result } from './worker.ts';

/** Runs schedules, one at a time, in a thread that has the simulated edge. */
export class Simulation implements AsyncDisposable {
  readonly #worker: Worker;
  /** A test that times out leaves its job running, and the next must not take that job's result. */
  readonly #jobs = new SerialQueue();

  private constructor(code: string) {
    this.#worker = new Worker(code, {
      eval: true,
      // Most objects live no longer than one schedule.
      resourceLimits: { maxYoungGenerationSizeMb: 48 },
    });
  }

  /** @param checkout where to take the program from, if not from this checkout */
  static async launch(checkout?: string): Promise<Simulation> {
    return new Simulation(await bundle(checkout));
  }

  run(job: Job): Promise<Result> {
    return this.#jobs.run(async () => {
      this.#worker.postMessage(job);
      const [result] = await once(this.#worker, 'message');
      return result;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate();
  }
}
