import * as z from 'zod';
import { type ByteString, utf8ToByteString } from '../../../base/model/bytes.ts';
import type { ReplicationConfig } from '../../../config/options/replication.ts';
import { AtomicFile, jsonFormat } from '../../../storage/data-dir/atomic-file.ts';
import { isAtOrBelow, isSystem, pathOf, ROOT } from './keys.ts';

/** The nodes that are read: the subtrees of `roots`, minus the subtrees of `excluded`. */
export interface Scope {
  readonly roots: readonly ByteString[];
  readonly excluded: readonly ByteString[];
}

/** An observer receives all nodes, whichever of them are replicated. */
export const WHOLE_TREE: Scope = { roots: [ROOT], excluded: [] };

/**
 * Returns the nodes that a client has to read. An excluded prefix that ends in a slash excludes
 * only the descendants.
 */
export function scopeOf(config: Pick<ReplicationConfig, 'prefix' | 'excludePrefix'>): Scope {
  const roots = config.prefix.map(prefix => pathOf(utf8ToByteString(prefix))).sort();
  const excluded = config.excludePrefix.map(utf8ToByteString).sort();
  return { roots: roots.length === 0 ? [ROOT] : roots, excluded };
}

export function covers({ roots, excluded }: Scope, path: ByteString): boolean {
  const containsPath = (root: ByteString): boolean => isAtOrBelow(path, root);
  return roots.some(containsPath) && !excluded.some(containsPath) && !isSystem(path);
}

/**
 * The scopes that the local state may have been read with. Once the state has reached zxid `since`,
 * only the last one applies; before that, any of them may.
 */
interface ScopeRecord {
  readonly scopes: readonly Scope[];
  readonly since: number;
}

const PATHS = z.array(z.string().transform(path => path as ByteString));
const STORED = z.object({
  scopes: z.array(z.object({ roots: PATHS, excluded: PATHS })).min(1),
  since: z.number(),
});
const FORMAT = jsonFormat<ScopeRecord>(1, STORED);

/**
 * Remembers which nodes (the scope) were read into the state. The scope changes with the prefixes,
 * and between observer and client. The absence of a node that was never read proves nothing:
 * neither that this is a different ensemble, nor that its key must be deleted.
 */
export class StateScope {
  readonly #file: AtomicFile<ScopeRecord>;
  readonly #current: Scope;
  readonly #stateIndex: () => number;
  #record: ScopeRecord = { scopes: [WHOLE_TREE], since: 0 };

  private constructor(path: string, current: Scope, stateIndex: () => number) {
    this.#file = new AtomicFile(path, FORMAT);
    this.#current = current;
    this.#stateIndex = stateIndex;
  }

  /** @param stateIndex returns the last zxid that the state has on disk */
  static async open(path: string, current: Scope, stateIndex: () => number): Promise<StateScope> {
    const scope = new StateScope(path, current, stateIndex);
    scope.#record = (await scope.#file.read()) ?? scope.#record;
    return scope;
  }

  /** True when the state may have been read with a different scope than the current one. */
  get hasChanged(): boolean {
    return this.#stateIndex() > 0 && this.#otherScopes.length > 0;
  }

  /** Returns a predicate for the paths that are in both the current scope and the state's. */
  common(): (path: ByteString) => boolean {
    const scopes = [...this.#otherScopes, this.#current];
    return path => scopes.every(scope => covers(scope, path));
  }

  /** Records that the snapshot at this zxid is about to become the state. Throws DATA_DIR. */
  async recordSnapshot(since: number): Promise<void> {
    if (this.#record.scopes.every(scope => this.#isCurrent(scope))) return;
    const record = { scopes: [...this.#otherScopes, this.#current], since };
    await this.#file.write(record);
    this.#record = record;
  }

  /** The scopes, other than the current one, that the state may have been read with. */
  get #otherScopes(): readonly Scope[] {
    const { scopes, since } = this.#record;
    const possible = this.#stateIndex() >= since ? scopes.slice(-1) : scopes;
    return possible.filter(scope => !this.#isCurrent(scope));
  }

  #isCurrent(scope: Scope): boolean {
    return JSON.stringify(scope) === JSON.stringify(this.#current);
  }
}
