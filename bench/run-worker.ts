import { spawn } from 'node:child_process';
import { once } from 'node:events';

/**
 * Runs a benchmark script in a child process, and returns its output parsed as JSON.
 *
 * @param args `{ rate: 5 }` becomes `--rate=5`
 */
export async function runWorker<T>(
  file: string,
  args: Readonly<Record<string, string | number>>,
): Promise<T> {
  const flags = Object.entries(args).map(([name, value]) => `--${name}=${value}`);
  const child = spawn(process.execPath, ['--import', 'tsx', file, ...flags], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let stdout = '';
  child.stdout.on('data', (chunk: Buffer) => {
    stdout += chunk.toString('utf8');
  });
  const [code, signal] = (await once(child, 'close')) as [number | null, string | null];
  if (code !== 0) throw new Error(`${file} exited with ${code ?? signal}`);
  return JSON.parse(stdout) as T;
}
