/* Wrapping, alignment and colours for the output of `status`. */

/** The terminal that the status is shown on. */
export interface Terminal {
  /** undefined = lines are not wrapped, as for a file or a pipe. */
  readonly columns?: number | undefined;
  readonly isColoured?: boolean;
  /** The rows of the screen that the caller needs for itself. */
  readonly reservedRows?: number;
  /** Adds the flags that suggested commands need here. That has to precede the wrapping. */
  readonly complete?: (text: string) => string;
}

export type Tone = keyof typeof STYLES;

/** A row of a table. It is omitted if its value is undefined. */
export type Row = readonly [name: string, value: string | undefined];

const STYLES = { good: '1;32', warning: '1;33', bad: '1;31', unknown: '1', faint: '2' } as const;

export function paint(text: string, tone: Tone, { isColoured }: Terminal): string {
  return isColoured === true ? `\u001b[${STYLES[tone]}m${text}\u001b[0m` : text;
}

/** A command in backticks counts as one word, and so does a quoted key. */
const WORD = /(?:`[^`]*`|"[^"]*"|[^ ])+/g;
const SHELL_WORD = /(?:'[^']*'|"[^"]*"|\\.|[^ ])+/g;
const CONTINUED = ' \\';

/**
 * Wraps text so that its lines fit after `indent` columns. A command is broken only if it does not
 * fit on a line, and then as a shell would continue it: pasted, it must not lose a `--dry-run`.
 */
export function wrap(
  text: string,
  indent: number,
  terminal: Terminal,
  breaksWords = false,
): string[] {
  const width = widthAfter(indent, terminal);
  const words = (terminal.complete?.(text) ?? text).match(WORD) ?? [];
  return fill(words, width).flatMap(line => {
    if (line.length <= width) return line;
    if (!line.includes('`')) return breaksWords ? split(line, width) : line;
    const room = width - CONTINUED.length;
    const parts = fill(line.match(SHELL_WORD) ?? [], room);
    return parts.flatMap((part, i) => {
      // A shell would keep a backslash within single quotes, so the terminal has to wrap those.
      const pieces = /['\\]/.test(part) ? [part] : split(part, room);
      const end = i < parts.length - 1 ? CONTINUED : '';
      return pieces.map((piece, j) => `${piece}${j < pieces.length - 1 ? '\\' : end}`);
    });
  });
}

/** Also breaks a word that is longer than a line, so that the number of rows is known. */
export function wrapHard(text: string, indent: number, terminal: Terminal): string[] {
  return wrap(text, indent, terminal, true);
}

/**
 * Wraps text into at most `rows` lines. A shortened text has no command, and ends with a
 * whole sentence if one fits.
 */
export function clip(text: string, rows: number, indent: number, terminal: Terminal): string[] {
  const lines = wrapHard(text, indent, terminal);
  if (lines.length <= rows) return lines;
  const [prose = ''] = text.split('`');
  const kept = wrapHard(prose, indent, terminal).slice(0, rows);
  const [sentences] = /.*\.(?= |$)/.exec(kept.join(' ')) ?? [];
  if (sentences !== undefined && text.startsWith(sentences))
    return wrapHard(sentences, indent, terminal);
  const last = kept.pop() ?? '';
  const room = widthAfter(indent, terminal) - 1;
  return [...kept, `${last.length > room ? last.slice(0, room).replace(/ \S*$/, '') : last}…`];
}

function widthAfter(indent: number, { columns }: Terminal): number {
  // Some terminals report a width of 0.
  return Math.max(20, (columns || Number.POSITIVE_INFINITY) - indent - 1);
}

/** Breaks a word that is longer than a line, after a comma if it has one. */
function split(word: string, width: number): string[] {
  // A closing backtick on a line of its own would leave the command ending in a backslash.
  if (word.replace(/`[.,]?$/, '').length <= width) return [word];
  const at = word.lastIndexOf(',', width - 1) + 1 || width;
  return [word.slice(0, at), ...split(word.slice(at), width)];
}

function fill(words: readonly string[], width: number): string[] {
  const lines: string[] = [];
  for (const word of words) {
    const last = lines.at(-1);
    if (last === undefined || last.length + 1 + word.length > width) lines.push(word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines;
}

/**
 * Puts `head` before the first line, and indents the others by `indent` columns, except where the
 * spaces would split a command's word that continues.
 */
export function hang(head: string, indent: number, lines: readonly string[]): string[] {
  const indentAfter = (line = ''): string => (/\S\\$/.test(line) ? '' : ' '.repeat(indent));
  return lines.map((line, i) => `${i === 0 ? head : indentAfter(lines[i - 1])}${line}`);
}

export function formatRows(all: readonly Row[], terminal: Terminal): string[] {
  const rows = all.flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }]));
  const indent = Math.max(...rows.map(({ name }) => name.length)) + 2;
  return rows.flatMap(({ name, value }) =>
    hang(name.padEnd(indent), indent, wrap(value, indent, terminal)),
  );
}
