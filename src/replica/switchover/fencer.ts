import { SyncerError } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { Condition } from '../../base/util/condition.ts';
import { pause } from '../../base/util/pause.ts';
import type { RunContext } from '../../config/context.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import type { InstanceInfo } from '../member-lists/instance-info.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import { Fence } from '../core/fence.ts';
import { HeldRequests } from '../core/held-requests.ts';
import { StandbyConnection } from '../peer/standby-connection.ts';

const TICK_MS = 5;

export interface FencerOptions {
  /** The cluster to fence, with the virtual members that it has been given. */
  readonly cluster: StandbyCluster;
  readonly http: PeerHttp;
  readonly tls: TlsSource;
}

/** What the learner knows about the cluster that is being fenced. */
export interface LearnerView {
  readonly leader: bigint;
  readonly term: number;
  readonly last: () => Position;
}

/**
 * Performs the I/O of `Fence`, as the virtual member that will lead the old source. The session
 * that then leads takes over its streams, because a member drops the writes that it cannot forward.
 * Until that session can forward them to the new source, they are held here.
 */
export class Fencer {
  readonly connection: StandbyConnection;
  readonly #cluster: StandbyCluster;
  readonly #changed = new Condition();
  #fence: { readonly machine: Fence; readonly last: () => Position } | undefined;
  #timer: NodeJS.Timeout | undefined;
  #describeInstance: (() => InstanceInfo) | undefined;
  readonly #held = new HeldRequests<Message>();
  /** Receives the members' proposals; undefined while they are held. */
  #onProposal: ((proposal: Message) => void) | undefined;

  /** @param context its configuration is that of the current direction */
  constructor(context: RunContext, { cluster, http, tls }: FencerOptions) {
    this.#cluster = cluster;
    this.connection = new StandbyConnection(context, {
      cluster,
      listenUrls: context.config.switchoverListenPeerUrls,
      http,
      tls,
      describeInstance: () => this.#describeInstance?.(),
      intercept: message => this.#receive(message),
    });
  }

  /** Listens, and waits until every member has connected. Throws SWITCHOVER_FAILED. */
  async connect(timeoutMs: number, signal: AbortSignal): Promise<void> {
    await this.connection.link.start();
    const missing = (): readonly bigint[] =>
      [...this.connection.link.links].filter(([, link]) => !link.isEstablished).map(([id]) => id);
    // Poll, because the link does not announce the streams that it dials.
    for (const startedMs = performance.now(); missing().length > 0;) {
      if (performance.now() - startedMs >= timeoutMs) {
        const urls = this.#cluster.virtual[0].peerUrls.join();
        throw failure(`${this.#namesOf(missing())} could not connect to ${urls}`);
      }
      await pause(TICK_MS, signal);
    }
  }

  /**
   * Returns the end of the cluster's log, or undefined if the fence came too early
   * (`Fence.isTooEarly`). Throws SWITCHOVER_FAILED.
   */
  async fence(
    { leader, term, last }: LearnerView,
    timeoutMs: number,
    signal: AbortSignal,
  ): Promise<Position | undefined> {
    const { real, virtual } = this.#cluster;
    const machine = new Fence({
      id: virtual[0].id,
      members: real.map(({ id }) => id),
      leader,
      term,
    });
    this.#fence = { machine, last };
    const tick = (): void => this.connection.send(machine.tick(performance.now(), last()));
    this.#timer = setInterval(tick, TICK_MS);
    tick();
    const isDecided = (): boolean =>
      machine.end !== undefined || machine.isOvertaken || machine.isTooEarly;
    await this.#changed.until(isDecided, { signal, timeoutMs });
    if (machine.end !== undefined) return machine.end;
    if (machine.isOvertaken)
      throw failure('the primary began an election while it was being fenced');
    if (machine.isTooEarly) return undefined;
    throw failure(
      `${this.#namesOf(machine.unconfirmed)} did not confirm the end of the primary's log`,
    );
  }

  /** Makes the deposed leader campaign. The neutral members must be responding again. */
  lift(): void {
    if (this.#fence !== undefined) this.connection.send([this.#fence.machine.lift()]);
    this.#stopFence();
  }

  /** Ends the fence, and leaves the streams to a session. Proposals are still held. */
  handOver(describeInstance?: () => InstanceInfo): void {
    this.#stopFence();
    this.#describeInstance = describeInstance;
  }

  /** Passes on the held proposals and all later ones, by default to the attached session. */
  releaseProposals(handle = (proposal: Message) => this.connection.deliver(proposal)): void {
    this.#onProposal = handle;
    for (const proposal of this.#held.take()) handle(proposal);
  }

  async stop(): Promise<void> {
    this.#stopFence();
    await this.connection.link.stop();
  }

  #receive(message: Message): void {
    if (message.type === MessageType.Prop) (this.#onProposal ?? this.#hold)(message);
    else if (this.#fence === undefined) this.connection.deliver(message);
    else {
      this.connection.send(this.#fence.machine.step(message, this.#fence.last()));
      this.#changed.notify();
    }
  }

  readonly #hold = (proposal: Message): void => this.#held.add(proposal);

  #stopFence(): void {
    clearInterval(this.#timer);
    this.#fence = undefined;
  }

  #namesOf(ids: readonly bigint[]): string {
    const members = this.#cluster.real.filter(({ id }) => ids.includes(id));
    return members.map(({ name }) => name).join(', ');
  }
}

function failure(text: string): SyncerError {
  return new SyncerError('SWITCHOVER_FAILED', text);
}
