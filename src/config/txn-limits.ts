import { SyncerError } from '../base/errors/errors.ts';

/** Operations of a batch when many wait: larger ones are no faster (docs/internals/decisions.md). */
const BATCH_OPS = 2_000;
/** Bytes of a usual batch. */
const BATCH_BYTES = 512 * 1024;
/** Bytes of a request beside its operations: guard, checkpoint, header, user name, auth revision. */
const ENVELOPE_BYTES = 4 * 1024;

/**
 * How operations are laid out within --max-txn-ops, which counts depth and not siblings
 * (v3rpc checkTxnRequest): a list of k nested transactions and the checkpoint takes k+1, and leaves
 * the rest for each of them.
 */
export interface TxnLimits {
  /** Operations of one nested transaction; 0 = all lie flat. */
  readonly childOps: number;
  /** Operations that fit into one request at all. */
  readonly maxOps: number;
  readonly maxBytes: number;
  /** Where a batch of several entries ends. */
  readonly batchOps: number;
  readonly batchBytes: number;
}

/** The part of --max-txn-ops taken by the nested transaction that checks who owns a key: see leasesOfOurs. */
const ASKING_OPS = 3;

/**
 * Errors: CONFIG_INVALID for limits that leave no room.
 *
 * @param sharesKeys see KeyFilter.sharesKeys
 */
export function txnLimits(
  mostTxnOps: number,
  maxRequestBytes: number,
  sharesKeys = false,
): TxnLimits {
  const maxTxnOps = sharesKeys ? mostTxnOps - ASKING_OPS : mostTxnOps;
  if (maxTxnOps < 2) {
    const least = 2 + mostTxnOps - maxTxnOps;
    const text = `--max-txn-ops must be at least ${least}: an operation and the checkpoint`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const maxBytes = maxRequestBytes - ENVELOPE_BYTES;
  if (maxBytes < ENVELOPE_BYTES) {
    throw new SyncerError(
      'CONFIG_INVALID',
      `--max-request-bytes must be at least ${2 * ENVELOPE_BYTES}`,
    );
  }
  // Half of the depth for the list, half for its children holds the most: (n/2)^2. Small limits hold more without
  // nesting.
  const nestedOps = Math.max(0, Math.floor(maxTxnOps / 2) - 1);
  const nestedMax = nestedOps * (maxTxnOps - nestedOps - 1);
  const nests = nestedMax > maxTxnOps - 1;
  const childOps = nests ? nestedOps : 0;
  const maxOps = nests ? nestedMax : maxTxnOps - 1;
  return {
    childOps,
    maxOps,
    maxBytes,
    batchOps: Math.min(BATCH_OPS, maxOps),
    batchBytes: Math.min(BATCH_BYTES, maxBytes),
  };
}
