import { once } from 'node:events';
import { SyncerError } from '../../base/errors/errors.ts';
import { createLogger, type Logger } from '../../base/logger.ts';
import { printable } from '../../base/util/printable.ts';
import { type Context, contextOf } from '../../config/context.ts';
import type { ProgramConfig } from '../../config/options/program.ts';
import type { Config } from '../../config/options.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import { openService } from '../pair/own-service.ts';
import { printJson } from './json.ts';
import { plainLog } from './plain-log.ts';
import { print, type Text } from './print.ts';
import { sendProgressTo } from './progress.ts';
import { runnable } from './runnable.ts';

/* Shared by the short-lived commands: output, signals, and finding the running etcd-syncer. */

const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const;

type LogConfig = Pick<ProgramConfig, 'logLevel' | 'logFormat'>;

let prefersPlainLog = false;

/** For a command that mixes its log with steps and a report: without --json, it logs sentences. */
export function preferPlainLog({ json }: { readonly json?: boolean }): void {
  prefersPlainLog = json !== true;
}

/** A request for JSON or for a debug log keeps the fields. */
export function hasPlainLog({ logFormat, logLevel }: LogConfig): boolean {
  return prefersPlainLog && logFormat !== 'json' && !['debug', 'trace'].includes(logLevel);
}

/**
 * Creates a logger that writes to standard error, leaving standard output for the command's result.
 */
export function stderrLogger(config: LogConfig): Logger {
  const logger = createLogger({
    level: config.logLevel,
    ...(hasPlainLog(config)
      ? { format: 'json', destination: plainLog(process.stderr) }
      : {
          format: config.logFormat ?? (prefersPlainLog ? 'console' : undefined),
          destination: process.stderr,
        }),
    rewrite: runnable,
  });
  // Plain lines would defeat a request for JSON or for silence.
  if (config.logFormat === 'json' || config.logLevel !== 'info') sendProgressTo(logger);
  return logger;
}

export function commandContext(config: Config): Context {
  return contextOf(config, stderrLogger(config));
}

/** Prints a command's result: `object` with --json, otherwise the human-readable `text`. */
export function printResult(
  { json }: { readonly json?: boolean },
  object: object,
  text: () => Text,
): void {
  if (json === true) printJson(object);
  else print(process.stdout, text());
}

export function printNote(text: string): void {
  print(process.stderr, `note: ${runnable(text)}`.split('\n').map(printable));
}

/** Prints any number of lines as they are, no faster than they are read. */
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

/** Like `interruptSignal`, but also for SIGHUP, so that a closed terminal leaves no temporary copy of the data behind. */
export function cleanUpSignal(): AbortSignal {
  const text = 'the command was interrupted';
  const hungUp = new AbortController();
  process.on('SIGHUP', () => hungUp.abort(new SyncerError('INTERRUPTED', text)));
  return AbortSignal.any([interruptSignal(text), hungUp.signal]);
}

/**
 * Returns a client for the running etcd-syncer that the options name. Its warnings go to standard
 * error.
 */
export async function findRunning(config: Config): Promise<RunningSyncer> {
  const destination = process.stderr;
  return await openService(config, createLogger({ level: 'warn', format: 'console', destination }));
}
