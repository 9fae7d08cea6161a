import { setTimeout as sleep } from 'node:timers/promises';
import type { ObservedRecords } from '../../../../apply/resolve-ambiguity.ts';
import { SyncerError } from '../../../../base/errors/errors.ts';
import type { ByteString } from '../../../../base/model/bytes.ts';
import type { KeyRecord } from '../../../../base/model/changes.ts';
import type { EtcdClient } from '../../../../etcd/client/etcd-client.ts';
import { isEtcdError } from '../../../../etcd/client/grpc-errors.ts';
import { toNumber } from '../../../../etcd/client/int64.ts';
import { keyRecordOf } from '../../../../etcd/client/read-key.ts';

const POLL_MS = 20;
/** How long to wait for a member that applies no entries. */
const APPLY_TIMEOUT_MS = 5_000;

/**
 * Client for the member named by --reference-member, whose result wins when members may have
 * applied an entry differently.
 */
export class ReferenceMember {
  readonly #client: Pick<EtcdClient, 'range' | 'status'>;

  constructor(client: Pick<EtcdClient, 'range' | 'status'>) {
    this.#client = client;
  }

  /** Waits until the member has applied the entry. Throws SOURCE_REFUSED if it stalls. */
  async waitForApplied(index: number): Promise<void> {
    let last = { applied: -1, atMs: 0 };
    for (;;) {
      const applied = toNumber((await this.#client.status()).raftAppliedIndex);
      if (applied >= index) return;
      if (applied > last.applied) last = { applied, atMs: performance.now() };
      if (performance.now() - last.atMs > APPLY_TIMEOUT_MS) {
        throw new SyncerError(
          'SOURCE_REFUSED',
          `the reference member has only applied entries up to ${applied}`,
        );
      }
      await sleep(POLL_MS);
    }
  }

  /**
   * Reads the keys at a revision, or returns 'future' if the member has not reached that revision.
   * The reads are serializable, so they reflect this member alone.
   */
  async readAt(revision: number, keys: readonly ByteString[]): Promise<ObservedRecords> {
    try {
      const records = await Promise.all(keys.map(key => this.#readKey(key, revision)));
      return new Map(keys.map((key, i) => [key, records[i]]));
    } catch (error) {
      if (isEtcdError(error, 'required revision is a future revision')) return 'future';
      throw error;
    }
  }

  async #readKey(key: ByteString, revision: number): Promise<KeyRecord | undefined> {
    const { kvs } = await this.#client.range({
      key: Buffer.from(key, 'latin1'),
      revision,
      serializable: true,
    });
    const [kv] = kvs ?? [];
    return kv && keyRecordOf(kv);
  }
}
