import { access } from 'node:fs/promises';
import type * as z from 'zod';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { readIfExists, removeFile, replaceFile } from '../../base/util/files.ts';
import { hexIds } from '../../base/util/stored-json.ts';

/** Converts between a value and the text of its file. */
export interface FileFormat<Value> {
  /** Throws if the text is not a valid value. */
  readonly parse: (text: string) => Value;
  readonly print: (value: Value) => string;
}

export const TEXT_FORMAT: FileFormat<string> = { parse: text => text, print: text => text };

/** A string followed by a newline. */
export const LINE_FORMAT: FileFormat<string> = {
  parse: text => text.trim(),
  print: text => `${text}\n`,
};

/**
 * A JSON object with a `format` field. IDs, which are bigints, are written in hex.
 *
 * @param version undefined for a released file that has no such field
 * @param schema of the other fields
 * @param toStored the inverse of the schema's transformation, if it has one
 */
export function jsonFormat<Value>(
  version: number | undefined,
  schema: z.ZodType<Value>,
  toStored: (value: Value) => object = Object,
): FileFormat<Value> {
  return {
    parse: text => {
      const json = JSON.parse(text);
      if (json?.format !== version) throw new Error('this release cannot read its format');
      const { success, data } = schema.safeParse(json);
      if (!success) throw new Error('its contents are not valid');
      return data;
    },
    print: value => `${JSON.stringify({ format: version, ...toStored(value) }, hexIds, 2)}\n`,
  };
}

/** The paths whose last write has failed. Such a file may show a value that is not durable. */
const failedPaths = new Set<string>();

/**
 * A small file that is replaced atomically: after a crash it holds either the old value or the new
 * one.
 */
export class AtomicFile<Value> {
  readonly path: string;
  readonly #format: FileFormat<Value>;

  constructor(path: string, format: FileFormat<Value>) {
    this.path = path;
    this.#format = format;
  }

  /**
   * Returns undefined if the file does not exist. Throws DATA_DIR if it cannot be read or parsed.
   */
  async read(): Promise<Value | undefined> {
    try {
      const text = await readIfExists(this.path);
      return text === undefined ? undefined : this.#format.parse(text);
    } catch (cause) {
      throw fileError('read', this.path, cause);
    }
  }

  async writeIfChanged(value: Value): Promise<void> {
    const text = await readIfExists(this.path).catch(() => undefined);
    if (text !== this.#format.print(value) || failedPaths.has(this.path)) await this.write(value);
  }

  /** Resolves once the value is durable. Throws DATA_DIR. */
  async write(value: Value): Promise<void> {
    try {
      await replaceFile(this.path, this.#format.print(value));
      failedPaths.delete(this.path);
    } catch (cause) {
      failedPaths.add(this.path);
      throw fileError('write', this.path, cause);
    }
  }

  /** Resolves once the file is durably gone. Throws DATA_DIR. */
  async remove(): Promise<void> {
    try {
      await removeFile(this.path);
    } catch (cause) {
      throw fileError('delete', this.path, cause);
    }
  }
}

/**
 * A set of learner IDs, such as those that `leave` removed or those that were promoted to voter,
 * stored as one marker file each. The ID is in the file name because a command may run as a
 * different user than the service, which then cannot read the file's content.
 */
export class LearnerMarkers {
  readonly #prefix: string;
  readonly #text: string;

  /** @param text content for a person who opens the file */
  constructor(prefix: string, text: string) {
    this.#prefix = prefix;
    this.#text = text;
  }

  pathOf(memberId: bigint): string {
    return `${this.#prefix}${memberId.toString(16)}`;
  }

  async has(memberId: bigint): Promise<boolean> {
    const path = this.pathOf(memberId);
    try {
      await access(path);
      return true;
    } catch (cause) {
      if (systemCode(cause) === 'ENOENT') return false;
      throw fileError('check for', path, cause);
    }
  }

  /** Resolves once the marker is durable. Throws DATA_DIR. */
  async add(memberId: bigint): Promise<void> {
    await new AtomicFile(this.pathOf(memberId), LINE_FORMAT).write(this.#text);
  }
}

function fileError(action: string, path: string, cause: unknown): SyncerError {
  return new SyncerError(
    'DATA_DIR',
    `could not ${action} ${path}: ${errorText(cause)}`,
    {},
    { cause },
  );
}
