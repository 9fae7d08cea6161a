import { Etcd3 } from 'etcd3';
import { KubernetesClients, type KubernetesProgram } from '../../drills/kubernetes-clients.ts';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { Program } from '../../kit/program.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';
import { Writers } from '../../kit/writers.ts';

const WRITERS = 4;
const UPDATED = 'registry/object';

/** Clients that increment one object by compare-and-swap, as Kubernetes updates its objects. */
class Updates {
  readonly #client: Etcd3;
  readonly #running: Promise<void>[];
  #isStopping = false;
  done = 0;
  /** Updates whose outcome is unknown, because the request failed. */
  unknown = 0;

  constructor(url: string) {
    this.#client = new Etcd3({ hosts: url });
    this.#running = Array.from({ length: 2 }, () => this.#update());
  }

  /** Returns the number of updates that the object itself records. */
  async stop(): Promise<number> {
    this.#isStopping = true;
    await Promise.all(this.#running);
    const count = Number(await this.#client.get(UPDATED).string());
    this.#client.close();
    return count;
  }

  async #update(): Promise<void> {
    while (!this.#isStopping) {
      const read = await this.#client
        .get(UPDATED)
        .exec()
        .catch(() => undefined);
      if (read === undefined) continue;
      const [{ mod_revision = '0', value = '0' } = {}] = read.kvs;
      const next = String(Number(value.toString()) + 1);
      try {
        const { succeeded } = await this.#client
          .if(UPDATED, 'Mod', '==', Number(mod_revision))
          .then(this.#client.put(UPDATED).value(next))
          .commit();
        if (succeeded) this.done += 1;
      } catch {
        this.unknown += 1;
      }
    }
  }
}

export interface SwitchoverResult {
  readonly pauseMs: number;
  readonly acknowledged: number;
  /** Acknowledged writes that are missing. */
  readonly lost: number;
  /** Watch events that were missed, and events that were delivered twice. */
  readonly missed: number;
  readonly twice: number;
  /** Updates of the object that were acknowledged but not applied, or applied but never made. */
  readonly miscounted: number;
  /**
   * The sum of Kubernetes' lost writes, false conflicts, accepted stale objects and duplicate
   * leaders.
   */
  readonly wrongInKubernetes: number;
}

/** Runs a switchover while clients that are already connected to the standby keep writing. */
export async function runSwitchover(
  programs: EtcdBinaries,
  size: number,
  program: KubernetesProgram,
): Promise<SwitchoverResult> {
  const syncerArgs = ['--forward-writes'];
  await using pair = await ReplicaPair.start({ programs, size, syncerArgs, isAdopted: true });
  await replicate(pair);
  const url = pair.members[0]?.clientUrl ?? '';
  await until(async () => (await pair.ctl(['put', 'first', '1'])) === 'OK\n', 'a write');
  const client = new Etcd3({ hosts: url });
  const seen: string[] = [];
  const watcher = await client.watch().prefix('w/').create();
  watcher.on('put', ({ key }) => seen.push(key.toString()));
  await using kubernetes = new KubernetesClients(program, url);
  await untilFresh(kubernetes, 0);
  await using writers = new Writers(url, WRITERS);
  const updates = new Updates(url);
  await until(() => writers.acknowledged.length > 200, 'some writes');
  writers.longestPauseMs = 0;
  await promote(pair);
  const before = writers.acknowledged.length;
  await until(() => writers.acknowledged.length > before + 200, 'more writes');
  await writers.stop();
  const count = await updates.stop();
  await untilFresh(kubernetes, kubernetes.now.written);
  const report = kubernetes.now;
  const lost = await writers.lost();
  const kept = await client.getAll().prefix('w/').keys();
  const all = new Set(seen);
  await until(() => seen.length >= kept.length, 'all events', 5_000).catch(() => undefined);
  for (const key of seen) all.add(key);
  await watcher.cancel();
  client.close();
  return {
    pauseMs: writers.longestPauseMs,
    acknowledged: writers.acknowledged.length + updates.done,
    lost: lost.length,
    missed: kept.filter(key => !all.has(key)).length,
    twice: seen.length - all.size,
    miscounted: Math.max(0, updates.done - count, count - updates.done - updates.unknown),
    wrongInKubernetes: report.lost + report.conflicts + report.oldAccepted + report.doubles,
  };
}

/**
 * Waits until Kubernetes has written more than `before` objects, and its lists and caches hold no
 * stale object.
 */
async function untilFresh(clients: KubernetesClients, before: number): Promise<void> {
  await clients.secondsUntil(
    ({ written, oldInCache, oldInList }) => written > before && oldInCache + oldInList === 0,
    performance.now(),
    'fresh caches',
  );
}

export interface FailoverResult {
  /** The time from the source's death to the first write at the standby. */
  readonly awayMs: number;
  /**
   * The newest revision that a client of the source has seen, and the first that the standby
   * issues.
   */
  readonly known: number;
  readonly next: number;
  /** Whether the standby reports the `known` revision as compacted. */
  readonly isRefused: boolean;
}

/** Runs a failover: the source is killed while it receives writes. */
export async function runFailover(programs: EtcdBinaries, size: number): Promise<FailoverResult> {
  await using pair = await ReplicaPair.start({ programs, size, isAdopted: true });
  await replicate(pair);
  const source = new Etcd3({ hosts: pair.source.endpoints });
  let [known, isStopping] = [0, false];
  const write = async (): Promise<void> => {
    while (!isStopping) {
      const { header } = await source.put('a').value('1');
      known = Math.max(known, Number(header.revision));
    }
  };
  const writing = Promise.allSettled(Array.from({ length: WRITERS }, write));
  await until(() => known > 500, 'some writes');
  const startedMs = performance.now();
  for (const member of pair.source.members) await member.stop('SIGKILL');
  isStopping = true;
  await promote(pair, '--accept-loss');
  const client = new Etcd3({ hosts: pair.members[0]?.clientUrl ?? '' });
  const { header } = await client.put('b').value('1');
  const awayMs = performance.now() - startedMs;
  const old = pair.ctl(['get', 'a', `--rev=${known}`]);
  const isRefused = await old.then(
    () => false,
    (error: unknown) => String(error).includes('compacted'),
  );
  client.close();
  source.close();
  await writing;
  return { awayMs, known, next: Number(header.revision), isRefused };
}

async function replicate({ source, syncer }: ReplicaPair): Promise<void> {
  await source.etcdctl(['put', 'before-adoption', '1']);
  syncer.start();
  await syncer.caughtUp();
}

async function promote(pair: ReplicaPair, ...args: readonly string[]): Promise<void> {
  await using command = new Program(['promote', ...pair.operatorArgs, ...args]);
  if ((await command.exited()) !== 0) throw new Error(`${command.stdout}${command.stderr}`);
}
