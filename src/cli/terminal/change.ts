import type { Command } from 'commander';
import { ownNameOf } from '../../config/names.ts';
import { environmentName } from '../../config/options.ts';
import { fileAt } from '../pair/find/candidates.ts';
import { printJson } from './json.ts';
import { print, type Text } from './print.ts';

/*
 * A command that can change something says whether it has. Its action must return what only
 * `printChange` returns, so the compiler finds a path that does not.
 */

const BRAND = Symbol('reported');
const REPORTED = { [BRAND]: true };
export type Reported = typeof REPORTED;

export interface Change {
  /** False for a dry run, and if the command has found its goal reached. */
  readonly changed: boolean;
}

type Selection = { readonly name?: string; readonly config?: string };

export const UNCHANGED = 'Nothing was changed.';
const SAYS_UNCHANGED = /nothing was (changed|written)|was a dry run/i;

/** Adds --json and the action. */
export function addChangingAction<Args extends unknown[]>(
  command: Command,
  action: (...args: Args) => Promise<Reported>,
): void {
  command
    .option('--json', 'print the result as a JSON object')
    .action(async (...args) => void (await action(...(args as Args))));
}

/**
 * Prints `result` with --json. Otherwise it prints `text`, and adds that nothing was changed if that
 * does not say so.
 *
 * @param text returns undefined if the command prints its own
 */
export function printChange<Result extends Change>(
  { json, ...flags }: Selection & { readonly json?: boolean },
  { changed, ...fields }: Result,
  text: () => Text | undefined,
  format?: (value: object) => string,
): Reported {
  if (json === true) printJson({ changed, name: nameIn(flags), ...fields }, format);
  const shown = json === true ? undefined : text();
  if (shown === undefined) return REPORTED;
  if (shown.length > 0) print(process.stdout, shown);
  if (!changed && !SAYS_UNCHANGED.test(String(shown))) print(process.stdout, [UNCHANGED]);
  return REPORTED;
}

/** It loads no other option, so that a file that has just been broken cannot cost the result. */
function nameIn(flags: Selection): string | undefined {
  const given = (flag: keyof Selection) => flags[flag] || process.env[environmentName(flag)];
  const file = given('config');
  const name = given('name') || (file && fileAt(file).options?.name);
  return name ? ownNameOf({ name }) : undefined;
}
