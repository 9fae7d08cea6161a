import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { keyFilterOf } from '../config/key-filter.ts';
import type { Config } from '../config/options.ts';
import type { SavedData } from '../status/switchover-status.ts';
import type { DatabaseSizes } from '../download/database-sizes.ts';
import { type Download, isDamage, saveIntactSnapshot } from '../download/intact-snapshot.ts';
import type { TransferPolicy } from '../download/transfer-policy.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toId } from '../etcd/client/int64.ts';
import {
  CHANGES_FILE,
  type ForkEvidence,
  type SaveOrigin,
  SNAPSHOT_FILE,
  SUMMARY,
  readSummary,
  writeSummary,
} from '../storage/saves/summary.ts';
import { SnapshotFile } from '../storage/snapshot/snapshot-file.ts';
import { replicatedKeys } from './change.ts';
import { writeChanges } from './changes.ts';
import { copyDeletionLog } from './deletions/since-promotion.ts';
import { compareWithPromoted } from './differences.ts';
import { lastUnsaved } from './gaps.ts';
import { Journal } from './journal.ts';
import { type Primary, scopeOf } from './conflicts/primary.ts';
import { findWrittenByBoth } from './conflicts/written-by-both.ts';
import { addRewrites, loadRewrites, readProvenRewrites } from './watchers/rewrites.ts';

const STALLED_MS = 30_000;
const DAMAGE_ADVICE =
  'Start an intact member, if there is one. Otherwise stop the cluster and keep its data directories, which may have the only copy of some writes. Start a new, empty cluster at the same addresses, without clients, and follow `etcd-syncer status`';

export interface SaveOptions {
  /** Of the direction that the promotion ended. */
  readonly config: Config;
  /** The old source, with a name for errors, and a revision that its snapshot must include. */
  readonly from: { readonly client: EtcdClient; readonly name: string; readonly revision: number };
  /** Monitors the old source's quota during the download. A fenced cluster does not need that. */
  readonly sizes?: Pick<DatabaseSizes, 'read'>;
  /** The disk space that the save must leave free, in place of the usual reserve. */
  readonly reserveBytes?: number | undefined;
  readonly policy: TransferPolicy;
  readonly promoted: EtcdClient;
  /** Replaced if it exists. */
  readonly folder: string;
  /** The old source's last revision that was replicated. */
  readonly commonRevision: number;
  readonly origin: Omit<SaveOrigin, 'cluster_id'>;
  /** Called whenever data has arrived. */
  readonly onProgress?: () => void;
  readonly signal: AbortSignal;
}

/** What a snapshot alone shows. */
export type SavedChanges = Omit<SavedData, 'leases' | 'users' | 'roles' | 'cancels_watches'> &
  SaveOrigin;

/**
 * Saves the old source's data for the operator: a snapshot, the changes after the common revision,
 * including those in the journal, and a summary. Resolves once they are durable.
 */
export function saveOldSource({ promoted, ...options }: SaveOptions): Promise<SavedData> {
  return save(options, async (snapshot, saved) => {
    await copyEvidence(options, saved);
    return {
      ...(await compareWithPromoted(snapshot, promoted)),
      ...(await compareKeys(saved, snapshot, { ...options, promoted })),
    };
  });
}

/** A promotion or its undo knows the fork: the primary's last revision before its clients could write. */
export function forkAt(revision: number | undefined): ForkEvidence | undefined {
  return revision ? { earliest_fork: revision, latest_fork: revision } : undefined;
}

/**
 * A replica's snapshot has the primary's revisions, so its own rows show where below `limit` the fork is.
 *
 * @param primaryRevision the primary's present one; infinite if it is unknown
 */
export function snapshotEvidence(limit: number, primaryRevision: number): ForkEvidence {
  const reached = Number.isFinite(primaryRevision) ? primaryRevision : undefined;
  return { earliest_fork: 0, latest_fork: limit, primary_reached: reached };
}

/** Without these files, `undo --saved` only skips more keys, so a failure does not stop the failback. */
async function copyEvidence(
  { config, policy }: Pick<SaveOptions, 'config' | 'policy'>,
  { folder, evidence }: SavedChanges,
): Promise<void> {
  if (evidence === undefined) return;
  const { earliest_fork: openRevision } = evidence;
  try {
    await copyDeletionLog(config, openRevision, folder);
    const rewrites = await readProvenRewrites(config.dataDir.oldSource, openRevision);
    if (rewrites.size > 0) await addRewrites(folder, openRevision, [...rewrites]);
  } catch (error) {
    const text = "could not save what is known about the new primary's writes";
    policy.logger.warn({ reason: errorText(error) }, text);
  }
}

/** The result only informs the operator, so a failure does not stop the failback. */
async function compareKeys(
  saved: SavedChanges,
  snapshot: SnapshotFile,
  { config, promoted: client, policy, signal }: SaveOptions,
): Promise<Pick<SavedData, 'written_by_both'>> {
  if (saved.common_revision === 0) return {};
  const filter = keyFilterOf(config);
  const primary: Primary = {
    client,
    scope: scopeOf(filter),
    nameOf: key => filter.map(key),
    signal,
  };
  const context = { config, logger: policy.logger };
  const rewrites = await loadRewrites(context, saved.evidence?.earliest_fork);
  try {
    const save = { ...saved, kind: 'failback' } as const;
    return { written_by_both: await findWrittenByBoth(save, snapshot, primary, rewrites) };
  } catch (error) {
    signal.throwIfAborted();
    const text = 'could not find the keys that both primaries wrote';
    policy.logger.warn({ reason: errorText(error) }, text);
    return {};
  }
}

/** Like `saveOldSource`, for the promoted cluster's own writes, and without a cluster to compare with. */
export async function saveChanges(options: Omit<SaveOptions, 'promoted'>): Promise<SavedChanges> {
  const { config, policy, origin, commonRevision } = options;
  const context = { config, logger: policy.logger };
  const rewrites =
    origin.kind === 'failback' ? await loadRewrites(context, commonRevision) : undefined;
  return await save(options, async () => ({}), rewrites);
}

/** Returns undefined if the folder has no finished save. Throws DATA_DIR if that is not known. */
export async function readSavedChanges(folder: string): Promise<SavedChanges | undefined> {
  const summary = await readSummary(folder, SUMMARY);
  return summary && { folder, ...summary };
}

async function save<Comparison extends object>(
  options: Omit<SaveOptions, 'promoted'>,
  compare: (snapshot: SnapshotFile, saved: SavedChanges) => Promise<Comparison>,
  omitted?: ReadonlySet<number>,
): Promise<SavedChanges & Comparison> {
  const { config, from, folder, commonRevision, origin, signal } = options;
  await using snapshot = await downloadSnapshot(options);
  const { revision, compactRevision } = snapshot.meta;
  const { header } = await orAborted(from.client.status(), signal);
  const clusterId = toId(header?.cluster_id);
  const journal = await Journal.find(config.dataDir.oldSource, clusterId);
  const changes = await writeChanges(join(folder, CHANGES_FILE), {
    snapshot,
    journal: journal?.lines(),
    after: commonRevision,
    omitted,
    isReplicated: replicatedKeys(config),
    signal,
  });
  const lost = lastUnsaved({ from: commonRevision + 1, to: compactRevision }, journal?.saved);
  const saved = {
    folder,
    ...(origin.kind === 'failback' && { evidence: forkAt(origin.primary_revision) }),
    ...origin,
    cluster_id: clusterId.toString(16),
    common_revision: commonRevision,
    revision,
    changes,
    ...(lost !== undefined && { compacted_revision: lost }),
  };
  return await writeSummary({ ...saved, ...(await orAborted(compare(snapshot, saved), signal)) });
}

export async function emptyFolder(folder: string): Promise<void> {
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { mode: 0o700 });
}

type DownloadOptions = Pick<
  SaveOptions,
  'from' | 'sizes' | 'policy' | 'folder' | 'reserveBytes' | 'onProgress' | 'signal'
>;

/** Writes a verified snapshot.db into a new folder. The caller must sync the folder. */
export async function downloadSnapshot(options: DownloadOptions): Promise<SnapshotFile> {
  const { from, folder } = options;
  await emptyFolder(folder);
  const path = join(folder, SNAPSHOT_FILE);
  const { file, meta } = await download(options).catch((cause: unknown) => {
    if (!isDamage(cause)) throw cause;
    throw new SyncerError(cause.code, `${cause.message}. ${DAMAGE_ADVICE}`, {}, { cause });
  });
  await rename(file, path);
  if (meta.hasHash && meta.revision >= from.revision) return await SnapshotFile.open(path, 'known');
  const text = `the snapshot of ${from.name} is incomplete, or older than its revision ${from.revision}`;
  throw new SyncerError('FAILBACK_FAILED', text);
}

function download(options: DownloadOptions): Promise<Download> {
  const { from, sizes, policy, folder, reserveBytes, onProgress, signal } = options;
  const error = new SyncerError('FAILBACK_FAILED', `${from.name} stopped sending its snapshot`);
  return saveIntactSnapshot({
    client: from.client,
    sizes: sizes ?? { read: async () => [] },
    dir: folder,
    reserveBytes,
    policy,
    stall: { timeoutMs: STALLED_MS, error },
    ...(onProgress && { onProgress }),
    signal,
  });
}
