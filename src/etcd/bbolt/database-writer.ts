import type { FileHandle } from 'node:fs/promises';
import { type ByteString, fromByteString } from '../../base/model/bytes.ts';
import { encodeMeta } from './meta.ts';
import { BUCKET_FLAG, PAGE_HEADER_BYTES, PageFlag } from './page.ts';
import { PAGE_BYTES, PageFile, writeHeader } from './page-file.ts';
import { type Element, TreeWriter } from './tree-writer.ts';

/** u64 root page, u64 sequence. */
const BUCKET_HEADER_BYTES = 16;

export type { Element } from './tree-writer.ts';

export function elementOf(key: Uint8Array, value: Uint8Array): Element {
  const bytes = Buffer.concat([key, value]);
  return { bytes, start: 0, keySize: key.length, valueSize: value.length };
}

/**
 * Writes a new bbolt database sequentially, one bucket at a time, to build the snapshot files that
 * a standby cluster starts from. Regardless of the file's size, it holds only one batch of elements
 * and one page per tree level in memory.
 */
export class DatabaseWriter {
  readonly #file: PageFile;
  readonly #roots = new Map<ByteString, number | undefined>();

  /** @param handle an empty file */
  constructor(handle: FileHandle) {
    this.#file = new PageFile(handle);
  }

  /** Writes a bucket. Its elements must be in key order. */
  async bucket(
    name: ByteString,
    batches: AsyncIterable<readonly Element[]> | Iterable<readonly Element[]>,
  ): Promise<void> {
    const tree = new TreeWriter(this.#file);
    for await (const batch of batches) {
      for (const element of batch) tree.add(element);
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
    for (const name of [...this.#roots.keys()].sort()) {
      rootBucket.add(elementOf(fromByteString(name), bucketValue(this.#roots.get(name))));
    }
    const root = rootBucket.end() ?? this.#file.page(PageFlag.Leaf, 0, PAGE_HEADER_BYTES).id;
    // An empty freelist saves etcd from scanning every page to rebuild it on first start.
    const freelist = this.#file.page(PageFlag.Freelist, 0, PAGE_HEADER_BYTES).id;
    const highWater = this.#file.pages;
    const metas = Buffer.alloc(2 * PAGE_BYTES);
    for (const id of [0, 1]) {
      const page = metas.subarray(id * PAGE_BYTES, (id + 1) * PAGE_BYTES);
      writeHeader(page, id, PageFlag.Meta, 0, 0);
      encodeMeta(page, {
        pageSize: PAGE_BYTES,
        root,
        freelist,
        highWater,
        transaction: BigInt(id),
      });
    }
    await this.#file.end(metas);
    return highWater * PAGE_BYTES;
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
