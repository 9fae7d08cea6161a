import * as z from 'zod';
import type { GraceOptions } from '../../client-apps/inherited-leases/grace.ts';
import { errorText } from '../../base/errors/errors.ts';
import { NATURAL } from '../../base/util/stored-json.ts';
import type { Context } from '../../config/context.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { EARLIER_UNDOS, type EarlierUndos } from './undo-record.ts';

export interface StoredGrace extends GraceOptions {
  /** When it began, as Unix time, and the promoted cluster's ID in hex. */
  readonly started?: { readonly atMs: number; readonly clusterId: string } | undefined;
}

/** What a promotion stores for a later failback or undo. Older releases stored nothing. */
export interface PromotionFacts {
  /** The peer URLs that the standby's virtual members had. */
  readonly virtualUrls?: readonly string[] | undefined;
  /** The same URLs, for each of those members. */
  readonly urlsByMember?: readonly (readonly string[])[] | undefined;
  /** The standby's revision after a failover had skipped revisions, and before any client's write. */
  readonly openRevision?: number | undefined;
  /**
   * How many entries the standby received that the source was not known to have committed. The
   * source may have dropped them, and reused their revisions. Each entry uses at most one revision.
   */
  readonly uncommittedEntries?: number | undefined;
  /** True if clients may keep revisions or watches that the promotion does not invalidate. */
  readonly mayMislead?: boolean | undefined;
  /** True if the source may have had writes that the standby lacks. */
  readonly isFailover?: boolean | undefined;
  /** A revision that the source is known to have reached, if the skip may not pass it. */
  readonly revisionToPass?: number | undefined;
  /** The source's last known raft term. */
  readonly sourceTerm?: number | undefined;
  /** A revision up to which both clusters have the same history. Never too high. */
  readonly commonRevision?: number | undefined;
  /** For a process that resumes the promotion. */
  readonly grace?: StoredGrace | undefined;
  readonly keepWatches?: boolean | undefined;
  /** From the mark of a rehearsal whose start this instance has missed. */
  readonly earlierUndos?: EarlierUndos | undefined;
}

export const STORED_GRACE = z.object({
  leaseGrace: NATURAL,
  leaseGracePrefixes: z.array(z.string()).optional(),
  started: z.object({ atMs: NATURAL, clusterId: z.string().regex(/^[0-9a-f]{1,16}$/) }).optional(),
});

const FACTS = z.object({
  virtualUrls: z.array(z.string()).optional(),
  urlsByMember: z.array(z.array(z.string())).optional(),
  openRevision: NATURAL.optional(),
  uncommittedEntries: NATURAL.optional(),
  mayMislead: z.boolean().optional(),
  isFailover: z.boolean().optional(),
  revisionToPass: NATURAL.optional(),
  sourceTerm: NATURAL.optional(),
  commonRevision: NATURAL.optional(),
  grace: STORED_GRACE.optional(),
  keepWatches: z.boolean().optional(),
  earlierUndos: EARLIER_UNDOS.optional(),
});

/** Throws DATA_DIR if the file exists and cannot be read. */
export async function readPromotionFacts(dataDir: DataDir): Promise<PromotionFacts> {
  return (await fileOf(dataDir).read()) ?? {};
}

/** Never rejects, because no operation may fail for the sake of the promotion's options. */
export async function tryReadPromotionFacts({ config, logger }: Context): Promise<PromotionFacts> {
  try {
    return await readPromotionFacts(config.dataDir);
  } catch (error) {
    logger.warn({ reason: errorText(error) }, "could not read the promotion's options");
    return {};
  }
}

export async function readGrace(context: Context): Promise<StoredGrace | undefined> {
  return (await tryReadPromotionFacts(context)).grace;
}

/**
 * Stores the facts that `update` derives from the stored ones. Never rejects: a failure must not
 * stop a promotion, and `failback` asks for what is missing.
 */
export async function storePromotionFacts(
  { config, logger }: Context,
  update: (stored: PromotionFacts) => PromotionFacts,
): Promise<void> {
  try {
    await fileOf(config.dataDir).write(update(await readPromotionFacts(config.dataDir)));
  } catch (error) {
    logger.warn({ reason: errorText(error) }, 'could not store what a later failback needs');
  }
}

function fileOf(dataDir: DataDir): AtomicFile<PromotionFacts> {
  return new AtomicFile(dataDir.promotionFacts, jsonFormat<PromotionFacts>(1, FACTS));
}
