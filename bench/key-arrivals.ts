import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { nowMs } from './measure.ts';
import { benchKey, PREFIX, RawClient } from './raw-client.ts';

const POLL_MS = 1;

/**
 * Records when each benchmark key is first seen in the replicated cluster. Keys must be put once
 * each, in order.
 */
export interface KeyArrivals {
  /** The number of keys seen so far. */
  readonly count: number;
  /** On the `nowMs` clock; NaN = not seen yet. */
  seenMs(number: number): number;
  close(): Promise<void>;
}

/** Records arrivals with a watch. */
export async function watchKeys(endpoints: string[]): Promise<KeyArrivals> {
  const seen = new Map<string, number>();
  const client = new Etcd3({ hosts: endpoints });
  const watcher = await client.watch().prefix(PREFIX).create();
  watcher.on('put', ({ key }) => seen.set(key.toString('latin1'), nowMs()));
  return {
    get count() {
      return seen.size;
    },
    seenMs: number => seen.get(benchKey(number)) ?? Number.NaN,
    async close() {
      // An open watcher keeps reconnecting after the destination has stopped, which keeps this
      // process alive.
      await watcher.cancel();
      client.close();
    },
  };
}

/**
 * Records arrivals by polling a member's own revision every millisecond, because a learner does not
 * serve watches (etcd api/v3rpc interceptor.go). The n-th revision is attributed to the n-th key,
 * although concurrent puts may have been reordered.
 */
export async function pollRevision(endpoint: string): Promise<KeyArrivals> {
  const client = new RawClient(endpoint);
  const seen: number[] = [];
  const first = await client.revision();
  let isClosed = false;
  const polling = (async () => {
    while (!isClosed) {
      const revision = await client.revision();
      while (seen.length < revision - first) seen.push(nowMs());
      await sleep(POLL_MS);
    }
  })();
  return {
    get count() {
      return seen.length;
    },
    seenMs: number => seen[number] ?? Number.NaN,
    async close() {
      isClosed = true;
      await polling;
      client.close();
    },
  };
}
