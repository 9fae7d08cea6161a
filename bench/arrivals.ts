import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { nowMs } from './measure.ts';
import { RawClient } from './raw-client.ts';
import type { Arrival } from './watch-worker.ts';

const WORKER = fileURLToPath(new URL('watch-worker.ts', import.meta.url));
const POLL_MS = 1;

/** A revision of the source, and when it was acknowledged or seen, on the `nowMs` clock. */
export type Timed = readonly [revision: number, atMs: number];

/** Records when the source's writes become visible at the copy. */
export interface Arrivals extends AsyncDisposable {
  /**
   * Everything seen so far, in order of time.
   *
   * @param revisionOf maps a request's number to the revision of its write
   */
  seen(revisionOf: (number: number) => number): readonly Timed[];
}

/**
 * The lag of each write in milliseconds; NaN if it has not arrived. A write has arrived once it or
 * a later one is seen, because mirror mode merges overwrites. An arrival before the acknowledgement
 * counts as zero.
 */
export function lagsOf(acknowledged: readonly Timed[], seen: readonly Timed[]): number[] {
  const arrivedMs: number[] = [];
  for (const [revision, atMs] of seen) while (arrivedMs.length <= revision) arrivedMs.push(atMs);
  return acknowledged.map(([revision, atMs]) => Math.max(0, Number(arrivedMs[revision]) - atMs));
}

/** Watches a prefix, and identifies each write by the number at the start of its value. */
export async function watchValues(endpoint: string, prefix: string): Promise<Arrivals> {
  const arrivals: Arrival[] = [];
  const worker = fork(WORKER, [endpoint, prefix], { execArgv: ['--import', 'tsx'] });
  const exited = once(worker, 'exit');
  worker.on('message', (batch: Arrival[]) => {
    for (const arrival of batch) arrivals.push(arrival);
  });
  const requireRunning = (): void => {
    if ((worker.exitCode ?? worker.signalCode) !== null) throw new Error('the watcher has exited');
  };
  await Promise.race([once(worker, 'message'), exited]);
  requireRunning();
  return {
    seen(revisionOf) {
      requireRunning();
      return arrivals.map(([number, atMs]) => [revisionOf(number), atMs]);
    },
    async [Symbol.asyncDispose]() {
      worker.kill();
      await exited;
    },
  };
}

/**
 * Polls a member's own revision every millisecond, because a learner does not serve watches (etcd
 * api/v3rpc interceptor.go).
 */
export function pollRevision(endpoint: string): Arrivals {
  const seen: Timed[] = [];
  let isClosed = false;
  let failure: unknown;
  const polling = (async () => {
    using client = new RawClient(endpoint);
    for (; !isClosed; await sleep(POLL_MS)) seen.push([await client.revision(), nowMs()]);
  })().catch(error => {
    failure = error;
  });
  return {
    seen() {
      if (failure !== undefined) throw failure;
      return seen;
    },
    async [Symbol.asyncDispose]() {
      isClosed = true;
      await polling;
    },
  };
}
