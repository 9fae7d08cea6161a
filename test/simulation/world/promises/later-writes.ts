import { type Receipt, shown } from '../ledger.ts';
import type { World } from '../world.ts';

/**
 * `undo --saved` removes no client's later write. If the primary has the last write that any client
 * has sent for a key, then every save has an earlier one, whatever the values are.
 */
export class LaterWrites {
  readonly #world: World;
  /** The last write of each key, if the primary is known to have it. */
  readonly #last = new Map<string, Receipt>();

  constructor(world: World) {
    this.#world = world;
  }

  sent(key: string): void {
    this.#last.delete(key);
  }

  acknowledged(key: string, receipt: Receipt): void {
    this.#last.set(key, receipt);
  }

  /** Call this when the clients move. `hasMoved` says whether the new primary has a write. */
  keepOnly(hasMoved: (key: string) => boolean): void {
    for (const [key, { value }] of this.#last)
      if (value === undefined || !hasMoved(key)) this.#last.delete(key);
  }

  /** Runs the command, and throws if it has removed one of these writes. */
  async verifyAcross<T>(command: () => Promise<T>): Promise<T> {
    const world = this.#world;
    const startMs = world.now;
    const before = world.stateOf(world.primary).store;
    // A copier that has resumed may have changed a key that the clients had taken over.
    for (const [key, { value }] of this.#last)
      if (before.get(key)?.value !== value) this.#last.delete(key);
    const result = await command();
    // A member that has restarted may be behind its own log.
    if (world.primary.leader?.requests.hasPublished !== true) return result;
    const { store } = world.stateOf(world.primary);
    for (const [key, { value, revision, acknowledgedMs }] of this.#last) {
      const found = store.get(key)?.value;
      if (found === value) continue;
      // Only the history tells a key that was created and deleted from one that was never written,
      // and a transaction cannot compare the history.
      const isEvident = (): boolean =>
        acknowledgedMs < startMs &&
        revision > store.compacted &&
        store.rowsAfter(revision - 1).some(row => row.revision === revision && row.kv.key === key);
      if (value !== undefined || isEvident())
        throw new Error(
          `undo --saved has put ${shown(found)} at ${shown(key)}, where a client had later put ${shown(value)}`,
        );
    }
    return result;
  }
}
