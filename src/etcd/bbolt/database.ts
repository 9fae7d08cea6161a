import { type ByteString, toByteString } from '../../base/model/bytes.ts';
import { MAX_FRAME_BYTES } from '../wire/msgapp-stream.ts';
import { snapshotDamaged } from './errors.ts';
import type { Meta } from './meta.ts';
import {
  type KeyBounds,
  NO_BOUNDS,
  PAGE_HEADER_BYTES,
  Page,
  PageFlag,
  readHeader,
} from './page.ts';
import { type Allocate, type PageReader, reusedMemory } from './page-reader.ts';
import { PageSet } from './page-set.ts';
import type { TreePages } from './tree-pages.ts';

/**
 * A leaf can exceed a page: bbolt keeps at least two elements in it, however large their values
 * are.
 */
const MAX_LEAF_BYTES = 2 * MAX_FRAME_BYTES;
/** Keys are at most 32 KiB (bbolt MaxKeySize), and a branch splits once it outgrows a page. */
const MAX_BRANCH_BYTES = 4 * 1024 * 1024;
/** A tree this deep would need more pages than any file can hold. */
const MAX_DEPTH = 32;
/** Limit on top-level buckets; etcd has ten. */
const MAX_BUCKETS = 1_000;
const BUCKET_HEADER_BYTES = 16;
/** Limit on the nesting depth of buckets; etcd does not nest them. */
const MAX_NESTING = 16;
/** How many of a branch's children are read at once. etcd's branches have fewer. */
const CHILDREN_PER_READ = 128;

/** A bucket: either the root page of its tree, or an inline page stored in its parent. */
export interface Bucket {
  readonly root: number;
  readonly inline: Page | undefined;
  /** Where the file has the inline page. */
  readonly inlineOffset?: number;
}

export type Direction = 'ascending' | 'descending';

export interface ScanOptions {
  readonly direction?: Direction | undefined;
  /** 'reused' is faster, but a batch is then valid only until the next is requested. */
  readonly memory?: 'new' | 'reused';
  /** Collects the pages on the way. */
  readonly tree?: TreePages;
}

interface Scan extends ScanOptions {
  readonly seen: PageSet;
  /** By depth, because a branch is needed until its last leaf has been read. */
  readonly allocators: Allocate[];
}

/**
 * Reads the bbolt database in an etcd snapshot, without trusting its contents. Every page is
 * validated in full before it is used, and a traversal fails if it reaches the same page twice.
 * Methods throw SNAPSHOT_DAMAGED for invalid data and SNAPSHOT_READ for I/O errors.
 *
 * Memory use is a branch's children for each level of the tree, and one bit per page of the file.
 */
export class Database {
  readonly file: PageReader;
  readonly meta: Meta;

  constructor(file: PageReader) {
    this.file = file;
    this.meta = file.meta;
  }

  /**
   * Returns an empty set of visited pages. Traversals that share a set fail if they reach the same
   * page twice.
   */
  pageSet(): PageSet {
    return new PageSet(this.meta.highWater);
  }

  /** Returns the top-level buckets by name. */
  async buckets(seen: PageSet): Promise<Map<ByteString, Bucket>> {
    const found = new Map<ByteString, Bucket>();
    const rootBucket: Bucket = { root: this.meta.root, inline: undefined };
    for await (const leaf of this.leaves(rootBucket, seen)) {
      for (let i = 0; i < leaf.count; i += 1) {
        if (!leaf.isBucket(i)) throw this.#damaged(leaf.id, `element ${i} is not a bucket`);
        if (found.size === MAX_BUCKETS) {
          throw this.#damaged(leaf.id, `more than ${MAX_BUCKETS} buckets`);
        }
        found.set(toByteString(leaf.key(i)), this.bucketAt(leaf, i));
      }
    }
    return found;
  }

  /** Opens the bucket stored in a leaf element (Bucket.openBucket). */
  bucketAt(leaf: Page, index: number): Bucket {
    const value = leaf.value(index);
    if (value.length < BUCKET_HEADER_BYTES) {
      throw this.#damaged(
        leaf.id,
        `the header of bucket ${index} is truncated (${value.length} bytes)`,
      );
    }
    const root = value.readUInt32LE(0) + value.readUInt32LE(4) * 0x1_0000_0000;
    if (root !== 0) return { root, inline: undefined };
    const bytes = value.subarray(BUCKET_HEADER_BYTES);
    if (bytes.length < PAGE_HEADER_BYTES) {
      throw this.#damaged(
        leaf.id,
        `the inline page of bucket ${index} is truncated (${bytes.length} bytes)`,
      );
    }
    const inline = Page.check(this.file.path, leaf.id, Buffer.from(bytes), NO_BOUNDS);
    if (!inline.isLeaf)
      throw this.#damaged(leaf.id, `the inline page of bucket ${index} is a branch`);
    for (let i = 0; i < inline.count; i += 1) {
      if (inline.isBucket(i))
        throw this.#damaged(leaf.id, `inline bucket ${index} contains another bucket`);
    }
    const start = leaf.keyStart(index) + leaf.keySize(index) + BUCKET_HEADER_BYTES;
    return { root, inline, inlineOffset: leaf.id * this.meta.pageSize + start };
  }

  /** Yields the leaves of a bucket in key order. A leaf stays valid after the iteration has moved on. */
  async *leaves(bucket: Bucket, seen: PageSet, direction?: Direction): AsyncGenerator<Page> {
    for await (const leaves of this.scan(bucket, seen, { direction })) yield* leaves;
  }

  /** Like `leaves`, in batches. Damage is thrown only after the leaves before it have been yielded. */
  async *scan(
    bucket: Bucket,
    seen: PageSet,
    options: ScanOptions,
  ): AsyncGenerator<readonly Page[]> {
    const root = bucket.inline ?? (await this.#readPage(bucket.root, NO_BOUNDS, seen));
    if (bucket.inline === undefined) options.tree?.add(root, NO_BOUNDS, 0);
    if (root.isLeaf) yield [root];
    else yield* this.#scanBranch(root, NO_BOUNDS, 1, { ...options, seen, allocators: [] });
  }

  /**
   * Validates a bucket and its nested buckets, and returns the number of elements in the bucket
   * itself.
   */
  async count(bucket: Bucket, seen: PageSet, nesting = 0): Promise<number> {
    let count = 0;
    for await (const leaf of this.leaves(bucket, seen)) {
      count += leaf.count;
      for (let i = 0; i < leaf.count; i += 1) {
        if (!leaf.isBucket(i)) continue;
        if (nesting === MAX_NESTING) throw this.#damaged(leaf.id, 'buckets are nested too deeply');
        await this.count(this.bucketAt(leaf, i), seen, nesting + 1);
      }
    }
    return count;
  }

  /**
   * Validates the freelist's header, if the file has a freelist. Its pages must not already be in
   * `seen`.
   */
  async checkFreelist(seen: PageSet): Promise<void> {
    const id = this.meta.freelist;
    if (id === undefined) return;
    const header = await this.file.read(id, 1);
    const { id: headerId, flags, overflow } = readHeader(header);
    if (headerId !== id) throw this.#misplaced(id, header);
    if (flags !== PageFlag.Freelist)
      throw this.#damaged(id, `not a freelist page (flags ${flags})`);
    if (id + overflow >= this.meta.highWater)
      throw this.#damaged(id, 'the freelist extends past the last page');
    if (!seen.add(id, overflow + 1))
      throw this.#damaged(id, 'the freelist overlaps a page that is in use');
  }

  /** @param depth of the branch's children */
  async *#scanBranch(
    branch: Page,
    { max }: KeyBounds,
    depth: number,
    scan: Scan,
  ): AsyncGenerator<readonly Page[]> {
    if (depth > MAX_DEPTH) throw this.#damaged(branch.id, 'the tree is too deep');
    const { seen, tree, allocators } = scan;
    if (scan.memory === 'reused') allocators[depth] ??= reusedMemory();
    for (const indexes of childIndexes(branch, scan.direction)) {
      const ids = indexes.map(index => branch.child(index));
      const read = await this.file.readAll(ids, allocators[depth]);
      const leaves: Page[] = [];
      try {
        for (const index of indexes) {
          const id = branch.child(index);
          const isLast = index === branch.count - 1;
          const bounds = { min: branch.key(index), max: isLast ? max : branch.key(index + 1) };
          const bytes = read.get(id);
          // A batch has at most one large page.
          if (bytes === undefined && leaves.length > 0) yield leaves.splice(0);
          if (bytes !== undefined) this.#markVisited(id, bytes, seen);
          const page = bytes
            ? Page.check(this.file.path, id, bytes, bounds)
            : await this.#readPage(id, bounds, seen);
          // bbolt removes leaves that lose their last element (node.rebalance).
          if (page.count === 0) throw this.#damaged(id, 'the leaf is empty');
          tree?.add(page, bounds, depth);
          if (page.isLeaf) leaves.push(page);
          else {
            if (leaves.length > 0) yield leaves.splice(0);
            yield* this.#scanBranch(page, bounds, depth + 1, scan);
          }
        }
      } catch (error) {
        if (leaves.length > 0) yield leaves;
        throw error;
      }
      if (leaves.length > 0) yield leaves;
    }
  }

  async #readPage(id: number, bounds: KeyBounds, seen: PageSet): Promise<Page> {
    const { highWater } = this.meta;
    if (id < 2 || id >= highWater) {
      throw this.#damaged(id, `the page ID is outside the valid range, 2 to ${highWater - 1}`);
    }
    const head = await this.file.read(id, 1);
    const span = this.#markVisited(id, head, seen);
    const bytes = span === 1 ? head : await this.file.read(id, span);
    return Page.check(this.file.path, id, bytes, bounds);
  }

  /**
   * Validates a page's ID and size, and marks it and its overflow pages as visited. Returns the
   * number of pages it spans.
   */
  #markVisited(id: number, head: Buffer, seen: PageSet): number {
    const { id: headerId, flags, overflow } = readHeader(head);
    const { pageSize, highWater } = this.meta;
    if (headerId !== id) throw this.#misplaced(id, head);
    const pages = overflow + 1;
    if (id + pages > highWater) {
      throw this.#damaged(id, `its ${overflow} overflow pages extend past the last page`);
    }
    const limit = flags === PageFlag.Branch ? MAX_BRANCH_BYTES : MAX_LEAF_BYTES;
    if (pages * pageSize > limit) {
      throw this.#damaged(
        id,
        `its size of ${pages * pageSize} bytes exceeds the limit of ${limit}`,
      );
    }
    if (!seen.add(id, pages)) throw this.#damaged(id, 'it is referenced twice');
    return pages;
  }

  /** A damaged ID may be too large for a number. */
  #misplaced(id: number, header: Buffer): Error {
    return this.#damaged(id, `its header has page ID ${header.readBigUInt64LE(0)}`);
  }

  #damaged(page: number, text: string): Error {
    return snapshotDamaged(this.file.path, page, text);
  }
}

/** Yields the indexes of a branch's children, in the groups that are read at once. */
function* childIndexes({ count }: Page, direction?: Direction): Generator<number[]> {
  for (let done = 0; done < count; done += CHILDREN_PER_READ)
    yield Array.from({ length: Math.min(CHILDREN_PER_READ, count - done) }, (_, i) =>
      direction === 'descending' ? count - 1 - done - i : done + i,
    );
}
