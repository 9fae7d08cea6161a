/* Under --json, standard output gets one document: the command's result, or else its error. */

let hasDocument = false;

/** @param format for a result with keys or values, which need their own escapes */
export function printJson(
  object: object,
  format = (value: object): string => JSON.stringify(value, null, 2),
): void {
  hasDocument = true;
  process.stdout.write(`${format(object)}\n`);
}

/** It takes one line, so that it can also end the output of a command that prints an object on each. */
export function printJsonError(error: { readonly code: string; readonly message: string }): void {
  if (!hasDocument) printJson(error, JSON.stringify);
}
