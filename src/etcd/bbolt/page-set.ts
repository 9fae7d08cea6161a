/** A bitmap of the pages that a traversal has visited. */
export class PageSet {
  readonly #bits: Uint8Array;

  constructor(pages: number) {
    this.#bits = new Uint8Array(Math.ceil(pages / 8));
  }

  has(page: number): boolean {
    return ((this.#bits[Math.floor(page / 8)] ?? 0) & (1 << (page % 8))) !== 0;
  }

  /** Adds the pages [first, first + count). Returns false if any of them was already in the set. */
  add(first: number, count: number): boolean {
    let isNew = true;
    for (let page = first; page < first + count; page += 1) {
      const at = Math.floor(page / 8);
      const bit = 1 << (page % 8);
      const byte = this.#bits[at] as number;
      if ((byte & bit) !== 0) isNew = false;
      this.#bits[at] = byte | bit;
    }
    return isNew;
  }
}
