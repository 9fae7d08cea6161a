import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { EtcdClient, WriterSource } from './etcd-client.ts';
import { unlessEtcdError } from './grpc-errors.ts';
import { toId, toNumber } from './int64.ts';

const STATUS_MS = 2_000;
/** etcd reports no progress of a compaction or a defragmentation. */
const WORK_MS = 30 * 60_000;
/** Behind a load balancer, each new connection may lead to another member. */
const CONNECTIONS_PER_VOTER = 8;

/**
 * Frees space in a cluster's members. It uses only the client's endpoints, because an advertised URL
 * may lead to another cluster from this host. It needs the root role.
 */
export class Maintenance implements Disposable {
  readonly #client: EtcdClient;
  readonly #members = new Map<bigint, EtcdClient>();
  #unlisted: readonly string[] = [];

  static async connect(client: EtcdClient): Promise<Maintenance> {
    const maintenance = new Maintenance(client);
    try {
      await maintenance.#findMembers();
      return maintenance;
    } catch (error) {
      maintenance[Symbol.dispose]();
      throw error;
    }
  }

  private constructor(client: EtcdClient) {
    this.#client = client;
  }

  /** The names of the voters that were not reached, unless endpoints that are down account for them. */
  get unlisted(): readonly string[] {
    return this.#unlisted;
  }

  /** Discards all history, and waits until every member has freed its pages. */
  async compact(permit: WriterSource): Promise<void> {
    const { header } = await this.#client.range({ key: Uint8Array.of(0) });
    for (const member of this.#members.values()) {
      // A member that refuses the repetition still waits for the compaction in progress.
      const writer = permit.writer(member);
      const compacting = writer.compact(toNumber(header?.revision), { physical: true });
      await unlessEtcdError('required revision has been compacted', compacting);
    }
  }

  /** Shrinks one member's file at a time, and returns the size of the largest. */
  async defragment(): Promise<number> {
    let largest = 0;
    for (const member of this.#members.values()) {
      await member.defragment();
      largest = Math.max(largest, toNumber((await member.status()).dbSize));
    }
    return largest;
  }

  /** Clears the NOSPACE alarms, including those of members that are down or removed. */
  async disarm(): Promise<void> {
    for (const text of (await this.#client.status()).errors ?? []) {
      if (!text.includes('NOSPACE')) continue;
      await this.#client.disarmNoSpace(BigInt(/memberID:\s*(\d+)/.exec(text)?.[1] ?? 0));
    }
  }

  [Symbol.dispose](): void {
    for (const member of this.#members.values()) member.close();
  }

  async #findMembers(): Promise<void> {
    const { members } = await this.#client.memberList();
    const voters = members.filter(({ isLearner }) => !isLearner);
    let { endpoints } = this.#client;
    for (let round = 0; round < CONNECTIONS_PER_VOTER * voters.length; round += 1) {
      const areUp = await Promise.all(endpoints.map(endpoint => this.#connectTo(endpoint)));
      endpoints = endpoints.filter((_, i) => areUp[i]);
      if (this.#members.size === 0)
        throw new SyncerError('DEST_UNREACHABLE', 'no member has reported its status');
      const missing = voters.filter(({ ID }) => !this.#members.has(toId(ID)));
      const downCount = this.#client.endpoints.length - endpoints.length;
      this.#unlisted = missing.length > downCount ? missing.map(({ name }) => name ?? '') : [];
      if (this.#unlisted.length === 0) return;
    }
  }

  /** Returns false if the endpoint is down. */
  async #connectTo(endpoint: string): Promise<boolean> {
    const member = this.#client.onNewConnection(endpoint, { deadlineMs: WORK_MS });
    const timeout = AbortSignal.timeout(STATUS_MS);
    try {
      const id = toId((await orAborted(member.status(), timeout)).header?.member_id);
      this.#members.get(id)?.close();
      this.#members.set(id, member);
      return true;
    } catch (error) {
      member.close();
      if (timeout.aborted || toSyncerError(error).code === 'DEST_UNREACHABLE') return false;
      throw error;
    }
  }
}
