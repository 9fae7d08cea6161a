import type { Command } from 'commander';
import { printJson } from './json.ts';
import { print, type Text } from './print.ts';

/*
 * A command that can change something says whether it has. Its action must return what only
 * `printChange` returns, so the compiler finds a path that does not.
 */

const REPORTED = Symbol('reported');
export type Reported = typeof REPORTED;

export interface Change {
  /** False for a dry run, and if the command has found its goal reached. */
  readonly changed: boolean;
}

const SAYS_UNCHANGED = /nothing was (changed|written)/i;

/** Adds --json and the action. */
export function addChangingAction<Args extends unknown[]>(
  command: Command,
  action: (...args: Args) => Promise<Reported>,
): void {
  command
    .option('--json', 'print the result as a JSON object')
    .action(async (...args) => void (await action(...(args as Args))));
}

/** Prints `result` with --json. Otherwise it prints `text`, and adds that nothing was changed if that does not say so. */
export function printChange<Result extends Change>(
  { json }: { readonly json?: boolean },
  { changed, ...fields }: Result,
  text: () => Text,
  format?: (value: unknown) => string,
): Reported {
  if (json === true) printJson({ changed, ...fields }, format);
  else {
    const shown = text();
    if (shown.length > 0) print(process.stdout, shown);
    if (!changed && !SAYS_UNCHANGED.test(String(shown)))
      print(process.stdout, ['Nothing was changed.']);
  }
  return REPORTED;
}
