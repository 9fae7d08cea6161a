import { isUtf8 } from 'node:buffer';
import { type ByteString, fromByteString, toByteString } from '../../base/model/bytes.ts';

/** Controls, formatting, unassigned code points, and whatever is blank, except a plain space. */
const INVISIBLE = String.raw`(?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800]`;
/** A mark without a letter would merge with a quote or with an escape. */
const STRAY_MARK = String.raw`\p{M}(?<![\p{L}\p{M}]\p{M})`;
const INVISIBLE_CHARS = new RegExp(INVISIBLE, 'gu');
const ESCAPED_WITHIN = { '"': escapedWithin('"'), "'": escapedWithin("'") } as const;

/** A possible UTF-8 sequence, or else one byte that is not ASCII. */
const SEQUENCE =
  /[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3}|[\x80-\xff]/g;
/** An invalid byte is decoded as this plus its value: a lone surrogate, which UTF-8 cannot hold. */
const INVALID_BYTE = 0xdc00;

/**
 * Quotes a key or a value for a terminal. Visible UTF-8 stays as it is. The only escape is \xNN for
 * one byte, and any other backslash stands for itself, so different bytes never give the same text.
 * The quotes are single if that needs fewer escapes, as with JSON.
 */
export function quoteReadable(data: ByteString | Uint8Array): string {
  const text = decode(typeof data === 'string' ? fromByteString(data) : data);
  const mark = text.split('"').length > text.split("'").length ? "'" : '"';
  return mark + text.replaceAll(ESCAPED_WITHIN[mark], escapeBytes) + mark;
}

/** Applies `quoteReadable` to the keys and names in a text from `describeRequest`. */
export function requoteReadable(description: string): string {
  return description.replaceAll(/"([^"]*)"/g, (_, quoted: string) => {
    const bytes = quoted.replaceAll(/\\x([0-9a-f]{2})/g, (_, hex: string) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    );
    return quoteReadable(bytes as ByteString);
  });
}

/** JSON.stringify leaves C1 controls and bidirectional overrides as they are. */
export function readableJson(data: object): string {
  return JSON.stringify(data).replaceAll(INVISIBLE_CHARS, char =>
    char.replaceAll(/[\s\S]/g, unit => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
  );
}

/** A backslash is escaped where it could be read as the start of an escape. */
function escapedWithin(mark: string): RegExp {
  const special = `${mark}|${INVISIBLE}|${STRAY_MARK}`;
  return new RegExp(String.raw`${special}|\\(?=\\?x|$|${special})`, 'gu');
}

function decode(bytes: Uint8Array): string {
  if (isUtf8(bytes)) return Buffer.from(bytes).toString('utf8');
  return toByteString(bytes).replaceAll(SEQUENCE, sequence => {
    if (sequence.length === 1) return String.fromCharCode(INVALID_BYTE + sequence.charCodeAt(0));
    const part = Buffer.from(sequence, 'latin1');
    if (isUtf8(part)) return part.toString('utf8');
    return String.fromCharCode(...Array.from(part, byte => INVALID_BYTE + byte));
  });
}

function escapeBytes(char: string): string {
  const code = char.charCodeAt(0);
  if (code < 0x80) return escapeByte(code);
  if ((code & 0xff00) === INVALID_BYTE) return escapeByte(code & 0xff);
  return Array.from(Buffer.from(char), escapeByte).join('');
}

function escapeByte(byte: number): string {
  return `\\x${byte.toString(16).padStart(2, '0')}`;
}
