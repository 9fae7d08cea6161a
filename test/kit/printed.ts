import { Command } from 'commander';
import { printGeneral, type Text } from '../../src/cli/terminal/print.ts';
import { addVerbose } from '../../src/cli/terminal/verbose.ts';

/** Returns what a pipe would get, or else a terminal of that width. */
export function printed(text: Text, columns = 0): string {
  let output = '';
  printGeneral({ columns, write: part => (output += part) }, text);
  return output;
}

/** Prints as with --verbose, until the result is disposed. */
export function useVerbose(): Disposable {
  const parse = (...flags: string[]): void =>
    void addVerbose(new Command(), 'details')
      .action(() => undefined)
      .parse(flags, { from: 'user' });
  parse('--verbose');
  return { [Symbol.dispose]: () => parse() };
}
