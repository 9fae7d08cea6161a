import { isDeepStrictEqual } from 'node:util';
import { isUnreachable } from '../../base/errors/error-codes.ts';
import { errorText, toSyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { repeat } from '../../base/util/pause.ts';
import {
  type Cluster,
  destinationCluster,
  POLLING,
  sourceCluster,
} from '../../clusters/cluster.ts';
import { ownEndpoints } from '../../clusters/identity.ts';
import type { Context } from '../../config/context.ts';
import type { AlarmName } from '../../etcd/alarms.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';
import { classifyAlarms } from '../../etcd/client/write-fence.ts';
import type { MemberList, MemberLists } from '../../status/member-list.ts';
import type { Listing, MemberNames } from '../../storage/data-dir/member-names.ts';
import { statusIfAllowed } from '../guards/destination-health.ts';

const POLL_MS = 5_000;
const DEADLINE_MS = 3_000;
/** A rejected login costs the server a password hash, and names are not worth many of those. */
const LOGIN_RETRY_MS = 300_000;

/** One endpoint's answer. */
interface View extends Listing {
  readonly leader?: string | undefined;
  readonly alarms?: readonly AlarmName[];
  readonly hasWriteFence?: boolean;
}

interface Endpoint {
  client?: EtcdClient | undefined;
  /** Its last answer, which is kept while it is down, also across restarts. */
  view?: View;
  /** undefined = not asked yet, or it refused to say. */
  responds?: boolean | undefined;
  /** The ID of another cluster, if that has given the latest answer. */
  otherId?: string | undefined;
  retryAtMs?: number;
}

/**
 * Lists both clusters' members for /status, in every role. It dials only the configured endpoints.
 * Failures are not reported, because replication reports them.
 */
export class MemberPoller {
  readonly #context: Context;
  /** By URL, so that what is known of a cluster follows it through a failback. */
  readonly #endpoints = new Map<string, Endpoint>();
  #saved: MemberNames = {};

  /** @param context its configuration follows the direction */
  constructor(context: Context) {
    this.#context = context;
  }

  get lists(): MemberLists {
    const { config } = this.#context;
    const servers = config.ensemble.length > 0 ? config.ensemble : config.sourceClientEndpoints;
    return {
      source:
        config.source === 'zookeeper'
          ? { endpoints: servers.map(url => url.replace(/^\w+:\/\//, '')), members: [] }
          : this.#listAt(ownEndpoints('source', config)),
      destination: this.#listAt(ownEndpoints('dest', config)),
    };
  }

  start(): AsyncDisposable {
    const stopped = new AbortController();
    const poll = (): Promise<void> => this.#pollAll(stopped.signal).then(() => this.#save());
    const polling = this.#load().then(() => repeat(poll, POLL_MS, stopped.signal));
    return {
      [Symbol.asyncDispose]: async () => {
        stopped.abort();
        await polling;
        for (const { client } of this.#endpoints.values()) client?.close();
      },
    };
  }

  async #load(): Promise<void> {
    const { config, logger } = this.#context;
    try {
      this.#saved = (await config.dataDir.memberNames.read()) ?? {};
    } catch (error) {
      logger.warn({ reason: errorText(error) }, "ignoring the members' stored names");
    }
    for (const [url, view] of Object.entries(this.#saved)) this.#endpoints.set(url, { view });
  }

  async #save(): Promise<void> {
    const { config, logger } = this.#context;
    const listings = [...config.sourceEndpoints, ...config.destEndpoints].flatMap(url => {
      const { view } = this.#endpoints.get(url) ?? {};
      if (view === undefined) return [];
      const { leader: _leader, alarms: _alarms, hasWriteFence: _fence, ...listing } = view;
      return [[url, listing] as const];
    });
    const names = Object.fromEntries(listings);
    if (isDeepStrictEqual(names, this.#saved)) return;
    this.#saved = names;
    try {
      await config.dataDir.memberNames.writeIfChanged(names);
    } catch (error) {
      logger.warn({ reason: errorText(error) }, "could not save the members' names");
    }
  }

  #listAt(urls: readonly string[]): MemberList {
    const polled = urls.map(url => ({ url: urlOf(url), ...this.#endpoints.get(url) }));
    const live = polled.flatMap(({ view, responds }) => (responds && view) || []);
    const view = live[0] ?? polled.find(each => each.view)?.view;
    const members = (view?.members ?? []).map(member => {
      const isDown = polled.some(
        ({ url, view, responds }) =>
          responds === false && (url === member.url || view?.memberId === member.id),
      );
      const isUp = live.some(({ memberId }) => memberId === member.id);
      return { ...member, responds: isUp || (isDown ? false : undefined) };
    });
    const leader = live.find(each => each.leader)?.leader;
    const alarms = live.find(each => each.alarms?.length)?.alarms;
    const write_fence = live.some(each => each.hasWriteFence) || undefined;
    const replaced_by = live.length > 0 ? undefined : polled.find(each => each.otherId)?.otherId;
    return {
      cluster_id: view?.clusterId,
      endpoints: urls,
      members,
      leader,
      replaced_by,
      alarms,
      write_fence,
    };
  }

  async #pollAll(signal: AbortSignal): Promise<void> {
    const clusters = [destinationCluster(this.#context)];
    if (this.#context.config.source !== 'zookeeper') clusters.push(sourceCluster(this.#context));
    await Promise.all(
      clusters.flatMap(cluster => cluster.endpoints.map(url => this.#poll(url, cluster, signal))),
    );
  }

  async #poll(url: string, cluster: Cluster, signal: AbortSignal): Promise<void> {
    const endpoint = this.#endpoints.getOrInsert(url, {});
    if (performance.now() < (endpoint.retryAtMs ?? 0)) return;
    try {
      endpoint.client ??= await cluster.connect({
        ...POLLING,
        endpoints: [url],
        deadlineMs: DEADLINE_MS,
      });
      endpoint.client.requiresLeader = false;
      const view = await orAborted(viewOf(endpoint.client), signal);
      // A cluster that has replaced the known one gives its names only once it is replicated.
      endpoint.responds = ['0', cluster.id?.toString(16) ?? view.clusterId].includes(
        view.clusterId,
      );
      endpoint.otherId = endpoint.responds ? undefined : view.clusterId;
      if (endpoint.responds) endpoint.view = view;
    } catch (error) {
      if (signal.aborted) return;
      const { code, message: reason } = toSyncerError(error);
      this.#context.logger.debug({ url, code, reason }, 'could not list the members');
      endpoint.responds = isUnreachable(code) ? false : undefined;
      endpoint.otherId = undefined;
      if (code !== 'SOURCE_UNAUTHORISED' && code !== 'DEST_UNAUTHORISED') return;
      // The next client reads the password again.
      endpoint.client?.close();
      endpoint.client = undefined;
      endpoint.retryAtMs = performance.now() + LOGIN_RETRY_MS;
    }
  }
}

async function viewOf(client: EtcdClient): Promise<View> {
  const { header, members } = await client.memberList({ linearizable: false });
  const status = await statusIfAllowed(client);
  const leader = toId(status?.leader);
  // etcd-syncer's learner has no client URL.
  const servers = (members ?? []).filter(each => !each.isLearner || each.clientURLs?.length);
  return {
    clusterId: toId(header?.cluster_id).toString(16),
    memberId: toId(header?.member_id).toString(16),
    leader: leader === 0n ? undefined : leader.toString(16),
    ...classifyAlarms(status?.errors),
    members: servers.map(({ ID, name, clientURLs, isLearner }) => ({
      id: toId(ID).toString(16),
      name: name ?? '',
      url: clientURLs?.[0],
      is_learner: isLearner || undefined,
    })),
  };
}
