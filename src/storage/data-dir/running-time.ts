import { stat } from 'node:fs/promises';
import * as z from 'zod';
import type { Logger } from '../../base/logger.ts';
import { startRepeating } from '../../base/util/pause.ts';
import { NATURAL } from '../../base/util/stored-json.ts';
import type { DataDir } from './data-dir.ts';
import { type Evidence, evidenceFile } from './evidence-file.ts';

/*
 * A clock that is ahead makes every file look old, and at a start it cannot be told from a long
 * outage. So files age only while the service runs, which the monotonic clock measures.
 */

const SAVE_MS = 60_000;
/** A larger difference between the two clocks means that the wall clock was set. */
const STEP_MS = 1_000;
/** Bounds the file of a service that keeps restarting. */
const MAX_RUNS = 1_000;

const RUN = z.object({ from_ms: NATURAL, length_ms: NATURAL });

/** A period in which the service ran, and its wall clock was not set. */
export type Run = Readonly<z.infer<typeof RUN>>;

/** Decides what is old enough to be deleted. */
export interface Expiry {
  /** Returns the Unix time in milliseconds before which data has outlived the retention. */
  cutoffMs(retentionMs: number): number;
}

/**
 * Returns the lowest time that the clock has shown in the last `retentionMs` of running. Whatever
 * has an earlier time is older than that, however wrong the clock has been since.
 *
 * @param runs oldest first. The clock is taken to have been right before them.
 */
export function cutoffOf(runs: readonly Run[], retentionMs: number): number {
  let [lowestMs, leftMs] = [Number.POSITIVE_INFINITY, retentionMs];
  for (const { from_ms, length_ms } of runs.toReversed()) {
    if (length_ms >= leftMs) return Math.min(lowestMs, from_ms + length_ms - leftMs);
    lowestMs = Math.min(lowestMs, from_ms);
    leftMs -= length_ms;
  }
  return Math.min(lowestMs, (runs[0]?.from_ms ?? 0) - leftMs);
}

/**
 * Leaves out the runs that no retention reaches. If too many remain, it drops the shortest, which
 * only delays expiry.
 */
export function neededRuns(runs: readonly Run[], longestRetentionMs: number): Run[] {
  let totalMs = 0;
  const first = runs.findLastIndex(({ length_ms }) => {
    totalMs += length_ms;
    return totalMs >= longestRetentionMs;
  });
  const needed = runs.slice(Math.max(0, first));
  if (needed.length <= MAX_RUNS) return needed;
  const [shortest] = needed.slice(1, -1).sort((a, b) => a.length_ms - b.length_ms);
  return needed.filter(run => run !== shortest);
}

/** Records when the service has run. Nothing expires before `start`. */
export class RunningTime implements Expiry {
  readonly #dataDir: DataDir;
  readonly #longestRetentionMs: number;
  readonly #file: Evidence<Run[]>;
  #ended: readonly Run[] = [];
  /** `beganMs` is on the monotonic clock. */
  #current: { readonly run: Run; readonly beganMs: number } | undefined;

  constructor(dataDir: DataDir, longestRetentionMs: number, logger: Logger) {
    this.#dataDir = dataDir;
    this.#longestRetentionMs = longestRetentionMs;
    this.#file = evidenceFile(dataDir.runningTime, z.array(RUN), logger);
  }

  cutoffMs(retentionMs: number): number {
    return this.#current ? cutoffOf(this.#runs(), retentionMs) : Number.NEGATIVE_INFINITY;
  }

  /** Needs the data directory's lock. */
  async start(): Promise<AsyncDisposable> {
    this.#ended = (await this.#file.load()) ?? (await lastKnownRun(this.#dataDir));
    const save = (): Promise<void> => this.#file.save(this.#runs());
    const saving = startRepeating(save, SAVE_MS);
    return {
      [Symbol.asyncDispose]: async () => {
        await saving[Symbol.asyncDispose]();
        await save();
      },
    };
  }

  #runs(): Run[] {
    const [nowMs, monotonicMs] = [Date.now(), performance.now()];
    if (this.#current !== undefined) {
      const { run, beganMs } = this.#current;
      const extended = { ...run, length_ms: Math.floor(monotonicMs - beganMs) };
      if (Math.abs(run.from_ms + extended.length_ms - nowMs) <= STEP_MS) {
        this.#current = { run: extended, beganMs };
        return [...this.#ended, extended];
      }
      this.#ended = [...this.#ended, run];
    }
    this.#ended = neededRuns(this.#ended, this.#longestRetentionMs);
    this.#current = { run: { from_ms: nowMs, length_ms: 0 }, beganMs: monotonicMs };
    return [...this.#ended, this.#current.run];
  }
}

/** Without a record, the last change to a folder with expiring files is a moment at which the service ran. */
async function lastKnownRun({ log, timelines, saves }: DataDir): Promise<Run[]> {
  const folders = await Promise.allSettled([log, timelines, saves].map(dir => stat(dir)));
  const times = folders.flatMap(each => (each.status === 'fulfilled' ? each.value.mtimeMs : []));
  return times.length === 0 ? [] : [{ from_ms: Math.floor(Math.max(...times)), length_ms: 0 }];
}
