import type { Target } from '../../../src/gateway/forwarding/targets.ts';
import type { Host } from '../machine/host.ts';
import { currentHost } from '../machine/scheduler.ts';
import { type Packet, Socket } from '../machine/socket.ts';

/* Replaces the gateway's data path. What decides where it leads is real. */

interface Connection {
  readonly client: Socket;
  /** What the client has sent while there was no target. */
  readonly held: Packet[];
  target?: Target;
}

export async function isGatewayAt(_: unknown, options: { onConnect?(): void }): Promise<boolean> {
  options.onConnect?.();
  return false;
}

/** Returns the members to which a gateway's process forwards new connections. */
export function targetsOf({ locals }: Host): readonly Target[] {
  return (locals.get(Forwarder) as Forwarder | undefined)?.targets ?? [];
}

export class Forwarder {
  targets: readonly Target[] = [];
  readonly #host = currentHost();
  readonly #connections = new Set<Connection>();

  async listen({ port }: { readonly port: number }): Promise<number> {
    this.#host.locals.set(Forwarder, this);
    this.#host.listeners.set(port, client => {
      const connection: Connection = { client, held: [] };
      this.#connections.add(connection);
      client.onPacket = packet => connection.held.push(packet);
      client.once('close', () => this.#connections.delete(connection));
      this.#dispatch(connection);
    });
    return port;
  }

  setTargets(targets: readonly Target[]): void {
    this.targets = targets;
    for (const connection of this.#connections) this.#dispatch(connection);
  }

  disconnect(matches: (target: Target) => boolean): number {
    return this.drain(matches, 0);
  }

  drain(matches: (target: Target) => boolean, overMs: number): number {
    const matching = [...this.#connections].filter(({ target }) => target && matches(target));
    for (const { client } of matching) this.#host.after(overMs, () => client.destroy());
    return matching.length;
  }

  stats(): object {
    return { limit: Infinity, open: this.#connections.size, waiting: 0 };
  }

  async close(): Promise<void> {
    this.targets = [];
    for (const { client } of this.#connections) client.destroy();
  }

  #dispatch(connection: Connection): void {
    if (connection.target !== undefined || this.targets.length === 0) return;
    const { network } = this.#host;
    const { client, held } = connection;
    connection.target = network.dice.pick(this.targets);
    const { host, port } = connection.target;
    const member = new Socket(this.#host, network.resolve(host, port), port);
    client.onPacket = packet => member.send(packet);
    client.onClosed = () => member.destroy();
    member.onClosed = () => client.destroy();
    member.onPacket = packet => {
      client.send(packet);
      if (packet.isLast) for (const socket of [client, member]) socket.close();
    };
    for (const packet of held) member.send(packet);
  }
}
