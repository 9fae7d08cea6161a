import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { SyncerError } from '../../base/errors/errors.ts';
import { columnsOf, print } from './print.ts';

const PROMPT = 'Type "yes" to continue: ';

export interface Terminal {
  readonly input: NodeJS.ReadableStream & { readonly isTTY?: boolean };
  readonly output: NodeJS.WritableStream & { readonly isTTY?: boolean };
}

/**
 * Asks the operator to confirm an action, unless --yes was given. Throws CONFIG_INVALID without a
 * terminal, and INTERRUPTED for any answer but "yes".
 */
export async function confirm(
  question: string,
  { yes }: { readonly yes?: boolean },
  { input, output }: Terminal = { input: process.stdin, output: process.stderr },
): Promise<void> {
  if (yes === true) return;
  if (input.isTTY !== true) {
    const text = 'cannot ask for confirmation without a terminal: add --yes to proceed';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  // A prompt is not wrapped, so a long question gets lines of its own.
  const fits = `${question} ${PROMPT}yes`.length < (columnsOf(output) ?? Number.POSITIVE_INFINITY);
  if (!fits) print(output, [question]);
  const lines = createInterface({ input, output });
  const answer = await new Promise<string>(resolve => {
    // Ctrl-C and Ctrl-D close the interface without an answer.
    lines.once('close', () => resolve(''));
    lines.question(fits ? `${question} ${PROMPT}` : PROMPT, resolve);
  });
  lines.close();
  if (answer.trim().toLowerCase() !== 'yes')
    throw new SyncerError('INTERRUPTED', 'not confirmed with "yes": nothing was changed');
}

/** Throws INTERRUPTED after Ctrl-C or Ctrl-D. */
export async function readLine(
  prompt: string,
  { input, output }: Terminal,
  echoes: boolean,
): Promise<string> {
  const silence = new Writable({ write: (_chunk, _encoding, done) => done() });
  // This turns off the terminal's own echo, so it must come before the prompt.
  const lines = createInterface({ input, output: echoes ? output : silence, terminal: true });
  if (!echoes) output.write(prompt);
  const line = await new Promise<string | undefined>(resolve => {
    lines.once('close', () => resolve(undefined));
    lines.question(prompt, resolve);
  });
  lines.close();
  if (!echoes || line === undefined) output.write('\n');
  if (line === undefined) throw new SyncerError('INTERRUPTED', 'no answer: nothing was written');
  return line;
}
