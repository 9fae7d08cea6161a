import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { isVirtual } from '../../base/model/virtual-members.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, repeat } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import { type Cluster, destinationCluster, sourceCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { peerFilesOf, standbyFilesOf } from '../../config/load.ts';
import { standbyAdvertiseUrls, switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import { peersOf } from '../../learner/membership/learner-member.ts';
import type { MemberList, MemberLists } from '../../status/member-list.ts';
import { type ClusterView, fetchMembers } from '../../transport/discovery.ts';
import { hasPublished } from '../member-lists/attributes.ts';
import { hasRemoved } from '../member-lists/removals.ts';
import { openPeerClient, type PeerClient } from '../peer/peer-client.ts';
import { directedConfig, standbyPeersOf } from '../records/direction.ts';
import { isMarkedPromoted } from '../records/end-markers.ts';
import {
  currentPeerUrls,
  isAtEndpoints,
  isListed,
  type KnownCluster,
  type KnownClusters,
  knownClustersFile,
  LIST_NAMES,
  type ListName,
  plannedSide,
  retiredAfter,
  roleAfter,
  urlsOf,
} from '../records/known-clusters.ts';
import type { SwitchoverRecord } from '../records/switchover-record.ts';
import {
  decideAfterPoll,
  decideAfterSearch,
  type Expectation,
  expectedId,
  identifyCluster,
  isDetached,
  otherUrls,
  type Poll,
  type PollDecision,
  type SearchDecision,
} from './cluster-identity.ts';
import { LateMembers } from './late-members.ts';
import { locateStandby } from './locate-standby.ts';
import { PolledVersions } from './polled-versions.ts';

const POLL_MS = 2_000;
/** A member that has just started serves old lists until it has replayed its log. */
const DETACHED_MS = 3_000;

export interface ObserverHost {
  /** The standby's peer URLs according to the session, which sees each change at once. */
  readonly sessionPeers: () => readonly string[];
  /** Called while the current standby runs without its virtual members. */
  readonly onDetached: () => void;
}

/**
 * Keeps track of both clusters' members for as long as the process runs, whatever the direction,
 * and stores them for the next start. records/direction.ts turns them into addresses.
 */
export class ClusterObserver {
  readonly #context: Context;
  readonly #record: () => SwitchoverRecord;
  readonly #stop = new AbortController();
  readonly #writes = new SerialQueue();
  readonly #clients: { [S in ListName]?: PeerClient } = {};
  readonly #hints: Record<ListName, readonly string[]> = { source: [], standby: [] };
  readonly #polls: { [S in ListName]?: Promise<void> | undefined } = {};
  /** By peer URL: the cluster that answered the latest poll there, if any did. */
  readonly #answers = new Map<string, bigint | undefined>();
  /** The sides that this process has found, and not only read from the file. */
  readonly #found = new Set<ListName>();
  readonly #late: LateMembers;
  readonly #versions = new PolledVersions();
  readonly #host: ObserverHost;
  #observed: KnownClusters = {};
  #detachedSinceMs: number | undefined;

  /** @param context its configuration is the one that the operator wrote */
  constructor(context: Context, record: () => SwitchoverRecord, host: ObserverHost) {
    this.#host = host;
    this.#context = context;
    this.#record = record;
    this.#late = new LateMembers(context.logger);
  }

  /** A cluster that has not been observed yet is taken from the last switchover, if there was one. */
  get known(): KnownClusters {
    const { count, last } = this.#record();
    const at = (side: ListName): KnownCluster | undefined =>
      this.#observed[side] ?? (last && plannedSide(last, count - 1, side));
    return { source: at('source'), standby: at('standby') };
  }

  get lists(): MemberLists {
    const { count } = this.#record();
    const listOf = (role: ListName): MemberList => this.#listOf(roleAfter(count, role));
    return { source: listOf('source'), destination: listOf('standby') };
  }

  /** Throws TLS_FILES. */
  async start(): Promise<void> {
    const { config, logger } = this.#context;
    try {
      this.#observed = (await knownClustersFile(config.dataDir).read()) ?? {};
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'ignoring the stored member lists');
    }
    for (const side of LIST_NAMES) {
      const known = this.#observed[side];
      if (known && isAtEndpoints(known, this.#clusterAt(side).endpoints))
        await this.#confirm(side, known.clusterId);
    }
    this.#clients.source = await openPeerClient(peerFilesOf(config), logger);
    this.#clients.standby = await openPeerClient(standbyFilesOf(config), logger);
    for (const side of LIST_NAMES) void repeat(() => this.#poll(side), POLL_MS, this.#stop.signal);
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    for (const side of LIST_NAMES) this.#clients[side]?.[Symbol.dispose]();
    await this.#writes.idle();
  }

  /** Polls both clusters now, and waits for that up to `timeoutMs`. Never rejects. */
  async refresh(timeoutMs: number): Promise<void> {
    const polls = LIST_NAMES.map(side => this.#poll(side));
    await this.#waitFor(polls, timeoutMs);
  }

  /** Returns the member lists that the cluster in this role sends within `timeoutMs`. Never rejects. */
  async listNow(role: ListName, timeoutMs: number): Promise<ClusterView['members'][]> {
    const side = roleAfter(this.#record().count, role);
    const { clusterId, members = [] } = this.known[side] ?? {};
    const given = this.#context.config[`${side}Peers`];
    const urls = new Set([...given, ...urlsOf(members, 'peerUrls')]);
    const views: ClusterView[] = [];
    const asked = [...urls].map(async url => views.push(...(await this.#ask(side, [url]))));
    await this.#waitFor(asked, timeoutMs);
    return views.filter(view => view.clusterId === clusterId).map(view => view.members);
  }

  /** Resolves once the configured standby has been seen. Throws the reason why it cannot be. */
  async locateStandby(): Promise<void> {
    if (this.#standbyPeers.length === 0) await this.#locate('standby');
    else if (this.known.standby === undefined) await this.#poll('standby');
  }

  /** Adds peer URLs to try if a cluster is at none of the known ones. */
  hint(side: ListName, peerUrls: readonly string[]): void {
    this.#hints[side] = peerUrls;
  }

  async #waitFor(requests: readonly Promise<unknown>[], timeoutMs: number): Promise<void> {
    const timeout = pause(timeoutMs, this.#stop.signal).catch(() => undefined);
    await Promise.race([Promise.all(requests), timeout]);
  }

  #listOf(side: ListName): MemberList {
    const { config } = this.#context;
    const { clusterId, members = [] } = this.known[side] ?? {};
    const endpoints = side === 'source' ? config.sourceEndpoints : config.destEndpoints;
    return {
      cluster_id: clusterId?.toString(16),
      endpoints: endpoints.length > 0 ? endpoints : configuredUrls(config, side),
      versions: this.#versions.at([...config[`${side}Peers`], ...urlsOf(members, 'peerUrls')]),
      members: members.map(({ id, name, clientUrls, peerUrls }) => {
        const asked = peerUrls.filter(url => this.#answers.has(url));
        const responds = asked.some(url => this.#answers.get(url) === clusterId);
        const polled = asked.length > 0 && { responds };
        return { id: id.toString(16), name, url: clientUrls[0], ...polled };
      }),
    };
  }

  get #standbyPeers(): readonly string[] {
    return standbyPeersOf(this.#context.config, this.#record(), this.known.standby);
  }

  get #ownUrls(): readonly string[] {
    const { config } = this.#context;
    return [...standbyAdvertiseUrls(config), ...switchoverAdvertiseUrls(config)];
  }

  /** A standby may be created again with another ID, but not while an undo has to find this one. */
  #pinnedStandbyId(side: ListName): bigint | undefined {
    const { count, undo } = this.#record();
    return roleAfter(count, side) === 'standby' ? undo?.promotion?.standby : undefined;
  }

  /** Finds the current standby through the endpoints that the options give for its side. */
  async #locate(side: ListName): Promise<void> {
    const { http } = required(this.#clients[side], "the cluster's client");
    const given = this.#context.config;
    const config =
      side === 'standby'
        ? given
        : {
            ...directedConfig(given, this.#record(), () => this.known),
            destEndpoints: given.sourceEndpoints,
            destUser: undefined,
          };
    const urls = await orAborted(locateStandby({ ...this.#context, config }), this.#stop.signal);
    const view = await Promise.any(urls.map(url => fetchMembers(http, url))).catch(
      ({ errors }: AggregateError) => {
        const text = `the standby's peer ports are unreachable: ${errors.map(errorText).join('; ')}`;
        throw new SyncerError('STANDBY_UNREACHABLE', text);
      },
    );
    // The source's endpoints may be a name that follows the primary.
    const expected =
      side === 'source'
        ? this.known.source?.clusterId
        : (this.#pinnedStandbyId(side) ?? view.clusterId);
    if (view.clusterId === expected) await this.#update(side, { asked: urls, views: [view] });
  }

  #poll(side: ListName): Promise<void> {
    this.#polls[side] ??= this.#observe(side)
      .catch((error: unknown) =>
        this.#context.logger.debug(
          { side, reason: errorText(error) },
          'could not list the members',
        ),
      )
      .finally(() => {
        this.#polls[side] = undefined;
      });
    return this.#polls[side];
  }

  async #observe(side: ListName): Promise<void> {
    if (side === 'standby' && this.#standbyPeers.length === 0) return await this.#locate('standby');
    const { config } = this.#context;
    const { count } = this.#record();
    const role = roleAfter(count, side);
    const isSource = role === 'source';
    // The learner stores each change of its source's members as soon as it is committed.
    const identity = isSource
      ? await config.dataDir.afterSwitchovers(count).identity.read()
      : undefined;
    const known = this.known[side];
    const pinnedId = identity?.clusterId ?? this.#pinnedStandbyId(side);
    const expectation: Expectation = { role, known, pinnedId };
    const asked = await this.#urlsToAsk(side, expectedId(expectation) === undefined);
    const poll: Poll = { asked, views: await this.#ask(side, asked) };
    if (!isSource && count === this.#record().count) this.#checkDetached(poll);

    let decision: PollDecision | SearchDecision = decideAfterPoll(expectation, poll);
    if (decision.kind === 'ignore' && known !== undefined) {
      const members = await this.#withoutRemoved(side, known, asked);
      decision = decideAfterPoll({ ...expectation, known: { ...known, members } }, poll);
    }
    if (decision.kind === 'search') {
      const learnt = isSource ? (identity?.sourcePeers ?? []) : this.#host.sessionPeers();
      const urls = otherUrls(poll, [
        ...learnt,
        ...(known?.joiningUrls ?? []),
        ...this.#hints[side],
      ]);
      const search: Poll = { asked: urls, views: await this.#ask(side, urls) };
      decision = decideAfterSearch(expectation, poll, search, config.standbyPeers.length > 0);
    }
    if (decision.kind === 'update') await this.#update(side, decision.poll);
    else if (decision.kind === 'locate') await this.#locate(side);
  }

  /**
   * A promoted cluster's member lists only itself after a lost disk, and after --force-new-cluster.
   * Only in the second case has it removed the others.
   */
  async #withoutRemoved(
    side: ListName,
    { clusterId, members }: KnownCluster,
    asked: readonly string[],
  ): Promise<KnownCluster['members']> {
    const dataDir = this.#context.config.dataDir.afterSwitchovers(this.#record().count);
    const url = asked.find(each => this.#answers.get(each) === clusterId);
    if (url === undefined || !(await isMarkedPromoted(dataDir))) return members;
    const { http } = required(this.#clients[side], "the cluster's client");
    const isRemoved = await Promise.all(
      members.map(({ id }) => hasRemoved(http, url, { clusterId, memberId: id })),
    );
    return members.filter((_, i) => !isRemoved[i]);
  }

  #checkDetached(poll: Poll): void {
    const nowMs = performance.now();
    this.#detachedSinceMs = isDetached(poll, this.#ownUrls)
      ? (this.#detachedSinceMs ?? nowMs)
      : undefined;
    if (nowMs - (this.#detachedSinceMs ?? nowMs) >= DETACHED_MS) this.#host.onDetached();
  }

  async #urlsToAsk(side: ListName, isUnknown: boolean): Promise<readonly string[]> {
    if (side === 'standby') return this.#standbyPeers;
    const { config } = this.#context;
    const known = this.known.source;
    if (config.sourcePeers.length > 0) return currentPeerUrls(config.sourcePeers, known);
    if (!(isUnknown && config.ha)) return urlsOf(known?.members ?? [], 'peerUrls');
    // A passive instance has no learner that would find the source.
    using source = await sourceCluster(this.#context).connect();
    return await orAborted(peersOf({ source, sourcePeers: [] }), this.#stop.signal);
  }

  /** Returns the views of those that respond. Whoever needs a member reports that it is down. */
  async #ask(side: ListName, urls: readonly string[]): Promise<readonly ClusterView[]> {
    const http = this.#clients[side]?.http;
    if (http === undefined || this.#stop.signal.aborted) return [];
    const results = await Promise.allSettled(urls.map(url => fetchMembers(http, url)));
    const views = results.map(result => (result.status === 'fulfilled' ? result.value : undefined));
    for (const [i, url] of urls.entries()) this.#answers.set(url, views[i]?.clusterId);
    if (side === 'standby' || this.#record().count > 0) {
      for (const [i, url] of urls.entries()) {
        const isKnown = views[i]?.clusterId === this.known[side]?.clusterId;
        void this.#late.polled(http, url, isKnown ? views[i] : undefined);
      }
    }
    return views.filter(view => view !== undefined);
  }

  async #update(side: ListName, poll: Poll): Promise<void> {
    const { config } = this.#context;
    const before = this.known[side];
    const cluster = identifyCluster(poll, before?.members ?? []);
    if (cluster === undefined || this.#stop.signal.aborted) return;
    const { clusterId, members } = cluster;
    const { views } = poll;
    const retiredUrls = retiredAfter(before, members, configuredUrls(config, side));
    const used = this.#ownUrls.filter(url => views.some(view => isListed(view.members, url)));
    const virtualUrls = used.length > 0 ? used : before?.virtualUrls;
    const isLocated = side === 'standby' && config.standbyPeers.length === 0;
    const joining = views
      .flatMap(view => (view.members.some(isVirtual) ? view.members : []))
      .filter(member => member.name === '' || (member.isLearner && hasPublished(member)));
    const known = {
      clusterId,
      members,
      retiredUrls,
      ...(joining.length > 0 && { joiningUrls: urlsOf(joining, 'peerUrls') }),
      ...(isLocated && { foundAt: config.destEndpoints }),
      ...(config.derivesVirtualUrls && virtualUrls && { virtualUrls }),
    };
    this.#found.add(side);
    const { http } = required(this.#clients[side], "the cluster's client");
    // A standby that has just been located has no answers yet.
    for (const url of poll.asked)
      if (!this.#answers.has(url) || this.#answers.get(url) === clusterId)
        void this.#versions.polled(http, url);
    if (!isDeepStrictEqual(known, this.#observed[side])) await this.#store(side, known);
    await this.#confirm(side, clusterId);
  }

  async #store(side: ListName, known: KnownCluster): Promise<void> {
    const { config, logger } = this.#context;
    // If an earlier process has stored the same ID for the other side, its endpoints were swapped. A
    // side that this process has found stays, or the two polls would keep removing each other's result.
    const other = roleAfter(1, side);
    const isMirrored =
      !this.#found.has(other) && this.#observed[other]?.clusterId === known.clusterId;
    this.#observed = { ...(!isMirrored && this.#observed), [side]: known };
    await this.#writes
      .run(() => knownClustersFile(config.dataDir).write(this.#observed))
      .catch((error: unknown) =>
        logger.warn({ reason: errorText(error) }, "could not save the members' addresses"),
      );
  }

  /** Makes clients skip any other cluster. Until a learner has joined, the endpoints may be a mistake. */
  async #confirm(side: ListName, clusterId: bigint): Promise<void> {
    const { identity } = this.#context.config.dataDir;
    if (this.#record().count > 0 || existsSync(identity.path))
      await this.#writes.run(() => this.#clusterAt(side).confirm(clusterId));
  }

  #clusterAt(side: ListName): Cluster {
    return (side === 'source' ? sourceCluster : destinationCluster)(this.#context);
  }
}

export function configuredUrls(config: Context['config'], side: ListName): readonly string[] {
  return side === 'source'
    ? [...config.sourcePeers, ...config.sourceEndpoints]
    : [...config.standbyPeers, ...config.destEndpoints];
}
