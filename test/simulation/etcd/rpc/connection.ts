import { parseUrl } from '../../edge/http.ts';
import type { Host } from '../../machine/host.ts';
import { currentHost } from '../../machine/scheduler.ts';

/**
 * Stands for a client's HTTP/2 connection, although each call has a socket of its own. It lasts
 * until the member's process ends. The product verifies an endpoint again before it reconnects.
 */
export class Connection {
  readonly #remote: Host;
  readonly #incarnation: number | undefined;

  constructor(url: string) {
    const { address, port } = parseUrl(url);
    this.#remote = currentHost().network.resolve(address, port);
    this.#incarnation = this.#remote.isUp ? this.#remote.incarnation : undefined;
  }

  get isOpen(): boolean {
    return this.#remote.incarnation === this.#incarnation;
  }
}
