import type { Command } from 'commander';
import { hang, wrap } from '../../server/status/text/text-layout.ts';
import type { Screen } from './screen.ts';

/* Wraps what the commands print, so that none of them needs to know the terminal's width. */

const [ALL, INDENTED] = [/^/, /^ /];
/** The lines of standard output that hold settings, keys, values or a script, by command. */
const DATA_LINES: Readonly<Record<string, RegExp>> = {
  completion: ALL,
  config: /^(?!warning: )/,
  history: ALL,
  dump: ALL,
  held: ALL,
  check: INDENTED,
  inspect: INDENTED,
  undo: INDENTED,
};

/** A program and its subcommands, followed by a flag, a path, a quoted word or an operator. */
const SHELL_COMMAND =
  /^ *\(?(?:[A-Z_]+=|[a-z][\w-]*(?: [a-z][\w-]*| HOST){0,4} (?:[-'"$<>|&]|\S*[/=]))/;
/** The first cells of a table's row, or else a list item's marker. */
const HEAD = /^.{0,38}\S {2,}(?=\S)|^ *(?:\d+\.|-) /;
/** A quoted key, and the gap between two cells. */
const UNBREAKABLE = /(?<![^ (=])(?:"[^"]*"|'[^']*')(?!\w)| {2,}/g;
/** A paragraph that its source file has broken into lines for a wide terminal. */
const PARAGRAPH = /^\S.{79,}(?:\n {0,3}(?![-|] |\d+\. |```)\S.*)+/gm;

/** Returns undefined for a file or a pipe, unless COLUMNS is set. */
export function columnsOf({ columns }: Screen): number | undefined {
  return [columns, Number(process.env.COLUMNS)].find(each => each !== undefined && each > 0);
}

/** Call before adding the commands, which inherit the settings of the help. */
export function wrapOutput(program: Command): void {
  let dataLines: RegExp | undefined;
  program.hook('preAction', (_, command) => {
    dataLines = command.opts().json === true ? ALL : DATA_LINES[command.name()];
  });
  program.configureOutput({
    getOutHelpWidth: () => columnsOf(process.stdout) ?? 80,
    writeOut: text => process.stdout.write(joinParagraphs(text)),
  });
  intercept(process.stdout, () => dataLines);
  intercept(process.stderr);
}

/** Only strings are wrapped, so a log or a raw value is written as bytes. */
function intercept(stream: Screen, dataLines?: () => RegExp | undefined): void {
  const write: (...args: unknown[]) => unknown = stream.write.bind(stream) as never;
  stream.write = (text: unknown, ...rest: unknown[]) => {
    const columns = columnsOf(stream);
    return write(
      typeof text === 'string' && columns ? wrapText(text, columns, dataLines?.()) : text,
      ...rest,
    );
  };
}

/** Removes the line breaks within paragraphs, if standard output will wrap them anyway. */
export function joinParagraphs(text: string): string {
  if (columnsOf(process.stdout) === undefined) return text;
  return text.replaceAll(PARAGRAPH, paragraph => paragraph.replaceAll(/\n */g, ' '));
}

/**
 * Leaves a command on a line of its own as it is, and also the lines whose cursor position matters:
 * those with control codes, and an unfinished one, such as a question.
 */
export function wrapText(text: string, columns: number, dataLines?: RegExp): string {
  const lines = text.split('\n');
  return lines
    .flatMap((line, i) => {
      if (line.length <= columns || i === lines.length - 1 || /\p{Cc}/u.test(line)) return line;
      const isCommand =
        SHELL_COMMAND.test(line) || line.endsWith('\\') || lines[i - 1]?.endsWith('\\');
      return isCommand || dataLines?.test(line) ? line : wrapLine(line, columns);
    })
    .join('\n');
}

function wrapLine(line: string, columns: number): string[] {
  const marked = HEAD.exec(line.slice(0, columns / 2 + 1))?.[0];
  const head = marked ?? ' '.repeat(line.length - line.trimStart().length);
  const indent = head.length + (marked === undefined ? 2 : 0);
  const body = line.slice(head.length).replaceAll(UNBREAKABLE, part => part.replaceAll(' ', '\0'));
  return hang(head, indent, wrap(body, indent, { columns })).map(row => row.replaceAll('\0', ' '));
}
