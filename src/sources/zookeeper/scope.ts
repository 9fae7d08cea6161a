import { z } from 'zod';
import { type ByteString, utf8ToByteString } from '../../base/model/bytes.ts';
import type { ReplicationConfig } from '../../config/options/replication.ts';
import { type Format, Slot } from '../../storage/data-dir/slot.ts';
import { isBelow, isSystem, pathOf, ROOT } from './keys.ts';

/** The nodes that are read: those at or below a root, and at or below nothing that is excluded. */
export interface Scope {
  readonly roots: readonly ByteString[];
  readonly excluded: readonly ByteString[];
}

/** An observer is sent all nodes, whichever are replicated. */
export const WHOLE_TREE: Scope = { roots: [ROOT], excluded: [] };

/** The nodes that a client has to read. An excluded prefix that ends in a slash leaves out only what is below it. */
export function scopeOf(config: Pick<ReplicationConfig, 'prefix' | 'excludePrefix'>): Scope {
  const roots = config.prefix.map(prefix => pathOf(utf8ToByteString(prefix))).sort();
  const excluded = config.excludePrefix.map(utf8ToByteString).sort();
  return { roots: roots.length === 0 ? [ROOT] : roots, excluded };
}

export function covers({ roots, excluded }: Scope, path: ByteString): boolean {
  const isAbove = (root: ByteString): boolean => isBelow(path, root);
  return roots.some(isAbove) && !excluded.some(isAbove) && !isSystem(path);
}

/** A state at transaction `since` or later has the last of the scopes; an older one has any of them. */
interface ScopeRecord {
  readonly scopes: readonly Scope[];
  readonly since: number;
}

const PATHS = z.array(z.string().transform(path => path as ByteString));
const STORED = z.object({
  format: z.literal(1),
  scopes: z.array(z.object({ roots: PATHS, excluded: PATHS })).min(1),
  since: z.number(),
});
const FORMAT: Format<ScopeRecord> = {
  parse: text => STORED.parse(JSON.parse(text)),
  print: record => `${JSON.stringify({ format: 1, ...record })}\n`,
};

/**
 * Remembers which nodes our state was read from, over changes of the port or the prefixes. A node that was never read proves
 * nothing by its absence: neither another history, nor that its key has to go.
 */
export class StateScope {
  readonly #slot: Slot<ScopeRecord>;
  readonly #current: Scope;
  readonly #stateIndex: () => number;
  #record: ScopeRecord = { scopes: [WHOLE_TREE], since: 0 };

  private constructor(path: string, current: Scope, stateIndex: () => number) {
    this.#slot = new Slot(path, FORMAT);
    this.#current = current;
    this.#stateIndex = stateIndex;
  }

  /** @param stateIndex the last transaction that the state has on disk. Errors: DATA_DIR */
  static async open(path: string, current: Scope, stateIndex: () => number): Promise<StateScope> {
    const scope = new StateScope(path, current, stateIndex);
    scope.#record = (await scope.#slot.read()) ?? scope.#record;
    return scope;
  }

  /** The state may have been read from other nodes than are read now. */
  get hasChanged(): boolean {
    return this.#stateIndex() > 0 && this.#others.length > 0;
  }

  /** Returns a test for the paths that are read now, and were read for the state as well. */
  common(): (path: ByteString) => boolean {
    const scopes = [...this.#others, this.#current];
    return path => scopes.every(scope => covers(scope, path));
  }

  /** Notes that the picture at this transaction is about to become the state. Errors: DATA_DIR. */
  async pictured(since: number): Promise<void> {
    if (this.#record.scopes.every(scope => this.#isCurrent(scope))) return;
    const record = { scopes: [...this.#others, this.#current], since };
    await this.#slot.write(record);
    this.#record = record;
  }

  get #others(): readonly Scope[] {
    const { scopes, since } = this.#record;
    const possible = this.#stateIndex() >= since ? scopes.slice(-1) : scopes;
    return possible.filter(scope => !this.#isCurrent(scope));
  }

  #isCurrent(scope: Scope): boolean {
    return JSON.stringify(scope) === JSON.stringify(this.#current);
  }
}
