import { FaultLink } from '../kit/fault-link.ts';
import { freePort } from '../kit/ports.ts';

/** The single address that clients use, like a load balancer's. A promotion switches its target. */
export class SwitchedAddress {
  readonly #link: FaultLink;
  readonly #deadUrl: string;

  private constructor(link: FaultLink, deadUrl: string) {
    this.#link = link;
    this.#deadUrl = deadUrl;
  }

  static async to(url: string): Promise<SwitchedAddress> {
    return new SwitchedAddress(await FaultLink.start(url), `http://127.0.0.1:${await freePort()}`);
  }

  get url(): string {
    return this.#link.url;
  }

  /** Resets open connections and makes new ones fail. */
  close(): void {
    this.switchTo(this.#deadUrl);
  }

  switchTo(url: string): void {
    this.#link.target = url;
    this.#link.reset();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#link[Symbol.asyncDispose]();
  }
}
