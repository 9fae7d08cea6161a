import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { clientOptions } from '../../base/tls/tls-context.ts';
import { startRepeating } from '../../base/util/pause.ts';
import { isGatewayAt } from '../forwarding/loop-probe.ts';
import { addressOf } from '../settings.ts';

const LOOP_CHECK_MS = 10_000;

/**
 * Finds the endpoints that lead to a gateway. It keeps asking, because a load balancer can get new
 * backends while a reader's connection stays with the old one.
 */
export class LoopWatch implements AsyncDisposable {
  readonly #tls: TlsSource;
  readonly #logger: Logger;
  readonly #found = new Set<string>();
  readonly #checking: readonly AsyncDisposable[];

  constructor(urls: readonly string[], tls: TlsSource, logger: Logger) {
    this.#tls = tls;
    this.#logger = logger;
    this.#checking = urls.map(url =>
      startRepeating(signal => this.#check(url, signal), LOOP_CHECK_MS),
    );
  }

  /** Goes by the last response, since a gateway that a loop has filled gives none. */
  leadsToGateway(url: string): boolean {
    return this.#found.has(url);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#checking.map(each => each[Symbol.asyncDispose]()));
  }

  async #check(url: string, signal: AbortSignal): Promise<void> {
    try {
      const tls = url.startsWith('https:') ? clientOptions(this.#tls.material) : undefined;
      if (await isGatewayAt(addressOf(url), tls, signal)) this.#found.add(url);
      else this.#found.delete(url);
    } catch (error) {
      this.#logger.debug({ url, reason: errorText(error) }, 'could not check for a loop');
    }
  }
}
