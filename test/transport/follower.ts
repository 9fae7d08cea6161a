import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { semanticsOf } from '../../src/apply/semantics.ts';
import { createLogger } from '../../src/base/logger.ts';
import { type TlsFiles, TlsSource } from '../../src/base/tls/tls.ts';
import type { Message } from '../../src/etcd/wire/types.ts';
import { PeerTracker } from '../../src/learner/node/peer-tracker.ts';
import { RaftNode } from '../../src/learner/node/raft-node.ts';
import { Learner } from '../../src/raft/learner.ts';
import type { RaftEvent } from '../../src/raft/types.ts';
import { SegmentedLog } from '../../src/storage/log/segmented-log.ts';
import { discover } from '../../src/transport/discovery.ts';
import { PeerHttp } from '../../src/transport/peer-http.ts';
import { Transport } from '../../src/transport/transport.ts';
import type { TransportLimits } from '../../src/transport/types.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { freePort } from '../kit/ports.ts';

export interface FollowerOptions {
  /** Peer URLs of the source. */
  readonly peers: readonly string[];
  readonly listenUrl: string;
  /** The learner's peer URL as registered in the source. Defaults to `listenUrl`. */
  readonly advertiseUrl?: string;
  readonly tls?: TlsFiles;
  readonly limits?: Partial<TransportLimits>;
  readonly onSnapshot?: (message: Message, file: string) => Promise<void>;
  /** Creates the peer HTTP client. Defaults to a plain `PeerHttp`. */
  readonly makeHttp?: (tls: TlsSource) => PeerHttp;
}

/** An in-process learner with the real transport, raft node and log, but no destination. */
export class Follower {
  readonly transport: Transport;
  readonly log: SegmentedLog;
  readonly tls: TlsSource;
  readonly clusterId: bigint;
  readonly memberId: bigint;
  readonly messages: Message[] = [];
  readonly events: RaftEvent[] = [];
  readonly removedBy: bigint[] = [];
  /** Snapshots that the transport has accepted. */
  readonly snapshots: Message[] = [];
  stolen = 0;
  /** The etcd version of each member. */
  versions: ReadonlyMap<bigint, string> = new Map();
  readonly #node: RaftNode;
  readonly #dir: string;

  private constructor(
    parts: { tls: TlsSource; log: SegmentedLog; dir: string; http: PeerHttp },
    learnerIdentity: { clusterId: bigint; memberId: bigint; peerUrls: readonly string[] },
    membership: PeerTracker,
    options: FollowerOptions,
  ) {
    const { tls, log, dir, http } = parts;
    this.tls = tls;
    this.log = log;
    this.#dir = dir;
    this.clusterId = learnerIdentity.clusterId;
    this.memberId = learnerIdentity.memberId;
    const learner = new Learner({
      id: learnerIdentity.memberId,
      terms: log.terms,
      hardState: log.hardState,
      electionTimeoutMs: 1_000,
    });
    this.transport = new Transport({
      identity: learnerIdentity,
      listenUrls: [options.listenUrl],
      snapshotDir: join(dir, 'snapshot'),
      http,
      tls,
      logger,
      limits: options.limits ?? {},
      events: {
        onMessage: message => {
          this.messages.push(message);
          this.#node.receive(message);
        },
        onPartialAppend: () => learner.markPartialAppend(performance.now()),
        onAppendsLost: from => learner.appendsLost(from),
        onSnapshot: (message, file) => {
          this.snapshots.push(message);
          return options.onSnapshot?.(message, file) ?? Promise.resolve();
        },
        onSnapshotRefused: (_, waitMs) => this.#node.ignoreLeader(waitMs),
        onRemoved: by => this.removedBy.push(by),
        onDuplicateId: () => {
          this.stolen += 1;
        },
        onUntrustedPeer: () => undefined,
        onNotDialed: () => undefined,
        onVersions: versions => {
          this.versions = versions;
        },
        onMembers: () => undefined,
      },
    });
    this.#node = new RaftNode({
      learner,
      log,
      send: messages => this.transport.send(messages),
      maxLogBytes: Number.MAX_SAFE_INTEGER,
      isVoter: () => false,
      now: () => performance.now(),
      hashPasswords: async () => [],
      checkpoint: () => undefined,
      events: {
        onCommit: () => undefined,
        onConfChange: entry => {
          if (membership.apply(entry) === 'peers') this.transport.setPeers(membership.others);
        },
        onEvent: event => this.events.push(event),
        onFailed: error => {
          throw error;
        },
      },
    });
  }

  static async start(options: FollowerOptions): Promise<Follower> {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-follower-'));
    const tls = await TlsSource.open(options.tls ?? {}, logger);
    const http = options.makeHttp?.(tls) ?? new PeerHttp(tls);
    const advertised = options.advertiseUrl ?? options.listenUrl;
    const { clusterId, own, others } = await findLearner(http, options.peers, advertised);
    const log = await SegmentedLog.open({ dir: join(dir, 'log'), clusterId });
    const follower = new Follower(
      { tls, log, dir, http },
      { clusterId, memberId: own.id, peerUrls: own.peerUrls },
      new PeerTracker(
        { memberId: own.id, peerUrls: own.peerUrls, isVoter: !own.isLearner, others },
        () => semanticsOf('3.7.0'),
        () => new Set(),
      ),
      options,
    );
    await follower.#node.start();
    await follower.transport.start(others, new AbortController().signal);
    return follower;
  }

  /** Counts the committed entries that contain `text`. */
  async count(text: string): Promise<number> {
    const wanted = Buffer.from(text);
    let found = 0;
    for (let next = this.log.base.index + 1; next <= this.#node.commit;) {
      const entries = await this.log.read(next, this.#node.commit, 16 * 1024 * 1024);
      for (const { data } of entries) if (Buffer.from(data).includes(wanted)) found += 1;
      next += entries.length;
    }
    return found;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.transport.stop();
    await this.#node.stop();
    await this.log.close();
    this.tls.close();
    rmSync(this.#dir, { recursive: true, force: true });
  }
}

const logger = createLogger({ level: process.env.TEST_LOG_LEVEL ?? 'fatal', format: 'json' });

/**
 * Finds the learner in the member list. Retries, because a member lists it only after applying its
 * addition.
 */
async function findLearner(http: PeerHttp, peers: readonly string[], url: string) {
  for (let attempt = 0; ; attempt += 1) {
    for (const { clusterId, members } of await discover(http, peers)) {
      const own = members.find(member => member.peerUrls.includes(url));
      if (own === undefined) continue;
      return { clusterId, own, others: members.filter(member => member !== own) };
    }
    if (attempt === 50) throw new Error('no member lists the learner');
    await sleep(100);
  }
}

/**
 * Adds a learner. Retries, because a new cluster refuses members for its first few seconds
 * ("unhealthy cluster").
 */
export async function addLearnerWithRetry(cluster: EtcdCluster, url: string): Promise<bigint> {
  for (let attempt = 0; ; attempt += 1) {
    try {
      return await cluster.addLearner(url);
    } catch (error) {
      if (attempt === 30 || !String(error).includes('unhealthy cluster')) throw error;
      await sleep(500);
    }
  }
}

/** Adds a learner to the cluster and starts a `Follower` as that learner. */
export async function joinAsLearner(
  cluster: EtcdCluster,
  options: Omit<FollowerOptions, 'peers' | 'listenUrl'> = {},
): Promise<Follower> {
  const listenUrl = `http://127.0.0.1:${await freePort()}`;
  await addLearnerWithRetry(cluster, options.advertiseUrl ?? listenUrl);
  return await Follower.start({ ...options, listenUrl, peers: peersOf(cluster) });
}

export function peersOf(cluster: EtcdCluster): string[] {
  return cluster.members.map(member => member.peerUrl);
}
