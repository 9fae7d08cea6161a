import { access } from 'node:fs/promises';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { readIfThere, replaceFile } from '../../base/util/files.ts';

/** The text form of a value in a file. */
export interface Format<Value> {
  /** Throws for a text that is not a valid value. */
  readonly parse: (text: string) => Value;
  readonly print: (value: Value) => string;
}

/** A text with a line break behind it. */
export const LINE: Format<string> = { parse: text => text.trim(), print: text => `${text}\n` };

/** A small file of a data directory. After a crash it holds what it held before, or what was written. */
export class Slot<Value> {
  readonly path: string;
  readonly #format: Format<Value>;

  constructor(path: string, format: Format<Value>) {
    this.path = path;
    this.#format = format;
  }

  /** undefined = nothing was written. Errors: DATA_DIR, also for a text that is not ours. */
  async read(): Promise<Value | undefined> {
    try {
      const text = await readIfThere(this.path);
      return text === undefined ? undefined : this.#format.parse(text);
    } catch (cause) {
      throw failed('read', this.path, cause);
    }
  }

  /** Writes the value, unless the file holds it already. Errors: those of `write`. */
  async change(value: Value): Promise<void> {
    const text = await readIfThere(this.path).catch(() => undefined);
    if (text !== this.#format.print(value)) await this.write(value);
  }

  /** Durable when it resolves. Errors: DATA_DIR. */
  async write(value: Value): Promise<void> {
    try {
      await replaceFile(this.path, this.#format.print(value));
    } catch (cause) {
      throw failed('write', this.path, cause);
    }
  }
}

/**
 * Notes on seats that the data directory had, a file for each. The file's name carries the information: a command may
 * be run by another user than the service, which then can't read the file.
 */
export class SeatNotes {
  readonly #prefix: string;
  readonly #text: string;

  /** @param text for people who look into the file */
  constructor(prefix: string, text: string) {
    this.#prefix = prefix;
    this.#text = text;
  }

  pathOf(memberId: bigint): string {
    return `${this.#prefix}${memberId.toString(16)}`;
  }

  /** Errors: DATA_DIR. */
  async has(memberId: bigint): Promise<boolean> {
    const path = this.pathOf(memberId);
    try {
      await access(path);
      return true;
    } catch (cause) {
      if (systemCode(cause) === 'ENOENT') return false;
      throw failed('look for', path, cause);
    }
  }

  /** Durable when it resolves. Errors: DATA_DIR. */
  async add(memberId: bigint): Promise<void> {
    await new Slot(this.pathOf(memberId), LINE).write(this.#text);
  }
}

function failed(what: string, path: string, cause: unknown): SyncerError {
  return new SyncerError('DATA_DIR', `can't ${what} ${path}: ${errorText(cause)}`, {}, { cause });
}
