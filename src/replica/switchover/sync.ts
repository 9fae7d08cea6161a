import { RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import { Condition } from '../../base/util/condition.ts';
import { pause } from '../../base/util/pause.ts';
import { advertiseUrls, instanceUrl } from '../../config/own-urls.ts';
import type { Route } from '../../server/http/routes.ts';
import type { ModeContext } from '../../server/mode.ts';
import { otherClusters } from '../../server/same-clusters.ts';
import { type ClusterObserver, configuredUrls } from '../observe/cluster-observer.ts';
import type { InstanceList } from '../records/instance-list.ts';
import { type KnownCluster, LIST_NAMES, urlsOf } from '../records/known-clusters.ts';
import { type InstanceState, isRunBy } from '../records/precedence.ts';
import { printRecord, type SwitchoverRecord } from '../records/switchover-record.ts';
import type { InstanceSurvey } from './plan.ts';
import { findOtherPair, type OwnPair } from './same-pair.ts';
import {
  type OutgoingMessage,
  SILENT_MS,
  SYNC_MESSAGE,
  SYNC_PATH,
  type SyncMessage,
  SyncPeer,
} from './sync-peer.ts';

const TICK_MS = 250;
const ANNOUNCE_MS = 10_000;
/** How long an instance leaves the resumption of a switchover to each one with a lower URL. */
const TURN_MS = 1_000;
/** The leader's record lists the claim's entries, of which there may be thousands. */
const MAX_MESSAGE_BYTES = 4 * 1024 * 1024;

interface Response {
  readonly peer: SyncPeer;
  /** undefined if the request failed. */
  readonly message: SyncMessage | undefined;
}

/** The owner of the switchover record. */
export interface SyncHost {
  readonly clusters: Pick<ClusterObserver, 'known' | 'hint'>;
  readonly state: () => InstanceState;
  readonly isFailingBack: () => boolean;
  /** Any instance can begin a failback, so the others must learn of it before it is recorded. */
  readonly isPlanningFailback: () => boolean;
  /** See `SyncMessage`. */
  readonly isReady: () => boolean;
  readonly isPromoted: () => boolean;
  /** A first rehearsal has no record yet, but `isOwnTurn` needs the other instances' responses. */
  readonly isEnteringRehearsal: () => boolean;
  readonly virtualUrls: () => readonly string[];
  readonly leaderRecord: () => Promise<string | undefined>;
  /** Resolves once the records are stored, or have been found to be outdated. Never rejects. */
  readonly onRecord: (record: SwitchoverRecord, leaderRecord?: string) => Promise<void>;
  /** Called with the direction that a promotion has ended. Never rejects. */
  readonly onPromoted: (count: number) => Promise<void>;
  /** Called when no instance is running the unfinished switchover. */
  readonly onAbandoned: () => void;
}

/**
 * Keeps the switchover records of the instances under --ha equal, so that all of them follow a
 * change of direction, and any can finish an interrupted switchover. precedence.ts has the rules.
 *
 * This is separate from the feed (ha/feed.ts), which belongs to one direction and needs an active
 * instance. During a switchover, there may be none.
 */
export class SwitchoverSync {
  readonly route: Route = {
    method: 'POST',
    path: SYNC_PATH,
    access: 'operator',
    handle: async (request, response) => {
      const message = SYNC_MESSAGE.safeParse(await readJson(request, MAX_MESSAGE_BYTES)).data;
      if (message === undefined) throw new RequestError(400, 'the request is not a valid message');
      this.#admit(message);
      await this.#receive(message);
      replyJson(response, this.#ownMessage);
    },
  };
  readonly #context: ModeContext;
  readonly #instances: InstanceList;
  readonly #host: SyncHost;
  readonly #peers = new Map<string, SyncPeer>();
  readonly #received = new Condition();
  #hasReceived = false;
  /** When an instance that is failing back last called this one. */
  #failbackHeardMs = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;
  /** Since when no instance has been running the unfinished switchover. */
  #abandonedMs: number | undefined;

  constructor(context: ModeContext, instances: InstanceList, host: SyncHost) {
    this.#context = context;
    this.#instances = instances;
    this.#host = host;
  }

  /** Resolves once the record is as new as those of the instances that are running. */
  async start(): Promise<void> {
    this.#hasReceived = false;
    await this.#instances.load();
    // A new data directory lists no instances, but after a switchover or promotion they call this one.
    if (this.#instances.urls.length === 0)
      await this.#received.until(() => this.#hasReceived, { timeoutMs: SILENT_MS });
    await this.#exchangeWithAll();
    this.#timer = setInterval(() => this.#tick(performance.now()), TICK_MS);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all([...this.#peers.values()].map(peer => peer.close()));
  }

  /**
   * Call this after writing a record, and before acting on it. Resolves once the other instances
   * have stored it, except for those that are stopping or did not respond to the last request.
   */
  async share(): Promise<void> {
    const responsive = this.#others.filter(({ failure }) => failure === undefined);
    await Promise.all(responsive.map(peer => this.#send(peer)));
  }

  /** Asks the other instances for a newer record, for an instance that they do not know yet. */
  async ask(): Promise<void> {
    await Promise.all(this.#others.map(peer => this.#send(peer)));
  }

  /**
   * Resolves once every other instance has stored the current direction, and what a takeover needs
   * in it. Unlike `share`, it waits up to ANNOUNCE_MS for those that are slow or restarting.
   * Returns the URLs of the instances that have not followed by then.
   */
  async announce(signal: AbortSignal): Promise<readonly string[]> {
    const { count } = this.#host.state().record;
    const deadlineMs = performance.now() + ANNOUNCE_MS;
    const absent: string[] = [];
    const announceTo = async (peer: SyncPeer): Promise<void> => {
      do {
        await this.#send(peer);
        const { record, isReady } = peer.message ?? {};
        if (record?.count === count && isReady) return;
        await pause(TICK_MS, signal).catch(() => undefined);
      } while (!signal.aborted && performance.now() < deadlineMs);
      const text = 'an instance does not follow in the new direction yet: keep this one running';
      this.#context.logger.warn({ url: peer.url }, text);
      absent.push(peer.url);
    };
    await Promise.all(this.#others.map(announceTo));
    return absent;
  }

  /** True if another instance is running a switchover or a failback. */
  get isOtherRunning(): boolean {
    return this.#others.some(({ message }) => message?.isRunning);
  }

  /** Also true for an instance that a new data directory does not list yet. */
  get isOtherFailingBack(): boolean {
    return performance.now() - this.#failbackHeardMs < SILENT_MS;
  }

  /** Returns undefined if that instance is lost. */
  messageFrom(url: string): SyncMessage | undefined {
    return this.#others.find(peer => peer.url === url)?.message;
  }

  /** True once this instance should replace one that has been missing since `sinceMs`. */
  isOwnTurn(sinceMs: number, delayMs = 0): boolean {
    const others = this.#others;
    // If this process was stalled, the others only seem silent.
    if (others.some(({ askedMs }) => askedMs < sinceMs + delayMs)) return false;
    const ownUrl = instanceUrl(this.#context.config);
    const turn = others.filter(({ message }) => message && message.url < ownUrl).length;
    return performance.now() - sinceMs >= delayMs + turn * TURN_MS;
  }

  /** Asks the other instances for their part in a new switchover or failback. */
  async survey(): Promise<InstanceSurvey> {
    const responses = await this.#exchangeWithAll();
    const silent = responses
      .filter(({ message }) => message === undefined)
      .map(({ peer: { url, failure } }) => `the instance at ${url} does not respond: ${failure}`);
    const problems = responses
      .filter(({ message }) => message?.isRunning)
      .map(({ peer }) => `the instance at ${peer.url} is running a switchover or failback`);
    const offered = responses.flatMap(({ message }) => (message ? [message.virtualUrls] : []));
    return {
      virtualUrls: [this.#host.virtualUrls(), ...offered],
      problems,
      silent,
    };
  }

  get #others(): readonly SyncPeer[] {
    const connect = (url: string): SyncPeer =>
      new SyncPeer(this.#context, url, message => this.#admit(message));
    return this.#instances.urls.map(url => this.#peers.getOrInsertComputed(url, connect));
  }

  get #ownMessage(): OutgoingMessage {
    const { record, isRunning } = this.#host.state();
    const isFailingBack = this.#host.isFailingBack();
    const { source, standby } = this.#host.clusters.known;
    return {
      format: 1,
      clusters: { source: source && describe(source), standby: standby && describe(standby) },
      url: instanceUrl(this.#context.config),
      ...(!isFailingBack && { record: printRecord(record) }),
      isRunning: isRunning || isFailingBack || this.#host.isPlanningFailback(),
      isReady: this.#host.isReady(),
      isPromoted: this.#host.isPromoted(),
      virtualUrls: [...this.#host.virtualUrls()],
      learnerUrls: [...advertiseUrls(this.#context.config)],
    };
  }

  #tick(nowMs: number): void {
    const { record, isRunning } = this.#host.state();
    const others = this.#others;
    if (
      (record.last ?? record.pending ?? record.rolledBack ?? record.undo) !== undefined ||
      this.#host.isPromoted() ||
      this.#host.isEnteringRehearsal()
    )
      for (const peer of others) if (!peer.isBusy) void this.#send(peer);
    const live = others.flatMap(({ message }) => message ?? []);
    const isRunElsewhere = live.some(
      other => other.record && isRunBy(record, { ...other, record: other.record }),
    );
    if (record.pending === undefined || isRunning || isRunElsewhere) {
      this.#abandonedMs = undefined;
      return;
    }
    this.#abandonedMs ??= nowMs;
    if (this.isOwnTurn(this.#abandonedMs)) this.#host.onAbandoned();
  }

  async #exchangeWithAll(): Promise<readonly Response[]> {
    const exchange = async (peer: SyncPeer): Promise<Response> => {
      const message = await peer.exchange(async () => this.#ownMessage);
      if (message?.record !== undefined) await this.#host.onRecord(message.record);
      return { peer, message };
    };
    return await Promise.all(this.#others.map(exchange));
  }

  /** Never rejects. */
  async #send(peer: SyncPeer): Promise<void> {
    const response = await peer.exchange(async () => {
      const leaderRecord = await this.#host.leaderRecord();
      return { ...this.#ownMessage, leaderRecord };
    });
    // Not awaited: a newer record stops the local switchover, which may be waiting for this call.
    if (response?.record !== undefined) void this.#host.onRecord(response.record);
  }

  /** Throws unless the sender has the same clusters. It may know where their members have moved. */
  #admit(message: SyncMessage): void {
    const { config, errors } = this.#context;
    const { clusters, state } = this.#host;
    const own: OwnPair = {
      record: state().record,
      known: clusters.known,
      configuredUrls: side => configuredUrls(config, side),
    };
    const reason = findOtherPair(own, message);
    if (reason !== undefined)
      throw new RequestError(409, errors.record(otherClusters(message.url, reason)).message);
    for (const side of LIST_NAMES) clusters.hint(side, message.clusters[side]?.peerUrls ?? []);
    this.#instances.noteLearner(message.url, message.learnerUrls);
  }

  async #receive(message: SyncMessage): Promise<void> {
    // A rehearsing standby has no virtual members at which a new data directory could find the sender.
    const hasStarted = this.#timer !== undefined;
    const isOther = message.url !== instanceUrl(this.#context.config);
    if (hasStarted && isOther && message.record?.undo?.promotion)
      await this.#instances.update([message.url], false);
    this.#others.find(({ url }) => url === message.url)?.heard(message);
    if (message.record === undefined) {
      this.#failbackHeardMs = performance.now();
      return;
    }
    await this.#host.onRecord(message.record, message.leaderRecord);
    if (message.isPromoted) await this.#host.onPromoted(message.record.count);
    this.#hasReceived = true;
    this.#received.notify();
  }
}

function describe({ clusterId, members }: KnownCluster): { id: string; peerUrls: string[] } {
  return { id: clusterId.toString(16), peerUrls: urlsOf(members, 'peerUrls') };
}
