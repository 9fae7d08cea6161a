import { currentHost, EPOCH_MS } from '../machine/scheduler.ts';
import { AbortController, AbortSignal } from './abort.ts';
import { currentProcess } from './process.ts';
import { Timeout } from './timers.ts';

/** The value of performance.now() once a program has been loaded. */
const LOAD_MS = 200;

class SimulatedDate extends Date {
  constructor(time: number | string = SimulatedDate.now()) {
    super(time);
  }

  static override now(): number {
    const { now, machine, network } = currentHost();
    return EPOCH_MS + network.skippedMs + now + machine.clockErrorMs;
  }
}

/** Replaces the clocks, timers and random numbers of this thread, for good. */
export function installGlobals(): void {
  const clear = (timeout: Timeout | undefined): void => timeout?.clear();
  const globals = {
    setTimeout: (callback: () => void, delayMs: number) => new Timeout(callback, delayMs, false),
    setInterval: (callback: () => void, delayMs: number) => new Timeout(callback, delayMs, true),
    setImmediate: (callback: () => void) => currentHost().after(0, callback),
    clearTimeout: clear,
    clearInterval: clear,
    performance: {
      now: () => LOAD_MS + currentHost().now - currentHost().startedMs,
      get timeOrigin() {
        const { now, startedMs } = currentHost();
        return SimulatedDate.now() - (now - startedMs) - LOAD_MS;
      },
    },
    Date: SimulatedDate,
    AbortController,
    AbortSignal,
  };
  for (const [name, value] of Object.entries(globals))
    Object.defineProperty(globalThis, name, { value });
  // The library that parses the command line writes there.
  for (const name of ['stdout', 'stderr'] as const)
    process[name].write = (text: string) => currentProcess()[name].write(text);
  Math.random = () => currentHost().network.dice.roll(2 ** 30) / 2 ** 30;
}
