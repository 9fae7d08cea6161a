import { createHash } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { RepairStep } from '../../check/repair-plan.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { isOwnFolder, userFolder } from '../pair/find/service-list.ts';

const DIGEST_CHARACTERS = 16;
const STORED = z.object({ steps: z.array(z.string()) });
type Stored = z.infer<typeof STORED>;

/**
 * The repair plan that `check --repair` has shown last, which limits what a later --yes applies. It is
 * stored in the data directory or, for a command that cannot write there, in a folder of its user. It has
 * only a digest of each step, because a key's name may be a secret.
 */
export class ShownPlan {
  readonly #dataDir: string;
  readonly #userFolder: string;
  readonly #name: string;

  /** @param clusterId the source's */
  constructor(dataDir: DataDir, clusterId: bigint, environment: NodeJS.ProcessEnv) {
    this.#dataDir = dataDir.root.path;
    this.#userFolder = `${userFolder(environment)}-plans`;
    this.#name = `repair-plan-${clusterId.toString(16)}.json`;
  }

  /**
   * Returns the steps that may be applied: all of them if no plan has been shown since the last repair.
   * Throws DATA_DIR if a stored plan cannot be read.
   */
  async select(plan: readonly RepairStep[]): Promise<readonly RepairStep[]> {
    let selected = plan;
    for (const file of this.#existingFiles) {
      const shown = new Set((await file.read())?.steps);
      selected = selected.filter(step => digestsOf(step).every(digest => shown.has(digest)));
    }
    return selected;
  }

  /** Only warns if neither folder can be written, because a plan must be readable from a read-only host too. */
  async store(plan: readonly RepairStep[], logger: Logger): Promise<void> {
    const stored = { steps: plan.flatMap(digestsOf) };
    try {
      await this.remove();
      await this.#fileIn(this.#dataDir)
        .write(stored)
        .catch(() => this.#storeForUser(stored));
    } catch (error) {
      const text = 'could not store this plan, so a later --yes is not limited to it';
      logger.warn({ reason: errorText(error) }, text);
    }
  }

  async remove(): Promise<void> {
    for (const file of this.#existingFiles) await file.remove();
  }

  async #storeForUser(stored: Stored): Promise<void> {
    const folder = this.#userFolder;
    if (!existsSync(folder)) await mkdir(folder, { mode: 0o700 });
    if (!isOwnFolder(folder)) throw new Error(`another user can write to ${folder}`);
    await this.#fileIn(folder).write(stored);
  }

  get #existingFiles(): readonly AtomicFile<Stored>[] {
    const folders = [this.#dataDir, ...(isOwnFolder(this.#userFolder) ? [this.#userFolder] : [])];
    return folders.map(folder => this.#fileIn(folder)).filter(({ path }) => existsSync(path));
  }

  #fileIn(folder: string): AtomicFile<Stored> {
    return new AtomicFile(join(folder, this.#name), jsonFormat(1, STORED));
  }
}

function digestsOf({ action, subject, grants = [] }: RepairStep): string[] {
  return ['', ...grants].map(grant => {
    const hash = createHash('sha256').update(JSON.stringify([action, subject, grant]));
    return hash.digest('base64').slice(0, DIGEST_CHARACTERS);
  });
}
