import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { type ClientPort, ClientPorts, type ClientPortsOptions } from '../promote/client-ports.ts';

export interface MemberClient {
  readonly member: Member;
  readonly port: ClientPort;
  readonly client: EtcdClient;
}

/**
 * A client with root access for each member of the old source. A login needs a leader, but its token
 * stays valid without one, so these clients still work once the cluster is fenced.
 */
export class MemberClients implements Disposable {
  readonly #ports: ClientPorts;
  readonly #all: MemberClient[] = [];

  private constructor(ports: ClientPorts) {
    this.#ports = ports;
  }

  /** Throws FAILBACK_FAILED unless the login works at every member. */
  static async open(context: Context, options: ClientPortsOptions): Promise<MemberClients> {
    const clients = new MemberClients(new ClientPorts(context, options));
    try {
      const ports = await clients.#ports.find();
      for (const [i, member] of options.members.entries())
        clients.#all.push(await logIn(member, ports[i] ?? []));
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
    for (const { client } of this.#all) client.close();
    this.#ports[Symbol.dispose]();
  }
}

async function logIn(member: Member, ports: readonly ClientPort[]): Promise<MemberClient> {
  let reason = `could not read /metrics at ${member.clientUrls.join(', ')}`;
  for (const port of ports) {
    const client = port.connect();
    try {
      // Like a snapshot, this needs the root role. It also needs a leader.
      await client.userNames();
      client.requiresLeader = false;
      return { member, port, client };
    } catch (error) {
      client.close();
      reason = errorText(error);
    }
  }
  throw new SyncerError(
    'FAILBACK_FAILED',
    `saving the old source's data needs root access to the client port of ${member.name}: ${reason}`,
  );
}
