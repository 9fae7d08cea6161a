import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import { NATURAL } from '../../base/util/stored-json.ts';
import type { Context } from '../../config/context.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { EARLIER_UNDOS } from './undo-record.ts';

export const STORED_GRACE = z.object({
  leaseGrace: NATURAL,
  leaseGracePrefixes: z.array(z.string()).readonly().optional(),
  /** When it began, as Unix time, and the promoted cluster's ID in hex. */
  started: z.object({ atMs: NATURAL, clusterId: z.string().regex(/^[0-9a-f]{1,16}$/) }).optional(),
});

export type StoredGrace = Readonly<z.infer<typeof STORED_GRACE>>;

const FACTS = z.object({
  /** The peer URLs that the standby's virtual members had. */
  virtualUrls: z.array(z.string()).readonly().optional(),
  /** The same URLs, for each of those members. */
  urlsByMember: z.array(z.array(z.string()).readonly()).readonly().optional(),
  /** The standby's revision after a failover had skipped revisions, and before any client's write. */
  openRevision: NATURAL.optional(),
  /**
   * How many entries the standby received that the source was not known to have committed. The
   * source may have dropped them, and reused their revisions. Each entry uses at most one revision.
   */
  uncommittedEntries: NATURAL.optional(),
  /** True if clients may keep revisions or watches that the promotion does not invalidate. */
  mayMislead: z.boolean().optional(),
  /** True if the source may have had writes that the standby lacks. */
  isFailover: z.boolean().optional(),
  /** A revision that the source is known to have reached, if the skip may not pass it. */
  revisionToPass: NATURAL.optional(),
  /** The source's last known raft term. */
  sourceTerm: NATURAL.optional(),
  /** A revision up to which both clusters have the same history. Never too high. */
  commonRevision: NATURAL.optional(),
  /** For a process that resumes the promotion. */
  grace: STORED_GRACE.optional(),
  keepWatches: z.boolean().optional(),
  /** From the mark of a rehearsal whose start this instance has missed. */
  earlierUndos: EARLIER_UNDOS.optional(),
});

/** What a promotion stores for a later failback or undo. Older releases stored nothing. */
export type PromotionFacts = Readonly<z.infer<typeof FACTS>>;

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
