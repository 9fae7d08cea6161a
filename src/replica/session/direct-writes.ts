import type { ByteString } from '../../base/model/bytes.ts';
import { primaryPrefix } from '../../clusters/primary/record.ts';
import type { Config } from '../../config/options.ts';
import type { Request, RequestOp } from '../../etcd/wire/types.ts';
import { bothBranches, walkTxn } from '../../etcd/wire/walk-txn.ts';
import { requestsAfter, WRITES } from '../../learner/node/late-writes.ts';
import type { SegmentedLog } from '../../storage/log/segmented-log.ts';

/**
 * Entries to decode per batch. The scan starts with the newest batch, which usually contains a
 * direct write if there are any.
 */
const SCAN_ENTRIES = 64;
/**
 * The requests that only a client can cause. Lease revokes are excluded, because the leader also
 * issues them for expired leases.
 */
export const CLIENT_WRITES: ReadonlySet<Request['kind']> = new Set([...WRITES, 'lease-grant']);

/** A write that a client sent to the source's own endpoints, rather than through the standby. */
export interface DirectWrite {
  /** When etcd-syncer saw the write: `at` by the wall clock, `atMs` by performance.now(). */
  readonly at: Date;
  readonly atMs: number;
  readonly kind: Request['kind'];
  /** undefined for a request without a key, such as a lease grant. */
  readonly key: ByteString | undefined;
}

type Log = Pick<SegmentedLog, 'base' | 'lastIndex' | 'read'>;

/**
 * Tracks the last direct write to the source. A recent one tells a promotion that a client still
 * uses the source, and would lose its next writes. Log entries have no timestamps, so only entries
 * received live are considered, not the backlog.
 */
export class DirectWrites {
  readonly #log: Log;
  readonly #forwarders: () => readonly bigint[];
  readonly #isInScope: (request: Request) => boolean;
  /** The last index scanned; undefined until `startAfter` is called. */
  #scanned: number | undefined;
  #last: DirectWrite | undefined;
  #scanning: Promise<void> = Promise.resolve();

  /** @param forwarders returns the standby members whose client writes are forwarded to the source */
  constructor(
    log: Log,
    forwarders: () => readonly bigint[],
    isInScope: (request: Request) => boolean,
  ) {
    this.#isInScope = isInScope;
    this.#log = log;
    this.#forwarders = forwarders;
  }

  /** undefined if no direct write has been seen. */
  get last(): DirectWrite | undefined {
    return this.#last;
  }

  /** Sets the index after which entries are received live. Only the first call has an effect. */
  startAfter(index: number): void {
    this.#scanned ??= index;
  }

  /** Scans the entries that were received since the last scan. */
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
      for await (const request of requestsAfter(log, from, to, this.#forwarders())) {
        if (CLIENT_WRITES.has(request.kind) && this.#isInScope(request)) newest = request;
      }
      if (newest === undefined) continue;
      const { kind } = newest;
      this.#last = { at: new Date(), atMs: performance.now(), kind, key: keyOf(newest) };
      break;
    }
    this.#scanned = end;
  }
}

/** Returns a test that fails for etcd-syncer's own writes of the primary record. */
export function isClientWrite({ checkpointPrefix }: Config): (request: Request) => boolean {
  const prefix = primaryPrefix(checkpointPrefix);
  return request => keyOf(request)?.startsWith(prefix) !== true;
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
