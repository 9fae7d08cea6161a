import type { FileHandle } from 'node:fs/promises';
import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import type { Durability } from '../../base/util/write-behind.ts';
import { encodeMeta, META_PAGES } from './meta.ts';
import { BUCKET_FLAG, PAGE_HEADER_BYTES, PageFlag } from './page.ts';
import { PageFile, writeHeader } from './page-file.ts';
import type { TreePages } from './tree-pages.ts';
import { type Element, TreeWriter } from './tree-writer.ts';

/** u64 root page, u64 sequence. */
const BUCKET_HEADER_BYTES = 16;

export type { Element } from './tree-writer.ts';

export function elementOf(key: Uint8Array, value: Uint8Array): Element {
  const bytes = Buffer.concat([key, value]);
  return { bytes, start: 0, keySize: key.length, valueSize: value.length };
}

interface WriterOptions {
  /**
   * A bucket of another database, whose pages keep their IDs and are not copied. The file is then a
   * patch to that database (patched-database.ts).
   */
  readonly kept?: { readonly name: ByteString; readonly tree: TreePages } | undefined;
  /** 'durable' syncs the pages as they are written, which leaves little for the caller's final sync. */
  readonly durability?: Durability;
}

/**
 * Writes a new bbolt database sequentially, one bucket at a time, to build the snapshot files that
 * a standby cluster starts from. Regardless of the file's size, it holds only one batch of elements
 * and one page per tree level in memory.
 */
export class DatabaseWriter {
  readonly #file: PageFile;
  readonly #roots = new Map<ByteString, number | undefined>();
  readonly #isPatch: boolean;

  /** @param handle an empty file */
  constructor(handle: FileHandle, { kept, durability = 'temporary' }: WriterOptions = {}) {
    this.#file = new PageFile(handle, durability, kept?.tree.pageSize, kept?.tree.end);
    this.#isPatch = kept !== undefined;
    if (kept !== undefined) this.#roots.set(kept.name, kept.tree.root);
  }

  /** Writes a bucket. Its elements must be in key order. A batch's memory may be reused for the next. */
  async bucket(
    name: ByteString,
    batches: AsyncIterable<readonly Element[]> | Iterable<readonly Element[]>,
  ): Promise<void> {
    const tree = new TreeWriter(this.#file);
    for await (const batch of batches) {
      tree.addAll(batch);
      await this.#file.flush();
    }
    this.#roots.set(name, tree.end());
  }

  /**
   * Writes the root bucket, the freelist and the meta pages. Returns the size of the database in
   * bytes.
   */
  async end(): Promise<number> {
    const rootBucket = new TreeWriter(this.#file, BUCKET_FLAG);
    rootBucket.addAll(
      [...this.#roots.keys()]
        .sort()
        .map(name => elementOf(fromByteString(name), bucketValue(this.#roots.get(name)))),
    );
    const root = rootBucket.end() ?? this.#file.page(PageFlag.Leaf, 0, PAGE_HEADER_BYTES).id;
    // An empty freelist saves etcd from scanning every page to rebuild it on first start. A
    // patched database has free pages, which that scan finds.
    const freelist = this.#isPatch
      ? undefined
      : this.#file.page(PageFlag.Freelist, 0, PAGE_HEADER_BYTES).id;
    const { pageSize, pages: highWater } = this.#file;
    const metas = Buffer.alloc(META_PAGES * pageSize);
    for (const id of [0, 1]) {
      const page = metas.subarray(id * pageSize, (id + 1) * pageSize);
      writeHeader(page, id, PageFlag.Meta, 0, 0);
      encodeMeta(page, { pageSize, root, freelist, highWater, transaction: BigInt(id) });
    }
    await this.#file.end(metas);
    return highWater * pageSize;
  }
}

/**
 * Encodes a bucket's header. An empty bucket has an inline page instead of a tree (Bucket.write).
 */
function bucketValue(root: number | undefined): Buffer {
  if (root === undefined) {
    const value = Buffer.alloc(BUCKET_HEADER_BYTES + PAGE_HEADER_BYTES);
    writeHeader(value.subarray(BUCKET_HEADER_BYTES), 0, PageFlag.Leaf, 0, 0);
    return value;
  }
  const value = Buffer.alloc(BUCKET_HEADER_BYTES);
  value.writeBigUInt64LE(BigInt(root), 0);
  return value;
}
