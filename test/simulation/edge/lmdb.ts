import { createRequire } from 'node:module';
import type SortedTree from 'sorted-btree';
import type { StoredFile } from '../machine/disk.ts';
import { currentHost } from '../machine/scheduler.ts';
import { commit, fileAt, later } from './disk-calls.ts';

/* The parts of lmdb that the state uses. A transaction is atomic, and durable once it resolves. */

const { default: BTree } = createRequire(import.meta.url)('sorted-btree');

type Value = string | Buffer;
type Tables = ReadonlyMap<string, SortedTree.default<string, Value>>;

const PAGE_BYTES = 512;
/** Two meta pages with the fields that src/storage/state/state-file.ts checks. */
const HEADER = Buffer.alloc(2 * PAGE_BYTES);
for (const page of [0, PAGE_BYTES]) {
  HEADER.writeUInt32LE(0xbeefc0de, page + 24);
  HEADER.writeUInt32LE(PAGE_BYTES, page + 48);
}

const NAMES = ['meta', 'key', 'lease', 'attachment'];
const NO_TABLES: Tables = new Map(NAMES.map(name => [name, new BTree()]));

/** A backup is sent to another host as bytes. At this offset, they have its position in `backups()`. */
const BACKUP_AT = 256;
const BACKUPS = new WeakMap<object, Tables[]>();

function backups(): Tables[] {
  const { network } = currentHost();
  if (!BACKUPS.has(network)) BACKUPS.set(network, []);
  return BACKUPS.get(network) ?? [];
}

class Environment {
  readonly #path: string;
  readonly #file: StoredFile;

  constructor(dir: string) {
    const { disk } = currentHost();
    this.#path = `${dir}/data.mdb`;
    if (!disk.text(this.#path)) disk.put(this.#path, HEADER).tables = NO_TABLES;
    this.#file = fileAt(disk, this.#path);
    this.#file.tables ??= backups()[this.#file.contents.readUInt32LE(BACKUP_AT)];
  }

  get #tables(): Tables {
    return this.#file.tables as Tables;
  }

  openDB({ name }: { readonly name: string }): unknown {
    const table = () => this.#tables.get(name) as SortedTree.default<string, Value>;
    const copied = (value: Value | undefined) =>
      value instanceof Uint8Array ? Buffer.from(value) : value;
    return {
      get: (key: string) => copied(table().get(key)),
      getBinaryFast: (key: string) => table().get(key),
      getStats: () => ({ entryCount: table().size }),
      putSync: (key: string, value: Value) => table().set(key, copied(value) ?? value),
      removeSync: (key: string) => table().delete(key),
      *getRange({ start }: { readonly start: string }) {
        for (const [key, value] of table().entries(start)) yield { key, value: copied(value) };
      },
    };
  }

  transaction(write: () => void): Promise<void> {
    return commit('commit', this.#path, HEADER, () => {
      // The clones are lazy. Readers and copies of the disk keep the previous tables.
      this.#file.tables = new Map([...this.#tables].map(([name, tree]) => [name, tree.clone()]));
      write();
    });
  }

  backup(dir: string): Promise<void> {
    return later(disk => {
      const contents = Buffer.from(HEADER);
      contents.writeUInt32LE(backups().push(this.#tables) - 1, BACKUP_AT);
      disk.put(`${dir}/data.mdb`, contents);
    });
  }

  resetReadTxn(): void {}

  async close(): Promise<void> {}
}

export function open({ path }: { readonly path: string }): Environment {
  return new Environment(path);
}
