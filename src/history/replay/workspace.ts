import { rmSync } from 'node:fs';
import { mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import { diskSpaceShortage, statIfOwned } from '../../base/util/files.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import { listTimelines } from '../store/layout.ts';
import { databaseBytes, reserveBytes } from '../store/retention.ts';

/** A folder's name goes on with the ID of its process. */
const PREFIX = `etcd-syncer-replay-${process.getuid?.()}@${hostname()}@`;
/** Too short for a replay to use up the margin of `diskSpaceShortage`. */
const SPACE_CHECK_MS = 200;

export interface WorkspaceOptions {
  readonly parent: string;
  /** The folder of a history that a service may be maintaining. */
  readonly historyRoot: string | undefined;
  readonly signal?: AbortSignal;
}

/** The temporary folder and cancellation of one command. */
export class Workspace implements Disposable {
  readonly dir: string;
  readonly signal: AbortSignal;
  readonly #historyRoot: string | undefined;
  #nextCheckMs = 0;

  private constructor(dir: string, { historyRoot, signal }: WorkspaceOptions) {
    this.dir = dir;
    this.signal = signal ?? new AbortController().signal;
    this.#historyRoot = historyRoot;
    // The folder holds the source's data, and a closed pipe ends the process without unwinding.
    process.once('exit', this.#remove);
  }

  static async create(options: WorkspaceOptions): Promise<Workspace> {
    try {
      await removeAbandoned(options.parent);
      return new Workspace(
        await mkdtemp(join(options.parent, `${PREFIX}${process.pid}-`)),
        options,
      );
    } catch (cause) {
      const text = `could not create a temporary folder: ${errorText(cause)}`;
      throw new SyncerError('HISTORY_WORK_DIR', text, {}, { cause });
    }
  }

  /**
   * Throws HISTORY_WORK_DIR unless `bytes` more fit into `dir`. On the history's own disk they must
   * also leave its reserve, or else the service would delete the history that is being read.
   */
  async requireSpace(bytes: number, dir = this.dir): Promise<void> {
    const shortage = await diskSpaceShortage(dir, bytes + (await this.#reserveIn(dir)));
    if (shortage !== undefined) throw new SyncerError('HISTORY_WORK_DIR', `${dir}: ${shortage}`);
  }

  /** Like `requireSpace`, for a loop that writes. It checks only now and then. */
  async keepSpace(dir = this.dir): Promise<void> {
    if (performance.now() < this.#nextCheckMs) return;
    this.#nextCheckMs = performance.now() + SPACE_CHECK_MS;
    await this.requireSpace(0, dir);
  }

  [Symbol.dispose](): void {
    process.off('exit', this.#remove);
    this.#remove();
  }

  async #reserveIn(dir: string): Promise<number> {
    const root = this.#historyRoot;
    if (root === undefined) return 0;
    const isSameDisk = (await unlessMissing(stat(root)))?.dev === (await stat(dir)).dev;
    return isSameDisk ? reserveBytes(databaseBytes(await listTimelines(root))) : 0;
  }

  readonly #remove = (): void => rmSync(this.dir, { recursive: true, force: true });
}

/** Deletes the folders that this user's killed commands have left. */
async function removeAbandoned(parent: string): Promise<void> {
  for (const name of (await readdir(parent)).filter(each => each.startsWith(PREFIX)))
    if (
      hasExited(Number.parseInt(name.slice(PREFIX.length), 10)) &&
      (await statIfOwned(join(parent, name)))
    )
      await rm(join(parent, name), { recursive: true, force: true });
}

function hasExited(pid: number): boolean {
  try {
    return !process.kill(pid, 0);
  } catch (error) {
    return systemCode(error) === 'ESRCH';
  }
}
