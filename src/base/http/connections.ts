import type { Server, Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import { IDLE_MS, MAX_CONNECTIONS } from './limits.ts';

/** One connection: the TCP socket, and the TLS socket over it. */
interface Connection {
  readonly sockets: Set<Socket>;
  /** The number of in-flight requests that protect the connection from eviction. */
  protectedRequests: number;
}

/**
 * Bounds the connections of a listener, and closes idle ones. At the limit, the oldest unprotected connection is evicted,
 * so that anonymous clients cannot lock out members, operators or probes.
 */
export class Connections {
  readonly #limit: number;
  /** Oldest first. */
  readonly #all = new Map<string | Socket, Connection>();

  constructor(limit = MAX_CONNECTIONS) {
    this.#limit = limit;
  }

  get size(): number {
    return this.#all.size;
  }

  /** Tracks the connections of a server. Several servers may share the limit. */
  track(server: Server): void {
    server.on('connection', socket => this.#add(socket));
    const ready = server instanceof TlsServer ? 'secureConnection' : 'connection';
    server.on(ready, (socket: Socket) => this.#awaitRequest(socket));
  }

  /** Exempts the connection of a member or an operator from eviction, until the returned function is called. */
  protect(socket: Socket): () => void {
    const connection = this.#all.get(keyOf(socket));
    if (connection === undefined) return () => undefined;
    connection.protectedRequests += 1;
    return () => {
      connection.protectedRequests -= 1;
    };
  }

  destroyAll(): void {
    for (const { sockets } of this.#all.values()) destroy(sockets);
  }

  #add(socket: Socket): void {
    if (this.#all.size >= this.#limit && !this.#evictOldest()) {
      socket.destroy();
      return;
    }
    const key = keyOf(socket);
    this.#all.set(key, { sockets: new Set([socket]), protectedRequests: 0 });
    socket.setKeepAlive(true, IDLE_MS);
    socket.once('close', () => this.#all.delete(key));
    socket.on('error', () => socket.destroy());
  }

  /**
   * Closes the connection if it stays idle before its first request.
   *
   * @param socket the socket that carries requests: with TLS, the TLS socket after its handshake
   */
  #awaitRequest(socket: Socket): void {
    this.#all.get(keyOf(socket))?.sockets.add(socket);
    socket.on('timeout', () => socket.destroy());
    socket.on('error', () => socket.destroy());
    socket.setTimeout(IDLE_MS);
  }

  #evictOldest(): boolean {
    for (const [key, { sockets, protectedRequests }] of this.#all) {
      if (protectedRequests > 0) continue;
      this.#all.delete(key);
      destroy(sockets);
      return true;
    }
    return false;
  }
}

function destroy(sockets: ReadonlySet<Socket>): void {
  for (const socket of sockets) socket.destroy();
}

/**
 * Returns the key under which a TCP socket and the TLS socket over it find the same `Connection`:
 * their addresses, which are all that they have in common. A Unix socket has no address, so it is
 * its own key.
 */
function keyOf(socket: Socket): string | Socket {
  if (socket.remoteAddress === undefined || socket.remotePort === undefined) return socket;
  return `${socket.remoteAddress} ${socket.remotePort} ${socket.localPort ?? ''} ${socket.localAddress ?? ''}`;
}
