import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Status } from '../../src/server/status/status.ts';
import { CheckpointWatch } from '../drills/checkpoint-watch.ts';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { EtcdCluster, type EtcdMember } from '../kit/cluster.ts';
import { type Contents, differences, readContents } from '../kit/compare.ts';
import { type AffectedMembers, FaultLink } from '../kit/fault-link.ts';
import { isWarm } from '../kit/ha-pair.ts';
import { logFlags } from '../kit/log-flags.ts';
import { until } from '../kit/until.ts';
import { within } from '../kit/within.ts';
import { runCheck } from '../mirror/check/run-check.ts';
import { LinkedInstance } from './linked-instance.ts';
import type { Login } from './source-history.ts';

export interface RigOptions {
  readonly source: EtcdBinaries;
  readonly destination: EtcdBinaries;
  /** Members of each cluster. */
  readonly size: number;
  /** Number of etcd-syncer instances, of which one is active. */
  readonly replicas: number;
  readonly random: () => number;
}

const SOURCE_LOGIN: Login = { username: 'root', password: 'source' };
const DESTINATION_LOGIN: Login = { username: 'root', password: 'destination' };
const USERS = ['--source-user=root:source', '--dest-user=root:destination'];
/** A source member sends a snapshot to a learner that is more than this many entries behind. */
const KEPT_ENTRIES = 2_000;
const SETTLE_MS = 180_000;
/** Interval between progress messages while the clusters still differ. */
const PROGRESS_INTERVAL_MS = 15_000;
/**
 * Abandons a read that is stuck on a dead member. The next attempt uses a new client, which finds a
 * live one.
 */
const READ_MS = 5_000;

/** A cluster, with a link in front of the peer port of each member. */
export interface LinkedCluster {
  readonly cluster: EtcdCluster;
  readonly peers: readonly FaultLink[];
  readonly login: Login;
}

/**
 * Two clusters with auth enabled, and one or more etcd-syncer instances between them. All of the
 * instances' connections pass through fault links.
 */
export class FaultRig {
  readonly source: LinkedCluster;
  readonly destination: LinkedCluster;
  readonly replicas: readonly LinkedInstance[];
  /** The last time that the source may have sent a snapshot, on the monotonic clock. */
  snapshotAtMs = Number.NEGATIVE_INFINITY;
  readonly #dir: string;
  #active: LinkedInstance;

  private constructor(
    parts: Pick<FaultRig, 'source' | 'destination' | 'replicas'>,
    active: LinkedInstance,
    dir: string,
  ) {
    this.source = parts.source;
    this.destination = parts.destination;
    this.replicas = parts.replicas;
    this.#active = active;
    this.#dir = dir;
  }

  /** Starts everything and waits until the destination has caught up. */
  static async start(options: RigOptions): Promise<FaultRig> {
    const { size, random } = options;
    const kept = shortLogFlags(options.source);
    const source = await linked(options.source, size, kept, SOURCE_LOGIN, random);
    const destination = await linked(options.destination, size, [], DESTINATION_LOGIN, random);
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-token-'));
    const tokenFile = join(dir, 'token');
    writeFileSync(tokenFile, `${randomBytes(24).toString('hex')}\n`, { mode: 0o600 });
    const replicas: LinkedInstance[] = [];
    for (let i = 0; i < options.replicas; i += 1) {
      const ha = options.replicas === 1 ? {} : { ha: { name: `r${i}`, tokenFile } };
      replicas.push(await LinkedInstance.create({ source, destination, random, ...ha }));
    }
    const [first] = replicas;
    if (first === undefined) throw new Error('the rig needs at least one instance');
    const rig = new FaultRig({ source, destination, replicas }, first, dir);
    const hasLearner = async (): Promise<boolean> =>
      options.replicas > 1 || (await source.cluster.addLearner(first.peerLink.url)) > 0n;
    // A new cluster rejects membership changes for its first few seconds ("unhealthy cluster").
    await until(hasLearner, 'the learner to be added');
    rig.runAll();
    await rig.settled();
    return rig;
  }

  /** The instance that was active when the rig last settled, unless a fault has set another. */
  get active(): LinkedInstance {
    return this.#active;
  }

  set active(instance: LinkedInstance) {
    this.#active = instance;
  }

  /** The passive instance. Throws if there is only one instance. */
  get passive(): LinkedInstance {
    const passive = this.replicas.find(instance => instance !== this.#active);
    if (passive === undefined) throw new Error('the rig has no passive instance');
    return passive;
  }

  /** Starts every instance that is not running. */
  runAll(): void {
    for (const instance of this.replicas) if (!instance.syncer.isRunning) instance.run();
  }

  /** Waits until one instance is active and caught up, and the others are warm. */
  async settled(): Promise<void> {
    await until(
      async () => {
        const statuses = await Promise.all(
          this.replicas.map(({ syncer }) => syncer.status().catch(() => undefined)),
        );
        const isSettled = this.#isSettled(statuses);
        if (!isSettled) throw new Error(`statuses: ${JSON.stringify(statuses)}`);
        return true;
      },
      'one instance to be active and the others to be warm',
      SETTLE_MS,
    );
  }

  /** Also records the active instance once the rig has settled. */
  #isSettled(statuses: readonly (Status | undefined)[]): boolean {
    const activeIndex = statuses.findIndex(
      status => status?.phase === 'replicating' && status.lag.entries === 0,
    );
    const others = statuses.filter((_, i) => i !== activeIndex);
    const active = this.replicas[activeIndex];
    if (active === undefined || !others.every(other => other !== undefined && isWarm(other))) {
      return false;
    }
    this.#active = active;
    return true;
  }

  /** Partitions a cluster's leader from its followers. */
  async isolateLeader({ cluster, peers }: LinkedCluster): Promise<void> {
    const leader = await cluster.leader();
    const ids = await memberIds(cluster);
    const followers: AffectedMembers = [...ids]
      .filter(([name]) => name !== leader.name)
      .map(([, id]) => id);
    for (const [i, member] of cluster.members.entries()) {
      const isLeader = member === leader;
      peers[i]?.set({ holds: 'both' }, isLeader ? followers : [ids.get(leader.name) ?? '']);
    }
  }

  /** Clears the faults on all links. */
  heal(): void {
    for (const link of [...this.source.peers, ...this.destination.peers]) link.set({});
    for (const instance of this.replicas) instance.heal();
  }

  /**
   * Waits for the clusters to become equal, and returns any remaining differences, including users
   * and roles. The load must be stopped.
   */
  async settledDifferences(): Promise<string[]> {
    const { source, destination } = this;
    await source.cluster.ready();
    await destination.cluster.ready();
    await source.cluster.etcdctl(['put', 'settled', String(Date.now())]);
    const deadline = Date.now() + SETTLE_MS;
    let nextLogAt = Date.now() + PROGRESS_INTERVAL_MS;
    let found = ['not compared'];
    while (found.length > 0 && Date.now() < deadline) {
      try {
        // Leases keep expiring at the source, so read it again each time.
        const expected = await within(READ_MS, contentsOf(source));
        await sleep(200);
        const actual = await within(READ_MS, contentsOf(destination));
        found = differences(expected, actual);
      } catch (error) {
        found = [`not compared: ${String(error)}`];
      }
      if (found.length > 0 && Date.now() > nextLogAt) {
        nextLogAt = Date.now() + PROGRESS_INTERVAL_MS;
        console.error(`not equal yet: ${found.slice(0, 5).join('; ')}`);
      }
    }
    await this.settled();
    const { code, stdout, stderr } = await runCheck([
      `--source-endpoints=${source.cluster.endpoints.join(',')}`,
      `--dest-endpoints=${destination.cluster.endpoints.join(',')}`,
      `--http-listen=${this.#active.syncer.httpAddress}`,
      ...USERS,
    ]);
    return code === 0 ? found : [...found, `check: exit ${code}, ${stdout}${stderr}`];
  }

  /**
   * Lists the points where the checkpoint's history shows two active instances or goes backwards.
   */
  async writerFaults(): Promise<string[]> {
    const { cluster, login } = this.destination;
    await using watch = await CheckpointWatch.start(cluster.endpoints, login);
    await watch.complete();
    return watch.faults();
  }

  async revision(): Promise<number> {
    const printed = await this.source.cluster.etcdctl(['get', 'x', '-w', 'json']);
    return (JSON.parse(printed) as { header: { revision: number } }).header.revision;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.heal();
    for (const instance of this.replicas) await instance[Symbol.asyncDispose]();
    for (const { cluster, peers } of [this.source, this.destination]) {
      await cluster[Symbol.asyncDispose]();
      for (const link of peers) await link[Symbol.asyncDispose]();
    }
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

function contentsOf({ cluster, login }: LinkedCluster): Promise<Contents> {
  return readContents(cluster.endpoints, login);
}

/** Stops a member and starts it again. */
export async function restart(member: EtcdMember, signal: NodeJS.Signals): Promise<void> {
  await member.stop(signal);
  member.start();
}

async function linked(
  programs: EtcdBinaries,
  size: number,
  flags: readonly string[],
  login: Login,
  random: () => number,
): Promise<LinkedCluster> {
  const peers: FaultLink[] = [];
  const advertisePeer = async (url: string): Promise<string> => {
    const link = await FaultLink.start(url, { random });
    peers.push(link);
    return link.url;
  };
  const cluster = await EtcdCluster.start({ programs, size, flags, advertisePeer });
  await cluster.etcdctl(['user', 'add', `root:${login.password}`]);
  await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
  await cluster.etcdctl(['auth', 'enable']);
  // Under load, a login can take longer than etcdctl's default timeout of 5 s.
  cluster.ctlFlags = [`--user=root:${login.password}`, '--command-timeout=20s'];
  return { cluster, peers, login };
}

/** Maps member names to hex IDs, the form in which peers identify themselves. */
async function memberIds(cluster: EtcdCluster): Promise<ReadonlyMap<string, string>> {
  let list = '';
  // Under load, a single attempt can time out.
  await until(async () => {
    list = await cluster.etcdctl(['member', 'list']);
    return true;
  }, 'the member list');
  const lines = list.trim().split('\n');
  return new Map(
    lines.map(line => {
      const [id = '', , name = ''] = line.split(',').map(field => field.trim());
      return [name, id];
    }),
  );
}

function shortLogFlags(etcd: EtcdBinaries): string[] {
  return logFlags(etcd, 1_000, KEPT_ENTRIES);
}
