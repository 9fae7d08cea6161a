import { stripVTControlCharacters } from 'node:util';

/** An output stream, usually a terminal, on which text can be redrawn. */
export interface Screen {
  readonly isTTY?: boolean;
  /** The terminal's width. It is unknown if undefined, or 0 on some terminals. */
  readonly columns?: number;
  readonly rows?: number;
  write(text: string): unknown;
}

/** Escape codes: move to the upper left corner; clear the rest of the line; clear the rest of the screen. */
const [HOME, CLEAR_LINE, CLEAR_BELOW] = ['\u001b[H', '\u001b[K', '\u001b[J'];

/**
 * Redraws the current line. The line is truncated to the terminal's width, because only the last
 * row of a wrapped line could be redrawn.
 */
export function drawLine(screen: Screen, line: string): void {
  screen.write(`\r${truncate(line, screen)}${CLEAR_LINE}`);
}

/**
 * Redraws the screen without flicker. Lines beyond its height are dropped, so that the first ones
 * do not scroll away.
 */
export function drawPage(screen: Screen, text: string): void {
  const { rows = 0 } = screen;
  const lines = text.split('\n').map(line => `${truncate(line, screen)}${CLEAR_LINE}\n`);
  const shown = rows > 1 ? lines.slice(0, rows - 1) : lines;
  screen.write(`${HOME}${shown.join('')}${CLEAR_BELOW}`);
}

/**
 * Truncates a line to leave the last column empty, where a terminal would wrap. A truncated line
 * loses its colours.
 */
function truncate(line: string, { columns = 0 }: Screen): string {
  const plain = stripVTControlCharacters(line);
  return columns <= 1 || plain.length < columns ? line : plain.slice(0, columns - 1);
}
