import { mkdir, readdir, rename, rm, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { diskSpaceShortage, syncDirectory } from '../../base/util/files.ts';
import { State } from '../state/state.ts';
import type { TableReader } from '../state/state-tables.ts';
import type { DataDir } from './data-dir.ts';

/**
 * Disk space needed for a snapshot and the state loaded from it, as a multiple of the state's size.
 */
const SPACE_FACTOR = 2;

/**
 * The local copy of the source's data from a former history, that is, from before the source was
 * restored or rebuilt and `resync` was run. Replication never resumes from it. It only identifies
 * which users, roles, leases and keys at the destination were replicated from this source, and so
 * may be deleted.
 */
export class FormerState {
  readonly #dataDir: DataDir;
  #state: State | undefined;

  constructor(dataDir: DataDir) {
    this.#dataDir = dataDir;
  }

  /**
   * Moves the current state aside. If a former state already exists, that one is kept instead: the
   * destination has not been resynchronized since, so the newer state says little about its
   * contents.
   */
  async moveAside(clusterId: bigint): Promise<void> {
    const { path, state } = this.#dataDir;
    if ((await this.#dataDir.findFormerState()) !== undefined) return;
    if (!(await readdir(path)).includes(basename(state))) return;
    await rename(state, this.#dataDir.formerStateOf(clusterId));
  }

  /**
   * Deletes the former state if the disk lacks space for a snapshot and the state loaded from it.
   */
  async dropIfFull(): Promise<void> {
    const { dir } = (await this.#dataDir.findFormerState()) ?? {};
    if (dir === undefined) return;
    const files = await readdir(dir, { recursive: true });
    const sizes = await Promise.all(files.map(async file => (await stat(join(dir, file))).size));
    const bytes = sizes.reduce((sum, size) => sum + size, 0);
    if ((await diskSpaceShortage(dir, SPACE_FACTOR * bytes)) !== undefined) await this.drop();
  }

  /** Returns undefined if there is no readable former state. */
  async read(logger: Logger): Promise<TableReader | undefined> {
    const found = await this.#dataDir.findFormerState();
    if (found === undefined) return undefined;
    try {
      this.#state ??= await State.open(found.dir, BigInt(`0x${found.clusterId}`));
      return this.#state.confirmedReader;
    } catch (error) {
      logger.warn({ reason: errorText(error) }, 'could not read the state of the former history');
      return undefined;
    }
  }

  /** Deletes the former state, which is not needed once the destination has been resynchronized. */
  async drop(): Promise<void> {
    await this.close();
    const found = await this.#dataDir.findFormerState();
    if (found !== undefined) await rm(found.dir, { recursive: true });
  }

  async close(): Promise<void> {
    const state = this.#state;
    this.#state = undefined;
    await state?.close();
  }
}

/**
 * Empties a data directory that belongs to a former history of the source, since neither its log
 * nor its state may be continued. The state is moved aside (see `FormerState`), and files that
 * etcd-syncer did not create are kept. Safe to repeat after a crash. Throws DATA_DIR.
 */
export async function emptyDataDir(dataDir: DataDir, keptPath?: string): Promise<void> {
  const clusterId = await dataDir.clusterId();
  try {
    await empty(dataDir, clusterId, keptPath);
  } catch (cause) {
    const reason = systemCode(cause) ?? errorText(cause);
    throw new SyncerError('DATA_DIR', `${dataDir.path}: ${reason}`, {}, { cause });
  }
}

async function empty(
  dataDir: DataDir,
  clusterId: bigint | undefined,
  keptPath: string | undefined,
): Promise<void> {
  const { path, former: trash, log, watch, identity } = dataDir;
  const formerState = new FormerState(dataDir);
  if (clusterId !== undefined) await formerState.moveAside(clusterId);
  await mkdir(trash, { recursive: true, mode: 0o700 });
  const names = await readdir(path);
  const owned = names.filter(
    name => dataDir.ownsFile(name) && ![trash, keptPath].includes(join(path, name)),
  );
  // Move the files that identify the source last, so that a crash never leaves a state without
  // them.
  const last = [log, watch, identity.path]
    .map(file => basename(file))
    .filter(name => owned.includes(name));
  for (const name of [...owned.filter(other => !last.includes(other)), ...last]) {
    await rm(join(trash, name), { recursive: true, force: true });
    if (last.includes(name)) await syncDirectory(path);
    await rename(join(path, name), join(trash, name));
  }
  await syncDirectory(path);
  await rm(trash, { recursive: true });
  await formerState.dropIfFull();
}
