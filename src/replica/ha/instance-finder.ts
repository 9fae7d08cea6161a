import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { AtomicFile } from '../../storage/data-dir/atomic-file.ts';
import type { LearnerUrls } from '../../storage/data-dir/learner-urls.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { fetchInstance, type InstanceInfo } from '../member-lists/instance-info.ts';

/** An instance closes its ports for a moment whenever a member's URL changes. */
const LOST_MS = 10_000;

interface InstanceFinderOptions {
  /** A client for the standby's peer ports. */
  readonly http: PeerHttp;
  readonly file: AtomicFile<LearnerUrls>;
  /** True if the leader's record names the last active instance's learner. */
  readonly knowsLearner: () => boolean;
  readonly logger: Logger;
}

/** Finds the other instances at the peer URLs of their virtual members. */
export class InstanceFinder {
  readonly #options: InstanceFinderOptions;
  /** The latest response from each URL. */
  readonly #found = new Map<string, InstanceInfo>();
  readonly #silentSinceMs = new Map<string, number>();
  #knowsAllLearners = true;
  #saving: Promise<void> = Promise.resolve();

  constructor(options: InstanceFinderOptions) {
    this.#options = options;
  }

  get others(): readonly InstanceInfo[] {
    return [...new Map([...this.#found.values()].map(info => [info.url, info])).values()];
  }

  /** False if an instance has never told this data directory its learner's URLs. */
  get knowsAllLearners(): boolean {
    return this.#knowsAllLearners;
  }

  /** See `chooseMoves`. A member whose instance may return is its own owner, so that it stays. */
  ownerAt(url: string): string {
    const silentMs = performance.now() - (this.#silentSinceMs.get(url) ?? Number.POSITIVE_INFINITY);
    return this.#found.get(url)?.url ?? (silentMs >= LOST_MS ? 'lost' : url);
  }

  /** Asks all URLs at once. Returns those that have responded. Throws DATA_DIR. */
  async poll(
    urls: readonly string[],
    clusterId: bigint,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    for (const byUrl of [this.#found, this.#silentSinceMs])
      for (const url of byUrl.keys()) if (!urls.includes(url)) byUrl.delete(url);
    await Promise.all(urls.map(url => this.#ask(url, clusterId, signal)));
    this.#saving = this.#saving.then(() => this.#saveLearnerUrls(urls));
    await this.#saving;
    return [...this.#found.keys()];
  }

  async #ask(url: string, clusterId: bigint, signal: AbortSignal): Promise<void> {
    const { http, logger } = this.#options;
    try {
      this.#found.set(url, await fetchInstance(http, url, clusterId, signal));
      this.#silentSinceMs.delete(url);
    } catch (error) {
      this.#found.delete(url);
      if (!this.#silentSinceMs.has(url)) this.#silentSinceMs.set(url, performance.now());
      logger.debug({ url, reason: errorText(error) }, 'no instance responds at a virtual member');
    }
  }

  /**
   * An instance may have to remove another's learner after both have been restarted. An adoption
   * discards the leader's record and the others' virtual members, so only this file identifies it then.
   */
  async #saveLearnerUrls(urls: readonly string[]): Promise<void> {
    const { file, knowsLearner } = this.#options;
    const known = (await file.read()) ?? {};
    const latest = urls.map(url => [url, this.#found.get(url)?.learnerUrls ?? known[url] ?? []]);
    await file.writeIfChanged({ ...(!knowsLearner() && known), ...Object.fromEntries(latest) });
    this.#knowsAllLearners = latest.every(([, learnerUrls]) => learnerUrls?.length);
  }
}
