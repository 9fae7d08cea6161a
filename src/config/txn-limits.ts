import { SyncerError } from '../base/errors/errors.ts';

/*
 * Sizes the transactions that mirror mode sends to the destination. Each carries a batch of source
 * entries and updates the checkpoint. It also compares that key first (the "guard"), to detect
 * another writer or a repeated request.
 */

/**
 * The target number of operations per batch when there is a backlog. Larger batches are no faster,
 * and block the destination's readers for longer.
 */
const BATCH_OPS = 2_000;
/** The target size of a batch. */
const BATCH_BYTES = 512 * 1024;
/**
 * Bytes reserved in each request for everything but its operations: guard, checkpoint, header, user
 * name and auth revision.
 */
const ENVELOPE_BYTES = 4 * 1024;
export const ETCD_DEFAULT_TXN_OPS = 128;
export const ETCD_DEFAULT_REQUEST_BYTES = 1.5 * 1024 * 1024;
/**
 * Proxies such as nginx accept 1 MiB by default. A batch of several entries stays below that unless
 * --max-request-bytes was raised.
 */
const PROXY_SAFE_BYTES = 1024 * 1024 - 2 * ENVELOPE_BYTES;

/**
 * How many operations fit into one destination request. Nesting lets a request hold far more than
 * --max-txn-ops, because etcd applies that limit along each path of nested transactions, not to
 * their total (v3rpc checkTxnRequest). A list of k nested transactions plus the checkpoint uses k+1
 * of the limit, and each nested transaction may use the rest.
 */
export interface TxnLimits {
  /** Operations per nested transaction; 0 if operations are not nested. */
  readonly childOps: number;
  /** The most operations that one request can hold. */
  readonly maxOps: number;
  readonly maxBytes: number;
  /** The size at which a batch stops taking more entries. */
  readonly batchOps: number;
  readonly batchBytes: number;
  /** Replaces `batchBytes` if the entries overwrite each other: a larger batch merges more. */
  readonly mergedBatchBytes: number;
}

/**
 * Where other clients may write the same keys, an operation is wrapped in a further transaction,
 * which checks by the key's lease that the key is etcd-syncer's (see `ownedLeases`). That uses this
 * much of --max-txn-ops.
 */
const OWNERSHIP_CHECK_OPS = 3;

/**
 * Derives the batch limits from the destination's limits. Throws CONFIG_INVALID if they are too low
 * for any write.
 *
 * @param sharesKeys true if other clients of the destination may write keys with the same names, as
 *   with a ZooKeeper source
 */
export function txnLimits(
  configuredTxnOps: number,
  maxRequestBytes: number,
  sharesKeys = false,
): TxnLimits {
  const maxTxnOps = sharesKeys ? configuredTxnOps - OWNERSHIP_CHECK_OPS : configuredTxnOps;
  if (maxTxnOps < 2) {
    const minimum = 2 + configuredTxnOps - maxTxnOps;
    const text = `--max-txn-ops must be at least ${minimum}, to fit one operation and the checkpoint`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const maxBytes = maxRequestBytes - ENVELOPE_BYTES;
  if (maxBytes < ENVELOPE_BYTES) {
    throw new SyncerError(
      'CONFIG_INVALID',
      `--max-request-bytes must be at least ${2 * ENVELOPE_BYTES}`,
    );
  }
  // Splitting the limit evenly between the list and its children fits the most operations, about
  // (n/2)^2. With a small limit, a flat list fits more.
  const nestedOps = Math.max(0, Math.floor(maxTxnOps / 2) - 1);
  const nestedMax = nestedOps * (maxTxnOps - nestedOps - 1);
  const nests = nestedMax > maxTxnOps - 1;
  const childOps = nests ? nestedOps : 0;
  const maxOps = nests ? nestedMax : maxTxnOps - 1;
  const isRaised = maxRequestBytes > ETCD_DEFAULT_REQUEST_BYTES;
  return {
    childOps,
    maxOps,
    maxBytes,
    batchOps: Math.min(BATCH_OPS, maxOps),
    batchBytes: Math.min(BATCH_BYTES, maxBytes),
    mergedBatchBytes: isRaised ? maxBytes : Math.min(PROXY_SAFE_BYTES, maxBytes),
  };
}

/**
 * Returns what fits into one request if the destination accepts more than the `configured` limits
 * assume. The nested transactions keep their size, so requests are encoded as before.
 */
export function widenedLimits(
  configured: TxnLimits,
  accepted: { readonly txnOps: number | undefined; readonly requestBytes: number | undefined },
): TxnLimits {
  const { childOps, maxOps, maxBytes } = configured;
  const lists = (accepted.txnOps ?? 0) - OWNERSHIP_CHECK_OPS - childOps - 1;
  return {
    ...configured,
    maxOps: Math.max(maxOps, childOps * lists),
    maxBytes: Math.max(maxBytes, (accepted.requestBytes ?? 0) - ENVELOPE_BYTES),
  };
}
