import * as z from 'zod';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';

const STORED = z.object({ urls: z.array(z.string()) });
/** Outdated URLs accumulate for as long as one of the virtual members does not respond. */
const MAX_URLS = 16;

/**
 * The HTTP URLs of the other instances. They are found at the standby's virtual members, and stored
 * because a switchover or promotion removes those.
 */
export class InstanceList {
  readonly #file: AtomicFile<readonly string[]>;
  readonly #writes = new SerialQueue();
  readonly #learnerUrls = new Map<string, readonly string[]>();
  #urls: readonly string[] = [];

  constructor(dataDir: DataDir) {
    const schema = STORED.transform(({ urls }): readonly string[] => urls);
    this.#file = new AtomicFile(
      dataDir.instances,
      jsonFormat(1, schema, urls => ({ urls })),
    );
  }

  get urls(): readonly string[] {
    return this.#urls;
  }

  /**
   * The peer URLs that instances have told this process for their learners. learner-urls.json may
   * lack them, because it is not updated while the standby has no virtual members.
   */
  get learnerUrls(): readonly string[] {
    return [...this.#learnerUrls.values()].flat();
  }

  noteLearner(instanceUrl: string, peerUrls: readonly string[]): void {
    this.#learnerUrls.set(instanceUrl, peerUrls);
    for (const oldest of [...this.#learnerUrls.keys()].slice(0, -MAX_URLS))
      this.#learnerUrls.delete(oldest);
  }

  /** Throws DATA_DIR. */
  async load(): Promise<void> {
    this.#urls = (await this.#file.read()) ?? [];
  }

  /**
   * Throws DATA_DIR.
   *
   * @param isComplete true if every other instance has responded, so that the rest are outdated
   */
  async update(found: readonly string[], isComplete: boolean): Promise<void> {
    const known = this.#urls;
    const urls = [...new Set(isComplete ? found : [...found, ...known])].slice(0, MAX_URLS);
    if (urls.length === known.length && urls.every(url => known.includes(url))) return;
    this.#urls = urls;
    await this.#writes.run(() => this.#file.write(urls));
  }
}
