import type { RangeRequest } from '../../src/etcd/client/etcd-client.ts';
import { etcdserverpb as pb } from '../../src/etcd/wire/generated/rpc.js';

interface Row {
  readonly mod_revision: number;
  readonly value?: Uint8Array;
  readonly lease?: number;
}

const nameOf = (key?: Uint8Array | null): string => Buffer.from(key ?? []).toString();

/** The keys of a promoted cluster, with the requests that correct its watchers. */
export class PromotedKeys {
  readonly rows: Map<string, Row>;
  /** Includes those that have failed. */
  readonly txns: pb.TxnRequest[] = [];
  /** The keys that were written since their last read, so that a compare fails. */
  readonly #unread = new Set<string>();
  reads = 0;
  revision = 29;
  /** Runs before each transaction is applied. */
  onTxn = (_: pb.TxnRequest): void => undefined;

  constructor(rows: Readonly<Record<string, Row>>) {
    this.rows = new Map(Object.entries(rows));
  }

  readonly readRanges = async (ranges: readonly RangeRequest[]) => {
    this.reads += 1;
    const responses = ranges.map(({ key }) => {
      this.#unread.delete(nameOf(key));
      const row = this.rows.get(nameOf(key));
      return { response_range: { kvs: row ? [row] : [] } };
    });
    return { responses } as unknown as pb.TxnRangesResponse;
  };

  readonly txn = async (bytes: Uint8Array) => {
    const request = pb.TxnRequest.decode(bytes);
    this.txns.push(request);
    this.onTxn(request);
    const succeeded = request.compare.every(({ key }) => !this.#unread.has(nameOf(key)));
    if (succeeded) this.write(...request.success.map(op => nameOf(op.request_put?.key)));
    return { succeeded, header: { revision: this.revision } };
  };

  write(...keys: readonly string[]): void {
    this.revision += 1;
    for (const key of keys) {
      this.rows.set(key, { ...this.rows.get(key), mod_revision: this.revision });
      this.#unread.add(key);
    }
  }
}
