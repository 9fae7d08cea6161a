import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import {
  type ClientPort,
  ClientPorts,
  type ClientPortsOptions,
  connectAsRoot,
} from '../peer/client-ports.ts';
import { keepToken } from './keep-token.ts';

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
