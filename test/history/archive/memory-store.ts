import { readFile } from 'node:fs/promises';
import type { Body, ListRange, Store } from '../../../src/history/archive/stores/store.ts';

type Request = 'list' | 'read' | 'create' | 'delete';

/** A store for tests without servers. store-contract.ts keeps it like the real ones. */
export class MemoryStore implements Store {
  readonly url = 's3://memory/test';
  readonly objects = new Map<string, { bytes: Buffer; storedMs: number }>();
  /** Such as `create slices/000000/001`. */
  readonly requests: string[] = [];
  now = (): number => Date.now();
  allowsDeletes = true;
  /** As if a versioned bucket had preserved them. */
  readonly hidden = new Set<string>();
  /** May throw or wait. A fault in `after` is a lost response. */
  before: (request: Request, name: string) => void | Promise<void> = () => undefined;
  after: (request: Request, name: string) => void | Promise<void> = () => undefined;

  async *list(folder: string, _: AbortSignal, { after = '', limit }: ListRange = {}) {
    await this.#begin('list', folder);
    const found = [...this.objects].filter(([name]) => name.startsWith(folder) && name > after);
    found.sort(([a], [b]) => (a < b ? -1 : 1));
    for (const [name, { bytes, storedMs }] of found.slice(0, limit))
      yield {
        name,
        bytes: bytes.length,
        storedMs,
        isDeleted: false,
        isHidden: this.hidden.has(name),
      };
  }

  async read(name: string, _: AbortSignal, maxBytes?: number) {
    await this.#begin('read', name);
    const object = this.objects.get(name);
    return object && chunksOf(object.bytes.subarray(0, maxBytes));
  }

  async create(name: string, body: Body) {
    await this.#begin('create', name);
    const bytes = Buffer.isBuffer(body) ? body : await readFile(body.path);
    const exists = this.objects.has(name);
    if (!exists) this.objects.set(name, { bytes, storedMs: this.now() });
    await this.after('create', name);
    return exists ? 'exists' : 'created';
  }

  async delete(name: string) {
    await this.#begin('delete', name);
    if (!this.allowsDeletes) return 'refused';
    this.objects.delete(name);
    await this.after('delete', name);
    return 'deleted';
  }

  [Symbol.dispose](): void {
    // The objects outlive their user.
  }

  async #begin(request: Request, name: string): Promise<void> {
    this.requests.push(`${request} ${name}`);
    await this.before(request, name);
  }
}

async function* chunksOf(bytes: Buffer): AsyncGenerator<Buffer> {
  yield bytes;
}
