import type { Logger } from '../base/logger.ts';
import type { ByteString } from '../base/model/bytes.ts';
import type { Member } from '../base/model/changes.ts';
import { urlOf } from '../etcd/client/endpoint-url.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toId } from '../etcd/client/int64.ts';
import { toMember } from '../etcd/client/listed-member.ts';
import { clientUrlsOf } from './client-urls.ts';
import type { ComparedMember } from './compared-member.ts';
import { compareRevisions } from './majority/lost-writes.ts';
import { Voters } from './majority/voters.ts';

const NO_ADDRESS = { result: 'no-address' } as const;

interface StandbyVotersOptions {
  /** A client of --dest-endpoints. */
  readonly client: EtcdClient;
  /** A key that its login may read. */
  readonly readableKey: ByteString;
  /** Recognizes the members that a replica's etcd-syncer impersonates. */
  readonly isVirtual?: (member: Member) => boolean;
  /** For the requests of the members' clients. */
  readonly deadlineMs?: number;
  readonly logger: Logger;
}

/** Compares the standby's voting members with each other, each over a connection of its own. */
export class StandbyVoters implements Disposable {
  readonly #options: StandbyVotersOptions;
  #members: readonly Member[] = [];
  #connected: { readonly clusterId: bigint; readonly voters: Voters } | undefined;
  #hasUnread = false;

  constructor(options: StandbyVotersOptions) {
    this.#options = options;
  }

  /** Returns nothing for a standby of one member. Throws if the members cannot be listed. */
  async compare(): Promise<readonly ComparedMember[]> {
    const voters = await this.#list();
    const members = this.#members;
    if (members.length < 2) return [];
    await (this.#hasUnread ? voters.connect() : voters.connectIfDue());
    const results = await compareRevisions(members, ({ id }) =>
      voters.ask(id, async (_, { revision }) => revision),
    );
    const compared = members.map((member, i): ComparedMember => {
      const id = member.id.toString(16);
      const found = results[i];
      const isOutOfReach = found?.result === 'unread' && !this.#isListed(member);
      return { id, name: member.name || id, ...(found && !isOutOfReach ? found : NO_ADDRESS) };
    });
    this.#hasUnread = compared.some(({ result }) => result === 'unread');
    return compared;
  }

  /** For a member that `compare` has read. */
  clientOf({ id }: ComparedMember): EtcdClient | undefined {
    return this.#connected?.voters.clientOf(BigInt(`0x${id}`));
  }

  [Symbol.dispose](): void {
    this.#connected?.voters[Symbol.dispose]();
  }

  async #list(): Promise<Voters> {
    const { client, isVirtual } = this.#options;
    const { header, members } = await client.memberList({ linearizable: false });
    // A grpc-proxy lists only itself, without an ID.
    this.#members = members
      .map(toMember)
      .filter(member => member.id !== 0n && !member.isLearner && !isVirtual?.(member));
    const clusterId = toId(header?.cluster_id);
    if (this.#connected?.clusterId !== clusterId) {
      this[Symbol.dispose]();
      const options = { ...this.#options, clusterId, members: () => this.#members };
      this.#connected = { clusterId, voters: new Voters({ ...options, side: 'destination' }) };
    }
    return this.#connected.voters;
  }

  /**
   * True if --dest-endpoints has an address for the member. An advertised URL promises nothing: those of
   * a managed etcd are shared, or work only in the provider's network.
   */
  #isListed({ id }: Member): boolean {
    const endpoints = this.#options.client.endpoints.map(urlOf);
    const { own } = clientUrlsOf(id, this.#members, endpoints);
    return own.some(url => endpoints.includes(url)) || endpoints.length >= this.#members.length;
  }
}
