import { printable } from '../../base/util/printable.ts';
import { hang, wrap } from '../../server/status/text/text-layout.ts';
import { runnable } from './runnable.ts';
import type { Screen } from './screen.ts';

/*
 * Prints text for people, wrapped on a terminal. A printer says what each line is:
 *
 * - a string that starts at the margin is a paragraph, and is wrapped;
 * - an indented string is a command or data, as in Markdown, and is left as it is;
 * - `item` makes a list item or a table's row, of which only the last part is wrapped;
 * - `detail` makes an indented paragraph;
 * - `verbatim` leaves a line at the margin as it is.
 *
 * JSON and scripts are written to the stream directly.
 */

/** May contain line breaks, but does not end with one. */
export type Line = string | Item;
/** A string brings its own final line break, while each line of a list gets one. */
export type Text = string | readonly Line[];

class Item {
  readonly head: string;
  readonly prose: string;
  /** The column at which the prose continues. */
  readonly indent: number;

  constructor(head: string, prose: string, indent = head.length) {
    this.head = head;
    this.prose = prose;
    this.indent = indent;
  }

  toString(): string {
    return this.head + this.prose;
  }
}

const HANGING_INDENT = 2;

/** @param head such as "  - ", or a row's first cells. The prose is wrapped in the room to its right. */
export function item(head: string, prose: string): Line {
  return new Item(head, prose);
}

/** An indented paragraph, such as a warning below a result. */
export function detail(prose: string): Line {
  return new Item('  ', prose, 2 + HANGING_INDENT);
}

export function verbatim(text: string): Line {
  return new Item(text, '');
}

/** Also completes the commands and citations in the text, since that changes its length. */
export function print(screen: Screen, text: Text): void {
  printGeneral(screen, typeof text === 'string' ? runnable(text) : mapLines(text, runnable));
}

/** For a text whose commands are not meant for this pair or host, and so must not be completed. */
export function printGeneral(screen: Screen, text: Text): void {
  const lines = typeof text === 'string' ? [text] : [...text, ''];
  screen.write([...wrapLines(lines, screen)].join('\n'));
}

export function printableLines(lines: readonly Line[]): Line[] {
  return mapLines(lines, printable);
}

/** Edits all but the items' heads and the verbatim lines. */
export function mapLines(lines: readonly Line[], edit: (text: string) => string): Line[] {
  return lines.map(line =>
    typeof line === 'string' ? edit(line) : new Item(line.head, edit(line.prose), line.indent),
  );
}

/** Returns undefined for a file or a pipe, unless COLUMNS is set. */
export function columnsOf({ columns }: Partial<Screen>): number | undefined {
  return [columns, Number(process.env.COLUMNS)].find(each => each !== undefined && each > 0);
}

export function* wrapLines(lines: Iterable<Line>, screen: Partial<Screen>): Generator<string> {
  const columns = columnsOf(screen) ?? Number.POSITIVE_INFINITY;
  for (const line of lines) {
    const [first = '', ...rest] = (typeof line === 'string' ? line : line.prose).split('\n');
    if (typeof line === 'string') yield* wrapString(first, columns);
    else yield* wrapProse(line.head, first, columns, line.indent);
    for (const each of rest) yield* wrapString(each, columns);
  }
}

function wrapString(line: string, columns: number): string[] {
  return line.startsWith(' ') ? [line] : wrapProse('', line, columns, HANGING_INDENT);
}

function wrapProse(head: string, prose: string, columns: number, indent: number): string[] {
  if (prose === '' || head.length + prose.length <= columns) return [head + prose];
  return hang(head, indent, wrap(prose, indent, { columns }));
}

/**
 * For Markdown and help texts, whose source is broken into lines for a wide terminal. Joins the lines
 * of each paragraph and list item, if the screen will wrap them again.
 */
export function reflow(text: string, screen: Partial<Screen>): Text {
  if (columnsOf(screen) === undefined) return text;
  const lines: Item[] = [];
  let isFenced = false;
  for (const line of text.replace(/\n$/, '').split('\n')) {
    const [, indent = '', marker = '', prose = ''] = /^( *)(- |\d+\. )?(.*)/.exec(line) ?? [];
    const last = lines.at(-1);
    const isFence = prose.startsWith('```');
    if (isFence) isFenced = !isFenced;
    if (isFence || isFenced || prose === '' || prose.startsWith('|'))
      lines.push(new Item(line, ''));
    else if (marker === '' && last?.prose && last.head.length === indent.length)
      lines.splice(-1, 1, new Item(last.head, `${last.prose} ${prose}`));
    else if (marker === '' && indent !== '') lines.push(new Item(line, ''));
    else lines.push(new Item(indent + marker, prose));
  }
  return lines;
}
