import { join } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import { syncDirectory } from '../../base/util/files.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import { PrimaryStore } from '../../clusters/primary/store.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { type DatabaseSize, DatabaseSizes } from '../../download/database-sizes.ts';
import { transferPolicyOf } from '../../download/transfer-policy.ts';
import { forkAt, saveOldSource } from '../../old-source/save.ts';
import type { SavedData } from '../../status/switchover-status.ts';
import type { ClientPort } from '../peer/client-ports.ts';
import { type PromotionFacts, readPromotionFacts } from '../records/promotion-facts.ts';
import type { PlannedCluster } from '../records/switchover-record.ts';
import { deletePromotionKey } from '../standby-only/promotion-key.ts';
import type { FencedMember } from '../virtual-members/running-cluster.ts';
import { correctWatchers } from './correct-watchers.ts';
import { nextLearnerProblem } from './next-learner.ts';
import { readPromoted, seedingProblems } from './promoted.ts';
import { saveV2Keys, V2_KEYS_FILE } from './v2-keys.ts';

export interface SaveOptions {
  /** Of the direction that the promotion ended. */
  readonly config: Config;
  readonly from: FencedMember;
  readonly sourceId: bigint;
  /** Of all the old source's members, because only some may serve the v2 API. */
  readonly ports: readonly ClientPort[];
  /** Replaced if it exists. */
  readonly folder: string;
  readonly commonRevision: number;
  /** The promoted cluster, as planned. */
  readonly cluster: PlannedCluster;
  readonly signal: AbortSignal;
}

/**
 * Saves the fenced cluster's data for the operator: a snapshot, the changes after the common
 * revision, any v2 keys, and a summary. Resolves once they are durable. Throws FAILBACK_FAILED if
 * the old source could not be seeded afterwards.
 *
 * @param context its source is the promoted cluster
 */
export async function saveFencedSource(context: Context, options: SaveOptions): Promise<SavedData> {
  const { config, from, folder, cluster, ports, signal } = options;
  using promoted = await sourceCluster(context).connect();
  const roles = { primary: cluster.clusterId, standby: options.sourceId };
  const store = new PrimaryStore(promoted, config.checkpointPrefix, roles);
  const record = await orAborted(store.read(), signal);
  const { commonRevision, primaryRevision, openRevision } = findFork(
    options.commonRevision,
    await readPromotionFacts(config.dataDir),
    record?.commonRevision,
  );
  const saved = await saveOldSource({
    ...options,
    commonRevision,
    origin: {
      kind: 'failback',
      primary_id: cluster.clusterId.toString(16),
      primary_revision: primaryRevision,
      evidence: forkAt(openRevision),
    },
    from: { ...from, name: from.member.name },
    policy: transferPolicyOf(context),
    promoted,
  });
  await saveV2Keys(join(folder, V2_KEYS_FILE), [...new Set([from.port, ...ports])], signal);
  await syncDirectory(folder);
  const state = await orAborted(readPromoted(promoted, context.config), signal);
  const needs = { clusterId: cluster.clusterId, commonRevision, dir: folder, unsavedBytes: 0 };
  const problems = await seedingProblems(state, needs);
  if (problems.length > 0) throw new SyncerError('FAILBACK_FAILED', problems.join('; '));
  const problem = await nextLearnerProblem(context, { cluster, leader: state.leader, signal });
  if (problem !== undefined) throw new SyncerError('FAILBACK_FAILED', problem);
  await orAborted(deletePromotionKey(promoted, context.config), signal);
  const readSizes = () => sizesOf(context, cluster);
  const isPrimary = record?.primary === cluster.clusterId && !record.isAtStandby;
  const evidence = { kind: 'key-rewrite', clusterId: cluster.clusterId, isPrimary } as const;
  const journalFolder = config.dataDir.oldSource;
  const correction = { promoted, evidence, saved, journalFolder, readSizes, signal };
  const correcting = correctWatchers(context, correction);
  return (await orAborted(correcting, signal)) ? { ...saved, watches_continue: true } : saved;
}

async function sizesOf(
  context: Context,
  { real }: PlannedCluster,
): Promise<readonly DatabaseSize[]> {
  const sizes = await DatabaseSizes.open(context);
  return await sizes.read(real).finally(() => sizes.close());
}

/** Where the histories of the old source and the promoted cluster part. */
interface Fork {
  /** The old source's later changes are saved. */
  readonly commonRevision: number;
  /** The promoted cluster's later writes are its clients'. */
  readonly primaryRevision: number;
  /** The promoted cluster's last revision before its clients could write, or an earlier one. */
  readonly openRevision: number;
}

/**
 * A data directory that has missed the end of a rehearsal still has that rehearsal's revisions. Writes
 * that were replicated afterwards would then count as lost, so the primary record corrects them.
 *
 * @param planned the failback's common revision, which the operator may have given
 * @param recorded the one in the promoted cluster's primary record
 */
export function findFork(planned: number, facts: PromotionFacts, recorded = 0): Fork {
  const { commonRevision: stored = 0, uncommittedEntries = 0 } = facts;
  const proven = recorded - uncommittedEntries;
  const areFactsCurrent = Math.max(planned, proven) <= stored;
  const openRevision = areFactsCurrent ? (facts.openRevision ?? stored) : Math.max(planned, proven);
  const at = (commonRevision: number, primaryRevision = commonRevision): Fork => ({
    commonRevision,
    primaryRevision,
    openRevision,
  });
  // Whatever the old source has shared, it ends where replication did.
  if (planned === 0) return at(0, Math.max(stored, recorded));
  if (planned !== facts.commonRevision) return at(planned);
  return proven > planned ? at(proven) : at(planned, openRevision);
}
