import type { Command } from 'commander';

/*
 * By default, a command prints its result, what that cost, and the next step. The rest is a detail,
 * which needs --verbose. A blocker, a possible loss or a step for the operator is never a detail.
 */

let verbose = false;

/** @param what the details that this command can add */
export function addVerbose(command: Command, what: string): Command {
  return command.option('-v, --verbose', `also print ${what}`).hook('preAction', () => {
    verbose = command.opts().verbose === true;
  });
}

export function isVerbose(): boolean {
  return verbose;
}

/** Returns its arguments with --verbose, and otherwise nothing. */
export function details<T>(...items: readonly T[]): readonly T[] {
  return verbose ? items : [];
}
