import { isDeepStrictEqual } from 'node:util';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { pause, repeat } from '../../base/util/pause.ts';
import { required } from '../../base/util/required.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import type { Context } from '../../config/context.ts';
import { peerFilesOf, standbyFilesOf } from '../../config/load.ts';
import { standbyAdvertiseUrls, switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import { openSourceClient } from '../../config/source-client.ts';
import { peersOf } from '../../learner/membership/learner-member.ts';
import { type ClusterView, fetchMembers } from '../../transport/discovery.ts';
import { hasPublished, withAttributes } from '../cluster/attributes.ts';
import { isOwn } from '../cluster/own-members.ts';
import { isVirtual } from '../cluster/standby-cluster.ts';
import { openPeerClient, type PeerClient } from '../peer/peer-client.ts';
import { directedConfig, standbyPeersOf } from '../records/direction.ts';
import {
  currentUrls,
  isListed,
  type KnownCluster,
  type KnownClusters,
  knownClustersFile,
  plannedSide,
  retiredAfter,
  roleAfter,
  SIDES,
  type Side,
  urlsOf,
} from '../records/known-clusters.ts';
import type { SwitchoverRecord } from '../records/switchover-record.ts';
import { LateMembers } from './late-members.ts';
import { locateStandby } from './locate-standby.ts';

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
  readonly #clients: { [S in Side]?: PeerClient } = {};
  readonly #hints: Record<Side, readonly string[]> = { source: [], standby: [] };
  readonly #polls: { [S in Side]?: Promise<void> | undefined } = {};
  readonly #late: LateMembers;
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
    const at = (side: Side): KnownCluster | undefined =>
      this.#observed[side] ?? (last && plannedSide(last, count - 1, side));
    return { source: at('source'), standby: at('standby') };
  }

  /** Throws TLS_FILES. */
  async start(): Promise<void> {
    const { config, logger } = this.#context;
    try {
      this.#observed = (await knownClustersFile(config.dataDir).read()) ?? {};
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'ignoring the stored member lists');
    }
    this.#clients.source = await openPeerClient(peerFilesOf(config), logger);
    this.#clients.standby = await openPeerClient(standbyFilesOf(config), logger);
    for (const side of SIDES) void repeat(() => this.#poll(side), POLL_MS, this.#stop.signal);
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    for (const side of SIDES) this.#clients[side]?.[Symbol.dispose]();
    await this.#writes.idle();
  }

  /** Polls both clusters now, and waits for that up to `timeoutMs`. Never rejects. */
  async refresh(timeoutMs: number): Promise<void> {
    const timeout = pause(timeoutMs, this.#stop.signal).catch(() => undefined);
    await Promise.race([Promise.all(SIDES.map(side => this.#poll(side))), timeout]);
  }

  /** Resolves once the configured standby has been seen. Throws the reason why it cannot be. */
  async locateStandby(): Promise<void> {
    if (this.#standbyPeers.length === 0) await this.#locate('standby');
    else if (this.known.standby === undefined) await this.#poll('standby');
  }

  /** Adds peer URLs to try if a cluster is at none of the known ones. */
  hint(side: Side, peerUrls: readonly string[]): void {
    this.#hints[side] = peerUrls;
  }

  get #standbyPeers(): readonly string[] {
    return standbyPeersOf(this.#context.config, this.#record(), this.known.standby);
  }

  get #ownUrls(): readonly string[] {
    const { config } = this.#context;
    return [...standbyAdvertiseUrls(config), ...switchoverAdvertiseUrls(config)];
  }

  /** Finds the current standby through the endpoints that the options give for its side. */
  async #locate(side: Side): Promise<void> {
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
    if (side === 'standby' || view.clusterId === this.known.source?.clusterId)
      await this.#update(side, [view], urls);
  }

  #poll(side: Side): Promise<void> {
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

  async #observe(side: Side): Promise<void> {
    if (side === 'standby' && this.#standbyPeers.length === 0) return await this.#locate('standby');
    const { config } = this.#context;
    const { count } = this.#record();
    const isSource = roleAfter(count, side) === 'source';
    // The learner stores each change of its source's members as soon as it is committed.
    const identity = isSource
      ? await config.dataDir.afterSwitchovers(count).identity.read()
      : undefined;
    const { members = [], joiningUrls = [], clusterId: knownId } = this.known[side] ?? {};
    const expectedId = identity?.clusterId ?? knownId;
    const isExpected = ({ clusterId }: ClusterView): boolean => clusterId === expectedId;
    const urls = await this.#urlsToAsk(side, expectedId === undefined);
    const views = await this.#ask(side, urls);
    if (!isSource && count === this.#record().count) this.#checkDetached(views, urls);
    const expected = views.filter(isExpected);
    if (!isSource && expected.length > 0 && expected.every(view => isSplinter(view, members)))
      return;
    if (expected.length > 0) return await this.#update(side, expected, urls);
    // One address that has passed to another cluster does not replace a cluster that is just down.
    const isReplaced = 2 * views.length > Math.min(members.length, urls.length);
    if (isReplaced && identity === undefined) return await this.#update(side, views, urls);

    const learnt = isSource ? (identity?.sourcePeers ?? []) : this.#host.sessionPeers();
    const others = [...new Set([...learnt, ...joiningUrls, ...this.#hints[side]])].filter(
      url => !urls.includes(url),
    );
    const moved = (await this.#ask(side, others)).filter(isExpected);
    if (moved.length > 0) return await this.#update(side, moved, others);
    if (!isSource && views.length === 0 && config.standbyPeers.length === 0)
      await this.#locate(side);
  }

  #checkDetached(views: readonly ClusterView[], asked: readonly string[]): void {
    const listed = views.flatMap(({ members }) => members);
    const isDetached =
      listed.some(hasPublished) &&
      2 * views.length > asked.length &&
      !listed.some(member => isVirtual(member) || isOwn(member, this.#ownUrls));
    const nowMs = performance.now();
    this.#detachedSinceMs = isDetached ? (this.#detachedSinceMs ?? nowMs) : undefined;
    if (nowMs - (this.#detachedSinceMs ?? nowMs) >= DETACHED_MS) this.#host.onDetached();
  }

  async #urlsToAsk(side: Side, isUnknown: boolean): Promise<readonly string[]> {
    if (side === 'standby') return this.#standbyPeers;
    const { config } = this.#context;
    const known = this.known.source;
    if (config.sourcePeers.length > 0) return currentUrls(config.sourcePeers, known, 'peerUrls');
    if (!(isUnknown && config.ha)) return urlsOf(known?.members ?? [], 'peerUrls');
    // A passive instance has no learner that would find the source.
    using source = await openSourceClient(this.#context);
    return await orAborted(peersOf({ source, sourcePeers: [] }), this.#stop.signal);
  }

  /** Returns the views of those that respond. Whoever needs a member reports that it is down. */
  async #ask(side: Side, urls: readonly string[]): Promise<readonly ClusterView[]> {
    const http = this.#clients[side]?.http;
    if (http === undefined || this.#stop.signal.aborted) return [];
    const results = await Promise.allSettled(urls.map(url => fetchMembers(http, url)));
    const views = results.map(result => (result.status === 'fulfilled' ? result.value : undefined));
    if (side === 'standby' || this.#record().count > 0) {
      for (const [i, url] of urls.entries()) {
        const isKnown = views[i]?.clusterId === this.known[side]?.clusterId;
        void this.#late.polled(http, url, isKnown ? views[i] : undefined);
      }
    }
    return views.filter(view => view !== undefined);
  }

  async #update(
    side: Side,
    views: readonly ClusterView[],
    asked: readonly string[],
  ): Promise<void> {
    const { config, logger } = this.#context;
    const [clusterId, otherId] = new Set(views.map(view => view.clusterId));
    if (clusterId === undefined || otherId !== undefined || this.#stop.signal.aborted) return;
    const before = this.known[side];
    // A lagging member has an old list, so a server is kept for as long as any member lists it.
    const listed = views.flatMap(view => serversOf(view, asked));
    const distinct = [...new Map(listed.map(member => [member.id, member])).values()];
    const members = withAttributes(distinct, [...listed, ...(before?.members ?? [])]);
    if (members.length === 0) return;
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
    if (isDeepStrictEqual(known, this.#observed[side])) return;
    // If the other side has the same ID, it was stored while the endpoints were swapped.
    const isMirrored = this.#observed[roleAfter(1, side)]?.clusterId === clusterId;
    this.#observed = { ...(!isMirrored && this.#observed), [side]: known };
    await this.#writes
      .run(() => knownClustersFile(config.dataDir).write(this.#observed))
      .catch((error: unknown) =>
        logger.warn({ reason: errorText(error) }, "could not save the members' addresses"),
      );
  }
}

/** A standby member that has lost its disk may run alone, with the list that the cluster grew from. */
function isSplinter({ members }: ClusterView, known: readonly Member[]): boolean {
  return !members.some(isVirtual) && 2 * members.length < known.length;
}

export function configuredUrls(config: Context['config'], side: Side): readonly string[] {
  return side === 'source'
    ? [...config.sourcePeers, ...config.sourceEndpoints]
    : [...config.standbyPeers, ...config.destEndpoints];
}

/**
 * Until a standby is seeded, its virtual members look like servers that have not started. A member
 * without a name may have a mistyped URL, which could lead to another cluster.
 */
function serversOf({ members }: ClusterView, asked: readonly string[]): readonly Member[] {
  const isServer = (member: Member): boolean =>
    (members.some(isVirtual) && member.name !== '') ||
    hasPublished(member) ||
    asked.some(url => isListed([member], url));
  return members.filter(member => !(member.isLearner || isVirtual(member)) && isServer(member));
}
