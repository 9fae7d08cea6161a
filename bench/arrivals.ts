import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { nowMs } from './measure.ts';
import { RawClient } from './raw-client.ts';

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
  const events: [number: number, atMs: number][] = [];
  const client = new Etcd3({ hosts: endpoint });
  const watcher = await client.watch().prefix(prefix).create();
  watcher.on('put', ({ value }) => {
    events.push([Number.parseInt(value.toString('latin1', 0, 16), 10), nowMs()]);
  });
  return {
    seen: revisionOf => events.map(([number, atMs]) => [revisionOf(number), atMs]),
    async [Symbol.asyncDispose]() {
      // An open watcher keeps reconnecting after the destination has stopped, which keeps this
      // process alive.
      await watcher.cancel();
      client.close();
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
