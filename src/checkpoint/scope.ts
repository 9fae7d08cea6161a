import type { ByteString } from '../base/model/bytes.ts';
import { type KeyFilter, NO_FILTER_TEXT } from '../base/model/key-filter.ts';
import { filterHash } from './checkpoint.ts';
import type { Checkpoint } from './types.ts';

/* What a checkpoint says about the keys that its pair writes and owns. */

/** Every transaction carries the checkpoint. A shorter prefix only covers more. */
const MAX_PREFIX_BYTES = 48;

/** Returns the value for `Policy.prefix`. */
export function commonPrefixOf(filter: KeyFilter): ByteString | undefined {
  if (filter.isIdentity) return undefined;
  const { destinationPrefixes } = filter;
  const [first = '', last = ''] = [destinationPrefixes[0], destinationPrefixes.at(-1)];
  let length = 0;
  while (length < Math.min(first.length, MAX_PREFIX_BYTES) && first[length] === last[length])
    length += 1;
  return first.slice(0, length) as ByteString;
}

/**
 * True if every key in the replicated ranges belongs to the pair, so that replication may delete
 * those that the source lacks. Otherwise it owns only the keys that it is known to have written.
 */
export function ownsAllKeys(checkpoint: Pick<Checkpoint, 'policy'> | undefined): boolean {
  return checkpoint?.policy.keepsForeign !== true;
}

/** True if the pair replicates all keys of an etcd cluster. */
export function isUnfiltered({ source, policy: { filter } }: Checkpoint): boolean {
  const hasFilter = filter !== undefined && filter !== filterHash({ text: NO_FILTER_TEXT });
  return source !== 'zookeeper' && !hasFilter;
}

/** False if the checkpoint's pair is known to write none of the filter's keys. */
export function mayOverlap({ policy: { prefix } }: Checkpoint, filter: KeyFilter): boolean {
  if (prefix === undefined) return true;
  return filter.destinationPrefixes.some(own => own.startsWith(prefix) || prefix.startsWith(own));
}
