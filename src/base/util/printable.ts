/** Control characters, line separators, and the controls that reorder bidirectional text. */
const UNPRINTABLE = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/**
 * Escapes the characters that could control a terminal or forge a line of output. As in keys, each byte becomes \xNN.
 * Names of users, roles and members come from the source, and may contain any of them.
 */
export function printable(text: string): string {
  return text.replaceAll(UNPRINTABLE, char =>
    Buffer.from(char).toString('hex').replaceAll(/../g, '\\x$&'),
  );
}

/** Returns a copy of JSON data with `printable` applied to every string value. */
export function printableData<T>(data: T): T {
  const escapeStrings = (_: string, value: unknown): unknown =>
    typeof value === 'string' ? printable(value) : value;
  return JSON.parse(JSON.stringify(data, escapeStrings)) as T;
}
