import { errorText } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { EMPTY_BYTES, toByteString } from '../base/model/bytes.ts';
import { printable } from '../base/util/printable.ts';
import { Voters } from '../clusters/majority/voters.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toId, toNumber } from '../etcd/client/int64.ts';

interface Sender {
  readonly id: bigint;
  readonly client: EtcdClient;
  readonly appliedIndex: number;
}

/**
 * Finds the members of a client's cluster that can send a snapshot, also those that its endpoints
 * do not list. It needs a quorum only if the client requires a leader.
 */
export class Senders implements Disposable {
  readonly #client: EtcdClient;
  readonly #logger: Logger;
  readonly #excluded = new Set<bigint>();
  readonly #opened = new DisposableStack();
  #voters: Voters | undefined;

  constructor(client: EtcdClient, logger: Logger) {
    this.#client = client;
    this.#logger = logger;
  }

  exclude(id: bigint): void {
    this.#excluded.add(id);
  }

  /** Returns a client of the most advanced member that responds. No member is returned twice. */
  async next(): Promise<EtcdClient | undefined> {
    const voters = this.#voters ?? (await this.#open());
    await voters.connect();
    const left = voters.all.filter(({ id }) => !this.#excluded.has(id));
    const answers = await Promise.all(left.map(({ id }) => this.#ask(voters, id)));
    const [best] = answers
      .filter(answer => answer !== undefined)
      .sort((a, b) => b.appliedIndex - a.appliedIndex);
    if (best !== undefined) this.exclude(best.id);
    return best?.client;
  }

  [Symbol.dispose](): void {
    this.#opened.dispose();
  }

  async #open(): Promise<Voters> {
    const { endpoints, requiresLeader } = this.#client;
    const client = this.#opened.use(this.#client.withEndpoints(endpoints));
    client.requiresLeader = requiresLeader;
    client.isSerializable = !requiresLeader;
    const { header } = await client.status();
    this.#voters = new Voters({
      client,
      clusterId: toId(header?.cluster_id),
      // A snapshot needs the root role, which may read any key.
      readableKey: toByteString(EMPTY_BYTES),
      logger: this.#logger,
    });
    return this.#opened.use(this.#voters);
  }

  async #ask(voters: Voters, id: bigint): Promise<Sender | undefined> {
    try {
      return await voters.ask(id, async client => {
        const { raftAppliedIndex } = await client.status();
        return { id, client, appliedIndex: toNumber(raftAppliedIndex) };
      });
    } catch (error) {
      const fields = { member: id.toString(16), reason: errorText(error) };
      this.#logger.debug(fields, 'could not ask a member for its snapshot');
      return undefined;
    }
  }
}

/** Returns a text such as "member a (1c9a)", without the name if the member list cannot be read. */
export async function nameSender(client: EtcdClient, id: bigint): Promise<string> {
  const listed = await client.memberList({ linearizable: false }).catch(() => undefined);
  return memberLabel(id, listed?.members.find(({ ID }) => toId(ID) === id)?.name);
}

export function memberLabel(id: bigint, name: string | null | undefined): string {
  return name ? `member ${printable(name)} (${id.toString(16)})` : `member ${id.toString(16)}`;
}
