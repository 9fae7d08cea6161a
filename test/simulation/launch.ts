import { once } from 'node:events';
import type { SourceMap } from 'node:module';
import { Worker } from 'node:worker_threads';
import { SerialQueue } from '../../src/base/util/serial-queue.ts';
import { bundle, sourceMapOf } from './bundle.ts';
import { eventsIn, framesIn } from './summary.ts';
import type { Job, Reply, Result } from './worker.ts';

const POSITION_IN_BUNDLE = /\[worker eval\]:(\d+):(\d+)/g;

/** The options ask for something that does not exist. */
export class UsageError extends Error {}

/** Runs schedules, one at a time, in a thread that has the simulated edge. */
export class Simulation implements AsyncDisposable {
  readonly #code: string;
  readonly #checkout: string | undefined;
  #worker: Worker;
  /** Only a traced failure needs it. */
  #sourceMap: Promise<SourceMap> | undefined;
  /** A test that times out leaves its job running, and the next must not take that job's result. */
  readonly #jobs = new SerialQueue();

  private constructor(code: string, checkout: string | undefined) {
    this.#code = code;
    this.#checkout = checkout;
    this.#worker = this.#startWorker();
  }

  /** @param checkout where to take the program from, if not from this checkout */
  static async launch(checkout?: string): Promise<Simulation> {
    return new Simulation(await bundle(checkout), checkout);
  }

  async run(job: Job): Promise<Result> {
    const reply = await this.#jobs.run(() => this.#ask(job));
    if ('usage' in reply) throw new UsageError(reply.usage);
    return job.isTraced && reply.failure !== undefined ? await this.#withSourceNames(reply) : reply;
  }

  /** Runs a failed job again with a trace, and returns its accidents, commands and stack. */
  async summarize(job: Job): Promise<string[]> {
    const { trace, stack = '' } = await this.run({ ...job, isTraced: true });
    return [...eventsIn(trace), ...framesIn(stack)];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#worker.terminate();
  }

  #startWorker(): Worker {
    return new Worker(this.#code, {
      eval: true,
      // Most objects live no longer than one schedule.
      resourceLimits: { maxYoungGenerationSizeMb: 48 },
    });
  }

  /** A job that ends the thread has failed, and the next one gets a new thread. */
  async #ask(job: Job): Promise<Reply> {
    this.#worker.postMessage(job);
    try {
      const [reply] = await once(this.#worker, 'message');
      return reply;
    } catch (error) {
      this.#worker = this.#startWorker();
      const stack = error instanceof Error ? error.stack : undefined;
      const failure = `the thread has crashed: ${error}`;
      return { failure, stack, counts: new Map(), trace: [], calls: [] };
    }
  }

  async #withSourceNames(result: Result): Promise<Result> {
    this.#sourceMap ??= sourceMapOf(this.#checkout);
    const map = await this.#sourceMap;
    const translate = (text: string): string =>
      text.replaceAll(POSITION_IN_BUNDLE, (position, line, column) => {
        const origin = map.findOrigin(Number(line), Number(column));
        return 'fileName' in origin ? `${origin.fileName}:${origin.lineNumber}` : position;
      });
    const { failure, stack, trace } = result;
    return {
      ...result,
      failure: failure && translate(failure),
      stack: stack && translate(stack),
      trace: trace.map(translate),
    };
  }
}
