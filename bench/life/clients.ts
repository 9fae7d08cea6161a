import { errorText } from '../../src/base/errors/errors.ts';
import { startRepeating } from '../../src/base/util/pause.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import type { EtcdCluster } from '../../test/kit/cluster.ts';
import { nowMs } from '../measure.ts';
import { forEachNumber, RawClient } from '../raw-client.ts';
import { keyAt, nextValue } from './clusters.ts';

/** The clients overwrite the keys with numbers below this. */
export const HOT_KEYS = 100;
const WRITE_MS = 50;
const COMPACT_MS = 60_000;
const RENEW_MS = 120_000;

/** The primary's clients, which write, compact and renew the leases. Like real ones, they retry. */
export class Clients implements AsyncDisposable {
  #running = new AsyncDisposableStack();
  readonly #leases: number;
  readonly #compacts: boolean;
  readonly #log: (text: string) => void;
  /** undefined while the clients are stopped. */
  #wroteAtMs: number | undefined;
  #longestPauseMs = 0;

  constructor(leases: number, compacts: boolean, log: (text: string) => void) {
    this.#leases = leases;
    this.#compacts = compacts;
    this.#log = log;
  }

  async moveTo(primary: EtcdCluster): Promise<void> {
    await this.stop();
    const client = this.#running.use(new RawClient(primary));
    let writes = 0;
    this.#wroteAtMs = nowMs();
    this.#repeat(WRITE_MS, async () => {
      await client.put(keyAt(writes % HOT_KEYS), nextValue());
      writes += 1;
      this.#notePause();
    });
    // As kube-apiserver does, this keeps the revisions of one interval.
    let latest: number | undefined;
    this.#repeat(COMPACT_MS, async () => {
      const previous = latest;
      latest = await client.revision();
      if (this.#compacts && previous !== undefined) await client.compact(previous);
    });
    this.#repeat(RENEW_MS, () =>
      forEachNumber(1, this.#leases + 1, 8, id =>
        client.call('Lease/LeaseKeepAlive', new Writer().uintField(1, id).finish()),
      ),
    );
  }

  async stop(): Promise<void> {
    await this.#running.disposeAsync();
    this.#running = new AsyncDisposableStack();
    this.#wroteAtMs = undefined;
  }

  /** The longest time without a write since the previous call, in seconds. NaN while stopped. */
  takeLongestPause(): number {
    if (this.#wroteAtMs === undefined) return Number.NaN;
    this.#notePause();
    const seconds = this.#longestPauseMs / 1_000;
    this.#longestPauseMs = 0;
    return seconds;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  #notePause(): void {
    this.#longestPauseMs = Math.max(this.#longestPauseMs, nowMs() - (this.#wroteAtMs ?? nowMs()));
    this.#wroteAtMs = nowMs();
  }

  #repeat(delayMs: number, work: () => Promise<void>): void {
    const log = (error: unknown): void => this.#log(`a client will retry: ${errorText(error)}`);
    this.#running.use(startRepeating(() => work().catch(log), delayMs));
  }
}
