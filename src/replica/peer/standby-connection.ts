import type { RunContext } from '../../config/context.ts';
import { standbyAdvertiseUrls, switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import type { Message } from '../../etcd/wire/types.ts';
import { isOwn } from '../member-lists/own-members.ts';
import { StandbyLink, type StandbyLinkEvents, type StandbyLinkOptions } from './standby-link.ts';

export interface StandbyConnectionOptions
  extends Pick<
    StandbyLinkOptions,
    'cluster' | 'listenUrls' | 'http' | 'tls' | 'isLeaderElsewhere' | 'describeInstance'
  > {
  /** Receives the members' messages instead of the session, and may `deliver` them. */
  readonly intercept?: (message: Message) => void;
}

/**
 * A `StandbyLink` that can be opened before the session that uses it. A takeover or a fence passes
 * its streams on in this way, because a member drops the writes that it cannot forward.
 */
export class StandbyConnection {
  readonly link: StandbyLink;
  #session: SessionHandlers | undefined;
  #isRemoved = false;

  constructor(
    { config, logger, errors }: RunContext,
    { intercept, ...options }: StandbyConnectionOptions,
  ) {
    const ownUrls = [...standbyAdvertiseUrls(config), ...switchoverAdvertiseUrls(config)];
    this.link = new StandbyLink({
      ...options,
      preferredUrls: ownUrls,
      isOwn: member => !config.ha || isOwn(member, ownUrls),
      allowed: { commonNames: config.peerCertAllowedCn, hostnames: config.peerCertAllowedHostname },
      logger,
      forwardLeaseRequest: async (path, body) =>
        await this.#session?.forwardLeaseRequest(path, body),
      promoteLearner: async id => (await this.#session?.promoteLearner(id)) ?? 'not ready',
      events: {
        onMessage: intercept ?? (message => this.deliver(message)),
        onConnected: member => this.#session?.onConnected(member),
        onDisconnected: member => this.#session?.onDisconnected(member),
        onRemoved: () => {
          this.#isRemoved = true;
          this.#session?.onRemoved();
        },
        onNotDialed: () => this.#session?.onNotDialed(),
        onStranger: error => void errors.record(error),
      },
    });
  }

  /** Passes all further events to a session, and tells it what has happened so far. */
  attach(session: SessionHandlers): void {
    this.#session = session;
    this.link.scheduleRedial();
    for (const [id, { isConnected }] of this.link.links) if (isConnected) session.onConnected(id);
    if (this.#isRemoved) session.onRemoved();
  }

  /** Passes a member's message to the session, if there is one. */
  deliver(message: Message): void {
    this.#session?.onMessage(message);
  }

  send(messages: readonly Message[]): void {
    for (const message of messages) this.link.links.get(message.to)?.send(message);
  }
}

type SessionHandlers = Omit<StandbyLinkEvents, 'onStranger'> &
  Pick<StandbyLinkOptions, 'forwardLeaseRequest' | 'promoteLearner'>;
