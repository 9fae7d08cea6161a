import { SyncerError } from '../base/errors/errors.ts';
import { createLogger, type Logger } from '../base/logger.ts';
import type { ProgramConfig } from '../config/options/program.ts';
import { type AdminConfig, openRunning, type RunningSyncer } from '../server/admin-client.ts';

const STOPPING = ['SIGTERM', 'SIGINT'] as const;

/** The logger of a command whose answer goes to standard output: its log lines go to standard error. */
export function sideLogger(config: Pick<ProgramConfig, 'logLevel' | 'logFormat'>): Logger {
  return createLogger({
    level: config.logLevel,
    format: config.logFormat,
    destination: process.stderr,
  });
}

/** Prints the result of a command: an object with --json, else the text for people. */
export function answer(
  { json }: { readonly json?: boolean },
  object: unknown,
  text: () => string,
): void {
  process.stdout.write(json === true ? `${JSON.stringify(object, null, 2)}\n` : text());
}

/** Calls `stop` when the process is told to end. A second signal has its own effect. */
export function stopOnSignal(stop: () => void): void {
  for (const signal of STOPPING) process.once(signal, stop);
}

/** Returns a signal that the first SIGTERM or SIGINT aborts, with INTERRUPTED and `text`. */
export function untilInterrupted(text: string): AbortSignal {
  const stopped = new AbortController();
  stopOnSignal(() => stopped.abort(new SyncerError('INTERRUPTED', text)));
  return stopped.signal;
}

/** The running etcd-syncer that the flags name. Standard output stays for the answer. */
export async function findRunning(config: AdminConfig): Promise<RunningSyncer> {
  const destination = { write: (line: string) => process.stderr.write(line) };
  return await openRunning(config, createLogger({ level: 'warn', format: 'console', destination }));
}
