import type { ByteString } from '../../base/model/bytes.ts';
import type { Request, RequestOp } from '../../etcd/wire/types.ts';
import { bothBranches, walkTxn } from '../../etcd/wire/walk-txn.ts';
import { requestsAfter, WRITES } from '../../sources/raft/late-writes.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';

/** Entries that are decoded at a time, newest first. Under direct writes the first few contain one. */
const SCAN_ENTRIES = 64;
/** Only clients grant leases. A revoke may also be the leader's, for a lease that has expired. */
export const CLIENT_WRITES: ReadonlySet<Request['kind']> = new Set([...WRITES, 'lease-grant']);

/** A write that a client sent to the source's own endpoints, and not through the standby. */
export interface DirectWrite {
  /** When it was seen here, by Date.now() and by performance.now(). */
  readonly at: Date;
  readonly atMs: number;
  readonly kind: Request['kind'];
  /** undefined = the request has no key, such as a lease grant. */
  readonly key: ByteString | undefined;
}

type Log = Pick<SegmentedLog, 'base' | 'lastIndex' | 'read'>;

/** Tracks the last direct write at the source. Log entries carry no time, so only entries that arrive live count. */
export class DirectWrites {
  readonly #log: Log;
  readonly #forwarders: readonly bigint[];
  /** undefined until the log has caught up with the source. */
  #scanned: number | undefined;
  #last: DirectWrite | undefined;
  #scanning: Promise<void> = Promise.resolve();

  /** @param forwarders the members of the standby whose clients' writes are forwarded */
  constructor(log: Log, forwarders: readonly bigint[]) {
    this.#log = log;
    this.#forwarders = forwarders;
  }

  /** undefined = none was seen. */
  get last(): DirectWrite | undefined {
    return this.#last;
  }

  /** Entries after this index arrive live. Only the first call counts. */
  startAfter(index: number): void {
    this.#scanned ??= index;
  }

  /** Searches the entries that have arrived since the last scan. */
  async scan(): Promise<void> {
    const scan = (): Promise<void> => this.#scan();
    this.#scanning = this.#scanning.then(scan, scan);
    await this.#scanning;
  }

  async #scan(): Promise<void> {
    const log = this.#log;
    const end = log.lastIndex;
    if (this.#scanned === undefined || end <= this.#scanned) return;
    for (let to = end; to > Math.max(this.#scanned, log.base.index); to -= SCAN_ENTRIES) {
      const from = Math.max(this.#scanned, log.base.index, to - SCAN_ENTRIES);
      let newest: Request | undefined;
      for await (const request of requestsAfter(log, from, to, this.#forwarders)) {
        if (CLIENT_WRITES.has(request.kind)) newest = request;
      }
      if (newest === undefined) continue;
      const { kind } = newest;
      this.#last = { at: new Date(), atMs: performance.now(), kind, key: keyOf(newest) };
      break;
    }
    this.#scanned = end;
  }
}

function keyOf(request: Request | RequestOp): ByteString | undefined {
  if (request.kind === 'put' || request.kind === 'delete-range') return request.key;
  if (request.kind !== 'txn') return undefined;
  let key: ByteString | undefined;
  walkTxn(request, bothBranches, op => {
    key ??= keyOf(op);
  });
  return key;
}
