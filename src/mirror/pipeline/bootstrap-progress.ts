import { startTask, type Task } from '../../base/tasks.ts';
import type { Progress } from '../../status/phase.ts';

const UNITS = { loading: 'rows', comparing: 'keys' } as const;

/** Tracks a bootstrap, which loads a snapshot and writes it to the destination. */
export class BootstrapProgress {
  #current: { step: Progress['step']; index: number; writes: number; task: Task } | undefined;

  /** undefined unless a bootstrap is running. */
  get current(): Progress | undefined {
    if (this.#current === undefined) return undefined;
    const { task, ...facts } = this.#current;
    const { done, total, seconds, isStalled } = task;
    return { ...facts, done, total, seconds, ...(isStalled && { stalled: true }) };
  }

  /** Starts a step. `total` is 0 if unknown. */
  start(step: keyof typeof UNITS, index: number, total: number): void {
    this.#end();
    const task = startTask(`${step} the snapshot`, UNITS[step], total);
    this.#current = { step, index, writes: 0, task };
  }

  report(done: number, writes: number, total?: number): void {
    if (this.#current === undefined) return;
    this.#current.task.report(done, total);
    this.#current.writes = writes;
  }

  /** Runs work that reports its steps here, and clears the progress when the work ends or fails. */
  async track<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } finally {
      this.#end();
    }
  }

  #end(): void {
    this.#current?.task[Symbol.dispose]();
    this.#current = undefined;
  }
}
