import { stat } from 'node:fs/promises';
import { toSyncerError } from '../../base/errors/errors.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import type { BaseFile, TimelineFolder } from '../store/layout.ts';
import { trustedUpTo } from '../store/source-facts.ts';
import { checkBase, storedTimeline } from './stored-timeline.ts';

/** A base with the entries up to the next one. */
export interface Part {
  readonly folder: TimelineFolder;
  readonly base: BaseFile;
  readonly next: BaseFile | undefined;
}

/** Why a part cannot be restored. */
export interface Damage {
  /** The path of the part's base. */
  readonly base: string;
  readonly file: string;
  readonly reason: string;
}

/** Oldest first. Of several bases at one entry, a replay uses only the newest. */
export function partsOf(timelines: readonly TimelineFolder[]): Part[] {
  return timelines
    .flatMap(folder => folder.bases.map((base, i) => ({ folder, base, next: folder.bases[i + 1] })))
    .filter(({ base, next }) => base.index !== next?.index);
}

/**
 * Reads a part as a restore would, which checks every checksum and that no entry is missing. It
 * applies no entry. Throws if a file could not be read, since that proves neither outcome.
 *
 * @param afterBatch may pause, to leave the CPU to other work
 */
export async function findDamage(
  { folder, base, next }: Part,
  signal: AbortSignal,
  afterBatch?: () => Promise<void>,
): Promise<Damage | undefined> {
  try {
    await checkBase(folder, base, signal);
    await using input = await storedTimeline(folder).open(base, 'known');
    const lastIndex = Math.min(
      next?.index ?? input.lastIndex,
      trustedUpTo(input.facts, base.index),
    );
    for await (const batch of input.entries()) {
      if ((batch.at(-1)?.index ?? 0) >= lastIndex) break;
      signal.throwIfAborted();
      await afterBatch?.();
    }
    return undefined;
  } catch (error) {
    signal.throwIfAborted();
    // Retention deletes a part's base before its other files.
    if ((await unlessMissing(stat(base.path))) === undefined) return undefined;
    const { code, message, details } = toSyncerError(error);
    // A damaged timeline.json is reported as DATA_DIR, not as HISTORY_DAMAGED.
    if (code === 'DATA_DIR') return { base: base.path, file: folder.dir, reason: message };
    if (code !== 'HISTORY_DAMAGED') throw error;
    // An error that names no file is about a wrong result, which the self-check has already reported.
    const { file } = details;
    return typeof file === 'string' ? { base: base.path, file, reason: message } : undefined;
  }
}

export function describeDamage({ reason }: Pick<Damage, 'reason'>): string {
  return `a part of the history cannot be restored: ${reason}`;
}
