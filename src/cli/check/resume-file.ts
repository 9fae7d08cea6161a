import { createHash } from 'node:crypto';
import { rm } from 'node:fs/promises';
import * as z from 'zod';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { replaceFile } from '../../base/util/files.ts';
import { readSmallFile } from '../../base/util/read-at-most.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import type { CheckResumePoint } from '../../check/check.ts';
import type { DestinationConfig } from '../../config/options/destination.ts';
import type { ReplicationConfig } from '../../config/options/replication.ts';
import type { SourceConfig } from '../../config/options/source.ts';
import type { CheckFlags } from './flags.ts';

const FORMAT_VERSION = 1;
const MAX_MIB = 64;
const SAVE_MS = 5_000;

const STORED = z.object({
  format: z.literal(FORMAT_VERSION),
  options: z.string(),
  mark: z.custom<CheckResumePoint>().optional(),
});

/**
 * The file behind `check --resume`. It stores the point that a check has reached (its `mark`), so
 * that an interrupted check can continue from there.
 */
export class CheckResumeFile {
  readonly #path: string;
  readonly #optionsHash: string;

  /**
   * The file is tied to a hash of these options, because saved progress is meaningless to a check
   * with different ones.
   */
  constructor(
    path: string,
    config: SourceConfig & DestinationConfig & ReplicationConfig,
    flags: CheckFlags,
  ) {
    const { sourceEndpoints, destEndpoints, checkpointPrefix, onNonempty } = config;
    const { prefix, excludePrefix, destPrefix, noDestPrefix } = config;
    const { onlyPrefix, keysOnly, sample, seed } = flags;
    const hashed = [sourceEndpoints, destEndpoints, checkpointPrefix, onNonempty, prefix];
    hashed.push(excludePrefix, destPrefix ?? '', String(noDestPrefix), onlyPrefix);
    hashed.push(String(keysOnly === true), String(sample), String(seed));
    this.#path = path;
    this.#optionsHash = createHash('sha256').update(JSON.stringify(hashed)).digest('hex');
  }

  /**
   * Returns the saved progress, or undefined if there is no file. Throws CONFIG_FILE if the file is
   * unreadable or was written with different options.
   */
  async read(): Promise<CheckResumePoint | undefined> {
    try {
      const bytes = await unlessMissing(readSmallFile(this.#path, MAX_MIB));
      if (bytes === undefined) return undefined;
      const stored = STORED.safeParse(JSON.parse(bytes.toString())).data;
      if (stored?.options === this.#optionsHash) return stored.mark;
      throw new Error(
        'the file belongs to a check with different options: delete it, or pass another file to --resume',
      );
    } catch (error) {
      throw this.#fileError(error);
    }
  }

  /**
   * Saves the progress periodically, and once more on disposal. Errors go to `onFailed` instead of
   * being thrown, because a check is still useful if it cannot be resumed.
   */
  autosave(
    mark: () => CheckResumePoint | undefined,
    onFailed: (error: SyncerError) => void,
  ): AsyncDisposable {
    let saving: Promise<void> = Promise.resolve();
    const save = (): void => {
      const current = mark();
      if (current === undefined) return;
      const text = JSON.stringify({
        format: FORMAT_VERSION,
        options: this.#optionsHash,
        mark: current,
      });
      saving = saving
        .then(() => replaceFile(this.#path, `${text}\n`))
        .catch((error: unknown) => onFailed(this.#fileError(error)));
    };
    const timer = setInterval(save, SAVE_MS);
    return {
      [Symbol.asyncDispose]: async () => {
        clearInterval(timer);
        save();
        await saving;
      },
    };
  }

  /** Removes the file once the check is complete. */
  async remove(): Promise<void> {
    await rm(this.#path, { force: true });
  }

  #fileError(error: unknown): SyncerError {
    const text = `${this.#path}: ${errorText(error)}`;
    return new SyncerError('CONFIG_FILE', text, {}, { cause: error });
  }
}
