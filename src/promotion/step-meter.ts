import { Meter } from '../base/tasks.ts';
import type { StepProgress } from './types.ts';

/** The progress of one step of a promotion. Create it when the step begins. */
export class StepMeter {
  readonly #meter = new Meter();
  #latest: StepProgress | undefined;

  get progress(): StepProgress | undefined {
    const { done, total, isStalled } = this.#meter;
    return isStalled ? { done, total, stalled: true } : this.#latest;
  }

  report(done: number, total: number): void {
    this.#meter.report(done, total);
    const seconds_left = Math.ceil((Math.max(0, total - done) * this.#meter.seconds) / done);
    this.#latest = done === 0 ? { done, total } : { done, total, seconds_left };
  }
}
