/*
 * Holds how this invocation completes the commands that its output suggests: with the flags that it
 * was given itself. It imports nothing, because main.ts loads it for every command.
 */

let complete = (text: string): string => text;

/** Called once the command line has been parsed. */
export function completeCommandsWith(rewrite: (text: string) => string): void {
  complete = rewrite;
}

/** Returns a message or report whose suggested commands work as printed. */
export function runnable(text: string): string {
  return complete(text);
}
