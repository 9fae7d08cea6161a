import type { Fields } from './client.ts';

/** One request of the load, with its kind (the label in reports), method and caller. */
export interface Operation {
  readonly kind: string;
  /** Such as `KV/Put`. */
  readonly method: string;
  /** May contain `Symbolic` revisions, which are resolved when the request is sent. */
  readonly request: Fields;
  /** Undefined to send the request without a token. */
  readonly caller: string | undefined;
  /** Whether the request goes through the raft log if the server accepts it. */
  readonly isLogged: boolean;
}

/**
 * A revision relative to a base: the current revision, the compacted one, a key's last write, the
 * latest single put (with the offset counted in puts), or the first single put after the compacted
 * revision.
 */
export class Symbolic {
  readonly base: 'revision' | 'compacted' | 'key' | 'put' | 'compacted put';
  readonly offset: number;
  readonly key: string;

  constructor(base: Symbolic['base'], offset: number, key = '') {
    this.base = base;
    this.offset = offset;
    this.key = key;
  }
}

/** The revisions that the load has learned from responses. */
export interface KnownRevisions {
  readonly revision: number;
  readonly compacted: number;
  /** The revision of each key's last acknowledged put. */
  readonly written: ReadonlyMap<string, number>;
  /** Revisions created by single puts, in the order of their responses. */
  readonly puts: readonly number[];
}

/** Replaces the symbolic revisions in a request with numbers. */
export function resolve(value: unknown, known: KnownRevisions): unknown {
  if (value instanceof Symbolic) return String(numberOf(value, known));
  if (Array.isArray(value)) return value.map(item => resolve(item, known));
  if (typeof value !== 'object' || value === null || Buffer.isBuffer(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [name, resolve(field, known)]),
  );
}

function numberOf({ base, offset, key }: Symbolic, known: KnownRevisions): number {
  if (base === 'revision') return known.revision + offset;
  if (base === 'compacted') return known.compacted + offset;
  if (base === 'put') return known.puts.at(offset - 1) ?? known.compacted;
  if (base === 'compacted put') {
    return known.puts.find(revision => revision > known.compacted) ?? known.compacted;
  }
  return (known.written.get(key) ?? 0) + offset;
}
