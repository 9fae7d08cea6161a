import { PathReturn } from '../../../base/net/paths.ts';
import type { Address } from './connection.ts';
import { type ExpectedPort, identifyPort } from './identify-port.ts';

/** One connection to the ensemble. */
interface Use {
  readonly name: string;
  readonly signal: AbortSignal;
  /** Ends the connection, so that the next one is made to the first set of addresses. */
  readonly leave: () => void;
}

/**
 * Brings a connection back from a fallback path. A server does not say which of the configured
 * addresses are its own. So the first set is taken to have one address for each server of the
 * ensemble, and any further address to be on another path.
 */
export class EnsemblePath {
  readonly #addresses: readonly Address[];
  readonly #pathReturn: PathReturn;
  #use: Use | undefined;
  /** Empty unless the connection is on a fallback path. */
  #firstSet: readonly Address[] = [];
  #hasReturned = false;

  constructor(addresses: readonly Address[], port: ExpectedPort) {
    this.#addresses = addresses;
    this.#pathReturn = new PathReturn({
      preferred: () => this.#firstSet.map(nameOf),
      probe: async name => {
        const address = this.#firstSet.find(each => nameOf(each) === name);
        const found = address && this.#use && (await identifyPort(address, port, this.#use.signal));
        if (found?.kind !== port) throw new Error(`${name} does not answer as a ${port} port`);
      },
      onReturn: () => {
        this.#hasReturned = true;
        this.#use?.leave();
      },
    });
  }

  /** The first set's address for the connected server, while a fallback path is in use. */
  get preferred(): string | undefined {
    const address = this.#firstSet[this.#position % this.#firstSet.length];
    return address && nameOf(address);
  }

  /** True if the last connection was ended in order to return to the first set. */
  get hasReturned(): boolean {
    return this.#hasReturned;
  }

  get firstSet(): readonly Address[] {
    return this.#firstSet;
  }

  /** @param servers the size of the ensemble; 0 for a standalone server */
  connected(use: Use, servers: number): void {
    const size = Math.max(1, servers);
    this.#use = use;
    this.#hasReturned = false;
    this.#firstSet = this.#position < size ? [] : this.#addresses.slice(0, size);
    this.#pathReturn.restart();
  }

  disconnected(): void {
    this.#pathReturn.stop();
    this.#use = undefined;
    this.#firstSet = [];
    this.#hasReturned = false;
  }

  get #position(): number {
    return this.#addresses.findIndex(address => nameOf(address) === this.#use?.name);
  }
}

function nameOf({ host, port }: Address): string {
  return `${host}:${port}`;
}
