import type { FileHandle } from 'node:fs/promises';
import { notBbolt, snapshotDamaged } from './errors.ts';
import { explainNotBbolt, FORM_BYTES } from './file-form.ts';

/*
 * Layout of a bbolt meta page (bbolt db.go meta, page.go). Little endian, after the 16-byte page
 * header:
 *
 *   u32 magic, u32 version, u32 page size, u32 flags,
 *   u64 root page of the root bucket, u64 sequence, u64 freelist page, u64 high-water page,
 *   u64 transaction, u64 FNV-1a of the preceding 56 bytes
 *
 * Pages 0 and 1 are meta pages. Transactions alternate between them.
 */

export const META_PAGES = 2;
const HEADER_BYTES = 16;
export const META_BYTES = HEADER_BYTES + 64;
const MAGIC = 0xed0cdaed;
const VERSION = 2;
/** Freelist page ID when no freelist is stored (NoFreelistSync, which etcd sets). */
const NO_FREELIST = 0xffff_ffff_ffff_ffffn;
/** bbolt initializes a new file with two meta pages and two more pages. */
const MIN_PAGES = 4;

export interface Meta {
  readonly pageSize: number;
  readonly root: number;
  readonly freelist: number | undefined;
  /** ID of the first page that has never been used. */
  readonly highWater: number;
  readonly transaction: bigint;
}

/**
 * A commit writes to free pages only, so the other meta page still describes the previous one. The
 * next commit may reuse that one's pages, even if it never completes.
 */
export type Commit = 'last' | 'previous';

/** Tells apart the states of a database, and the databases of different members. */
export function versionOf({ transaction, root, highWater }: Meta | RawMeta): string {
  return `${transaction}-${root}-${highWater}`;
}

/** Reads from the file. Returns fewer bytes, or none, at the end of the file. */
export type ReadAt = (start: number, length: number) => Promise<Buffer>;

export function readerOf(handle: FileHandle): ReadAt {
  return async (start, length) => {
    const buffer = Buffer.alloc(length);
    const { bytesRead } = await handle.read(buffer, 0, length, start);
    return buffer.subarray(0, bytesRead);
  };
}

/**
 * Returns a commit's meta page. The last is the valid one with the higher transaction ID (DB.meta),
 * so a commit that a crash has interrupted does not count. If the first page is damaged, every page
 * size is tried to find the second (getPageSizeFromSecondMeta).
 *
 * Throws SNAPSHOT_NOT_BBOLT or SNAPSHOT_DAMAGED.
 */
export async function readMeta(
  file: string,
  bytes: number,
  readAt: ReadAt,
  commit: Commit = 'last',
): Promise<Meta> {
  return checkMeta(file, await findMeta(file, readAt, commit), bytes);
}

/** Returns the version of the last commit. */
export async function readVersion(file: string, readAt: ReadAt): Promise<string> {
  return versionOf(await findMeta(file, readAt, 'last'));
}

async function findMeta(file: string, readAt: ReadAt, commit: Commit): Promise<RawMeta> {
  const first = await readAt(0, FORM_BYTES);
  const found: RawMeta[] = [];
  let sawMagic = hasMagic(first);
  const valid = parseMeta(first);
  if (valid !== undefined) found.push(valid);
  const sizes = valid === undefined ? PAGE_SIZES : [valid.pageSize];
  for (const pageSize of sizes) {
    const page = await readAt(pageSize, META_BYTES);
    sawMagic ||= hasMagic(page);
    const second = parseMeta(page);
    if (second?.pageSize === pageSize) found.push(second);
  }
  const [last, previous] = found.sort((a, b) => (a.transaction > b.transaction ? -1 : 1));
  const wanted = commit === 'last' ? last : previous;
  if (wanted !== undefined) return wanted;
  if (last !== undefined) throw snapshotDamaged(file, undefined, 'only one meta page is valid');
  if (sawMagic) throw snapshotDamaged(file, 0, 'neither meta page is valid');
  throw notBbolt(file, explainNotBbolt(first));
}

const PAGE_SIZES = [1, 2, 4, 8, 16, 32, 64].map(k => k * 1_024);

interface RawMeta {
  readonly pageSize: number;
  readonly root: bigint;
  readonly freelist: bigint;
  readonly highWater: bigint;
  readonly transaction: bigint;
}

function hasMagic(page: Buffer): boolean {
  return page.length >= META_BYTES && page.readUInt32LE(HEADER_BYTES) === MAGIC;
}

/** Returns undefined unless the magic, version and checksum are valid (meta.validate). */
function parseMeta(page: Buffer): RawMeta | undefined {
  if (!hasMagic(page) || page.readUInt32LE(HEADER_BYTES + 4) !== VERSION) return undefined;
  if (fnv1a(page.subarray(HEADER_BYTES, HEADER_BYTES + 56)) !== page.readBigUInt64LE(72)) {
    return undefined;
  }
  return {
    pageSize: page.readUInt32LE(HEADER_BYTES + 8),
    root: page.readBigUInt64LE(HEADER_BYTES + 16),
    freelist: page.readBigUInt64LE(HEADER_BYTES + 32),
    highWater: page.readBigUInt64LE(HEADER_BYTES + 40),
    transaction: page.readBigUInt64LE(HEADER_BYTES + 48),
  };
}

/** Checks the page IDs against the file size, which a valid checksum does not vouch for. */
function checkMeta(file: string, meta: RawMeta, bytes: number): Meta {
  const { pageSize, root, freelist, highWater, transaction } = meta;
  if (!PAGE_SIZES.includes(pageSize))
    throw snapshotDamaged(file, 0, `unsupported page size of ${pageSize} bytes`);
  const usedBytes = Number(highWater) * pageSize;
  if (bytes % pageSize !== 0 && bytes > usedBytes) {
    const text = `${bytes - usedBytes} bytes follow the database that are not its hash, such as a part of the hash or a program's output: cut a copy of the file with \`truncate -s ${usedBytes}\``;
    throw snapshotDamaged(file, undefined, text);
  }
  if (bytes % pageSize !== 0) {
    throw snapshotDamaged(
      file,
      Math.floor(bytes / pageSize),
      `the file is truncated in this page, after ${bytes} bytes`,
    );
  }
  const pages = BigInt(bytes / pageSize);
  if (highWater > pages || highWater < MIN_PAGES - 1) {
    throw snapshotDamaged(
      file,
      0,
      `the meta page claims ${highWater} pages in use, but the file has ${pages}`,
    );
  }
  const isOutOfRange = (page: bigint): boolean => page < 2n || page >= highWater;
  if (isOutOfRange(root))
    throw snapshotDamaged(file, 0, `root page ${root} is out of range (${highWater} pages in use)`);
  const hasFreelist = freelist !== NO_FREELIST;
  if (hasFreelist && isOutOfRange(freelist)) {
    throw snapshotDamaged(
      file,
      0,
      `freelist page ${freelist} is out of range (${highWater} pages in use)`,
    );
  }
  return {
    pageSize,
    root: Number(root),
    freelist: hasFreelist ? Number(freelist) : undefined,
    highWater: Number(highWater),
    transaction,
  };
}

/** Writes the meta fields and their checksum after the page header. The inverse of `readMeta`. */
export function encodeMeta(page: Buffer, meta: Meta): void {
  const { pageSize, root, freelist, highWater, transaction } = meta;
  page.writeUInt32LE(MAGIC, HEADER_BYTES);
  page.writeUInt32LE(VERSION, HEADER_BYTES + 4);
  page.writeUInt32LE(pageSize, HEADER_BYTES + 8);
  page.writeBigUInt64LE(BigInt(root), HEADER_BYTES + 16);
  page.writeBigUInt64LE(freelist === undefined ? NO_FREELIST : BigInt(freelist), HEADER_BYTES + 32);
  page.writeBigUInt64LE(BigInt(highWater), HEADER_BYTES + 40);
  page.writeBigUInt64LE(transaction, HEADER_BYTES + 48);
  const sum = fnv1a(page.subarray(HEADER_BYTES, HEADER_BYTES + 56));
  page.writeBigUInt64LE(sum, HEADER_BYTES + 56);
}

/** FNV-1a, 64 bits. */
function fnv1a(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}
