import type { PromotionStatus } from '../../../src/promotion/types.ts';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import { cleanEnvironment, EtcdCluster } from '../../kit/cluster.ts';
import { clientFlags, type EtcdPki, memberTls, pairTls } from '../../kit/etcd-pki.ts';
import { FaultLink } from '../../kit/fault-link.ts';
import { outputOf, Program } from '../../kit/program.ts';
import { reportOf } from '../../kit/promote-pair.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { runCommand } from '../../kit/run-command.ts';
import { snapshotsSent, switchOver } from '../../kit/switchover.ts';
import { Daemon } from './daemon.ts';

const CATCH_UP_MS = 180_000;

export interface Site {
  readonly programs: EtcdBinaries;
  readonly pki: EtcdPki;
}

type Links = readonly [toClientPort: FaultLink, toPeerPort: FaultLink, toSyncer: FaultLink];

export interface Promotion {
  readonly exitCode: number | null;
  readonly status: PromotionStatus;
}

/** One etcd member at each site, and etcd-syncer at the standby's site, in replica mode with --forward-writes. */
export class EtcdSites {
  readonly #pair: ReplicaPair;
  readonly #source: Site;
  readonly #standby: Site;
  /** All connections between the source and etcd-syncer, in both directions. */
  readonly #links: Links;

  private constructor(pair: ReplicaPair, source: Site, standby: Site, links: Links) {
    this.#pair = pair;
    this.#source = source;
    this.#standby = standby;
    this.#links = links;
  }

  /** Starts two ordinary clusters. `replicate` starts etcd-syncer, which adopts the second. */
  static async start(
    resources: AsyncDisposableStack,
    source: Site,
    standby: Site,
    sourceElectionTimeoutMs: number,
  ): Promise<EtcdSites> {
    const toClientPort = resources.use(await FaultLink.start());
    const toPeerPort = resources.use(await FaultLink.start());
    const toSyncer = resources.use(await FaultLink.start());
    const cluster = resources.use(
      await EtcdCluster.start({
        programs: source.programs,
        flags: [`--election-timeout=${sourceElectionTimeoutMs}`],
        tls: memberTls(source.pki),
        ctlFlags: clientFlags('', source.pki.healthcheckClient),
        advertisePeer: async url => {
          toPeerPort.target = url;
          return httpsUrl(toPeerPort);
        },
      }),
    );
    const tls = pairTls(source.pki, standby.pki);
    const pair = resources.use(
      await ReplicaPair.start({
        programs: standby.programs,
        source: cluster,
        isAdopted: true,
        ...tls,
        syncerArgs: [
          ...tls.syncerArgs,
          '--forward-writes',
          '--history-retention=24h',
          `--source-election-timeout=${sourceElectionTimeoutMs}ms`,
          `--initial-advertise-peer-urls=${httpsUrl(toSyncer)}`,
        ],
      }),
    );
    toSyncer.target = pair.syncer.peerUrl;
    toClientPort.target = cluster.endpoints.join();
    return new EtcdSites(pair, source, standby, [toClientPort, toPeerPort, toSyncer]);
  }

  get sourceUrl(): string {
    return this.#pair.source.endpoints.join();
  }

  get standbyUrl(): string {
    return this.#pair.members.map(({ clientUrl }) => clientUrl).join();
  }

  async replicate(): Promise<void> {
    const [toClientPort] = this.#links;
    this.#pair.syncer.start([`--source-endpoints=${httpsUrl(toClientPort)}`]);
    await this.#pair.syncer.caughtUp(CATCH_UP_MS);
  }

  /** Silently blocks all traffic between the source and etcd-syncer. */
  partition(): void {
    for (const link of this.#links) link.set({ holds: 'both' });
  }

  async killSource(): Promise<void> {
    await Promise.all(this.#pair.source.members.map(member => member.stop('SIGKILL')));
  }

  promote(args: readonly string[] = []): Promise<Promotion> {
    return this.#operate('promote', args);
  }

  rehearse(args: readonly string[]): Promise<Promotion> {
    return this.#operate('rehearse', args);
  }

  async #operate(command: string, args: readonly string[]): Promise<Promotion> {
    const program = new Program([command, '--json', ...this.#pair.operatorArgs, ...args]);
    const exitCode = await program.exited();
    return { exitCode, status: reportOf(program, exitCode) };
  }

  /** Discards all of the source's past revisions, and returns the current one. */
  async compactSource(): Promise<number> {
    const { source } = this.#pair;
    const json = await source.etcdctl(['get', 'unused', '-w', 'json']);
    const { revision } = (JSON.parse(json) as { header: { revision: number } }).header;
    await source.etcdctl(['compact', '--physical', '--command-timeout=30s', String(revision)]);
    return revision;
  }

  undo(args: readonly string[]): Promise<string> {
    return outputOf([
      'undo',
      `--data-dir=${this.#pair.syncer.dataDir}`,
      `--endpoints=${this.sourceUrl}`,
      ...clientFlags('source-', this.#source.pki.syncer),
      ...args,
    ]);
  }

  /** Swaps the roles of the two clusters. */
  async switchOver(): Promise<void> {
    await switchOver(this.#pair);
  }

  get snapshotsSent(): number {
    return snapshotsSent(this.#pair);
  }

  async standbyHasLeader(): Promise<boolean> {
    const fields = await this.#standbyCtl(['endpoint', 'status', '-w', 'fields']);
    return /"Leader" : [1-9]/.test(fields);
  }

  /** The mod revision of each key at the standby, indexed by the key without `prefix`. */
  async standbyRevisions(prefix: string): Promise<Record<string, string>> {
    const json = await this.#standbyCtl(['get', '--prefix', prefix, '-w', 'json']);
    const { kvs = [] } = JSON.parse(json) as { kvs?: { key: string; mod_revision: number }[] };
    return Object.fromEntries(
      kvs.map(({ key, mod_revision }) => [
        Buffer.from(key, 'base64').toString().slice(prefix.length),
        String(mod_revision),
      ]),
    );
  }

  /** An `etcdctl watch` of an unused key. Like the watches of an API server, it requires a leader. */
  watchAtStandby(): Daemon {
    return new Daemon(this.#standby.programs.etcdctl, [...this.#ctlFlags, 'watch', 'unused']);
  }

  #standbyCtl(args: readonly string[]): Promise<string> {
    const { etcdctl } = this.#standby.programs;
    return runCommand(etcdctl, [...this.#ctlFlags, ...args], { env: cleanEnvironment() });
  }

  get #ctlFlags(): string[] {
    const tls = clientFlags('', this.#standby.pki.healthcheckClient);
    return [`--endpoints=${this.standbyUrl}`, '--command-timeout=30s', ...tls];
  }
}

/** A link passes TCP through, so it serves TLS if its target does. */
export function httpsUrl(link: FaultLink): string {
  return link.url.replace('http:', 'https:');
}
