import { connect, type OnReadOpts, type Socket } from 'node:net';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { lookup } from '../../base/net/lookup.ts';
import type { Protocol } from './protocol.ts';

/** Leaves time for the kernel to repeat a lost SYN once. */
export const CONNECT_TIMEOUT_MS = 1_500;
export const PROBE_INTERVAL_MS = 200;

/** For both sides of a connection. Node.js gives up after ten keepalive probes, one a second. */
export const SOCKET_OPTIONS = {
  allowHalfOpen: true,
  noDelay: true,
  keepAlive: true,
  keepAliveInitialDelay: 30_000,
} as const;

/** An idle client cannot tell that the path behind the gateway has died, so the gateway must. */
const MEMBER_KEEPALIVE_MS = 5_000;

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** A member's client address. */
export interface Target extends Address {
  readonly cluster: string;
  /** What the port was found to serve. One that serves gRPC usually serves JSON too. */
  readonly protocol?: Protocol | undefined;
}

export function isSameTarget(a: Target, b: Target): boolean {
  return a.port === b.port && a.host === b.host && a.cluster === b.cluster;
}

function keyOf({ cluster, host, port }: Target): string {
  return `${cluster} ${host} ${port}`;
}

/** The socket emits an error if it does not connect in time. */
export function dial({ host, port }: Address, onread?: OnReadOpts): Socket {
  const options = { ...SOCKET_OPTIONS, keepAliveInitialDelay: MEMBER_KEEPALIVE_MS };
  const socket = connect({ host, port, lookup, onread, ...options });
  const timer = setTimeout(
    () => socket.destroy(new Error(`no connection within ${CONNECT_TIMEOUT_MS} ms`)),
    CONNECT_TIMEOUT_MS,
  );
  const settled = (): void => {
    clearTimeout(timer);
    socket.off('connect', settled).off('close', settled);
  };
  return socket.on('connect', settled).on('close', settled);
}

/**
 * Chooses targets in turn. One that has failed is skipped until a probe connects, so that clients
 * neither wait for it nor retry it by the thousand.
 */
export class Targets {
  readonly #logger: Logger;
  readonly #onRecovered: () => void;
  /** Cancels the probe of each unreachable target. */
  readonly #probes = new Map<string, () => void>();
  #targets = new Map<string, Target>();
  #turn = 0;

  constructor(logger: Logger, onRecovered: () => void) {
    this.#logger = logger;
    this.#onRecovered = onRecovered;
  }

  replace(targets: readonly Target[]): void {
    this.#targets = new Map(targets.map(target => [keyOf(target), target]));
    for (const key of this.#probes.keys()) if (!this.#targets.has(key)) this.#stopProbing(key);
  }

  /** False for a target that has failed, or is no longer listed. */
  isUsable(target: Target): boolean {
    const key = keyOf(target);
    return this.#targets.has(key) && !this.#probes.has(key);
  }

  /** If the members have separate ports for JSON, a connection waits until its protocol is known. */
  next(protocol?: Protocol): Target | undefined {
    const all = [...this.#targets.values()];
    const isSplit = all.some(each => each.protocol !== all[0]?.protocol);
    const usable = all.filter(
      each => this.isUsable(each) && (!isSplit || each.protocol === protocol),
    );
    return usable.length === 0 ? undefined : usable[this.#turn++ % usable.length];
  }

  markFailed(target: Target, error: Error): void {
    if (!this.isUsable(target)) return;
    this.#logger.warn({ ...target, reason: errorText(error) }, 'could not connect to a member');
    this.#probeLater(target);
  }

  #probeLater(target: Target): void {
    const timer = setTimeout(() => this.#probe(target), PROBE_INTERVAL_MS);
    this.#probes.set(keyOf(target), () => clearTimeout(timer));
  }

  #probe(target: Target): void {
    const key = keyOf(target);
    const socket = dial(target);
    const cancel = (): void => void socket.destroy();
    this.#probes.set(key, cancel);
    socket.on('error', () => {
      if (this.#probes.get(key) === cancel) this.#probeLater(target);
    });
    socket.on('connect', () => {
      this.#stopProbing(key);
      this.#logger.info({ ...target }, 'a member accepts connections again');
      this.#onRecovered();
    });
  }

  #stopProbing(key: string): void {
    this.#probes.get(key)?.();
    this.#probes.delete(key);
  }
}
