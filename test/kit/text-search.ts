/** A text that was found, with the surrounding bytes for error messages. */
export interface TextMatch {
  readonly text: string;
  readonly around: string;
}

const CONTEXT_BYTES = 48;

/** Searches bytes for texts, encoded as UTF-8 and as UTF-16. */
export class TextSearch {
  readonly #forms: readonly { readonly text: string; readonly bytes: Buffer }[];
  /**
   * How many bytes consecutive chunks must overlap, so that no match across a boundary is missed.
   */
  readonly overlap: number;

  constructor(texts: readonly string[]) {
    this.#forms = texts.flatMap(text => [
      { text, bytes: Buffer.from(text) },
      { text, bytes: Buffer.from(text, 'utf16le') },
    ]);
    this.overlap = Math.max(...this.#forms.map(({ bytes }) => bytes.length));
  }

  findIn(chunk: Buffer): TextMatch[] {
    const found: TextMatch[] = [];
    for (const { text, bytes } of this.#forms) {
      for (let i = chunk.indexOf(bytes); i >= 0; i = chunk.indexOf(bytes, i + 1)) {
        const from = Math.max(0, i - CONTEXT_BYTES);
        const around = chunk.toString('latin1', from, i + bytes.length + CONTEXT_BYTES);
        found.push({ text, around: JSON.stringify(around) });
      }
    }
    return found;
  }
}
