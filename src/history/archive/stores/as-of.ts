import type { Store } from './store.ts';

/**
 * Lists only the objects that had been stored by a time on the store's own clock.
 *
 * A lock keeps a stolen credential from changing objects, but not from adding some. A reader starts at
 * the newest slice, which may then be forged, and may declare everything before it expired or damaged.
 */
export function storeAsOf(store: Store, timeMs: number): Store {
  return {
    url: store.url,
    async *list(folder, signal, { limit, ...range } = {}) {
      let count = 0;
      for await (const object of store.list(folder, signal, range)) {
        if (object.storedMs > timeMs) continue;
        yield object;
        count += 1;
        if (count === limit) return;
      }
    },
    read: (name, signal, maxBytes) => store.read(name, signal, maxBytes),
    create: (name, body, signal) => store.create(name, body, signal),
    delete: (name, signal) => store.delete(name, signal),
    [Symbol.dispose]: () => store[Symbol.dispose](),
  };
}
