import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { Member } from '../../base/model/changes.ts';
import { pause } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isDeadlineExceeded } from '../../etcd/client/grpc-errors.ts';
import {
  type ClientPort,
  ClientPorts,
  type ClientPortsOptions,
  connectAsRoot,
} from '../peer/client-ports.ts';

export interface MemberClient {
  readonly member: Member;
  readonly port: ClientPort;
  readonly client: EtcdClient;
}

type Open = (member: Member, ports: ClientPorts, closed: AbortSignal) => Promise<MemberClient>;

/**
 * A client with root access for each member of a cluster. A login needs a leader, but its token
 * stays valid without one, so these clients still work once the cluster is fenced.
 */
export class MemberClients implements Disposable {
  readonly #ports: ClientPorts;
  readonly #all: MemberClient[] = [];
  readonly #closed = new AbortController();

  private constructor(ports: ClientPorts) {
    this.#ports = ports;
  }

  /** Throws STANDBY_CLIENT_PORT unless the login works at every member. */
  static open(context: Context, options: ClientPortsOptions): Promise<MemberClients> {
    const open: Open = async (member, ports, closed) => {
      const opened = await logIn(member, ports);
      void keepToken(opened.client, context.logger, closed);
      return opened;
    };
    return MemberClients.#openWith(open, context, options);
  }

  /** Needs only the members' metrics. The clients may lack any right. */
  static openUnchecked(context: Context, options: ClientPortsOptions): Promise<MemberClients> {
    return MemberClients.#openWith(connect, context, options);
  }

  static async #openWith(
    open: Open,
    context: Context,
    options: ClientPortsOptions,
  ): Promise<MemberClients> {
    const clients = new MemberClients(new ClientPorts(context, options));
    try {
      for (const member of options.members)
        clients.#all.push(await open(member, clients.#ports, clients.#closed.signal));
      return clients;
    } catch (error) {
      clients[Symbol.dispose]();
      throw error;
    }
  }

  get all(): readonly MemberClient[] {
    return this.#all;
  }

  [Symbol.dispose](): void {
    this.#closed.abort();
    for (const { client } of this.#all) client.close();
    this.#ports[Symbol.dispose]();
  }
}

async function connect(member: Member, ports: ClientPorts): Promise<MemberClient> {
  const [port] = await ports.findFor(member);
  return { member, port, client: port.connect() };
}

async function logIn(member: Member, ports: ClientPorts): Promise<MemberClient> {
  try {
    const { port, client } = await connectAsRoot(await ports.findFor(member));
    client.requiresLeader = false;
    return { member, port, client };
  } catch (error) {
    throw new SyncerError(
      'STANDBY_CLIENT_PORT',
      `etcd-syncer needs root access to the client port of ${member.name}: ${errorText(error)}`,
      {},
      { cause: error },
    );
  }
}

const USE_MS = 1_000;
const ANY_READ = { key: Uint8Array.of(0), serializable: true, keys_only: true };

/**
 * Keeps using a client's token until `signal` aborts. A member forgets a simple token that has been
 * idle for its --auth-token-ttl, and cannot issue another while it is fenced. Never rejects.
 */
export async function keepToken(
  client: EtcdClient,
  logger: Logger,
  signal: AbortSignal,
): Promise<void> {
  try {
    if ((await client.currentToken()) === '') return;
    // On a connection of its own, a timeout cannot disturb a download.
    using reader = client.withEndpoints([client.endpoint]);
    reader.requiresLeader = false;
    for (;;) {
      await pause(USE_MS, signal);
      await reader.range(ANY_READ).catch((error: unknown) => {
        if (!isDeadlineExceeded(error)) throw error;
      });
    }
  } catch (error) {
    if (signal.aborted) return;
    const details = { endpoint: client.endpoint, reason: errorText(error) };
    logger.warn(details, 'could not keep the auth token from expiring');
  }
}
