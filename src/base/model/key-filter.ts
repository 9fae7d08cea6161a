import { SyncerError } from '../errors/errors.ts';
import { type ByteString, prefixEnd } from './bytes.ts';

export interface FilterOptions {
  /** Replicate keys under any of these; none = all keys. */
  readonly prefixes: readonly ByteString[];
  readonly excludePrefixes: readonly ByteString[];
  /** The replacement for the prefix at the destination; undefined = the prefix is kept. */
  readonly destPrefix: ByteString | undefined;
  /** Keys under it are positions of syncers and are never replicated. */
  readonly checkpointPrefix: ByteString;
  /**
   * True when keys are paths of a service registry: a prefix is a whole path, `/dubbo` is not `/dubbo2`. A service that
   * is registered at the destination as well has keys of the same names there, which stay its own.
   */
  readonly isRegistry?: boolean;
}

/** A range in the form of etcd's requests: key and range_end. */
interface KeyRange {
  readonly key: ByteString;
  readonly rangeEnd: ByteString;
}

/** The zero byte. At the end of a range it means behind the last key; at the start, the first possible key. */
const ZERO = '\0' as ByteString;

/**
 * Which keys are replicated, and where they land: the prefix that matched is replaced by
 * --dest-prefix, as make-mirror does.
 */
export class KeyFilter {
  readonly #options: FilterOptions;
  /**
   * Earlier releases concatenated a registry's prefixes as text. Where that gave other keys than joining them as paths
   * does, this is the `text` that they stored in the checkpoint; otherwise undefined.
   */
  readonly concatenatedText: string | undefined;

  /**
   * Errors: CONFIG_INVALID when two source keys could land on one destination key, or one key is under two prefixes.
   */
  constructor(options: FilterOptions) {
    const { prefixes, destPrefix } = options;
    if (destPrefix !== undefined && prefixes.length > 1) {
      throw new SyncerError(
        'CONFIG_INVALID',
        'a destination prefix needs a single --prefix: keys of several would fall together',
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
        'the destination prefix is that of the checkpoints, under which nothing is replicated',
      );
    }
    const joined = options.isRegistry === true ? joinableDestPrefix(options) : destPrefix;
    this.#options = { ...options, destPrefix: joined };
    this.concatenatedText = joined === destPrefix ? undefined : textOf(options);
  }

  /** True when every key is replicated under its own name but those of checkpoints. */
  get isIdentity(): boolean {
    const { prefixes, excludePrefixes, destPrefix } = this.#options;
    return prefixes.length === 0 && excludePrefixes.length === 0 && destPrefix === undefined;
  }

  /** Where positions are kept at the destination. */
  get checkpointPrefix(): ByteString {
    return this.#options.checkpointPrefix;
  }

  /** True when others may have keys of the same names at the destination, bound to leases of theirs. */
  get sharesKeys(): boolean {
    return this.#options.isRegistry === true;
  }

  /** True when keys may have another name at the destination. */
  get renames(): boolean {
    return this.#options.destPrefix !== undefined;
  }

  /** A text that is equal for filters with equal options, in whatever order. */
  get text(): string {
    return textOf(this.#options);
  }

  /** True when --exclude-prefix covers a source key, and so every key under it. */
  isExcluded(key: ByteString): boolean {
    return this.#options.excludePrefixes.some(prefix => isUnder(key, prefix, this.#options));
  }

  /** True when some key under `other` can be under a --prefix. */
  overlapsPrefixes(other: ByteString): boolean {
    const options = this.#options;
    const overlaps = (prefix: ByteString): boolean =>
      isUnder(other, prefix, options) || isUnder(prefix, other, options);
    return options.prefixes.length === 0 || options.prefixes.some(overlaps);
  }

  /** The destination's key; undefined when the key is not replicated. */
  map(key: ByteString): ByteString | undefined {
    const { prefixes, destPrefix, checkpointPrefix } = this.#options;
    if (key.startsWith(checkpointPrefix)) return undefined;
    if (this.isExcluded(key)) return undefined;
    const prefix =
      prefixes.length === 0 ? '' : prefixes.find(name => isUnder(key, name, this.#options));
    if (prefix === undefined) return undefined;
    if (destPrefix === undefined) return key;
    const mapped = (destPrefix + key.slice(prefix.length)) as ByteString;
    // An empty key can't exist, and a checkpoint must never be written as data.
    return mapped === '' || mapped.startsWith(checkpointPrefix) ? undefined : mapped;
  }

  /**
   * Maps a range of source keys to the destination's names, both as in requests (rangeEnd '' = the single key). Only
   * the part under the replaced prefix is mapped; undefined = there is no such part.
   */
  mapRange(key: ByteString, rangeEnd: ByteString): KeyRange | undefined {
    const { destPrefix } = this.#options;
    if (destPrefix === undefined) return { key, rangeEnd };
    const [prefix = '' as ByteString] = this.sourcePrefixes;
    const renamed = (name: ByteString): ByteString =>
      (destPrefix + name.slice(prefix.length)) as ByteString;
    if (rangeEnd === '') {
      const isNamed = key.startsWith(prefix) && renamed(key) !== '';
      return isNamed ? { key: renamed(key), rangeEnd } : undefined;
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

  /** Returns true when a key of the destination is where a replicated source key lands. */
  isTarget(destinationKey: ByteString): boolean {
    const { destPrefix } = this.#options;
    if (destPrefix !== undefined && !destinationKey.startsWith(destPrefix)) return false;
    const key = this.unmap(destinationKey);
    // With the whole tree under /zk, the key /zk2/a is not ours: 2/a is no path.
    if (this.sharesKeys && destPrefix !== undefined && !key.startsWith('/')) return false;
    return this.map(key) !== undefined;
  }

  /** The source's key that lands on a key under our prefixes of the destination. */
  unmap(destinationKey: ByteString): ByteString {
    const { prefixes, destPrefix } = this.#options;
    if (destPrefix === undefined) return destinationKey;
    return `${prefixes[0] ?? ''}${destinationKey.slice(destPrefix.length)}` as ByteString;
  }

  /**
   * The source's prefixes under which keys are replicated, ascending, none within another; [''] = all. Destination keys ascend
   * with them. There may be other keys under them.
   */
  get sourcePrefixes(): readonly ByteString[] {
    const { prefixes } = this.#options;
    if (prefixes.length === 0) return ['' as ByteString];
    return prefixes.filter(b => !prefixes.some(a => a !== b && b.startsWith(a))).sort();
  }

  /** The destination's prefixes that replicated keys can have, ascending; [''] = all. */
  get destinationPrefixes(): readonly ByteString[] {
    const { destPrefix } = this.#options;
    return destPrefix === undefined ? this.sourcePrefixes : [destPrefix];
  }
}

/** The format is fixed: checkpoints store its hash. */
function textOf({ prefixes, excludePrefixes, destPrefix }: FilterOptions): string {
  return JSON.stringify([[...prefixes].sort(), [...excludePrefixes].sort(), destPrefix ?? null]);
}

/**
 * Makes the destination prefix end in a slash exactly when the source prefix does, so that replacing one with the other
 * leaves a single slash before the rest of the path. A pair that already agrees is unchanged, and keeps its hash.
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
  const isWhole = key.length === prefix.length || prefix.endsWith('/') || prefix === '';
  return !isRegistry || isWhole || key[prefix.length] === '/';
}
