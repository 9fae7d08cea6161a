import { setImmediate } from 'node:timers';
import type { Host } from './host.ts';

/** The date at which each run begins. */
export const EPOCH_MS = Date.UTC(2030, 0);
/** Node.js runs all promise callbacks between two immediates, so each event gets one of its own. */
const IMMEDIATES_PER_TURN = 256;
const MAX_EVENTS_PER_MS = 100_000;

export interface ScheduledEvent {
  readonly host: Host;
  /** The event is dropped if the host has crashed since. undefined if it outlasts a crash. */
  readonly incarnation: number | undefined;
  /** undefined once the event is cancelled. */
  action: (() => void) | undefined;
}

/** Thrown by `process.exit`, so that its caller does not continue. */
export class Exit extends Error {}

let running: Host | undefined;

/** The host whose code is running. This tells `edge/` whose timers, files and sockets to use. */
export function currentHost(): Host {
  if (running === undefined) throw new Error('I/O outside a simulated host');
  return running;
}

export function isSimulating(): boolean {
  return running !== undefined;
}

/** Calls synchronous code of another host. */
export function runOn<T>(host: Host, action: () => T): T {
  const caller = running;
  running = host;
  try {
    return action();
  } finally {
    running = caller;
  }
}

/**
 * The simulated clock. It runs one event at a time, together with all the promise callbacks that
 * follow from it. Hosts share no promises, so those callbacks belong to the event's host.
 */
export class Scheduler {
  now = 0;
  readonly #later = new Map<number, ScheduledEvent[]>();
  #due: ScheduledEvent[] = [];
  #position = 0;
  #outcome: { readonly error: unknown } | undefined;

  add(delayMs: number, event: ScheduledEvent): void {
    const events = delayMs === 0 ? this.#due : this.#later.get(this.now + delayMs);
    if (events === undefined) this.#later.set(this.now + delayMs, [event]);
    else events.push(event);
  }

  /** Puts overdue events before all others. */
  addFirst(events: readonly ScheduledEvent[]): void {
    this.#due.splice(this.#position, 0, ...events);
  }

  /** Ends `run`. Only the first call counts. */
  stop(error?: unknown): void {
    this.#outcome ??= { error };
  }

  /** Rejects with the error of an event, or the one that was passed to `stop`. */
  async run(): Promise<void> {
    const step = (): void => this.#step();
    while (this.#outcome === undefined) {
      for (let i = 0; i < IMMEDIATES_PER_TURN; i += 1) setImmediate(step);
      await new Promise(resolve => setImmediate(resolve));
    }
    running = undefined;
    if (this.#outcome.error !== undefined) throw this.#outcome.error;
  }

  #step(): void {
    if (this.#outcome !== undefined) return;
    try {
      const { host, action } = this.#next();
      running = host;
      action?.();
    } catch (error) {
      if (!(error instanceof Exit)) this.stop(error);
    }
  }

  #next(): ScheduledEvent {
    for (;;) {
      const event = this.#due[this.#position++];
      if (this.#position > MAX_EVENTS_PER_MS) throw new Error(`${running?.name} is in a busy loop`);
      if (event === undefined) this.#advance();
      else if (event.action !== undefined && event.host.admits(event)) return event;
    }
  }

  #advance(): void {
    if (this.#later.size === 0) throw new Error('no event is left');
    let due: ScheduledEvent[] | undefined;
    while (due === undefined) due = this.#later.get(++this.now);
    this.#later.delete(this.now);
    this.#due = due;
    this.#position = 0;
  }
}
