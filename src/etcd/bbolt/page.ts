import { snapshotDamaged } from './errors.ts';

/*
 * Layout of a bbolt page (bbolt page.go), little endian:
 *
 *   header           u64 page ID, u16 flags, u16 element count, u32 overflow pages
 *   branch element   u32 pos, u32 key size, u64 page
 *   leaf element     u32 flags (1 = a bucket), u32 pos, u32 key size, u32 value size
 *
 * A key starts `pos` bytes after the start of its element, and its value follows directly. bbolt
 * packs keys and values contiguously, in element order (node.write).
 */

export const PAGE_HEADER_BYTES = 16;
export const ELEMENT_BYTES = 16;
/** Marks a leaf element whose value is a bucket. */
export const BUCKET_FLAG = 1;

export const PageFlag = { Branch: 1, Leaf: 2, Meta: 4, Freelist: 0x10 } as const;

interface PageHeader {
  /** Every valid page ID is below 2^53. */
  readonly id: number;
  readonly flags: number;
  readonly count: number;
  readonly overflow: number;
}

export function readHeader(bytes: Buffer): PageHeader {
  return {
    id: readUint64(bytes, 0),
    flags: bytes.readUInt16LE(8),
    count: bytes.readUInt16LE(10),
    overflow: overflowOf(bytes, 0),
  };
}

/** Returns the number of additional pages that the page at offset `at` spans. */
export function overflowOf(bytes: Buffer, at: number): number {
  return readUint32(bytes, at + 12);
}

/** Buffer's own method validates its argument, which is a tenth of a scan. Callers have checked the bounds. */
function readUint32(bytes: Buffer, at: number): number {
  const low = (bytes[at] as number) | ((bytes[at + 1] as number) << 8);
  return (low | ((bytes[at + 2] as number) << 16) | ((bytes[at + 3] as number) << 24)) >>> 0;
}

/** Loses precision above 2^53, which is harmless because no file has that many pages. */
function readUint64(bytes: Buffer, at: number): number {
  return readUint32(bytes, at) + readUint32(bytes, at + 4) * 0x1_0000_0000;
}

/** The range [min, max) that a page's keys must lie in, given its position in the tree. */
export interface KeyBounds {
  readonly min: Buffer | undefined;
  readonly max: Buffer | undefined;
}

export const NO_BOUNDS: KeyBounds = { min: undefined, max: undefined };

/** A validated branch or leaf page: every element lies within the page, and the keys ascend. */
export class Page {
  readonly id: number;
  readonly isLeaf: boolean;
  readonly count: number;
  readonly #bytes: Buffer;

  private constructor(id: number, isLeaf: boolean, count: number, bytes: Buffer) {
    this.id = id;
    this.isLeaf = isLeaf;
    this.count = count;
    this.#bytes = bytes;
  }

  /**
   * Validates a whole page, including its overflow pages. Throws SNAPSHOT_DAMAGED.
   *
   * @param reportedId the page ID to use in errors; for an inline page, that of the page containing
   *   it
   */
  static check(file: string, reportedId: number, bytes: Buffer, bounds: KeyBounds): Page {
    const { id, flags, count } = readHeader(bytes);
    if (flags !== PageFlag.Leaf && flags !== PageFlag.Branch) {
      throw snapshotDamaged(file, reportedId, `neither a branch nor a leaf (flags ${flags})`);
    }
    const page = new Page(id, flags === PageFlag.Leaf, count, bytes);
    if (!page.isLeaf && count === 0)
      throw snapshotDamaged(file, reportedId, 'the branch has no children');
    const problem = page.#findLayoutError() ?? page.#findOrderError(bounds);
    if (problem !== undefined) throw snapshotDamaged(file, reportedId, problem);
    return page;
  }

  /** The raw page. Key and value offsets are relative to it. */
  get bytes(): Buffer {
    return this.#bytes;
  }

  /** Returns a view, not a copy, as does `value`. */
  key(index: number): Buffer {
    const start = this.keyStart(index);
    return this.#bytes.subarray(start, start + this.keySize(index));
  }

  value(index: number): Buffer {
    const start = this.keyStart(index) + this.keySize(index);
    return this.#bytes.subarray(start, start + this.valueSize(index));
  }

  /** Like `key(index).compare(other)`, without allocating. */
  compareKey(index: number, other: Buffer): number {
    const start = this.keyStart(index);
    return compare(this.#bytes, start, start + this.keySize(index), other, 0, other.length);
  }

  isBucket(index: number): boolean {
    return readUint32(this.#bytes, elementAt(index)) === BUCKET_FLAG;
  }

  /** Returns the ID of a branch element's child page. The ID is not validated. */
  child(index: number): number {
    return readUint64(this.#bytes, elementAt(index) + 8);
  }

  /** Offset of the element's key. The value follows it directly. */
  keyStart(index: number): number {
    const at = elementAt(index);
    return at + readUint32(this.#bytes, this.isLeaf ? at + 4 : at);
  }

  keySize(index: number): number {
    const at = elementAt(index);
    return readUint32(this.#bytes, this.isLeaf ? at + 8 : at + 4);
  }

  valueSize(index: number): number {
    return this.isLeaf ? readUint32(this.#bytes, elementAt(index) + 12) : 0;
  }

  /**
   * Checks that keys and values are contiguous. This exposes a wrong count or size, and keeps
   * elements from overlapping to claim more data than the page holds.
   */
  #findLayoutError(): string | undefined {
    const { count } = this;
    let expectedStart = elementAt(count);
    if (expectedStart > this.#bytes.length) return `${count} elements do not fit in the page`;
    for (let i = 0; i < count; i += 1) {
      const start = this.keyStart(i);
      const end = start + this.keySize(i) + this.valueSize(i);
      if (start !== expectedStart)
        return `element ${i} starts at byte ${start}, expected ${expectedStart}`;
      if (end > this.#bytes.length) return `element ${i} extends past the end of the page`;
      if (this.isLeaf) {
        if (this.keySize(i) === 0) return `element ${i} has no key`;
        if (readUint32(this.#bytes, elementAt(i)) > BUCKET_FLAG)
          return `element ${i} has invalid flags`;
      }
      expectedStart = end;
    }
    return undefined;
  }

  /** Checks the order of the keys as `bbolt check` does (tx_check.go verifyKeyOrder). */
  #findOrderError({ min, max }: KeyBounds): string | undefined {
    const { count } = this;
    if (count === 0) return undefined;
    const bytes = this.#bytes;
    let [start, end] = [0, 0];
    for (let i = 0; i < count; i += 1) {
      const nextStart = this.keyStart(i);
      const nextEnd = nextStart + this.keySize(i);
      if (i > 0 && compare(bytes, start, end, bytes, nextStart, nextEnd) >= 0) {
        return `key ${i} is not greater than the previous key`;
      }
      [start, end] = [nextStart, nextEnd];
    }
    if (min !== undefined && this.compareKey(0, min) < 0)
      return 'a key is below the lower bound set by the parent branch';
    if (max !== undefined && this.compareKey(count - 1, max) >= 0) {
      return 'a key belongs in a later page';
    }
    return undefined;
  }
}

export function sizeOf(pages: readonly Page[]): number {
  return pages.reduce((sum, { bytes }) => sum + bytes.length, 0);
}

/** Orders two byte ranges. Keys are short, so this loop is cheaper than calling Buffer.compare. */
function compare(
  a: Buffer,
  aStart: number,
  aEnd: number,
  b: Buffer,
  bStart: number,
  bEnd: number,
): number {
  const common = Math.min(aEnd - aStart, bEnd - bStart);
  for (let i = 0; i < common; i += 1) {
    const difference = (a[aStart + i] as number) - (b[bStart + i] as number);
    if (difference !== 0) return difference;
  }
  return aEnd - aStart - (bEnd - bStart);
}

function elementAt(index: number): number {
  return PAGE_HEADER_BYTES + index * ELEMENT_BYTES;
}
