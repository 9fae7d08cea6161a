import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { EtcdBinaries } from './binaries-types.ts';
import { type ClusterTls, EtcdCluster, EtcdMember, onLoopback } from './cluster.ts';
import { freePort, freePortRange } from './ports.ts';
import { Syncer, type SyncerOptions } from './syncer.ts';
import { until } from './until.ts';

/** The bearer token of etcd-syncer's admin API. */
export const HTTP_TOKEN = 'a-token-of-the-tests';

export interface ReplicaPairOptions {
  readonly programs: EtcdBinaries;
  /** An existing source, which outlives the pair. By default a new one is started. */
  readonly source?: EtcdCluster;
  /** The standby's etcd release; defaults to the source's. */
  readonly standbyPrograms?: EtcdBinaries;
  /** The number of real members in the standby. */
  readonly size?: number;
  /** Starts an ordinary cluster, which etcd-syncer adopts once the source has had a write. */
  readonly isAdopted?: boolean;
  readonly sourceSize?: number;
  readonly sourceFlags?: readonly string[];
  readonly standbyFlags?: readonly string[];
  readonly syncerArgs?: readonly string[];
  readonly syncerOptions?: SyncerOptions;
  /** Defaults to true. Releases without switchover reject the flag for these ports. */
  readonly hasSwitchoverPorts?: boolean;
  /** TLS for both clusters. */
  readonly tls?: ClusterTls;
  /** TLS for the standby; overrides `tls`. */
  readonly standbyTls?: ClusterTls;
  /** TLS flags for the standby's peer ports; overrides `tls.peer`. */
  readonly standbyPeerTls?: readonly string[];
  /** Flags for every etcdctl call. */
  readonly ctlFlags?: readonly string[];
  /** Flags that override `ctlFlags` at the standby. */
  readonly standbyCtlFlags?: readonly string[];
}

/** A member's `endpoint hashkv` result. */
interface Hash {
  readonly hash: number;
  readonly revision: number;
  readonly compacted: number;
}

type MakeMember = (name: string, url: string, replaced?: number) => Promise<EtcdMember>;

/** A source, a standby, and etcd-syncer in replica mode as the standby's raft leader. */
export class ReplicaPair {
  readonly source: EtcdCluster;
  readonly members: readonly EtcdMember[];
  readonly syncer: Syncer;
  /** The source, if this pair started it and must stop it. */
  readonly #ownedSource: EtcdCluster | undefined;
  readonly #dir: string;
  readonly #args: readonly string[];
  readonly #makeMember: MakeMember;
  readonly #standbyCtlFlags: readonly string[];
  readonly #replacements: EtcdMember[] = [];

  private constructor(
    source: EtcdCluster,
    ownedSource: EtcdCluster | undefined,
    members: readonly EtcdMember[],
    syncer: Syncer,
    dir: string,
    args: readonly string[],
    make: MakeMember,
    standbyCtlFlags: readonly string[],
  ) {
    this.source = source;
    this.#ownedSource = ownedSource;
    this.members = members;
    this.syncer = syncer;
    this.#dir = dir;
    this.#args = args;
    this.#makeMember = make;
    this.#standbyCtlFlags = standbyCtlFlags;
  }

  /** Starts everything except etcd-syncer. */
  static async start(options: ReplicaPairOptions): Promise<ReplicaPair> {
    const { programs, standbyPrograms = programs, size = 1, syncerArgs = [] } = options;
    const { sourceSize = 1, sourceFlags = [], standbyFlags = [] } = options;
    const { tls = {}, standbyTls = tls, ctlFlags = [], standbyCtlFlags = [] } = options;
    const source =
      options.source ??
      (await EtcdCluster.start({
        programs,
        size: sourceSize,
        flags: sourceFlags,
        tls,
        ctlFlags,
      }));
    const scheme = standbyTls.peer === undefined ? 'http' : 'https';
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-standby-'));
    const urls: string[] = [];
    for (let i = 0; i < 2 * size + 1; i += 1)
      urls.push(`${scheme}://127.0.0.1:${await freePort()}`);
    const initial = urls.map((url, i) => `${i < size ? `s${i}` : `syncer${i - size}`}=${url}`);
    const args = [
      `--initial-cluster-token=${dir}`,
      // Benchmarks keep fsync.
      ...(process.env.VITEST === undefined ? [] : ['--unsafe-no-fsync']),
      ...standbyFlags,
      ...(standbyTls.client ?? []),
      ...(options.standbyPeerTls ?? standbyTls.peer ?? []),
    ];
    const make: MakeMember = async (name, url, replaced = -1) => {
      const port = Number(new URL(url).port);
      const all = initial.map((member, i) => (i === replaced ? `${name}=${url}` : member));
      const listed = `--initial-cluster=${(options.isAdopted ? all.slice(0, size) : all).join(',')}`;
      const { etcd } = standbyPrograms;
      return new EtcdMember(
        name,
        etcd,
        dir,
        onLoopback(await freePort(), port),
        [listed, ...args],
        standbyTls,
      );
    };
    const members: EtcdMember[] = [];
    for (const [i, url] of urls.slice(0, size).entries()) {
      members.push(await make(`s${i}`, url));
    }
    for (const member of members) member.start();
    const tokenFile = join(dir, 'token');
    writeFileSync(tokenFile, HTTP_TOKEN, { mode: 0o600 });
    const switchoverUrls: string[] = [];
    for (let i = 0; i <= source.endpoints.length; i += 1)
      switchoverUrls.push(`${scheme}://127.0.0.1:${await freePort()}`);
    const manualArgs = [
      `--standby-peers=${urls.slice(0, size).join(',')}`,
      `--standby-listen-peer-urls=${urls.slice(size).join(',')}`,
      ...(options.hasSwitchoverPorts === false
        ? []
        : [`--switchover-listen-peer-urls=${switchoverUrls.join(',')}`]),
    ];
    const replicaArgs = [
      `--http-token-file=${tokenFile}`,
      '--mode=replica',
      '--join',
      `--source-endpoints=${source.endpoints.join(',')}`,
      ...(options.isAdopted ? await adoptionArgs(members) : manualArgs),
      ...syncerArgs,
    ];
    const syncer = await Syncer.create(replicaArgs, options.syncerOptions);
    const ownedSource = options.source === undefined ? source : undefined;
    return new ReplicaPair(
      source,
      ownedSource,
      members,
      syncer,
      dir,
      replicaArgs,
      make,
      standbyCtlFlags,
    );
  }

  /** Creates a replacement for the standby's last member, without starting it. */
  async newMember(name: string): Promise<EtcdMember> {
    const { protocol } = new URL(this.members[0]?.peerUrl ?? '');
    const url = `${protocol}//127.0.0.1:${await freePort()}`;
    const member = await this.#makeMember(name, url, this.members.length - 1);
    this.#replacements.push(member);
    return member;
  }

  /** Runs etcdctl against one member of either cluster, by default the standby's first. */
  async ctl(args: readonly string[], member = this.members[0]): Promise<string> {
    return await this.#ctlAt(member?.clientUrl ?? '', args);
  }

  async #ctlAt(url: string, args: readonly string[]): Promise<string> {
    const flags = this.source.endpoints.includes(url) ? [] : this.#standbyCtlFlags;
    return await this.source.etcdctl([...flags, ...args], undefined, [url]);
  }

  async hashOf(url: string): Promise<Hash> {
    const text = await this.#ctlAt(url, ['endpoint', 'hashkv', '-w', 'json']);
    const [{ HashKV }] = JSON.parse(text);
    const { hash, compact_revision = 0, header } = HashKV;
    return { hash, revision: header.revision, compacted: compact_revision };
  }

  /** The flags that describe both sides to `run` and `preflight`. */
  get pairArgs(): readonly string[] {
    return this.#args;
  }

  /** The flags that `etcd-syncer promote` needs to call the admin API. */
  get operatorArgs(): readonly string[] {
    return [
      `--http-url=${this.syncer.httpAddress}`,
      `--http-token-file=${join(this.#dir, 'token')}`,
    ];
  }

  /** Writes a password to a file and returns its path. */
  secretFile(password: string): string {
    const path = join(this.#dir, 'password');
    writeFileSync(path, password, { mode: 0o600 });
    return path;
  }

  /** Creates another etcd-syncer for this pair, with its own learner and data directory. */
  async createSyncer(args: readonly string[] = []): Promise<Syncer> {
    return await Syncer.create([...this.#args, ...args]);
  }

  /** Kills a standby member and deletes its data directory. */
  async loseDisk(member: EtcdMember): Promise<void> {
    await member.stop('SIGKILL');
    rmSync(member.dataDir, { recursive: true, force: true });
  }

  /**
   * Waits until every standby member has the source's revision and hash. The primary must be idle.
   * After a reversal it is the source that catches up, so both are read each time.
   */
  async untilEqual(): Promise<void> {
    const read = async (url: string) => JSON.stringify(await this.hashOf(url));
    for (const { clientUrl, name } of this.members) {
      await until(async () => {
        const expected = await read(this.source.endpoints[0] ?? '');
        const hash = await read(clientUrl);
        if (hash === expected) return true;
        throw new Error(`the member has ${hash}, but the source has ${expected}`);
      }, `${name} to match the source`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.syncer[Symbol.asyncDispose]();
    const members = [...this.members, ...this.#replacements];
    await Promise.all(members.map(member => member.stop('SIGKILL')));
    await this.#ownedSource?.[Symbol.asyncDispose]();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

/** The ports after the learner's may belong to other tests, so the range is given. */
async function adoptionArgs(members: readonly EtcdMember[]): Promise<string[]> {
  const first = await freePortRange(12);
  return [
    `--dest-endpoints=${members.map(({ clientUrl }) => clientUrl).join(',')}`,
    `--virtual-member-ports=${first}-${first + 11}`,
  ];
}
