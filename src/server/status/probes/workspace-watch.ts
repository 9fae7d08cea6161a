import { access, constants } from 'node:fs/promises';
import { errorText } from '../../../base/errors/errors.ts';
import { freeBytes } from '../../../base/util/files.ts';
import { startRepeating } from '../../../base/util/pause.ts';
import type { Status } from '../status.ts';

const CHECK_MS = 10_000;

/** Checks that a promotion could create its temporary files in the data directory. */
export class WorkspaceWatch {
  readonly #dir: string;
  #result: Omit<NonNullable<Status['workspace']>, 'seconds'> | undefined;
  #checkedMs = 0;

  constructor(dir: string) {
    this.#dir = dir;
  }

  get status(): Status['workspace'] {
    const seconds = (performance.now() - this.#checkedMs) / 1_000;
    return this.#result && { ...this.#result, seconds };
  }

  /** Disposing of the result waits for a check that is running. */
  start(): AsyncDisposable {
    return startRepeating(() => this.#check(), CHECK_MS);
  }

  async #check(): Promise<void> {
    try {
      await access(this.#dir, constants.W_OK);
      this.#result = { free_bytes: await freeBytes(this.#dir) };
    } catch (error) {
      this.#result = { free_bytes: 0, failure: errorText(error) };
    }
    this.#checkedMs = performance.now();
  }
}
