import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { EtcdBinaries } from './binaries-types.ts';
import { type ClusterTls, EtcdCluster, EtcdMember } from './cluster.ts';
import { freePort } from './ports.ts';
import { Syncer, type SyncerOptions } from './syncer.ts';
import { until } from './until.ts';

export interface ReplicaPairOptions {
  readonly programs: EtcdBinaries;
  /** One that is there already, and stays; a new one unless given. */
  readonly source?: EtcdCluster;
  /** Of the standby; those of the source unless given. */
  readonly standbyPrograms?: EtcdBinaries;
  /** Real members of the standby. */
  readonly size?: number;
  readonly sourceSize?: number;
  readonly sourceFlags?: readonly string[];
  readonly standbyFlags?: readonly string[];
  readonly syncerArgs?: readonly string[];
  readonly syncerOptions?: SyncerOptions;
  /** Of both clusters. */
  readonly tls?: ClusterTls;
  /** Of the standby's peer ports, in place of those of `tls`. */
  readonly standbyPeerTls?: readonly string[];
  /** Flags of every etcdctl call. */
  readonly ctlFlags?: readonly string[];
}

/** What `endpoint hashkv` says of a member. */
interface Hash {
  readonly hash: number;
  readonly revision: number;
  readonly compacted: number;
}

type MakeMember = (name: string, url: string, replaced?: number) => Promise<EtcdMember>;

/** A source, and a standby whose raft the syncer between them leads. */
export class ReplicaPair {
  readonly source: EtcdCluster;
  readonly members: readonly EtcdMember[];
  readonly syncer: Syncer;
  /** Clusters that end with the pair. */
  readonly #own: EtcdCluster | undefined;
  readonly #dir: string;
  readonly #args: readonly string[];
  readonly #make: MakeMember;
  readonly #later: EtcdMember[] = [];

  private constructor(
    source: EtcdCluster,
    own: EtcdCluster | undefined,
    members: readonly EtcdMember[],
    syncer: Syncer,
    dir: string,
    args: readonly string[],
    make: MakeMember,
  ) {
    this.source = source;
    this.#own = own;
    this.members = members;
    this.syncer = syncer;
    this.#dir = dir;
    this.#args = args;
    this.#make = make;
  }

  /** Starts all but the syncer, as docs/replica-mode.md says. */
  static async start(options: ReplicaPairOptions): Promise<ReplicaPair> {
    const { programs, standbyPrograms = programs, size = 1, syncerArgs = [] } = options;
    const { sourceSize = 1, sourceFlags = [], standbyFlags = [] } = options;
    const { tls = {}, ctlFlags = [] } = options;
    const source =
      options.source ??
      (await EtcdCluster.start({
        programs,
        size: sourceSize,
        flags: sourceFlags,
        tls,
        ctlFlags,
      }));
    const scheme = tls.peer === undefined ? 'http' : 'https';
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-standby-'));
    const urls: string[] = [];
    for (let i = 0; i < 2 * size + 1; i += 1)
      urls.push(`${scheme}://127.0.0.1:${await freePort()}`);
    const initial = urls.map((url, i) => `${i < size ? `s${i}` : `syncer${i - size}`}=${url}`);
    const args = [
      `--initial-cluster-token=${dir}`,
      // Not where figures are taken.
      ...(process.env.VITEST === undefined ? [] : ['--unsafe-no-fsync']),
      ...standbyFlags,
      ...(tls.client ?? []),
      ...(options.standbyPeerTls ?? tls.peer ?? []),
    ];
    const make: MakeMember = async (name, url, replaced = -1) => {
      const port = Number(new URL(url).port);
      const all = initial.map((member, i) => (i === replaced ? `${name}=${url}` : member));
      const listed = `--initial-cluster=${all.join(',')}`;
      const { etcd } = standbyPrograms;
      return new EtcdMember(name, etcd, dir, await freePort(), port, [listed, ...args], tls);
    };
    const members: EtcdMember[] = [];
    for (const [i, url] of urls.slice(0, size).entries()) {
      members.push(await make(`s${i}`, url));
    }
    for (const member of members) member.start();
    const tokenFile = join(dir, 'token');
    writeFileSync(tokenFile, 'a-token-of-the-tests', { mode: 0o600 });
    const replicaArgs = [
      `--http-token-file=${tokenFile}`,
      '--mode=replica',
      '--join',
      `--source-endpoints=${source.endpoints.join(',')}`,
      `--standby-peers=${urls.slice(0, size).join(',')}`,
      `--standby-listen-peer-urls=${urls.slice(size).join(',')}`,
      ...syncerArgs,
    ];
    const syncer = await Syncer.create(replicaArgs, options.syncerOptions);
    const own = options.source === undefined ? source : undefined;
    return new ReplicaPair(source, own, members, syncer, dir, replicaArgs, make);
  }

  /** One that takes the place of the last member of the standby; it is not started yet. */
  async newMember(name: string): Promise<EtcdMember> {
    const { protocol } = new URL(this.members[0]?.peerUrl ?? '');
    const url = `${protocol}//127.0.0.1:${await freePort()}`;
    const member = await this.#make(name, url, this.members.length - 1);
    this.#later.push(member);
    return member;
  }

  /** Runs etcdctl at one real member of the standby. */
  async ctl(args: readonly string[], member = this.members[0]): Promise<string> {
    return await this.source.etcdctl(args, undefined, [member?.clientUrl ?? '']);
  }

  async hashOf(url: string): Promise<Hash> {
    const text = await this.source.etcdctl(['endpoint', 'hashkv', '-w', 'json'], undefined, [url]);
    const [{ HashKV }] = JSON.parse(text);
    const { hash, compact_revision = 0, header } = HashKV;
    return { hash, revision: header.revision, compacted: compact_revision };
  }

  /** How `run` and `preflight` are told of both sides. */
  get pairArgs(): readonly string[] {
    return this.#args;
  }

  /** What `etcd-syncer promote` needs to ask the syncer. */
  get operatorArgs(): readonly string[] {
    return [
      `--http-url=${this.syncer.httpAddress}`,
      `--http-token-file=${join(this.#dir, 'token')}`,
    ];
  }

  /** A file that holds a password. */
  secretFile(password: string): string {
    const path = join(this.#dir, 'password');
    writeFileSync(path, password, { mode: 0o600 });
    return path;
  }

  /** One more syncer for this pair, with a seat and a data directory of its own. */
  async another(args: readonly string[] = []): Promise<Syncer> {
    return await Syncer.create([...this.#args, ...args]);
  }

  /** Stops a member of the standby, and deletes what it had. */
  async loseDisk(member: EtcdMember): Promise<void> {
    await member.stop('SIGKILL');
    rmSync(member.dataDir, { recursive: true, force: true });
  }

  /** Waits until all members of the standby have the revision and the hash of a source that nobody writes to. */
  async equal(): Promise<void> {
    const expected = await this.hashOf(this.source.endpoints[0] ?? '');
    for (const { clientUrl, name } of this.members) {
      await until(async () => {
        const hash = JSON.stringify(await this.hashOf(clientUrl));
        if (hash === JSON.stringify(expected)) return true;
        throw new Error(`${hash}, and the source ${JSON.stringify(expected)}`);
      }, `${name} to be as the source`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.syncer[Symbol.asyncDispose]();
    const members = [...this.members, ...this.#later];
    await Promise.all(members.map(member => member.stop('SIGKILL')));
    await this.#own?.[Symbol.asyncDispose]();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
