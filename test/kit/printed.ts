import { printGeneral, type Text } from '../../src/cli/terminal/print.ts';

/** Returns what a pipe would get, or else a terminal of that width. */
export function printed(text: Text, columns = 0): string {
  let output = '';
  printGeneral({ columns, write: part => (output += part) }, text);
  return output;
}
