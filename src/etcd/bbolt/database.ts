import { type ByteString, toByteString } from '../../base/model/bytes.ts';
import { MAX_FRAME_BYTES } from '../wire/msgapp-stream.ts';
import type { BlockFile } from './block-file.ts';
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
import { PageSet } from './page-set.ts';
import { LOOK_AHEAD_PAGES, readIfScattered } from './scattered-pages.ts';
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

/** A bucket: either the root page of its tree, or an inline page stored in its parent. */
export interface Bucket {
  readonly root: number;
  readonly inline: Page | undefined;
  /** Where the file has the inline page. */
  readonly inlineOffset?: number;
}

export type Direction = 'ascending' | 'descending';

/** A branch page on the path to the current leaf, with the bounds of its keys. */
interface Frame {
  readonly page: Page;
  readonly bounds: KeyBounds;
  /** Number of children visited so far. */
  visited: number;
  /** The children that have been read ahead, by ID, which last until `visited` reaches `end`. */
  ahead?: { readonly pages: ReadonlyMap<number, Buffer>; readonly end: number };
}

/**
 * Reads the bbolt database in an etcd snapshot, without trusting its contents. Every page is
 * validated in full before it is used, and a traversal fails if it reaches the same page twice.
 * Methods throw SNAPSHOT_DAMAGED for invalid data and SNAPSHOT_READ for I/O errors.
 *
 * Memory use is the file's block cache, a page and some of its children per tree level, and one bit
 * per page of the file.
 */
export class Database {
  readonly file: BlockFile;
  readonly meta: Meta;

  constructor(file: BlockFile, meta: Meta) {
    this.file = file;
    this.meta = meta;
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

  /**
   * Yields the leaves of a bucket in ascending or descending key order. A leaf stays valid after
   * the iteration has moved on.
   *
   * @param tree collects the pages on the way
   */
  async *leaves(
    bucket: Bucket,
    seen: PageSet,
    direction: Direction = 'ascending',
    tree?: TreePages,
  ): AsyncGenerator<Page> {
    if (bucket.inline !== undefined) {
      yield bucket.inline;
      return;
    }
    const path: Frame[] = [];
    let next: Page | undefined = await this.#readPage(bucket.root, NO_BOUNDS, seen);
    let bounds = NO_BOUNDS;
    for (;;) {
      if (next?.isLeaf === true) {
        // bbolt removes leaves that lose their last element (node.rebalance).
        if (next.count === 0 && path.length > 0) throw this.#damaged(next.id, 'the leaf is empty');
        tree?.add(next, bounds, path.length);
        yield next;
      } else if (next !== undefined) {
        if (path.length === MAX_DEPTH) throw this.#damaged(next.id, 'the tree is too deep');
        tree?.add(next, bounds, path.length);
        path.push({ page: next, bounds, visited: 0 });
      }
      const frame = path.at(-1);
      if (frame === undefined) return;
      if (frame.visited === frame.page.count) {
        path.pop();
        next = undefined;
        continue;
      }
      const { page } = frame;
      if (frame.visited === (frame.ahead?.end ?? 0)) await this.#readAhead(frame, direction);
      const index = childIndex(page, frame.visited, direction);
      frame.visited += 1;
      bounds = {
        min: page.key(index),
        max: index + 1 < page.count ? page.key(index + 1) : frame.bounds.max,
      };
      const id = page.child(index);
      // Most pages are cached, and an await for each would cost more than reading it.
      next =
        this.#cachedPage(id, bounds, seen, frame.ahead?.pages.get(id)) ??
        (await this.#readPage(id, bounds, seen));
    }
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
    const header = await this.file.read(id * this.meta.pageSize, PAGE_HEADER_BYTES);
    const { id: headerId, flags, overflow } = readHeader(header);
    if (headerId !== id) throw this.#misplaced(id, header);
    if (flags !== PageFlag.Freelist)
      throw this.#damaged(id, `not a freelist page (flags ${flags})`);
    if (id + overflow >= this.meta.highWater)
      throw this.#damaged(id, 'the freelist extends past the last page');
    if (!seen.add(id, overflow + 1))
      throw this.#damaged(id, 'the freelist overlaps a page that is in use');
  }

  async #readAhead(frame: Frame, direction: Direction): Promise<void> {
    const { page, visited } = frame;
    const end = Math.min(page.count, visited + LOOK_AHEAD_PAGES);
    const ids: number[] = [];
    for (let i = visited; i < end; i += 1) ids.push(page.child(childIndex(page, i, direction)));
    frame.ahead = { pages: await readIfScattered(this.file, this.meta, ids), end };
  }

  /** Returns the page if it has been read ahead, or lies entirely within one cached block. */
  #cachedPage(id: number, bounds: KeyBounds, seen: PageSet, ahead?: Buffer): Page | undefined {
    const { pageSize, highWater } = this.meta;
    if (id < 2 || id >= highWater) return undefined;
    const head = ahead ?? this.file.cached(id * pageSize, pageSize);
    if (head === undefined) return undefined;
    const size = (head.readUInt32LE(12) + 1) * pageSize;
    const bytes = size === head.length ? head : this.file.cached(id * pageSize, size);
    if (bytes === undefined) return undefined;
    this.#markVisited(id, head, seen);
    return Page.check(this.file.path, id, bytes, bounds);
  }

  async #readPage(id: number, bounds: KeyBounds, seen: PageSet): Promise<Page> {
    const { pageSize, highWater } = this.meta;
    if (id < 2 || id >= highWater) {
      throw this.#damaged(id, `the page ID is outside the valid range, 2 to ${highWater - 1}`);
    }
    const head = await this.file.read(id * pageSize, PAGE_HEADER_BYTES);
    const size = this.#markVisited(id, head, seen) * pageSize;
    return Page.check(this.file.path, id, await this.file.read(id * pageSize, size), bounds);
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

function childIndex(branch: Page, visited: number, direction: Direction): number {
  return direction === 'ascending' ? visited : branch.count - 1 - visited;
}
