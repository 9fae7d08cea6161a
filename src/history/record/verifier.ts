import { errorText } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import { type Damage, findDamage, type Part, partsOf } from '../replay/verify.ts';
import type { TimelineFolder } from '../store/layout.ts';

/** A part is verified again after this many times as long as it took, within these bounds. */
const INTERVAL = { factor: 500, minMs: 60_000, maxMs: 24 * 3_600_000 };
/** Entries are read on the thread that replicates, which gets this pause after each slice of work. */
const SLICE_MS = 5;
const PAUSE_MS = 20;

interface Result {
  /** On the monotonic clock. */
  readonly dueMs: number;
  readonly damage?: Damage | undefined;
  /** Why the part could not be read. */
  readonly failure?: string;
}

/** Verifies each part of the history when it is first seen, and then periodically, one at a time. */
export class Verifier {
  readonly #onDamage: (damage: Damage) => void;
  /** By the path of the part's base. */
  #results = new Map<string, Result>();
  #running: { readonly abort: AbortController; readonly done: Promise<void> } | undefined;
  #hasSeenAll = false;

  /** @param onDamage is called once for each damaged part */
  constructor(onDamage: (damage: Damage) => void) {
    this.#onDamage = onDamage;
  }

  /** True once the parts from before the start have been read. */
  get hasSeenAll(): boolean {
    return this.#hasSeenAll;
  }

  get damage(): Damage[] {
    return [...this.#results.values()].flatMap(({ damage }) => damage ?? []);
  }

  get failure(): string | undefined {
    return this.#results.values().find(({ failure }) => failure !== undefined)?.failure;
  }

  /** Forgets the parts that are gone, and starts on those that are due, the newest first. */
  startDueWork(timelines: readonly TimelineFolder[]): void {
    const parts = partsOf(timelines);
    const paths = new Set(parts.map(({ base }) => base.path));
    this.#results = new Map(this.#results.entries().filter(([path]) => paths.has(path)));
    if (this.#running !== undefined) return;
    const nowMs = performance.now();
    const due = parts.filter(({ base }) => (this.#results.get(base.path)?.dueMs ?? 0) <= nowMs);
    const abort = new AbortController();
    const done = this.#verifyAll(due.reverse(), abort.signal).finally(() => {
      this.#running = undefined;
    });
    this.#running = { abort, done };
  }

  /** Closes the files that are being read. The next `startDueWork` begins that part again. */
  async cancel(): Promise<void> {
    this.#running?.abort.abort();
    await this.#running?.done;
  }

  async #verifyAll(parts: readonly Part[], signal: AbortSignal): Promise<void> {
    for (const part of parts) {
      const known = this.#results.get(part.base.path)?.damage;
      const result = await verify(part, signal).catch(
        (error: unknown): Result => ({
          dueMs: performance.now() + INTERVAL.minMs,
          damage: known,
          failure: `could not verify the history: ${errorText(error)}`,
        }),
      );
      if (signal.aborted) return;
      this.#results.set(part.base.path, result);
      if (result.damage !== undefined && known === undefined) this.#onDamage(result.damage);
    }
    this.#hasSeenAll = true;
  }
}

async function verify(part: Part, signal: AbortSignal): Promise<Result> {
  const beganMs = performance.now();
  let resumedMs = beganMs;
  const damage = await findDamage(part, signal, async () => {
    if (performance.now() - resumedMs < SLICE_MS) return;
    await pause(PAUSE_MS, signal);
    resumedMs = performance.now();
  });
  const { factor, minMs, maxMs } = INTERVAL;
  const nowMs = performance.now();
  return { dueMs: nowMs + Math.min(maxMs, Math.max(minMs, factor * (nowMs - beganMs))), damage };
}
