import type { Logger } from '../../base/logger.ts';
import { pause } from '../../base/util/pause.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { KeepaliveStreams } from '../../etcd/client/keepalive-streams.ts';
import { KeepaliveWheel } from '../../etcd/client/keepalive-wheel.ts';

const TICK_MS = 100;
/** Three keepalives per TTL, so that two may be lost. */
const KEEPALIVES_PER_TTL = 3;
/** Keeps long leases nearly full, for an outage of etcd-syncer, and finds a failure in good time. */
const MAX_INTERVAL_MS = 30_000;
const STALL_MS = 2_000;
const FAILING_MS = 5_000;

interface RenewerOptions {
  readonly client: EtcdClient;
  /** The caller may remove leases, and the renewer removes those that the cluster does not have. */
  readonly leases: Set<bigint>;
  readonly isAllowed: () => boolean;
  readonly onRenewed?: (id: bigint) => void;
  readonly logger: Logger;
}

/**
 * Sends each lease one keepalive, and removes it from the set. Resolves once that is empty, and
 * rejects if the cluster stops answering.
 */
export async function renewOnce(
  options: Pick<RenewerOptions, 'client' | 'leases' | 'logger'>,
  signal: AbortSignal,
): Promise<void> {
  const { leases } = options;
  using renewer = new Renewer({
    ...options,
    isAllowed: () => true,
    onRenewed: id => leases.delete(id),
  });
  while (leases.size > 0) {
    if (renewer.isFailing) throw new Error('the cluster does not answer keepalives');
    await pause(TICK_MS, signal);
  }
}

/** Keeps a set of leases alive. It never grants one, so a revoked lease stays revoked. */
export class Renewer implements Disposable {
  readonly #options: RenewerOptions;
  readonly #wheel = new KeepaliveWheel(TICK_MS, performance.now());
  readonly #streams: KeepaliveStreams;
  readonly #timer = setInterval(() => this.#tick(), TICK_MS);
  /** Each lease is here, in flight or in the wheel. */
  readonly #due: Set<bigint>;
  readonly #inFlight = new Set<bigint>();
  #shortestIntervalMs = MAX_INTERVAL_MS;
  #progressMs = performance.now();

  constructor(options: RenewerOptions) {
    this.#options = options;
    this.#due = new Set(options.leases);
    this.#streams = new KeepaliveStreams({
      ...options,
      onResponse: (id, ttl) => this.#onResponse(id, ttl),
      onUnanswered: id => {
        this.#inFlight.delete(id);
        this.#due.add(id);
      },
    });
  }

  /** True if keepalives are due, and none has been answered for some seconds. */
  get isFailing(): boolean {
    return performance.now() - this.#progressMs > FAILING_MS;
  }

  add(id: bigint): void {
    if (!this.#options.leases.has(id)) this.#due.add(id);
    this.#options.leases.add(id);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#streams.stop();
  }

  #tick(): void {
    const nowMs = performance.now();
    for (const id of this.#wheel.takeDue(nowMs, Number.POSITIVE_INFINITY)) this.#due.add(id);
    if (this.#options.isAllowed() && this.#due.size + this.#inFlight.size > 0) {
      this.#streams.maintain(STALL_MS, this.#shortestIntervalMs / 2);
      this.#send();
    } else {
      this.#progressMs = nowMs;
      this.#streams.restart();
    }
  }

  #send(): void {
    const { leases, isAllowed } = this.#options;
    if (!isAllowed()) return;
    for (const id of this.#due) {
      if (this.#streams.room <= 0) return;
      this.#due.delete(id);
      if (!leases.has(id)) continue;
      this.#inFlight.add(id);
      this.#streams.send(id);
    }
  }

  #onResponse(id: bigint, ttl: number): void {
    if (!this.#inFlight.delete(id)) return;
    this.#progressMs = performance.now();
    if (ttl > 0) {
      const intervalMs = Math.min(MAX_INTERVAL_MS, (ttl * 1_000) / KEEPALIVES_PER_TTL);
      this.#shortestIntervalMs = Math.min(this.#shortestIntervalMs, intervalMs);
      this.#wheel.schedule(id, this.#progressMs + intervalMs);
      this.#options.onRenewed?.(id);
    } else this.#options.leases.delete(id);
    if (this.#inFlight.size === 0) this.#send();
  }
}
