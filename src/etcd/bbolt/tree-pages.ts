import { META_PAGES, type Meta, versionOf } from './meta.ts';
import type { KeyBounds, Page } from './page.ts';
import { PageSet } from './page-set.ts';

/** The pages of one bucket's tree, as collected by `Database.leaves`. */
export class TreePages {
  readonly pageSize: number;
  /** The `versionOf` the file that the tree was read from. */
  readonly version: string;
  readonly #pages: PageSet;
  #root: number | undefined;
  #count = 0;
  #end = META_PAGES;
  #leafDepth: number | undefined;
  #isRegular = true;

  constructor(meta: Meta, pages: PageSet = new PageSet(meta.highWater)) {
    this.pageSize = meta.pageSize;
    this.version = versionOf(meta);
    this.#pages = pages;
  }

  /** undefined for an inline bucket, which has no pages. */
  get root(): number | undefined {
    return this.#root;
  }

  /** The ID after the tree's last page. */
  get end(): number {
    return this.#end;
  }

  get bytes(): number {
    return this.#count * this.pageSize;
  }

  /** The tree's share of the pages before `end`. */
  get density(): number {
    return this.#count / this.#end;
  }

  /**
   * True if bbolt can safely modify the tree, which takes more than reading it does. bbolt finds a
   * page in its parent by the page's first key (node.spill), and merges it with a sibling that must
   * exist and be of the same kind (node.rebalance). Nested buckets are not followed, so there must
   * be none.
   */
  get isRegular(): boolean {
    return this.#isRegular;
  }

  /** Adds a validated page. The root comes first, at depth 0. */
  add(page: Page, { min }: KeyBounds, depth: number): void {
    const span = page.bytes.length / this.pageSize;
    this.#pages.add(page.id, span);
    this.#root ??= page.id;
    this.#count += span;
    this.#end = Math.max(this.#end, page.id + span);
    if (page.isLeaf) this.#leafDepth ??= depth;
    this.#isRegular &&=
      (min === undefined || page.compareKey(0, min) === 0) &&
      (page.isLeaf ? depth === this.#leafDepth && !hasBuckets(page) : page.count > 1);
  }

  /** Returns the same tree, as part of a database that has kept its pages in place. */
  keptIn(meta: Meta): TreePages {
    const tree = new TreePages(meta, this.#pages);
    tree.#root = this.#root;
    tree.#count = this.#count;
    tree.#end = this.#end;
    tree.#leafDepth = this.#leafDepth;
    tree.#isRegular = this.#isRegular;
    return tree;
  }

  /** Zeroes the pages that are not the tree's, in a run of pages that starts with `first`. */
  eraseOthers(pages: Buffer, first: number): void {
    for (let id = first, at = 0; at < pages.length; id += 1, at += this.pageSize) {
      if (!this.#pages.has(id)) pages.fill(0, at, at + this.pageSize);
    }
  }
}

function hasBuckets(leaf: Page): boolean {
  for (let i = 0; i < leaf.count; i += 1) if (leaf.isBucket(i)) return true;
  return false;
}
