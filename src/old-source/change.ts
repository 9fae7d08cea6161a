import type { ByteString } from '../base/model/bytes.ts';
import { primaryPrefix } from '../clusters/primary/record.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import { modeFacts } from '../config/mode-facts.ts';
import type { Config } from '../config/options.ts';

/** One write to one key of the old source. */
export interface Change {
  readonly revision: number;
  readonly key: ByteString;
  /** undefined for a deletion. */
  readonly value: Uint8Array | undefined;
  /** For a deletion, the lease that the key had; undefined if that is unknown. */
  readonly lease: bigint | undefined;
  /**
   * In a mirror's save: the key's mod revision at the primary then, or 0 if it was missing there.
   * Only set if replication has left the key as it was saved.
   */
  readonly primaryModRevision?: number | undefined;
}

export type HasEnded = (lease: bigint) => boolean;

/** Returns a test for the keys that were replicated. Only their changes are saved. */
export function replicatedKeys(config: Config): (key: ByteString) => boolean {
  const records = primaryPrefix(config.checkpointPrefix);
  if (modeFacts(config).copiesAllKeys) return key => !key.startsWith(records);
  const filter = keyFilterOf(config);
  return key => filter.map(key) !== undefined;
}

/** etcd stores an expiry like any other deletion, so only the key's lease tells them apart. */
export function causeOf(
  { value, lease }: Change,
  hasEnded: HasEnded,
): 'client' | 'expiry' | 'unknown' {
  if (value !== undefined || lease === 0n) return 'client';
  if (lease === undefined) return 'unknown';
  return hasEnded(lease) ? 'expiry' : 'client';
}

/** A line of changes.jsonl. `key` is for reading. It is inexact if the key is not UTF-8. */
export function lineOf(change: Change, hasEnded: HasEnded): string {
  const { revision, key, value, lease = 0n, primaryModRevision } = change;
  const keyBytes = Buffer.from(key, 'latin1');
  const fields = {
    revision,
    type: value === undefined ? 'delete' : 'put',
    key: keyBytes.toString('utf8'),
    key_base64: keyBytes.toString('base64'),
    ...(value === undefined
      ? lease !== 0n && { lease: lease.toString(16), lease_ended: hasEnded(lease) }
      : { value_base64: Buffer.from(value).toString('base64'), lease: lease.toString(16) }),
    primary_mod_revision: primaryModRevision,
  };
  return `${JSON.stringify(fields)}\n`;
}
