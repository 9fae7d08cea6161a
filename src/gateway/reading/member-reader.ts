import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { backoffMs } from '../../base/util/backoff.ts';
import { Condition } from '../../base/util/condition.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause } from '../../base/util/pause.ts';
import type { ClusterView } from '../../clusters/primary/decide.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import { primaryPrefix } from '../../clusters/primary/record.ts';
import { LOGIN_RETRY_MS, type TokenOptions } from '../../etcd/client/auth-token.ts';
import { clusterMismatch } from '../../etcd/client/cluster-identity.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import { keysUnder } from '../../etcd/client/prefix.ts';
import type { CheckpointPrefix } from './checkpoint-prefix.ts';
import {
  type Identity,
  identifyMember,
  isLeaderless,
  logIn,
  type MemberAccess,
  type MemberClient,
} from './member-api.ts';
import { isHealthy, type MemberState, rejectsGateway, stateAfter } from './member-state.ts';
import type { Advertised } from './members.ts';
import { PathWatch } from './path-watch.ts';

/** The time between two full reads, which involve the leader, and so prove the member's health. */
const READ_MS = 5_000;
/** Each response names its cluster, so another server at this address is noticed within this time. */
const IDLE_MS = 1_000;
/** A promotion ends shortly after its record is written, so each poll is then a full read. */
const AFTER_CHANGE_MS = 10_000;
const RETRY_MS = 200;
const LOGIN_BACKOFF = { firstMs: 1_000, maxMs: LOGIN_RETRY_MS };
const MAX_RECORDS = 1_000;
const MAX_POLLED_PAIRS = 16;

export interface Reading {
  readonly view: ClusterView;
  readonly startedMs: number;
  /** Of the voting members. */
  readonly advertised: readonly Advertised[];
  readonly voterIds: readonly bigint[];
}

/** A member's own revision, which may lag behind its cluster's. */
export interface RevisionSample {
  readonly clusterId: bigint;
  readonly revision: number;
  readonly atMs: number;
}

export interface MemberReaderOptions extends MemberAccess {
  readonly checkpointPrefix: CheckpointPrefix;
  /** True to look for pairs under longer prefixes too. */
  readonly readsNested: boolean;
  readonly login: () => TokenOptions;
  /** Throws if the address must not be used. */
  readonly checkAddress: (url: string, address: string) => Promise<void>;
  /** The only cluster that may receive the login. */
  readonly clusterId: () => bigint | undefined;
  /** True while the gateway leads its clients to this member's cluster. */
  readonly isServed: () => boolean;
  /** What an earlier process found at this address. */
  readonly identity?: Identity | undefined;
  readonly onChange: () => void;
  readonly logger: Logger;
}

/** The login that the member has rejected last, and when to try it again. */
interface Rejection {
  readonly error: SyncerError;
  readonly login: string;
  readonly count: number;
  readonly retryMs: number;
}

/**
 * Reads one address in the background, so that it delays no other. Each attempt identifies the server,
 * logs in, and reads until something fails. member-state.ts describes the results.
 */
export class MemberReader implements AsyncDisposable {
  readonly url: string;
  readonly address: string;
  readonly path: PathWatch;
  state: MemberState = { name: 'untried' };
  /** When the member last became healthy, or stopped being so. */
  sinceMs = performance.now();
  /** The last one that it has told. */
  identity: Identity | undefined;
  /** The last successful one. */
  reading: Reading | undefined;
  /** From the last poll. */
  sample: RevisionSample | undefined;
  readonly #options: MemberReaderOptions;
  readonly #stopped = new AbortController();
  readonly #woken = new Condition();
  readonly #running: Promise<void>;
  #poll: 'idle' | 'requested' | 'busy' = 'busy';
  #rejection: Rejection | undefined;

  constructor(options: MemberReaderOptions) {
    this.url = options.url;
    this.address = options.address;
    this.identity = options.identity;
    this.#options = options;
    this.path = new PathWatch(options, () => this.identity, options.logger);
    this.#running = this.#run();
  }

  get canPoll(): boolean {
    return this.state.name === 'readable' && this.#poll === 'idle';
  }

  /** Has the member's own copy of the records checked for a change. */
  requestPoll(): void {
    this.#poll = 'requested';
    this.#woken.notify();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped.abort();
    await Promise.all([this.#running, this.path[Symbol.asyncDispose]()]);
  }

  async #run(): Promise<void> {
    const { signal } = this.#stopped;
    try {
      for (;;) {
        this.#enter(await orAborted(this.#attempt(signal), signal));
        await this.#waitForRetry(signal);
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  /** Returns the state in which the attempt has ended. */
  async #attempt(signal: AbortSignal): Promise<MemberState> {
    const options = this.#options;
    let identity: Identity;
    try {
      await options.checkAddress(this.url, this.address);
      this.path.refuseLoop();
      const requiresLeader = this.#rejection !== undefined;
      identity = await identifyMember(options, { requiresLeader, signal });
      this.identity = identity;
    } catch (error) {
      return stateAfter(toSyncerError(error), 'identifying');
    }
    if (identity.clusterId !== options.clusterId()) return { name: 'foreign' };
    if (this.#rejection && !this.#mayRetry(this.#rejection))
      return { name: 'login rejected', error: this.#rejection.error };
    try {
      using client = await logIn(options, identity.protocol, options.login());
      return await orAborted(this.#keepReading(client, identity, signal), signal);
    } catch (cause) {
      const state = stateAfter(toSyncerError(cause), 'reading');
      if (state.name === 'login rejected') this.#recordRejection(state.error);
      return state;
    }
  }

  async #waitForRetry(signal: AbortSignal): Promise<void> {
    const { name, error } = this.state;
    // A proxy would otherwise get a login for each attempt.
    if (error?.code === 'CONFIG_INVALID') return await pause(LOGIN_RETRY_MS, signal);
    if (name !== 'foreign')
      return await pause(rejectsGateway(this.state) ? IDLE_MS : RETRY_MS, signal);
    const isOwn = (): boolean => this.identity?.clusterId === this.#options.clusterId();
    for (let waitedMs = 0; waitedMs < READ_MS && !isOwn(); waitedMs += RETRY_MS / 4)
      await pause(RETRY_MS / 4, signal);
  }

  /** Ends only with an error. The token ends with it: a restored member would wait forever for the raft index in it. */
  async #keepReading(
    client: MemberClient,
    { clusterId }: Identity,
    signal: AbortSignal,
  ): Promise<never> {
    let records: string | undefined;
    let changedMs = Number.NEGATIVE_INFINITY;
    for (let isPolled = false; ; isPolled = await this.#waitForPoll(signal)) {
      try {
        this.path.refuseLoop();
        this.#requireCluster(this.path.takeNewClusterId() ?? clusterId, clusterId);
        const before = records;
        records = await this.#pollRecords(client, clusterId);
        if (records !== (before ?? records)) changedMs = performance.now();
        if (before === undefined || this.#isReadDue(changedMs, isPolled))
          await this.#read(client, clusterId);
      } catch (error) {
        // The login outlasts an election.
        if (!isLeaderless(error)) throw error;
        this.#enter({ name: 'leaderless', error: toSyncerError(error) });
      }
    }
  }

  /** Returns false if no poll was requested in time. */
  async #waitForPoll(signal: AbortSignal): Promise<boolean> {
    const isUnsettled =
      this.state.name !== 'readable' ||
      this.reading?.view.follows.some(({ state }) => state === 'promoting');
    const timeoutMs = isUnsettled ? RETRY_MS : IDLE_MS;
    this.#poll = 'idle';
    const isPolled = await this.#woken.until(() => this.#poll === 'requested', {
      signal,
      timeoutMs,
    });
    this.#poll = 'busy';
    return isPolled;
  }

  /** Returns a text that changes with the records of any pair. */
  async #pollRecords(client: MemberClient, clusterId: bigint): Promise<string> {
    const known = this.reading?.view.pairs?.keys() ?? [];
    const prefixes = [...new Set([this.#options.checkpointPrefix.value, ...known])];
    const poll = async (prefix: string): Promise<readonly unknown[]> => {
      const { header, kvs } = await client.range({
        ...keysUnder(primaryPrefix(prefix)),
        serializable: !this.#mayGetSnapshot,
        keys_only: true,
        limit: MAX_RECORDS,
      });
      this.#requireCluster(toId(header?.cluster_id), clusterId);
      this.sample = { clusterId, revision: toNumber(header?.revision), atMs: performance.now() };
      return kvs.map(row => row.mod_revision);
    };
    return (await Promise.all(prefixes.slice(0, MAX_POLLED_PAIRS).map(poll))).flat().join();
  }

  /**
   * With auth, etcd panics if a serializable read arrives while it applies a snapshot, whereas a
   * linearizable one waits. A member may get one when it returns, and when its cluster becomes a standby.
   */
  get #mayGetSnapshot(): boolean {
    if (this.reading === undefined || this.state.name !== 'readable') return true;
    const { follows } = this.reading.view;
    const isStandby = follows.length > 0 && follows.every(({ state }) => state !== 'rehearsing');
    return !(isStandby || this.#options.isServed());
  }

  #isReadDue(changedMs: number, isPolled: boolean): boolean {
    if (this.reading === undefined || this.state.name !== 'readable') return true;
    const { view, startedMs } = this.reading;
    const nowMs = performance.now();
    if (startedMs <= changedMs || nowMs - startedMs >= READ_MS) return true;
    const hasChanged = isPolled && nowMs - changedMs < AFTER_CHANGE_MS;
    return view.follows.some(({ state }) => hasChanged || state === 'promoting');
  }

  async #read(client: MemberClient, clusterId: bigint): Promise<void> {
    const { checkpointPrefix, readsNested } = this.#options;
    const startedMs = performance.now();
    const { members } = await client.memberList();
    if (members.some(({ ID }) => toId(ID) === 0n)) {
      const text = `${this.url} is a proxy, which hides whether its cluster is a standby: list the members instead`;
      throw new SyncerError('CONFIG_INVALID', text);
    }
    const view = await readClusterView(client, checkpointPrefix.value, { members, readsNested });
    this.#requireCluster(view.clusterId, clusterId);
    if (this.reading) await checkpointPrefix.review(client, this.reading.view, view);
    const voters = members.filter(each => !each.isLearner);
    const advertised = voters.map(each => ({
      clientUrls: each.clientURLs ?? [],
      peerUrls: each.peerURLs ?? [],
    }));
    this.reading = { view, startedMs, advertised, voterIds: voters.map(({ ID }) => toId(ID)) };
    this.#rejection = undefined;
    this.#enter({ name: 'readable' });
  }

  #requireCluster(found: bigint, expected: bigint): void {
    if (found !== expected) throw clusterMismatch(this.url, found, expected, this.#options.side);
  }

  #recordRejection(error: SyncerError): void {
    const count = (this.#rejection?.count ?? 0) + 1;
    const retryMs = performance.now() + backoffMs(count, LOGIN_BACKOFF);
    this.#rejection = { error, login: this.#describeLogin(), count, retryMs };
  }

  /** A corrected password need not wait for the backoff that the wrong one has caused. */
  #mayRetry({ login, retryMs }: Rejection): boolean {
    return performance.now() >= retryMs || login !== this.#describeLogin();
  }

  #describeLogin(): string {
    try {
      const { user, password } = this.#options.login();
      return `${user}:${password}`;
    } catch (error) {
      // The attempt to log in reports it.
      return errorText(error);
    }
  }

  #enter(state: MemberState): void {
    if (isHealthy(state) !== isHealthy(this.state)) this.sinceMs = performance.now();
    this.state = state;
    this.#options.onChange();
  }
}
