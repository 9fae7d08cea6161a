/*
 * Holds how this invocation completes the commands that its output suggests: with the flags that it
 * was given itself. It imports nothing, because main.ts loads it for every command.
 */

let complete = (text: string): string => text;
let manualFolder = 'docs/';

const CITATION =
  /(?<![^\s(])docs\/(?=(?:\d-[a-z-]+\/|reference\/(?:generated\/)?|runbooks)[a-z-]*\.md\b)/g;

/** @param folder where the manual is installed, with a final slash */
export function citeManualIn(folder: string): void {
  manualFolder = folder;
}

/** Turns each citation of the manual into a path that can be opened from any directory. */
export function withManualPaths(text: string): string {
  return text.replaceAll(CITATION, () => manualFolder);
}

/** Called once the command line has been parsed. */
export function completeCommandsWith(rewrite: (text: string) => string): void {
  complete = rewrite;
}

/** Returns a message or report whose suggested commands and citations work as printed. */
export function runnable(text: string): string {
  return withManualPaths(withoutConflicts(complete(text), process.env));
}

/** etcdctl refuses a flag whose variable is set too, and would use another user's password. */
export function withoutConflicts(text: string, environment: NodeJS.ProcessEnv): string {
  return text.replaceAll(/`etcdctl [^`\n]+`/g, command => {
    const flags: readonly string[] =
      command.match(/(?<= --)(?:endpoints|cacert|cert|key|user)(?==)/g) ?? [];
    const unset = [...flags, ...(flags.includes('user') ? ['password'] : [])]
      .map(flag => `ETCDCTL_${flag.toUpperCase()}`)
      .filter(variable => environment[variable])
      .map(variable => `-u ${variable} `);
    return unset.length === 0 ? command : `\`env ${unset.join('')}${command.slice(1)}`;
  });
}
