import type { ByteString } from '../base/model/bytes.ts';
import type { KeyFilter } from '../base/model/key-filter.ts';

/** The prefixes to scan in each cluster. Both lists are ascending, and correspond item by item. */
interface Scope {
  readonly source: readonly ByteString[];
  readonly destination: readonly ByteString[];
}

/**
 * Returns the prefixes that a filter replicates, narrowed to source keys that start with `only`.
 *
 * @param only the empty string selects everything
 */
export function scopeOf(filter: KeyFilter, only: ByteString): Scope {
  const [renamedTo] = filter.destinationPrefixes;
  const source: ByteString[] = [];
  const destination: ByteString[] = [];
  for (const prefix of filter.sourcePrefixes) {
    const narrowed = prefix.startsWith(only) ? prefix : only.startsWith(prefix) ? only : undefined;
    if (narrowed === undefined) continue;
    source.push(narrowed);
    // Keys are renamed only when there is a single prefix: see KeyFilter.
    const isRenamed = filter.sourcePrefixes.length === 1 && renamedTo !== undefined;
    destination.push(
      isRenamed ? (`${renamedTo}${narrowed.slice(prefix.length)}` as ByteString) : narrowed,
    );
  }
  return { source, destination };
}
