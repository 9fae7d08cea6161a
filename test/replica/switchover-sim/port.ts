import type { Message } from '../../../src/etcd/wire/types.ts';
import { lists } from './applied-state.ts';
import type { ModelMember } from './member.ts';
import type { ModelMessage } from './message.ts';
import type { Host } from './network.ts';
import type { Cluster, World } from './world.ts';

const DIAL_MS = 50;

export interface PortHandlers {
  onMessage(message: ModelMessage): void;
  onConnected?(member: bigint): void;
  onDisconnected?(member: bigint): void;
  /** A member has refused a stream, because the ID has been removed. */
  onRemoved?(): void;
}

/**
 * The streams between a cluster's members and one ID that a process plays. If two processes play
 * the same ID, each member is connected to one of them at a time, not necessarily the same.
 */
export class Port {
  readonly host: Host;
  /** The members that the handlers know to be connected. */
  readonly connected = new Set<ModelMember>();
  handlers: PortHandlers;
  #isOpen = true;
  readonly #world: World;
  readonly #cluster: Cluster;
  readonly #id: bigint;
  readonly #isDialing: boolean;

  /** @param isDialing true for a neutral member, whose new stream replaces another process's */
  constructor(
    world: World,
    host: Host,
    { cluster, id, isDialing = false }: { cluster: Cluster; id: bigint; isDialing?: boolean },
    handlers: PortHandlers,
  ) {
    this.#world = world;
    this.host = host;
    this.#cluster = cluster;
    this.#id = id;
    this.#isDialing = isDialing;
    this.handlers = handlers;
    const dial = (): void => this.#dial();
    world.network.every(DIAL_MS, host, () => this.#isOpen, dial);
  }

  close(): void {
    this.#isOpen = false;
  }

  send(message: ModelMessage): void {
    const member = this.#cluster.members.find(({ id }) => id === message.to);
    if (this.#isOpen && member?.routes.get(this.#id) === this)
      this.#world.send(this.host, member, message);
  }

  receive(message: Message): void {
    if (this.#isOpen) this.handlers.onMessage(message);
  }

  #dial(): void {
    const { network, dice } = this.#world;
    for (const member of this.#cluster.members) {
      if (!lists(member.membership, this.#id)) member.routes.delete(this.#id);
      const holder = member.routes.get(this.#id);
      if (holder === this) continue;
      if (this.connected.delete(member)) this.handlers.onDisconnected?.(member.id);
      if (!(this.#isOpen && network.canReach(this.host, member))) continue;
      if (member.membership.removed.includes(this.#id)) this.handlers.onRemoved?.();
      const isFree =
        holder === undefined || !holder.#isOpen || !network.canReach(holder.host, member);
      if (!lists(member.membership, this.#id)) continue;
      if (!(isFree || (this.#isDialing && dice.chance(0.3)))) continue;
      member.routes.set(this.#id, this);
      this.connected.add(member);
      this.handlers.onConnected?.(member.id);
    }
  }
}
