import { closeSync, ftruncateSync, openSync, writeSync } from 'node:fs';

/*
 * Builds bbolt files from the format's description, independently of the code under test. Every
 * field that a malformed file could get wrong can be overridden.
 */

const HEADER = 16;
const ELEMENT = 16;
const MAGIC = 0xed0cdaed;

export type Element = readonly [key: Buffer | string, value: Buffer | string];

export interface PageOptions {
  readonly id?: number;
  readonly flags?: number;
  readonly count?: number;
  readonly overflow?: number;
}

export interface LeafElement {
  readonly key: Buffer | string;
  readonly value: Buffer | string;
  readonly isBucket?: boolean;
}

export const bytes = (text: Buffer | string): Buffer =>
  typeof text === 'string' ? Buffer.from(text, 'latin1') : text;

/** Encodes a leaf page, without padding. */
export function leafPage(
  id: number,
  elements: readonly LeafElement[],
  options: PageOptions = {},
): Buffer {
  const headers = Buffer.alloc(elements.length * ELEMENT);
  const data: Buffer[] = [];
  let at = headers.length;
  for (const [i, { key, value, isBucket }] of elements.entries()) {
    const [k, v] = [bytes(key), bytes(value)];
    headers.writeUInt32LE(isBucket === true ? 1 : 0, i * ELEMENT);
    headers.writeUInt32LE(at - i * ELEMENT, i * ELEMENT + 4);
    headers.writeUInt32LE(k.length, i * ELEMENT + 8);
    headers.writeUInt32LE(v.length, i * ELEMENT + 12);
    data.push(k, v);
    at += k.length + v.length;
  }
  return Buffer.concat([header(id, 2, elements.length, options), headers, ...data]);
}

export function branchPage(
  id: number,
  children: readonly (readonly [key: Buffer | string, page: number])[],
  options: PageOptions = {},
): Buffer {
  const headers = Buffer.alloc(children.length * ELEMENT);
  const data: Buffer[] = [];
  let at = headers.length;
  for (const [i, [key, page]] of children.entries()) {
    const k = bytes(key);
    headers.writeUInt32LE(at - i * ELEMENT, i * ELEMENT);
    headers.writeUInt32LE(k.length, i * ELEMENT + 4);
    headers.writeBigUInt64LE(BigInt(page), i * ELEMENT + 8);
    data.push(k);
    at += k.length;
  }
  return Buffer.concat([header(id, 1, children.length, options), headers, ...data]);
}

function header(id: number, flags: number, count: number, options: PageOptions): Buffer {
  const head = Buffer.alloc(HEADER);
  head.writeBigUInt64LE(BigInt(options.id ?? id), 0);
  head.writeUInt16LE(options.flags ?? flags, 8);
  head.writeUInt16LE(options.count ?? count, 10);
  head.writeUInt32LE(options.overflow ?? 0, 12);
  return head;
}

export interface MetaFields {
  readonly magic?: number;
  readonly version?: number;
  readonly pageSize: number;
  readonly root: bigint;
  readonly freelist?: bigint;
  readonly highWater: bigint;
  readonly transaction: bigint;
}

export function metaPage(id: number, meta: MetaFields): Buffer {
  const page = Buffer.alloc(HEADER + 64);
  page.writeBigUInt64LE(BigInt(id), 0);
  page.writeUInt16LE(4, 8);
  page.writeUInt32LE(meta.magic ?? MAGIC, 16);
  page.writeUInt32LE(meta.version ?? 2, 20);
  page.writeUInt32LE(meta.pageSize, 24);
  page.writeBigUInt64LE(meta.root, 32);
  page.writeBigUInt64LE(meta.freelist ?? 0xffff_ffff_ffff_ffffn, 48);
  page.writeBigUInt64LE(meta.highWater, 56);
  page.writeBigUInt64LE(meta.transaction, 64);
  page.writeBigUInt64LE(checksum(page.subarray(16, 72)), 72);
  return page;
}

function checksum(data: Buffer): bigint {
  let hash = 14695981039346656037n;
  for (const byte of data) hash = ((hash ^ BigInt(byte)) * 1099511628211n) % 2n ** 64n;
  return hash;
}

/** Encodes a bucket that has its own tree. */
export function bucketValue(root: number | bigint): Buffer {
  const value = Buffer.alloc(16);
  value.writeBigUInt64LE(BigInt(root), 0);
  return value;
}

/** Encodes an inline bucket, whose only page is stored in its value. */
export function inlineValue(elements: readonly LeafElement[], options: PageOptions = {}): Buffer {
  return Buffer.concat([bucketValue(0), leafPage(0, elements, options)]);
}

/** Builds a bbolt file from numbered pages. The meta pages are written last. */
export class Image {
  readonly pageSize: number;
  /** Overrides for the meta fields that are derived from the pages. */
  meta: Partial<MetaFields> = {};
  root = 0;
  readonly #pages = new Map<number, Buffer>();
  #next = 2;

  constructor(pageSize = 4_096) {
    this.pageSize = pageSize;
  }

  /** Allocates `count` consecutive page IDs and returns the first. */
  allocate(count = 1): number {
    const id = this.#next;
    this.#next += count;
    return id;
  }

  set(id: number, page: Buffer): number {
    this.#pages.set(id, page);
    return id;
  }

  page(id: number): Buffer {
    const page = this.#pages.get(id);
    if (page === undefined) throw new Error(`no page ${id}`);
    return page;
  }

  leaf(elements: readonly LeafElement[], options: PageOptions = {}): number {
    const pages = Math.ceil(leafPage(0, elements).length / this.pageSize);
    const id = this.allocate(pages);
    return this.set(id, leafPage(id, elements, { overflow: pages - 1, ...options }));
  }

  branch(
    children: readonly (readonly [Buffer | string, number])[],
    options: PageOptions = {},
  ): number {
    const id = this.allocate();
    return this.set(id, branchPage(id, children, options));
  }

  /**
   * Builds a tree and returns its root. Pages hold few elements, so that even small tests have
   * branches.
   */
  tree(elements: readonly LeafElement[], perLeaf = 4, perBranch = 3): number {
    let level: [Buffer | string, number][] = [];
    for (let i = 0; i < elements.length || i === 0; i += perLeaf) {
      const part = elements.slice(i, i + perLeaf);
      level.push([part[0]?.key ?? '', this.leaf(part)]);
    }
    while (level.length > 1) {
      const above: [Buffer | string, number][] = [];
      for (let i = 0; i < level.length; i += perBranch) {
        const part = level.slice(i, i + perBranch);
        above.push([part[0]?.[0] ?? '', this.branch(part)]);
      }
      level = above;
    }
    return level[0]?.[1] ?? 0;
  }

  /** Writes the root bucket, which holds all other buckets. */
  buckets(values: Readonly<Record<string, Buffer>>): void {
    const elements = Object.entries(values)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([key, value]) => ({ key, value, isBucket: true }));
    this.root = this.leaf(elements);
  }

  build(): Buffer {
    const file = Buffer.alloc(this.#highWater * this.pageSize);
    for (const [id, page] of this.#allPages()) page.copy(file, id * this.pageSize);
    return file;
  }

  /** Writes a file whose unused pages take no space, and returns its path. */
  writeSparse(path: string): string {
    const file = openSync(path, 'w');
    ftruncateSync(file, this.#highWater * this.pageSize);
    for (const [id, page] of this.#allPages())
      writeSync(file, page, 0, page.length, id * this.pageSize);
    closeSync(file);
    return path;
  }

  get #highWater(): number {
    return Math.max(this.#next, 4);
  }

  /** Both meta pages point to the same root. */
  #allPages(): (readonly [id: number, page: Buffer])[] {
    const meta: MetaFields = {
      pageSize: this.pageSize,
      root: BigInt(this.root),
      highWater: BigInt(this.#highWater),
      transaction: 7n,
      ...this.meta,
    };
    const older = { ...meta, transaction: meta.transaction - 1n };
    return [...this.#pages, [0, metaPage(0, older)], [1, metaPage(1, meta)]];
  }
}
