import { writeSync } from 'node:fs';
import { type DestinationStream, type Logger as PinoLogger, pino } from 'pino';
import { printable } from './util/printable.ts';

/** The logger that parts are given: (facts, text), as pino's. */
export type Logger = Pick<
  PinoLogger,
  'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal' | 'child' | 'level'
>;

type LogFormat = 'json' | 'console';

/** Names of fields that must never be printed, whatever part logs them. */
const REDACTED = [
  'password',
  'hashedPassword',
  'token',
  'value',
  '*.password',
  '*.hashedPassword',
  '*.token',
];

/** Makes the process's logger, on stdout unless told otherwise. `level` can be changed while running. */
export function createLogger(options: {
  readonly level: string;
  /** undefined = for people on a terminal, else for programs. */
  readonly format: LogFormat | undefined;
  readonly destination?: DestinationStream & { readonly isTTY?: boolean };
}): Logger {
  const { isTTY = false } = options.destination ?? process.stdout;
  const format = options.format ?? (isTTY ? 'console' : 'json');
  const destination = options.destination ?? LogOutput.ofProcess();
  return pino(
    {
      level: options.level,
      base: null,
      timestamp: pino.stdTimeFunctions.isoTime,
      redact: { paths: REDACTED, censor: '(masked)' },
      formatters: { level: label => ({ level: label }) },
      serializers: { error: serializeError },
    },
    format === 'console' ? consoleStream(destination) : destination,
  );
}

function serializeError(error: unknown): unknown {
  if (!(error instanceof Error)) return error;
  const code = 'code' in error ? { code: error.code } : {};
  return { ...code, message: error.message };
}

/** One readable line for each JSON line. */
function consoleStream(destination: DestinationStream): DestinationStream {
  return {
    write(line: string) {
      const { time, level, msg, ...facts } = JSON.parse(line) as Record<string, unknown>;
      const rest = Object.entries(facts)
        .map(
          ([name, value]) =>
            ` ${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
        )
        .join('');
      const text = `${String(time)} ${String(level).toUpperCase().padEnd(5)} ${String(msg)}${rest}`;
      destination.write(`${printable(text)}\n`);
    },
  };
}

/** Bytes kept for a disk that is full, or a reader that stands still; what comes on top is lost. */
const MOST_KEPT_BYTES = 1024 * 1024;
/** How often writing the kept lines is tried again. */
const TRY_AGAIN_MS = 100;
/** At the end of the process a reader gets so long to take what is kept. */
const LAST_BYTES_MS = 2_000;

/**
 * Writes the log to standard output. Lines that can't be written now are kept and retried, without blocking the process.
 */
class LogOutput {
  static #ofProcess: LogOutput | undefined;
  #kept: Buffer[] = [];
  #keptBytes = 0;
  /** True when the last write failed because of a slow reader, not a full disk. */
  #isReaderSlow = false;

  private constructor() {
    // Using process.stdout makes Node.js set a pipe to non-blocking, so that writes do not wait for its reader.
    process.stdout.on('error', () => undefined);
    process.once('exit', () => this.flushSync());
  }

  /** The one instance for all loggers of a process: the lines of two would mix when one has to wait. */
  static ofProcess(): LogOutput {
    LogOutput.#ofProcess ??= new LogOutput();
    return LogOutput.#ofProcess;
  }

  write(line: string): void {
    const isFirst = this.#kept.length === 0;
    const bytes = Buffer.from(line);
    if (this.#keptBytes + bytes.length > MOST_KEPT_BYTES) return;
    this.#kept.push(bytes);
    this.#keptBytes += bytes.length;
    if (isFirst) this.#write();
  }

  /** For the last lines of a process: waits a moment for a reader that is slow. The name is pino's. */
  flushSync(): void {
    const untilMs = performance.now() + LAST_BYTES_MS;
    while (!this.#writeAll() && this.#isReaderSlow && performance.now() < untilMs) {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TRY_AGAIN_MS);
    }
  }

  #write(): void {
    if (!this.#writeAll()) setTimeout(() => this.#write(), TRY_AGAIN_MS).unref();
  }

  /** Returns false when something is left. */
  #writeAll(): boolean {
    try {
      for (let [first] = this.#kept; first !== undefined; [first] = this.#kept) {
        const written = writeSync(1, first);
        this.#keptBytes -= written;
        if (written === first.length) this.#kept.shift();
        else this.#kept[0] = first.subarray(written);
      }
      return true;
    } catch (error) {
      this.#isReaderSlow = (error as NodeJS.ErrnoException).code === 'EAGAIN';
      return false;
    }
  }
}
