import { once } from 'node:events';
import { SyncerError } from '../../base/errors/errors.ts';
import { createLogger, type Logger } from '../../base/logger.ts';
import { printable } from '../../base/util/printable.ts';
import type { ProgramConfig } from '../../config/options/program.ts';
import { type AdminConfig, openRunning, type RunningSyncer } from '../../server/admin-client.ts';
import { sendProgressTo } from './progress.ts';
import { runnable } from './runnable.ts';

/* Shared by the short-lived commands: output, signals, and finding the running etcd-syncer. */

const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const;

/**
 * Creates a logger that writes to standard error, leaving standard output for the command's result.
 */
export function stderrLogger(config: Pick<ProgramConfig, 'logLevel' | 'logFormat'>): Logger {
  const logger = createLogger({
    level: config.logLevel,
    format: config.logFormat,
    destination: process.stderr,
    rewrite: runnable,
  });
  // Plain lines would defeat a request for JSON or for silence.
  if (config.logFormat === 'json' || config.logLevel !== 'info') sendProgressTo(logger);
  return logger;
}

/** Prints a command's result: `object` with --json, otherwise the human-readable `text`. */
export function printResult(
  { json }: { readonly json?: boolean },
  object: unknown,
  text: () => string,
): void {
  process.stdout.write(json === true ? `${JSON.stringify(object, null, 2)}\n` : runnable(text()));
}

export function printNote(text: string): void {
  process.stderr.write(`note: ${runnable(text).split('\n').map(printable).join('\n')}\n`);
}

/** Prints any number of lines, no faster than they are read. */
export async function printLines(lines: Iterable<string>): Promise<void> {
  let text = '';
  const flush = async (): Promise<void> => {
    if (!process.stdout.write(text)) await once(process.stdout, 'drain');
    text = '';
  };
  for (const line of lines) {
    text += `${line}\n`;
    if (text.length >= process.stdout.writableHighWaterMark) await flush();
  }
  await flush();
}

/**
 * Calls `stop` on the first SIGTERM or SIGINT. Repeating that signal kills the process, as by
 * default.
 */
export function stopOnSignal(stop: () => void): void {
  for (const signal of STOP_SIGNALS) process.once(signal, stop);
}

/**
 * Returns a signal that aborts on the first SIGTERM or SIGINT. Its reason is an INTERRUPTED error
 * with `text` as the message.
 */
export function interruptSignal(text: string): AbortSignal {
  const stopped = new AbortController();
  stopOnSignal(() => stopped.abort(new SyncerError('INTERRUPTED', text)));
  return stopped.signal;
}

/**
 * Returns a client for the running etcd-syncer that the options name. Its warnings go to standard
 * error.
 */
export async function findRunning(config: AdminConfig): Promise<RunningSyncer> {
  const destination = { write: (line: string) => process.stderr.write(line) };
  return await openRunning(config, createLogger({ level: 'warn', format: 'console', destination }));
}
