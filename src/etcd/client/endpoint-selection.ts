import { status } from '@grpc/grpc-js';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Side } from '../../base/model/side.ts';
import type { Endpoints } from './endpoints.ts';
import { sideCode } from './grpc-errors.ts';

/** How long after a selection a connection may be opened on the strength of it. */
const FRESH_MS = 1_000;

/** Tells a client which endpoints lead to its cluster. src/clusters implements it. */
export interface EndpointSelector {
  /** False if there is nothing to choose or to verify. */
  readonly isNeeded: boolean;
  /** Returns the first of the candidates that answers for the cluster. Ends within seconds. */
  select(candidates: readonly string[], search: EndpointSearch): Promise<string>;
  /** Returns an error if a response with this cluster ID must be discarded. */
  check(endpoint: string, clusterId: bigint): SyncerError | undefined;
}

export interface EndpointSearch {
  readonly requiresLeader: boolean;
  readonly signal: AbortSignal;
}

interface SelectionOptions {
  readonly selector: EndpointSelector | undefined;
  readonly endpoints: Endpoints;
  readonly side: Side;
  readonly requiresLeader: () => boolean;
  readonly onMoved: () => void;
}

/**
 * Makes a client select its endpoint again before each new connection, because the address may
 * have passed to another cluster since the last one.
 */
export class EndpointSelection {
  readonly #options: SelectionOptions;
  readonly #closed = new AbortController();
  #selected: { readonly endpoint: string; readonly atMs: number } | undefined;
  #running: Promise<void> | undefined;

  constructor(options: SelectionOptions) {
    this.#options = options;
  }

  /** True if `run` must come before the next request on this transport. */
  isDue(transport: { isConnectedTo(endpoint: string): boolean }): boolean {
    const { selector, endpoints } = this.#options;
    if (selector?.isNeeded !== true) return false;
    if (this.#selected?.endpoint !== endpoints.current) return true;
    const isFresh = performance.now() - this.#selected.atMs < FRESH_MS;
    return !(isFresh || transport.isConnectedTo(endpoints.current));
  }

  /**
   * Moves the client to an endpoint of its cluster. Concurrent callers share one search. It
   * continues after a timeout, so that calls with a short deadline get through on a slow link.
   *
   * @param failed the endpoints at which the caller's request has just failed
   */
  run(timeoutMs: number, failed: readonly string[] = []): Promise<void> {
    const running = this.#running ?? this.#search(failed);
    this.#running = running;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => reject(this.#timedOut(timeoutMs)), timeoutMs);
      void running.then(resolve, reject).finally(() => clearTimeout(timer));
    });
  }

  forget(): void {
    this.#selected = undefined;
  }

  close(): void {
    const code = sideCode('DEST_UNREACHABLE', this.#options.side);
    this.#closed.abort(new SyncerError(code, 'the client is closed'));
  }

  async #search(failed: readonly string[]): Promise<void> {
    const { selector, endpoints, requiresLeader, onMoved } = this.#options;
    const { current, inTurn } = endpoints;
    const search = { requiresLeader: requiresLeader(), signal: this.#closed.signal };
    const untried = inTurn.filter(endpoint => !failed.includes(endpoint));
    try {
      const endpoint = (await selector?.select(untried, search)) ?? current;
      endpoints.use(endpoint);
      this.#selected = { endpoint, atMs: performance.now() };
      if (endpoint !== current) onMoved();
    } finally {
      this.#running = undefined;
    }
  }

  #timedOut(timeoutMs: number): SyncerError {
    const { endpoints, side } = this.#options;
    const text = `${endpoints.all.join(', ')}: no response for ${Math.round(timeoutMs)} ms`;
    const details = { status: status.UNAVAILABLE };
    return new SyncerError(sideCode('DEST_UNREACHABLE', side), text, details);
  }
}
