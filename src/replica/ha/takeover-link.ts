import { SyncerError } from '../../base/errors/errors.ts';
import type { RunContext } from '../../config/context.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import { ledBy } from '../member-lists/own-members.ts';
import { keepsConnections, type StandbyCluster } from '../member-lists/standby-cluster.ts';
import { HeldRequests } from '../core/held-requests.ts';
import { Takeover } from '../core/takeover.ts';
import { MemberLink } from '../peer/member-link.ts';
import { StandbyConnection, type StandbyConnectionOptions } from '../peer/standby-connection.ts';

const TICK_MS = 25;

type Options = Omit<StandbyConnectionOptions, 'intercept'>;

/**
 * An instance's connection to the standby under --ha. It is open while the instance is passive,
 * performs the I/O of its `Takeover`, and is then passed to the session, so that the members need
 * not reconnect.
 */
export class TakeoverLink {
  readonly connection: StandbyConnection;
  #takeover: Takeover | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** Client requests that the members sent before the session led; undefined once it does. */
  #held: HeldRequests<Message> | undefined = new HeldRequests();

  constructor(context: RunContext, options: Options) {
    const intercept = (message: Message): void => this.#receive(message);
    this.connection = new StandbyConnection(context, { ...options, intercept });
  }

  /** The standby's membership, with this instance's virtual member first. */
  get cluster(): StandbyCluster {
    return this.connection.link.cluster;
  }

  /** See `Takeover.isHeld`. */
  get isHeld(): boolean {
    return this.#takeover?.isHeld(performance.now()) === true;
  }

  /** Why the members could not elect this instance; undefined if a majority is connected. */
  get failure(): SyncerError | undefined {
    const { real } = this.cluster;
    const connected = real.filter(({ id }) => this.connection.link.links.get(id)?.isConnected);
    if (connected.length > real.length / 2) return undefined;
    const text = `${connected.length} of ${real.length} standby members are connected to it`;
    return new SyncerError('STANDBY_UNREACHABLE', text);
  }

  /** The term of the latest campaign. */
  get term(): number {
    return this.#takeover?.term ?? 0;
  }

  /** Follows a membership change. Returns false if that needs a new link. */
  follow(next: StandbyCluster): boolean {
    if (!keepsConnections(this.cluster, next)) return false;
    this.withdraw();
    this.connection.link.setCluster(ledBy(next, this.cluster.virtual[0]));
    return true;
  }

  /** Starts a campaign, unless one is running. */
  campaign(): void {
    if (this.#takeover?.isSuperseded === false) return;
    this.withdraw();
    const { real, virtual } = this.cluster;
    const members = real.map(({ id }) => id);
    const takeover = new Takeover({ id: virtual[0].id, members, random: Math.random });
    this.#takeover = takeover;
    this.#timer = setInterval(
      () => this.connection.send(takeover.tick(performance.now())),
      TICK_MS,
    );
  }

  /** Stops the campaign, or the heartbeats of a won one. */
  withdraw(): void {
    clearInterval(this.#timer);
    this.#takeover = undefined;
  }

  /** See `MemberLink.setPaused`. The other instances can still find this one. */
  setPaused(isPaused: boolean): void {
    for (const link of this.connection.link.links.values())
      if (link instanceof MemberLink) link.setPaused(isPaused);
  }

  /** Call this when the session leads. Passes it the requests that have been waiting for that. */
  release(): void {
    this.withdraw();
    this.#held?.dropExpired(performance.now());
    const held = this.#held?.take() ?? [];
    this.#held = undefined;
    for (const message of held) this.connection.deliver(message);
  }

  async stop(): Promise<void> {
    this.withdraw();
    await this.connection.link.stop();
  }

  #receive(message: Message): void {
    const isRequest = message.type === MessageType.Prop || message.type === MessageType.ReadIndex;
    if (isRequest && this.#held !== undefined) {
      this.#held.dropExpired(performance.now());
      this.#held.add(message, performance.now());
      return;
    }
    this.connection.send(this.#takeover?.step(message, performance.now()) ?? []);
    this.connection.deliver(message);
  }
}
