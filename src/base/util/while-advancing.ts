import { Timeout } from '../errors/errors.ts';
import { orAborted } from './or-aborted.ts';
import { pause } from './pause.ts';

const SAMPLES_PER_STALL = 4;

/** Any change counts as progress. undefined means that there is no evidence of any. */
type Sample = number | string | undefined;
export type ProgressSampler = () => Sample | Promise<Sample>;

interface AdvancingOptions {
  /** First called after a quarter of `stallMs`, so quick work costs nothing. */
  readonly progress: ProgressSampler;
  readonly stallMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Creates the error for a stall, instead of a `Timeout`. */
  readonly stalled?: () => Error;
}

/**
 * Lets `work` take as long as it advances (invariant 29). After `stallMs` without progress, or if a
 * sample fails, this aborts the work's signal and rejects.
 */
export async function whileAdvancing<T>(
  { progress, stallMs, signal, stalled = () => new Timeout(stallMs) }: AdvancingOptions,
  work: (until: AbortSignal) => Promise<T>,
): Promise<T> {
  const [failed, ended] = [new AbortController(), new AbortController()];
  const until = signal ? AbortSignal.any([signal, failed.signal]) : failed.signal;
  const timer = setTimeout(() => failed.abort(stalled()), stallMs);
  const watch = async (): Promise<void> => {
    for (let last: Sample; ;) {
      await pause(stallMs / SAMPLES_PER_STALL, ended.signal);
      const sample = (await progress()) ?? last;
      if (sample !== last && !ended.signal.aborted) timer.refresh();
      last = sample;
    }
  };
  watch().catch((error: unknown) => ended.signal.aborted || failed.abort(error));
  try {
    return await orAborted(work(until), until);
  } finally {
    clearTimeout(timer);
    ended.abort();
  }
}

/** For work that reports no progress: each successful `probe` of its process counts instead. */
export function responsesTo(probe: () => Promise<unknown>): ProgressSampler {
  let responses = 0;
  return () =>
    probe().then(
      () => ++responses,
      () => undefined,
    );
}
