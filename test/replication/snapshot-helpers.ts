import { Etcd3, type Watcher } from 'etcd3';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { fill, forEachKey } from '../kit/bulk.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { logFlags } from '../kit/log-flags.ts';
import type { Pair } from '../kit/pair.ts';

/**
 * etcd 3.4 always keeps 5,000 entries after taking a snapshot. Later versions can be configured to
 * keep fewer.
 */
const KEPT_BY_34 = 5_000;

/** Flags that make the source soon discard the entries that a stopped learner needs. */
export function shortLog(etcd: EtcdBinaries): string[] {
  return logFlags(etcd, 100);
}

/** Sends single puts until the leader has discarded its current log. */
export async function outgrowLog(source: EtcdCluster, { line }: EtcdBinaries): Promise<void> {
  const entries = line === '3.4' ? KEPT_BY_34 + 500 : 500;
  await forEachKey({ endpoints: source.endpoints, from: 0, to: entries }, (client, number) =>
    client
      .put(`churn/${number % 50}`)
      .value(String(number))
      .exec(),
  );
}

/**
 * A leader keeps its log for 30 s after sending a snapshot (releaseDelayAfterSnapshot in
 * etcdserver). A restart cancels that delay.
 */
export async function restartSource(source: EtcdCluster): Promise<void> {
  const [member] = source.members;
  await member?.stop();
  member?.start();
  await source.ready();
}

/** Writes keys and pushes them out of the log, so that the next learner to join gets a snapshot. */
export async function fillAndOutgrowLog(
  pair: Pair,
  release: EtcdBinaries,
  keys: number,
): Promise<void> {
  const { endpoints } = pair.source;
  await fill({ endpoints, from: 0, to: keys }, number => `value ${number}`);
  await outgrowLog(pair.source, release);
}

/** Counts the log lines with this message in the most recent run. */
export function countInLastRun(output: string, message: string): number {
  const last = output.split('"msg":"joined the primary as a learner"').at(-1) ?? '';
  return last.split(`"msg":"${message}"`).length - 1;
}

export function leaseIdOf(printed: string): string {
  const id = /lease ([0-9a-f]+)/.exec(printed)?.[1];
  if (id === undefined) throw new Error(`no lease in: ${printed}`);
  return id;
}

/** Records every delete at a cluster, through an independent client. */
export class DeleteWatch {
  readonly #client: Etcd3;
  readonly #watcher: Watcher;
  readonly deleted: string[] = [];
  puts = 0;

  private constructor(client: Etcd3, watcher: Watcher) {
    this.#client = client;
    this.#watcher = watcher;
    watcher.on('delete', ({ key }) => this.deleted.push(key.toString('latin1')));
    watcher.on('put', () => {
      this.puts += 1;
    });
  }

  static async start({ endpoints }: EtcdCluster): Promise<DeleteWatch> {
    const client = new Etcd3({ hosts: endpoints });
    return new DeleteWatch(client, await client.watch().prefix('').create());
  }

  /**
   * Returns the keys deleted so far, except for pages of stored TTLs. Writes a marker and waits for its
   * event, so that none is still in flight.
   */
  async deletedSoFar(): Promise<readonly string[]> {
    const seen = new Promise<void>(resolve => {
      this.#watcher.on('put', ({ key, value }) => {
        if (key.toString() === 'watched' && value.toString() === 'up to here') resolve();
      });
    });
    await this.#client.put('watched').value('up to here');
    await seen;
    await this.#client.delete().key('watched');
    return this.deleted.filter(key => key !== 'watched' && !key.includes('/ttls/'));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#watcher.cancel();
    this.#client.close();
  }
}
