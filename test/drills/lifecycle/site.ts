import { renameSync } from 'node:fs';
import { join } from 'node:path';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { cleanEnvironment, EtcdMember } from '../../kit/cluster.ts';
import { type ListedMember, membersListedBy } from '../../kit/peer-port.ts';
import { runCommand } from '../../kit/run-command.ts';
import type { SiteName } from '../../kit/sites/addresses.ts';
import { Member } from './member.ts';
import type { Network } from './network.ts';

/** A member keeps between one and two times this many entries for slow followers. */
export const RETAINED_ENTRIES = 300;

/** One etcd cluster, whose role and members change during its life. */
export class Site implements AsyncDisposable {
  readonly name: SiteName;
  /** What precedes the names of the pair's keys here. It is empty if the pair has all keys. */
  readonly keyRoot: string;
  members: readonly Member[] = [];
  /** For the members that are created from now on. */
  readonly flags: string[] = [];
  readonly #programs: EtcdBinaries;
  readonly #dir: string;
  readonly #network: Network;
  readonly #created: Member[] = [];

  constructor(
    name: SiteName,
    keyRoot: string,
    programs: EtcdBinaries,
    dir: string,
    network: Network,
  ) {
    this.keyRoot = keyRoot;
    this.name = name;
    this.#programs = programs;
    this.#dir = dir;
    this.#network = network;
  }

  get running(): Member[] {
    return this.members.filter(({ server }) => server.isRunning);
  }

  get hasQuorum(): boolean {
    return 2 * this.running.length > this.members.length;
  }

  get isComplete(): boolean {
    return this.running.length === this.members.length;
  }

  /** A running member, if there is one. */
  get any(): Member {
    return this.running[0] ?? this.at(0);
  }

  get peerUrls(): string[] {
    return this.members.map(({ server }) => server.advertisedPeerUrl);
  }

  get clientUrls(): string[] {
    return this.members.map(member => member.advertisedClientUrl);
  }

  at(position: number): Member {
    return this.members[position % this.members.length] as Member;
  }

  /** Adds a host to the site. It is neither started nor announced to the cluster. */
  async createMember(): Promise<Member> {
    const { etcd, line } = this.#programs;
    const host = await this.#network.addMemberHost(this.name);
    const flags = [
      ...host.flags,
      ...this.flags,
      '--bcrypt-cost=4',
      `--snapshot-count=${RETAINED_ENTRIES}`,
      `--${line === '3.5' ? 'experimental-' : ''}snapshot-catchup-entries=${RETAINED_ENTRIES}`,
    ];
    const name = `${this.name}${this.#created.length}`;
    const server = new EtcdMember(name, etcd, this.#dir, host.placement, flags, {}, host.peerUrl);
    const member = new Member(server, host.clientUrl, this.keyRoot);
    this.#created.push(member);
    this.members = [...this.members, member];
    return member;
  }

  /** @param otherUrls the peer URLs of the learner or the virtual members */
  initialCluster(otherUrls: readonly string[]): string {
    const entries = (name: string, urls: string): string[] =>
      urls.split(',').map(url => `${name}=${url}`);
    return [
      ...this.members.flatMap(({ name, server }) => entries(name, server.advertisedPeerUrl)),
      ...otherUrls.flatMap((urls, i) => entries(`syncer${i}`, urls)),
    ].join();
  }

  /** What a member lists besides the site's servers: the learner and the virtual members. */
  async others(member: Member = this.any): Promise<ListedMember[]> {
    const listed = await membersListedBy(member.server);
    return listed.filter(({ peerURLs }) => !this.peerUrls.includes(peerURLs.join()));
  }

  async virtualUrls(member: Member = this.any): Promise<string[]> {
    return (await this.others(member)).flatMap(({ isLearner, peerURLs }) =>
      isLearner ? [] : peerURLs.join(),
    );
  }

  /** Starts a new cluster on empty disks. Without virtual members, it is an ordinary one. */
  async create(virtualUrls: readonly string[] = []): Promise<void> {
    await Promise.all(this.members.map(member => member.loseDisk()));
    for (const member of this.members) member.bootstrap(this.initialCluster(virtualUrls), 'new');
  }

  /** Replaces the cluster with one that has its data and a new ID. Returns a way to undo that. */
  async restoreFromBackup(): Promise<() => Promise<void>> {
    const { etcdutl, etcdctl } = this.#programs;
    const original = ({ server }: Member): string => `${server.dataDir}.original`;
    await this.kill();
    for (const member of this.members) renameSync(member.server.dataDir, original(member));
    for (const { name, server } of this.members) {
      const args = [
        ...['snapshot', 'restore', join(original(this.at(0)), 'member', 'snap', 'db')],
        '--skip-hash-check',
        `--name=${name}`,
        `--data-dir=${server.dataDir}`,
        `--initial-cluster=${this.initialCluster([])}`,
        '--initial-cluster-token=restored',
        `--initial-advertise-peer-urls=${server.advertisedPeerUrl}`,
      ];
      await runCommand(etcdutl ?? etcdctl, args, { env: cleanEnvironment() });
    }
    this.start();
    return async () => {
      await Promise.all(this.members.map(member => member.loseDisk()));
      for (const member of this.members) renameSync(original(member), member.server.dataDir);
      this.start();
    };
  }

  start(): void {
    for (const member of this.members) member.start();
  }

  async kill(): Promise<void> {
    await Promise.all(this.members.map(member => member.kill()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#created.map(member => member[Symbol.asyncDispose]()));
  }
}
