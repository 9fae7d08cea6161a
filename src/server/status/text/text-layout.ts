/* Wrapping, alignment and colours for the output of `status`. */

/**
 * The terminal that the status is shown on. Both fields are undefined when the output goes to a
 * file or a pipe.
 */
export interface Terminal {
  readonly columns?: number;
  readonly isColoured?: boolean;
}

export type Tone = keyof typeof STYLES;

/** A row of a table. It is omitted if its value is undefined. */
export type Row = readonly [name: string, value: string | undefined];

const STYLES = { good: '1;32', warning: '1;33', bad: '1;31', unknown: '1', faint: '2' } as const;

export function paint(text: string, tone: Tone, { isColoured }: Terminal): string {
  return isColoured === true ? `\u001b[${STYLES[tone]}m${text}\u001b[0m` : text;
}

/** A command in backticks counts as one word. */
const WORD = /(?:`[^`]*`|[^ ])+/g;
const SHELL_WORD = /(?:'[^']*'|"[^"]*"|\\.|[^ ])+/g;
const CONTINUED = ' \\';

/**
 * Wraps text so that its lines fit after `indent` columns. A command is broken only if it does not
 * fit on a line, and then as a shell would continue it: pasted, it must not lose a `--dry-run`.
 */
export function wrap(
  text: string,
  indent: number,
  { columns = Number.POSITIVE_INFINITY }: Terminal,
): string[] {
  // Some terminals report a width of 0.
  const width = Math.max(20, (columns || Number.POSITIVE_INFINITY) - indent - 1);
  return fill(text.match(WORD) ?? [], width).flatMap(line => {
    if (line.length <= width) return line;
    const parts = fill(line.match(SHELL_WORD) ?? [], width - CONTINUED.length);
    return parts.map((part, i) => (i < parts.length - 1 ? `${part}${CONTINUED}` : part));
  });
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

/** Puts `head` before the first line, and indents the others by `indent` columns. */
export function hang(head: string, indent: number, lines: readonly string[]): string[] {
  return lines.map((line, i) => `${i === 0 ? head : ' '.repeat(indent)}${line}`);
}

export function formatRows(all: readonly Row[], terminal: Terminal): string[] {
  const rows = all.flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }]));
  const indent = Math.max(...rows.map(({ name }) => name.length)) + 2;
  return rows.flatMap(({ name, value }) =>
    hang(name.padEnd(indent), indent, wrap(value, indent, terminal)),
  );
}
