import { SyncerError } from '../../base/errors/errors.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { pause, withTimeout } from '../../base/util/pause.ts';
import { retry } from '../../base/util/retry.ts';
import type { RunContext } from '../../config/context.ts';
import { switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { requestId } from '../../sources/raft/request-id.ts';
import { fetchMembers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { Adopter } from '../adoption/adopter.ts';
import { isOwn, ledBy } from '../cluster/own-members.ts';
import { encodeRemoval } from '../core/leadership-transfer.ts';
import type { ClientPort } from '../peer/client-ports.ts';
import type { SwitchoverPlan } from '../records/switchover-record.ts';
import { Fencer } from '../switchover/fencer.ts';
import { type MemberClient, MemberClients } from './member-clients.ts';

/** Timeout for each wait. After a restart, the first one includes an election. */
const TIMEOUT_MS = 30_000;
/** A member that has started without a leader tries every 7 s to begin serving clients. */
const START_TIMEOUT_MS = 10_000;
const POLL_MS = 100;

/** A member of the fenced cluster, which has applied every entry that it knows to be committed. */
export interface FencedMember extends MemberClient {
  readonly revision: number;
  readonly applied: number;
}

/**
 * Adopts and fences the old source in a failback (core/adoption.ts). Unlike a switchover, it has no
 * learner there that knows the log. So it only silences the neutral members, and waits until the
 * leader has stepped down for lack of a quorum.
 */
export class OldSource implements Disposable {
  /** What the current step is waiting for, for an operator. */
  waitingFor: () => string | undefined = () => undefined;
  readonly #context: RunContext;
  readonly #plan: SwitchoverPlan;
  readonly #http: PeerHttp;
  readonly #tls: TlsSource;
  readonly #adopter: Adopter;
  #clients: MemberClients | undefined;

  /** @param http for the old source's peer ports, like `tls` */
  constructor(context: RunContext, plan: SwitchoverPlan, http: PeerHttp, tls: TlsSource) {
    const { source: cluster, termLimit } = plan;
    this.#context = context;
    this.#plan = plan;
    this.#http = http;
    this.#tls = tls;
    this.#adopter = new Adopter({ cluster, termLimit, http, logger: context.logger });
  }

  /** One for each member, once the cluster is adopted. */
  get clientPorts(): readonly ClientPort[] {
    return this.#clients?.all.map(({ port }) => port) ?? [];
  }

  /** Does everything that needs a leader, and checks that the members can reach their next one. */
  async adopt(signal: AbortSignal): Promise<void> {
    const { source: cluster } = this.#plan;
    const [http, tls] = [this.#http, this.#tls];
    await this.#within(
      () => `the old source to add the virtual members: ${this.#adopter.summary}`,
      signal,
      until => this.#adopter.adopt(until),
    );
    await this.#within(
      () => "the old source to remove etcd-syncer's learner",
      signal,
      until => this.#replaceLearner(until),
    );
    // Under --ha, another instance may have planned the first one (leftovers.ts).
    const own = cluster.virtual.find(member =>
      isOwn(member, switchoverAdvertiseUrls(this.#context.config)),
    );
    const fencer = new Fencer(this.#context, {
      cluster: ledBy(cluster, own ?? cluster.virtual[0]),
      http,
      tls,
    });
    this.waitingFor = () => "the old source's members to connect to the virtual members";
    await fencer.connect(TIMEOUT_MS, signal).finally(() => fencer.stop());
    const options = { members: cluster.real, http, peerTls: tls, isSource: true };
    const deadlineMs = performance.now() + START_TIMEOUT_MS;
    this.waitingFor = () => 'a login at each member of the old source';
    this.#clients = await retry(() => MemberClients.open(this.#context, options), {
      logger: this.#context.logger,
      signal,
      what: 'log in at the old source',
      maxDelayMs: 500,
      isPermanent: () => performance.now() >= deadlineMs,
    });
  }

  /** Returns the member that has applied the most, and therefore has every acknowledged write. */
  async fence(signal: AbortSignal): Promise<FencedMember> {
    this.#adopter.isSilent = true;
    const fenced = await this.#within(
      () => 'every member of the old source to lose its leader',
      signal,
      until => this.#untilLeaderless(until),
    );
    // The leader may have committed a removal that an interrupted rollback had left in the log.
    await this.#within(
      () => `the old source to list the virtual members: ${this.#adopter.summary}`,
      signal,
      until => this.#adopter.adopt(until),
    );
    this.waitingFor = () => undefined;
    return fenced.reduce((a, b) =>
      (b.revision - a.revision || b.applied - a.applied) > 0 ? b : a,
    );
  }

  /** Lifts the fence and removes the virtual members. Waits for as long as it takes. */
  async release(signal: AbortSignal): Promise<void> {
    this.waitingFor = () =>
      `the old source to remove the virtual members: ${this.#adopter.summary}`;
    this.#adopter.isSilent = false;
    await this.#adopter.release(signal);
  }

  /** Leaves an adopted cluster without a quorum. */
  [Symbol.dispose](): void {
    this.#adopter.stop();
    this.#clients?.[Symbol.dispose]();
  }

  /** Names the virtual members and removes the learner, as the claim of a switchover does. */
  async #replaceLearner(signal: AbortSignal): Promise<void> {
    const { real, virtual, learner } = this.#plan.source;
    await this.#adopter.proposeNames();
    for (const member of real) {
      for (;;) {
        const { members } = await fetchMembers(this.#http, await this.#http.urlOf(member));
        if (!members.some(each => each.id === learner.id)) break;
        const data = encodeRemoval(learner.id, requestId(virtual[0].id));
        const removal = { type: EntryType.ConfChange, term: 0, index: 0, data };
        await this.#adopter.propose(member, [removal]);
        await pause(POLL_MS, signal);
      }
    }
  }

  /** Requires two equal readings, because the members cannot be read at the same instant. */
  async #untilLeaderless(signal: AbortSignal): Promise<readonly FencedMember[]> {
    const clients = this.#clients?.all ?? [];
    for (let previous = ''; ; await pause(POLL_MS, signal)) {
      const readings = await Promise.all(clients.map(readIfFenced));
      const fenced = readings.filter(reading => reading !== undefined);
      const current = fenced.map(({ applied, revision }) => `${applied} ${revision}`).join();
      if (fenced.length === clients.length && current === previous) return fenced;
      previous = current;
    }
  }

  async #within<T>(
    waitingFor: () => string,
    signal: AbortSignal,
    work: (until: AbortSignal) => Promise<T>,
  ): Promise<T> {
    this.waitingFor = waitingFor;
    const until = withTimeout(signal, TIMEOUT_MS);
    try {
      return await work(until);
    } catch (error) {
      if (signal.aborted || !until.aborted) throw error;
      throw new SyncerError('FAILBACK_FAILED', `timed out waiting for ${waitingFor()}`);
    }
  }
}

async function readIfFenced(member: MemberClient): Promise<FencedMember | undefined> {
  const metrics = await member.port.metrics();
  const read = (name: string): number => {
    const value = metrics.value(name);
    if (value !== undefined) return value;
    throw new SyncerError('FAILBACK_FAILED', `/metrics of ${member.member.name} has no ${name}`);
  };
  const applied = read('etcd_server_proposals_applied_total');
  const isApplying = applied < read('etcd_server_proposals_committed_total');
  if (isApplying || read('etcd_server_has_leader') !== 0) return undefined;
  return { ...member, applied, revision: read('etcd_debugging_mvcc_current_revision') };
}
