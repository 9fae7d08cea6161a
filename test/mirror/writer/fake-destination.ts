import Long from 'long';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { Reader } from '../../../src/etcd/wire/cursor.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';

export const CHECKPOINT_KEY = bytes('cp');

/**
 * What happens to a transaction:
 * - answered: applied and answered normally
 * - refused: never reaches the destination
 * - unanswered: applied, but the response is lost
 * - late: fails for the caller, but is applied when the next request arrives
 * - overtaken: applied and answered after those that were sent with it
 * - repeated: applied, then retried by a proxy, which returns the second response
 * - held: fails for the caller, and is applied on `release`
 */
export type Fate =
  'answered' | 'refused' | 'unanswered' | 'late' | 'overtaken' | 'repeated' | 'held';

/**
 * A destination that applies guarded transactions as etcd does, and injects the faults listed in
 * `fates`.
 */
export class FakeDestination {
  version = 0;
  clusterId = 99n;
  members: readonly bigint[] = [];
  checkpoint: Uint8Array = new Uint8Array(0);
  #revision = 1;
  /** The values put, in the order in which they were applied. */
  readonly done: string[] = [];
  fates: Fate[] = [];
  #late: Uint8Array | undefined;
  #held: Uint8Array[] = [];
  readonly #waiting: (() => void)[] = [];

  /** Applies the held transactions. */
  release(): void {
    for (const request of this.#held.splice(0)) this.#apply(request);
  }

  async txn(request: Uint8Array): Promise<pb.TxnResponse> {
    const fate = this.fates.shift() ?? 'answered';
    const late = this.#late;
    this.#late = undefined;
    if (late !== undefined) this.#apply(late);
    if (fate === 'late') this.#late = request;
    if (fate === 'held') this.#held.push(request);
    if (fate === 'refused' || fate === 'late' || fate === 'held') {
      throw new SyncerError('DEST_UNREACHABLE', fate);
    }
    if (fate === 'overtaken') await this.#nextApplied();
    if (fate === 'repeated') this.#apply(request);
    const succeeded = this.#apply(request);
    for (const resolve of this.#waiting.splice(0)) resolve();
    if (fate === 'unanswered') throw new SyncerError('DEST_UNREACHABLE', fate);
    return new pb.TxnResponse({ succeeded, header: { revision: Long.fromNumber(this.#revision) } });
  }

  /** Resolves when another transaction has been applied, or after a short wait if none comes. */
  #nextApplied(): Promise<void> {
    return new Promise(resolve => {
      this.#waiting.push(resolve);
      setTimeout(resolve, 20);
    });
  }

  async range(): Promise<pb.RangeResponse> {
    const kv = {
      key: Buffer.from(CHECKPOINT_KEY),
      value: this.checkpoint,
      version: Long.fromNumber(this.version),
      mod_revision: Long.fromNumber(this.#revision),
    };
    const header = { cluster_id: toLong(this.clusterId) };
    return new pb.RangeResponse({ header, kvs: this.version === 0 ? [] : [kv] });
  }

  async memberList(): Promise<pb.MemberListResponse> {
    return new pb.MemberListResponse({ members: this.members.map(id => ({ ID: toLong(id) })) });
  }

  #apply(request: Uint8Array): boolean {
    const puts: [string, Uint8Array][] = [];
    let isGuarded = true;
    let isDeleted = false;
    const txn = new Reader(request);
    while (!txn.done) {
      if (txn.tag() === 0x0a) {
        const compare = fields(txn.nested());
        const value = compare.get(7) as Uint8Array | undefined;
        if (compare.has(5)) continue;
        if (value === undefined) isGuarded &&= Number(compare.get(4)) === this.version;
        else isGuarded &&= Buffer.compare(value, this.checkpoint) === 0;
      } else {
        const op = fields(txn.nested());
        // These tests never delete anything but the checkpoint.
        isDeleted = op.has(3);
        if (isDeleted) continue;
        const put = fields(new Reader(op.get(2) as Uint8Array));
        puts.push([Buffer.from(put.get(1) as Uint8Array).toString(), put.get(2) as Uint8Array]);
      }
    }
    if (!isGuarded) return false;
    for (const [key, value] of puts) {
      if (key === CHECKPOINT_KEY) this.checkpoint = value;
      else this.done.push(Buffer.from(value).toString());
    }
    this.version = isDeleted ? 0 : this.version + 1;
    this.#revision += 1;
    return true;
  }
}

function fields(reader: Reader): Map<number, Uint8Array | number> {
  const found = new Map<number, Uint8Array | number>();
  while (!reader.done) {
    const tag = reader.tag();
    found.set(tag >>> 3, (tag & 7) === 2 ? reader.slice() : reader.uint());
  }
  return found;
}
