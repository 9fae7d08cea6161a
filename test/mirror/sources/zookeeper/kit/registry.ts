import { join } from 'node:path';
import type { Registry } from '../../../source-api/registries.ts';
import { Ensemble, type FollowAs } from './ensemble.ts';
import { Shell } from './java-client.ts';

/** A `Registry` backed by a ZooKeeper ensemble and written through the Java client. */
export class ZooKeeperRegistry implements Registry {
  readonly flags: readonly string[];
  readonly #ensemble: Ensemble;
  #shell: Shell;

  private constructor(ensemble: Ensemble, shell: Shell, way: FollowAs) {
    this.#ensemble = ensemble;
    this.#shell = shell;
    this.flags = ensemble.flags(way);
  }

  static async start(way: FollowAs): Promise<ZooKeeperRegistry> {
    const ensemble = await Ensemble.start({ tickTime: 500 });
    const registry = new ZooKeeperRegistry(ensemble, new Shell(ensemble), way);
    await registry.#open();
    return registry;
  }

  /** Nothing to prepare: any peer that speaks the protocol may join as an observer. */
  async prepare(): Promise<void> {}

  async set(key: string, value: string): Promise<void> {
    const set = this.#shell.run(`set writer ${key} ${value}`);
    await set.catch(() => this.#shell.run(`create writer PERSISTENT ${key} ${value}`));
  }

  async stop(): Promise<void> {
    await this.#shell[Symbol.asyncDispose]();
    await Promise.all(this.#ensemble.servers.map(server => server.stop()));
  }

  async start(): Promise<void> {
    for (const server of this.#ensemble.servers) server.start();
    await this.#ensemble.ready();
    this.#shell = new Shell(this.#ensemble);
    await this.#open();
  }

  backUp(): void {
    for (const server of this.#ensemble.servers) server.backUp(this.#backupOf(server.clientPort));
  }

  restore(): void {
    for (const server of this.#ensemble.servers) server.restore(this.#backupOf(server.clientPort));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#shell[Symbol.asyncDispose]();
    await this.#ensemble[Symbol.asyncDispose]();
  }

  async #open(): Promise<void> {
    await this.#shell.run('open writer 10000');
  }

  #backupOf(port: number): string {
    return join(this.#ensemble.dir, `backup-${port}`);
  }
}
