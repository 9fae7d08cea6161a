import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Status } from '../../src/server/status/status.ts';
import type { EtcdBinaries } from './binaries-types.ts';
import { EtcdCluster } from './cluster.ts';
import { settledDifferences } from './compare.ts';
import { mainFile } from './main-file.ts';
import { freePort } from './ports.ts';
import { Syncer } from './syncer.ts';

export interface HaPairOptions {
  readonly source: EtcdBinaries;
  readonly destination: EtcdBinaries;
  readonly sourceSize?: number;
  readonly sourceFlags?: readonly string[];
  /** The number of instances; defaults to 2. */
  readonly count?: number;
  readonly syncerArgs?: readonly string[];
  /** The program's entry point; defaults to this checkout's. */
  readonly main?: string;
  /** Gives all instances the same peer URL. */
  readonly sharesUrl?: boolean;
}

/** A source, a destination, and several etcd-syncer instances with --ha, of which one is active. */
export class HaPair {
  readonly source: EtcdCluster;
  readonly destination: EtcdCluster;
  readonly syncers: readonly Syncer[];
  readonly #dir: string;

  private constructor(
    source: EtcdCluster,
    destination: EtcdCluster,
    syncers: readonly Syncer[],
    dir: string,
  ) {
    this.#dir = dir;
    this.source = source;
    this.destination = destination;
    this.syncers = syncers;
  }

  /** Starts the clusters. The test starts the instances itself. */
  static async start(options: HaPairOptions): Promise<HaPair> {
    const { sourceSize = 1, sourceFlags = [], count = 2, syncerArgs = [] } = options;
    const shared = options.sharesUrl === true ? `http://127.0.0.1:${await freePort()}` : undefined;
    const source = await EtcdCluster.start({
      programs: options.source,
      size: sourceSize,
      flags: sourceFlags,
    });
    const destination = await EtcdCluster.start({ programs: options.destination }).catch(
      async error => {
        await source[Symbol.asyncDispose]();
        throw error;
      },
    );
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-token-'));
    const tokenFile = join(dir, 'token');
    writeFileSync(tokenFile, `${randomBytes(24).toString('hex')}\n`, { mode: 0o600 });
    const syncers: Syncer[] = [];
    for (let i = 0; i < count; i += 1) {
      const args = [
        `--source-endpoints=${source.endpoints.join(',')}`,
        `--dest-endpoints=${destination.endpoints.join(',')}`,
        '--join',
        '--ha',
        `--http-token-file=${tokenFile}`,
        `--instance-name=r${i}`,
        ...syncerArgs,
      ];
      const { main = mainFile() } = options;
      syncers.push(await Syncer.create(args, { main, ...(shared && { peerUrl: shared }) }));
    }
    return new HaPair(source, destination, syncers, dir);
  }

  /** Starts an instance and waits until it is active and caught up. */
  async startActive(at = 0): Promise<Syncer> {
    const syncer = this.at(at);
    syncer.start();
    await syncer.caughtUp(60_000);
    return syncer;
  }

  /** The file with the admin token. */
  get tokenFile(): string {
    return join(this.#dir, 'token');
  }

  at(index: number): Syncer {
    const syncer = this.syncers[index];
    if (syncer === undefined) throw new Error(`there is no instance ${index}`);
    return syncer;
  }

  /** The ID and peer URL of each of the source's learners. */
  async learners(): Promise<readonly { readonly id: string; readonly url: string }[]> {
    const text = await this.source.etcdctl(['member', 'list']);
    return text
      .trim()
      .split('\n')
      .map(line => line.split(', '))
      .filter(fields => fields.at(-1) === 'true')
      .map(([id = '', , , url = '']) => ({ id, url }));
  }

  /**
   * Waits for the destination to catch up, and returns the remaining differences. The load must
   * have stopped.
   */
  settledDifferences(timeoutMs?: number): Promise<string[]> {
    return settledDifferences(this.source, this.destination, timeoutMs);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const syncer of this.syncers) await syncer[Symbol.asyncDispose]();
    await this.source[Symbol.asyncDispose]();
    await this.destination[Symbol.asyncDispose]();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

/** Whether the instance is active and replicating. */
export function isActive(status: Status): boolean {
  return status.ha?.role === 'writer' && status.phase === 'replicating';
}

/** Whether the instance is passive and fully caught up with the active one. */
export function isWarm(status: Status): boolean {
  return status.ha?.passive?.warm === true && status.ha.passive.lag_entries === 0;
}
