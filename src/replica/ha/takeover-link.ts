import { SyncerError } from '../../base/errors/errors.ts';
import { type Message, MessageType } from '../../etcd/wire/types.ts';
import type { StandbyCluster } from '../cluster/standby-cluster.ts';
import { HeldRequests } from '../core/held-requests.ts';
import { Takeover } from '../core/takeover.ts';
import {
  type StandbyHandlers,
  StandbyLink,
  type StandbyLinkOptions,
} from '../peer/standby-link.ts';

const TICK_MS = 25;

type Options = Omit<StandbyLinkOptions, keyof StandbyHandlers> &
  Pick<StandbyHandlers['events'], 'onStranger'>;

/**
 * An instance's connection to the standby under --ha. It is open while the instance is passive,
 * performs the I/O of its `Takeover`, and is then passed to the session, so that the members need
 * not reconnect.
 */
export class TakeoverLink {
  readonly link: StandbyLink;
  readonly #options: Options;
  #takeover: Takeover | undefined;
  #timer: NodeJS.Timeout | undefined;
  #session: StandbyHandlers | undefined;
  /** Client requests that the members sent before the session led; undefined once it does. */
  #held: HeldRequests<Message> | undefined = new HeldRequests();

  constructor(options: Options) {
    this.#options = options;
    this.link = new StandbyLink({
      ...options,
      forwardLeaseRequest: async (path, body) =>
        await this.#session?.forwardLeaseRequest(path, body),
      events: {
        onMessage: message => this.#receive(message),
        onConnected: member => this.#session?.events.onConnected(member),
        onDisconnected: member => this.#session?.events.onDisconnected(member),
        onRemoved: () => this.#session?.events.onRemoved(),
        onNotDialed: () => this.#session?.events.onNotDialed(),
        onStranger: options.onStranger,
      },
    });
  }

  /** The standby's membership, with this instance's virtual member first. */
  get cluster(): StandbyCluster {
    return this.#options.cluster;
  }

  /** See `Takeover.isHeld`. */
  get isHeld(): boolean {
    return this.#takeover?.isHeld(performance.now()) === true;
  }

  /** Why the members could not elect this instance; undefined if a majority is connected. */
  get failure(): SyncerError | undefined {
    const { real } = this.cluster;
    const connected = real.filter(({ id }) => this.link.links.get(id)?.isConnected);
    if (connected.length > real.length / 2) return undefined;
    const text = `${connected.length} of ${real.length} standby members are connected to it`;
    return new SyncerError('STANDBY_UNREACHABLE', text);
  }

  /** The term of the latest campaign. */
  get term(): number {
    return this.#takeover?.term ?? 0;
  }

  /** Starts a campaign, unless one is running. */
  campaign(): void {
    if (this.#takeover?.isSuperseded === false) return;
    this.withdraw();
    const { real, virtual } = this.#options.cluster;
    const members = real.map(({ id }) => id);
    const takeover = new Takeover({ id: virtual[0].id, members, random: Math.random });
    this.#takeover = takeover;
    this.#timer = setInterval(() => this.#send(takeover.tick(performance.now())), TICK_MS);
  }

  /** Stops the campaign, or the heartbeats of a won one. */
  withdraw(): void {
    clearInterval(this.#timer);
    this.#takeover = undefined;
  }

  /** Passes all further events to a session, and tells it which members are connected. */
  attach(session: StandbyHandlers): void {
    this.#session = session;
    for (const [id, { isConnected }] of this.link.links)
      if (isConnected) session.events.onConnected(id);
  }

  /** Call this when the session leads. Passes it the requests that have been waiting for that. */
  release(): void {
    this.withdraw();
    this.#held?.dropExpired(performance.now());
    const held = this.#held?.take() ?? [];
    this.#held = undefined;
    for (const message of held) this.#session?.events.onMessage(message);
  }

  async stop(): Promise<void> {
    this.withdraw();
    await this.link.stop();
  }

  #receive(message: Message): void {
    const isRequest = message.type === MessageType.Prop || message.type === MessageType.ReadIndex;
    if (isRequest && this.#held !== undefined) {
      this.#held.dropExpired(performance.now());
      this.#held.add(message, performance.now());
      return;
    }
    this.#send(this.#takeover?.step(message, performance.now()) ?? []);
    this.#session?.events.onMessage(message);
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) this.link.links.get(message.to)?.send(message);
  }
}
