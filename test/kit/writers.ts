import { Etcd3 } from 'etcd3';

/** Clients that each write keys sequentially, and record which writes were acknowledged. */
export class Writers implements AsyncDisposable {
  readonly acknowledged: string[] = [];
  longestPauseMs = 0;
  readonly #client: Etcd3;
  readonly #running: Promise<void>[];
  #isStopping = false;

  constructor(url: string, count: number) {
    this.#client = new Etcd3({ hosts: url });
    this.#running = Array.from({ length: count }, (_, i) => this.#write(i));
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#running);
  }

  /** Returns the keys that were acknowledged but do not exist. */
  async lost(): Promise<readonly string[]> {
    const kept = new Set(await this.#client.getAll().prefix('w/').keys());
    return this.acknowledged.filter(key => !kept.has(key));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop();
    this.#client.close();
  }

  async #write(writer: number): Promise<void> {
    for (let n = 0; !this.#isStopping; n += 1) {
      const key = `w/${writer}/${n}`;
      const startedMs = performance.now();
      try {
        await this.#client.put(key).value('x');
        this.acknowledged.push(key);
      } catch {
        // The write may or may not have been applied, but it was not acknowledged.
      }
      this.longestPauseMs = Math.max(this.longestPauseMs, performance.now() - startedMs);
    }
  }
}
