import { ELEMENT_BYTES, PAGE_HEADER_BYTES, PageFlag } from './page.ts';
import type { PageFile } from './page-file.ts';

/** A branch has at least two children, however long their keys are. */
const MIN_CHILDREN = 2;

/**
 * A leaf element: a key directly followed by its value, in a buffer that the element does not own.
 */
export interface Element {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly keySize: number;
  readonly valueSize: number;
}

/** The children at one level of the tree that have not been written to a branch page yet. */
interface OpenBranch {
  keys: Uint8Array[];
  children: number[];
  bytes: number;
  /** True once a page has been written at this level, which implies that a higher level exists. */
  hasPages: boolean;
}

/**
 * Builds a bucket's B+tree bottom-up from elements in key order. Leaves and branches are written as
 * they fill up, so only one page per level is held in memory.
 */
export class TreeWriter {
  readonly #file: PageFile;
  readonly #elementFlags: number;
  #elements: Element[] = [];
  #bytes = PAGE_HEADER_BYTES;
  /** One per level, lowest first. */
  readonly #branches: OpenBranch[] = [];

  /** @param elementFlags flags for every element; 1 marks a bucket */
  constructor(file: PageFile, elementFlags = 0) {
    this.#file = file;
    this.#elementFlags = elementFlags;
  }

  /** Adds elements, whose keys must be greater than all previous keys. Their bytes are not kept. */
  addAll(elements: readonly Element[]): void {
    let copied = this.#elements.length;
    for (const element of elements) {
      const bytes = ELEMENT_BYTES + element.keySize + element.valueSize;
      if (this.#bytes + bytes > this.#file.pageSize && this.#elements.length > 0) {
        this.#writeLeaf();
        copied = 0;
      }
      this.#elements.push(element);
      this.#bytes += bytes;
    }
    this.#elements.push(...this.#elements.splice(copied).map(copyOf));
  }

  /**
   * Writes the remaining pages and returns the root page ID, or undefined if no element was added.
   */
  end(): number | undefined {
    if (this.#elements.length > 0) this.#writeLeaf();
    for (const [level, branch] of this.#branches.entries()) {
      if (!branch.hasPages && branch.children.length === 1) return branch.children[0];
      // Adds a parent level if there is none, which this loop then visits.
      this.#writeBranch(level, branch.children.length);
    }
    return undefined;
  }

  #writeLeaf(): void {
    const elements = this.#elements;
    const { id, bytes } = this.#file.page(PageFlag.Leaf, elements.length, this.#bytes);
    const dataStart = PAGE_HEADER_BYTES + elements.length * ELEMENT_BYTES;
    let [at, dataOffset] = [PAGE_HEADER_BYTES, dataStart];
    for (const { keySize, valueSize } of elements) {
      bytes.writeUInt32LE(this.#elementFlags, at);
      bytes.writeUInt32LE(dataOffset - at, at + 4);
      bytes.writeUInt32LE(keySize, at + 8);
      bytes.writeUInt32LE(valueSize, at + 12);
      at += ELEMENT_BYTES;
      dataOffset += keySize + valueSize;
    }
    copyAll(elements, bytes, dataStart);
    this.#elements = [];
    this.#bytes = PAGE_HEADER_BYTES;
    const { bytes: source, start, keySize } = elements[0] as Element;
    this.#addChild(0, source.subarray(start, start + keySize), id);
  }

  #addChild(level: number, firstKey: Uint8Array, id: number): void {
    const branch = this.#branches[level] ?? {
      keys: [],
      children: [],
      bytes: PAGE_HEADER_BYTES,
      hasPages: false,
    };
    this.#branches[level] = branch;
    const bytes = ELEMENT_BYTES + firstKey.length;
    // Carry the last child over to the next page, so that no branch ends up with a single child.
    if (branch.bytes + bytes > this.#file.pageSize && branch.children.length > MIN_CHILDREN) {
      this.#writeBranch(level, branch.children.length - 1);
    }
    // Copy the key: a view would keep its whole buffer in memory.
    branch.keys.push(new Uint8Array(firstKey));
    branch.children.push(id);
    branch.bytes += bytes;
  }

  /** Writes the first `count` children of a level as a branch page. */
  #writeBranch(level: number, count: number): void {
    const branch = this.#branches[level] as OpenBranch;
    const keys = branch.keys.splice(0, count);
    const children = branch.children.splice(0, count);
    const written = keys.reduce((sum, { length }) => sum + ELEMENT_BYTES + length, 0);
    const { id, bytes } = this.#file.page(PageFlag.Branch, count, PAGE_HEADER_BYTES + written);
    let dataOffset = PAGE_HEADER_BYTES + count * ELEMENT_BYTES;
    for (const [i, key] of keys.entries()) {
      const at = PAGE_HEADER_BYTES + i * ELEMENT_BYTES;
      bytes.writeUInt32LE(dataOffset - at, at);
      bytes.writeUInt32LE(key.length, at + 4);
      bytes.writeBigUInt64LE(BigInt(children[i] as number), at + 8);
      bytes.set(key, dataOffset);
      dataOffset += key.length;
    }
    branch.bytes -= written;
    branch.hasPages = true;
    this.#addChild(level + 1, keys[0] as Uint8Array, id);
  }
}

function copyOf({ bytes, start, keySize, valueSize }: Element): Element {
  const copy = Buffer.from(bytes.subarray(start, start + keySize + valueSize));
  return { bytes: copy, start: 0, keySize, valueSize };
}

/**
 * Copies each run of adjacent elements in one call. Elements read from the same leaf are adjacent.
 */
function copyAll(elements: readonly Element[], target: Uint8Array, targetStart: number): void {
  let dataOffset = targetStart;
  for (let i = 0; i < elements.length;) {
    const { bytes, start } = elements[i] as Element;
    let end = start;
    for (; elements[i]?.bytes === bytes && elements[i]?.start === end; i += 1) {
      const { keySize, valueSize } = elements[i] as Element;
      end += keySize + valueSize;
    }
    target.set(bytes.subarray(start, end), dataOffset);
    dataOffset += end - start;
  }
}
