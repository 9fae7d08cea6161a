import { mkdir, open, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import { replaceFile, syncDirectory } from '../../base/util/files.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Context } from '../../config/context.ts';
import { openSourceClient } from '../../config/source-client.ts';
import { tryEachEndpoint } from '../../etcd/client/try-each-endpoint.ts';
import { saveSnapshot } from '../../mirror/source/save-snapshot.ts';
import type { SavedData } from '../../server/status/switchover-status.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import type { ClientPort } from '../peer/client-ports.ts';
import type { PlannedCluster } from '../records/switchover-record.ts';
import { writeChanges } from './changes.ts';
import { compareWithPromoted } from './differences.ts';
import { nextLearnerProblem } from './next-learner.ts';
import type { FencedMember } from './old-source.ts';
import { readPromoted, seedingProblems } from './promoted.ts';
import { saveV2Keys, V2_KEYS_FILE } from './v2-keys.ts';

/** The format of summary.json and changes.jsonl. */
const FORMAT = 1;
const STALLED_MS = 30_000;

export interface SaveOptions {
  readonly from: FencedMember;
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
export async function saveOldSource(context: Context, options: SaveOptions): Promise<SavedData> {
  const { from, folder, commonRevision, cluster, ports, signal } = options;
  await rm(folder, { recursive: true, force: true });
  await mkdir(folder, { mode: 0o700 });
  const path = join(folder, 'snapshot.db');
  await rename(await download(options), path);
  await using file = await open(path, 'r+');
  await file.sync();
  await using snapshot = await SnapshotFile.open(path);
  const { hasHash, revision, compactRevision } = snapshot.meta;
  if (!hasHash || revision < from.revision) {
    const text = `the snapshot of ${from.member.name} is incomplete, or older than its revision ${from.revision}`;
    throw new SyncerError('FAILBACK_FAILED', text);
  }
  await saveV2Keys(join(folder, V2_KEYS_FILE), [...new Set([from.port, ...ports])], signal);
  const changesPath = join(folder, 'changes.jsonl');
  using promoted = await openSourceClient(context);
  const compare = () => compareWithPromoted(snapshot, promoted);
  const saved: SavedData = {
    folder,
    common_revision: commonRevision,
    revision,
    changes: await writeChanges(changesPath, snapshot, commonRevision, signal),
    ...(compactRevision > commonRevision && { compacted_revision: compactRevision }),
    ...(await orAborted(tryEachEndpoint(promoted.endpoints, compare), signal)),
  };
  const summary = JSON.stringify({ format: FORMAT, ...saved }, null, 2);
  // This also syncs the folder.
  await replaceFile(join(folder, 'summary.json'), `${summary}\n`);
  await syncDirectory(dirname(folder));
  const state = await orAborted(readPromoted(promoted, context.config), signal);
  const needs = { clusterId: cluster.clusterId, commonRevision, dir: folder, unsavedBytes: 0 };
  const problems = await seedingProblems(state, needs);
  if (problems.length > 0) throw new SyncerError('FAILBACK_FAILED', problems.join('; '));
  const problem = await nextLearnerProblem(context, { cluster, leader: state.leader, signal });
  if (problem !== undefined) throw new SyncerError('FAILBACK_FAILED', problem);
  return saved;
}

async function download({ from, folder, signal }: SaveOptions): Promise<string> {
  const stalled = new AbortController();
  const text = `${from.member.name} stopped sending its snapshot`;
  const timer = setTimeout(
    () => stalled.abort(new SyncerError('FAILBACK_FAILED', text)),
    STALLED_MS,
  );
  return await saveSnapshot({
    client: from.client,
    // A fenced member receives no writes, so there is no need to monitor its quota.
    sizes: { read: async () => [] },
    dir: folder,
    onProgress: () => timer.refresh(),
    signal: AbortSignal.any([signal, stalled.signal]),
  }).finally(() => clearTimeout(timer));
}
