import { errorText } from '../../base/errors/errors.ts';
import { replyJson } from '../../base/http/reply.ts';
import type { Logger } from '../../base/logger.ts';
import type { HttpConfig } from '../../config/options/http.ts';
import { openRemote } from '../../server/admin-client.ts';
import type { Route } from '../../server/http/routes.ts';

const STAND_BACK_PATH = '/ha/stand-back';
const RETRY_MS = 1_000;
/** Longest pause between challenges. A writer that hears the source may have no log for us for weeks, as with a full disk. */
const MAX_RETRY_MS = 60_000;
/** The pause when we do not reach the source either: it may be down for everybody, and for long. */
const AWAY_RETRY_MS = 5_000;

export interface ChallengeOptions {
  readonly config: HttpConfig;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** Rejects when the source is not reached from here. */
  readonly meetSource: () => Promise<unknown>;
}

/**
 * A standby's reaction when the writer does not hear the source: if the source is reached from here, the writer is asked
 * to stand back. The writer decides, since it may have heard the source meanwhile.
 */
export class Challenge {
  readonly #options: ChallengeOptions;
  #isUnderWay = false;
  #url: string | undefined;
  /** Doubled each time this writer does not stand back: each attempt also asks the source, which costs it a login. */
  #retryMs = RETRY_MS;
  #notBeforeMs = Number.NEGATIVE_INFINITY;

  constructor(options: ChallengeOptions) {
    this.#options = options;
  }

  /** The writer at `url` does not seem to hear the source; undefined = it does. Returns at once; one attempt at a time. */
  consider(url: string | undefined): void {
    if (url !== this.#url) {
      this.#url = url;
      this.#retryMs = RETRY_MS;
      this.#notBeforeMs = Math.min(this.#notBeforeMs, performance.now() + RETRY_MS);
    }
    if (url === undefined || this.#isUnderWay || performance.now() < this.#notBeforeMs) return;
    this.#isUnderWay = true;
    void this.#challenge(url).then(pauseMs => {
      this.#isUnderWay = false;
      this.#notBeforeMs = performance.now() + pauseMs;
    });
  }

  /** Never rejects. Resolves with the time until the next attempt. */
  async #challenge(url: string): Promise<number> {
    const { config, logger, signal, meetSource } = this.#options;
    try {
      await meetSource();
    } catch (error) {
      logger.info({ reason: errorText(error) }, 'the source is not reached from here either');
      return AWAY_RETRY_MS;
    }
    try {
      using writer = await openRemote(config, logger, url);
      const path = STAND_BACK_PATH;
      const answer = await writer.call({ method: 'POST', path, asOperator: true, signal });
      logger.info({ url, answer }, 'asked the writer to stand back');
      if ((answer as { stands_back?: boolean }).stands_back === false) return this.#nextRetryMs();
    } catch (error) {
      if (!signal.aborted) {
        logger.info({ url, reason: errorText(error) }, 'could not ask the writer to stand back');
      }
    }
    return RETRY_MS;
  }

  #nextRetryMs(): number {
    const retryMs = this.#retryMs;
    this.#retryMs = Math.min(2 * retryMs, MAX_RETRY_MS);
    return retryMs;
  }
}

/** The writer's side of a challenge. @param standBack decides, and returns true if we stand back */
export function standBackRoute(standBack: () => boolean): Route {
  return {
    method: 'POST',
    path: STAND_BACK_PATH,
    access: 'operator',
    handle: (_, response) => replyJson(response, { stands_back: standBack() }),
  };
}
