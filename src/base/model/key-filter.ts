import { SyncerError } from '../errors/errors.ts';
import { type ByteString, prefixEnd } from './bytes.ts';

export interface FilterOptions {
  /** Keys under any of these prefixes are replicated. An empty list selects all keys. */
  readonly prefixes: readonly ByteString[];
  readonly excludePrefixes: readonly ByteString[];
  /** Replaces the source prefix at the destination. If undefined, keys keep their names. */
  readonly destPrefix: ByteString | undefined;
  /**
   * The prefix of checkpoints, the keys in which etcd-syncer records its progress at a destination.
   * Keys under it are never replicated.
   */
  readonly checkpointPrefix: ByteString;
  /**
   * True for a ZooKeeper source, whose keys are paths in a service registry. A prefix then matches
   * whole path segments: `/dubbo` does not match `/dubbo2`. A service may also register directly at
   * the destination, under the same key names; such keys belong to the service, not to etcd-syncer.
   */
  readonly isRegistry?: boolean;
}

/** The options that select keys and rename them. */
export type KeySelection = Pick<FilterOptions, 'prefixes' | 'excludePrefixes' | 'destPrefix'>;

/** A range as etcd requests express it: key and range_end. */
interface KeyRange {
  readonly key: ByteString;
  readonly rangeEnd: ByteString;
}

/**
 * As a range end, the zero byte means no upper bound. As a range start, it is the smallest possible
 * key.
 */
const ZERO = '\0' as ByteString;

/**
 * Decides which keys are replicated, and what they are called at the destination. As with `etcdctl
 * make-mirror`, --dest-prefix replaces the prefix that matched.
 */
export class KeyFilter {
  readonly #options: FilterOptions;
  /**
   * A checkpoint stores a hash of the filter's `text`. Earlier releases built a registry's
   * destination keys by plain concatenation instead of joining paths, and their checkpoints must
   * still be recognized. If the two methods give different keys, this is the `text` that those
   * releases used; otherwise undefined.
   */
  readonly concatenatedText: string | undefined;

  /**
   * Throws CONFIG_INVALID if two source keys could map to one destination key, or one key could
   * match two prefixes.
   */
  constructor(options: FilterOptions) {
    const { prefixes, destPrefix } = options;
    if (destPrefix !== undefined && prefixes.length > 1) {
      throw new SyncerError(
        'CONFIG_INVALID',
        'a destination prefix needs a single --prefix: keys from several prefixes could collide',
      );
    }
    const nested = prefixes.find((a, i) =>
      prefixes.some((b, j) => i !== j && isUnder(b, a, options)),
    );
    if (nested !== undefined) {
      throw new SyncerError(
        'CONFIG_INVALID',
        `--prefix ${JSON.stringify(nested)} is given twice or contains another --prefix`,
      );
    }
    if (destPrefix?.startsWith(options.checkpointPrefix)) {
      throw new SyncerError(
        'CONFIG_INVALID',
        'the destination prefix is under --checkpoint-prefix, where no keys are replicated: choose another --dest-prefix',
      );
    }
    const joined = options.isRegistry === true ? joinableDestPrefix(options) : destPrefix;
    this.#options = { ...options, destPrefix: joined };
    this.concatenatedText = joined === destPrefix ? undefined : canonicalText(options);
  }

  /** True if every key except checkpoints is replicated under its own name. */
  get isIdentity(): boolean {
    const { prefixes, excludePrefixes, destPrefix } = this.#options;
    return prefixes.length === 0 && excludePrefixes.length === 0 && destPrefix === undefined;
  }

  get selection(): KeySelection {
    const { prefixes, excludePrefixes, destPrefix } = this.#options;
    return { prefixes, excludePrefixes, destPrefix };
  }

  get checkpointPrefix(): ByteString {
    return this.#options.checkpointPrefix;
  }

  /**
   * True if other clients may own keys with the same names at the destination, attached to their
   * own leases.
   */
  get sharesKeys(): boolean {
    return this.#options.isRegistry === true;
  }

  /** True if keys may have a different name at the destination. */
  get renames(): boolean {
    return this.#options.destPrefix !== undefined;
  }

  /** A canonical form of the filter, independent of the order in which the prefixes were given. */
  get text(): string {
    return canonicalText(this.#options);
  }

  /** True if --exclude-prefix covers this source key, and therefore every key under it. */
  isExcluded(key: ByteString): boolean {
    return this.#options.excludePrefixes.some(prefix => isUnder(key, prefix, this.#options));
  }

  /** True if some key under `other` can also be under a --prefix. */
  overlapsPrefixes(other: ByteString): boolean {
    const options = this.#options;
    const overlaps = (prefix: ByteString): boolean =>
      isUnder(other, prefix, options) || isUnder(prefix, other, options);
    return options.prefixes.length === 0 || options.prefixes.some(overlaps);
  }

  /** Returns a source key's name at the destination, or undefined if the key is not replicated. */
  map(key: ByteString): ByteString | undefined {
    const { prefixes, destPrefix, checkpointPrefix } = this.#options;
    if (key.startsWith(checkpointPrefix)) return undefined;
    if (this.isExcluded(key)) return undefined;
    const prefix =
      prefixes.length === 0 ? '' : prefixes.find(name => isUnder(key, name, this.#options));
    if (prefix === undefined) return undefined;
    if (destPrefix === undefined) return key;
    const mapped = (destPrefix + key.slice(prefix.length)) as ByteString;
    // etcd has no empty key, and replicated data must never overwrite a checkpoint.
    return mapped === '' || mapped.startsWith(checkpointPrefix) ? undefined : mapped;
  }

  /**
   * Maps a range of source keys to destination keys. Both use request form, where an empty rangeEnd
   * means a single key. Only the part under the replaced prefix is mapped; returns undefined if
   * that part is empty.
   */
  mapRange(key: ByteString, rangeEnd: ByteString): KeyRange | undefined {
    const { destPrefix } = this.#options;
    if (destPrefix === undefined) return { key, rangeEnd };
    const [prefix = '' as ByteString] = this.sourcePrefixes;
    const renamed = (name: ByteString): ByteString =>
      (destPrefix + name.slice(prefix.length)) as ByteString;
    if (rangeEnd === '') {
      const isMapped = key.startsWith(prefix) && renamed(key) !== '';
      return isMapped ? { key: renamed(key), rangeEnd } : undefined;
    }
    // A permission for all keys covers the whole prefix, including the key that equals the prefix.
    const start = key === ZERO || key < prefix ? prefix : key;
    if (!start.startsWith(prefix)) return undefined;
    const first = renamed(start) || ZERO;
    const end = prefixEnd(prefix);
    if (rangeEnd === ZERO || (end !== undefined && rangeEnd >= end)) {
      return { key: first, rangeEnd: prefixEnd(destPrefix) ?? ZERO };
    }
    return rangeEnd > start && renamed(rangeEnd) > first
      ? { key: first, rangeEnd: renamed(rangeEnd) }
      : undefined;
  }

  /** True if some replicated source key maps to this destination key. */
  isTarget(destinationKey: ByteString): boolean {
    const { destPrefix } = this.#options;
    if (destPrefix !== undefined && !destinationKey.startsWith(destPrefix)) return false;
    const key = this.unmap(destinationKey);
    // etcd has no empty key, so no source key maps to the bare destination prefix.
    if (key === '') return false;
    // If the whole tree is mapped to /zk, the key /zk2/a is not a target: 2/a is not a path.
    if (this.sharesKeys && destPrefix !== undefined && !key.startsWith('/')) return false;
    return this.map(key) !== undefined;
  }

  /** The inverse of `map`. The key must be under one of `destinationPrefixes`. */
  unmap(destinationKey: ByteString): ByteString {
    const { prefixes, destPrefix } = this.#options;
    if (destPrefix === undefined) return destinationKey;
    return `${prefixes[0] ?? ''}${destinationKey.slice(destPrefix.length)}` as ByteString;
  }

  /**
   * The source prefixes that cover all replicated keys, sorted and non-overlapping; [''] means all
   * keys. Their destination keys sort in the same order. They may also cover keys that are not
   * replicated.
   */
  get sourcePrefixes(): readonly ByteString[] {
    const { prefixes } = this.#options;
    if (prefixes.length === 0) return ['' as ByteString];
    return prefixes.filter(b => !prefixes.some(a => a !== b && b.startsWith(a))).sort();
  }

  /** The destination prefixes that cover all replicated keys, sorted; [''] means all keys. */
  get destinationPrefixes(): readonly ByteString[] {
    const { destPrefix } = this.#options;
    return destPrefix === undefined ? this.sourcePrefixes : [destPrefix];
  }
}

/** The `text` of a filter that replicates every key as it is. */
export const NO_FILTER_TEXT = canonicalText({
  prefixes: [],
  excludePrefixes: [],
  destPrefix: undefined,
});

/** This format must not change, because checkpoints store its hash. */
function canonicalText({ prefixes, excludePrefixes, destPrefix }: KeySelection): string {
  return JSON.stringify([[...prefixes].sort(), [...excludePrefixes].sort(), destPrefix ?? null]);
}

/**
 * Makes the destination prefix end in a slash exactly when the source prefix does, so that
 * replacing one with the other leaves a single slash before the rest of the path. Prefixes that
 * already agree are unchanged, so the filter's hash in existing checkpoints stays valid.
 */
function joinableDestPrefix({ prefixes, destPrefix }: FilterOptions): ByteString | undefined {
  if (destPrefix === undefined || destPrefix === '') return destPrefix;
  const slash = prefixes[0]?.endsWith('/') ? '/' : '';
  return (destPrefix.replace(/\/+$/, '') + slash) as ByteString;
}

function isUnder(
  key: ByteString,
  prefix: ByteString,
  { isRegistry = false }: Pick<FilterOptions, 'isRegistry'>,
): boolean {
  if (!key.startsWith(prefix)) return false;
  const endsAtBoundary = key.length === prefix.length || prefix.endsWith('/') || prefix === '';
  return !isRegistry || endsAtBoundary || key[prefix.length] === '/';
}
