import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Terminal } from './confirm.ts';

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
