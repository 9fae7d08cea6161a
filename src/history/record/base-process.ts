// Child process of base-jobs.ts. Its argument is a BaseJob, and it sends BaseMessages.

import { rename } from 'node:fs/promises';
import { constants, setPriority } from 'node:os';
import { join } from 'node:path';
import { toSyncerError } from '../../base/errors/errors.ts';
import { runningTasks } from '../../base/tasks.ts';
import { syncDirectory } from '../../base/util/files.ts';
import { limitHeapGrowth } from '../../base/util/heap.ts';
import { required } from '../../base/util/required.ts';
import { exportSnapshot } from '../../storage/snapshot/export.ts';
import { openBase, storedTimeline } from '../replay/stored-timeline.ts';
import { Workspace } from '../replay/workspace.ts';
import { inheritBase } from '../restore/inherited-base.ts';
import { restore } from '../restore/restore.ts';
import { storeBaseCrc } from '../store/base-crc.ts';
import { type Base, listTimelines, pathOf, type TimelineFolder } from '../store/layout.ts';
import type { BaseJob, BaseMessage, HistoryJob, ResultOf } from './base-jobs.ts';

const REPORT_MS = 1_000;

async function runJob(job: BaseJob): Promise<ResultOf<BaseJob>> {
  if (!('out' in job)) return await makeBase(job);
  const { runArchiveJob } = await import('../archive/ship/archive-jobs.ts');
  return await runArchiveJob(job);
}

async function makeBase(job: HistoryJob): Promise<Base> {
  const { root, dir } = job;
  using workspace = await Workspace.create({ parent: pathOf.work(root), historyRoot: root });
  const out = join(workspace.dir, 'base.db');
  const folders = await listTimelines(root);
  const folder = required(
    folders.find(each => each.dir === dir),
    `the timeline ${dir}`,
  );
  const base = await (job.kind === 'inherit'
    ? inheritBase(folders, folder, out, workspace)
    : writeBase(job, folder, out, workspace));
  await storeBaseCrc(folder, out);
  await rename(out, pathOf.base(dir, base));
  await syncDirectory(dir);
  return base;
}

async function writeBase(
  job: Exclude<HistoryJob, { kind: 'inherit' }>,
  folder: TimelineFolder,
  out: string,
  workspace: Workspace,
): Promise<Base> {
  const { index, revision } =
    job.kind === 'import'
      ? await importSnapshot(job, folder, out, workspace)
      : await restore([storedTimeline(folder)], {
          target: { kind: 'index', at: job.index },
          out,
          workspace,
          isBase: true,
        });
  return { index, revision, timeMs: job.timeMs };
}

/** Verifies a snapshot, and copies it with a checksum, which one from the leader lacks. */
async function importSnapshot(
  job: Extract<HistoryJob, { kind: 'import' }>,
  { segments }: TimelineFolder,
  out: string,
  workspace: Workspace,
): Promise<Omit<Base, 'timeMs'>> {
  await using snapshot = await openBase(job.file);
  const { revision, bytes } = snapshot.meta;
  const index = job.index ?? snapshot.meta.index;
  if (index < (segments[0]?.index ?? 0))
    throw new Error(`the primary's snapshot ends at entry ${index}, before the local log begins`);
  await workspace.requireSpace(bytes);
  await exportSnapshot(job.file, out);
  return { index, revision };
}

try {
  // At the lowest priority, a busy host would starve a base that a full log is waiting for.
  setPriority(constants.priority.PRIORITY_BELOW_NORMAL);
} catch {
  // A sandbox may forbid the call. The base is then made at normal priority.
}
limitHeapGrowth();
// The parent decides when this process ends, even if a signal goes to the whole service.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGUSR2']) process.on(signal, () => undefined);
process.on('disconnect', () => process.exit(1));
setInterval(() => process.send?.({ tasks: runningTasks() } satisfies BaseMessage), REPORT_MS);
try {
  const result = await runJob(JSON.parse(process.argv[2] ?? ''));
  process.send?.({ result } satisfies BaseMessage, () => process.exit(0));
} catch (error) {
  const { code, message } = toSyncerError(error);
  process.send?.({ code, message } satisfies BaseMessage, () => process.exit(1));
}
