import { createHash } from 'node:crypto';
import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { writeAll } from '../../../base/util/files.ts';
import { required } from '../../../base/util/required.ts';
import { writeNewFile } from '../../../storage/snapshot/new-file.ts';
import { chunksOf } from '../../../storage/snapshot/trailer.ts';
import type { ArchiveJob, ResultOf, SealedBase } from '../../record/base-jobs.ts';
import { openBase, storedTimeline } from '../../replay/stored-timeline.ts';
import { Workspace } from '../../replay/workspace.ts';
import { restore } from '../../restore/restore.ts';
import { damaged } from '../../store/damaged.ts';
import { listTimelines } from '../../store/layout.ts';
import { seal } from '../format/seal.ts';

/** Runs in the child process. Throws HISTORY_DAMAGED, or HISTORY_WORK_DIR for lack of space. */
export async function runArchiveJob(job: ArchiveJob): Promise<ResultOf<ArchiveJob>> {
  const { root, out } = job;
  using workspace = await Workspace.create({ parent: dirname(out), historyRoot: root });
  if (job.kind === 'seal') return await sealBase(job, workspace);
  const folder = (await listTimelines(root)).find(({ dir }) => dir === job.dir);
  // After a switchover, the archive's last entry may have no mark in its own timeline.
  const timeline = storedTimeline(required(folder, job.dir), { commit: job.index });
  const target = { kind: 'index', at: job.index } as const;
  const { revision } = await restore([timeline], { target, out, workspace, isBase: true });
  return { revision };
}

async function sealBase(
  { file, recipients, out }: Extract<ArchiveJob, { kind: 'seal' }>,
  workspace: Workspace,
): Promise<SealedBase> {
  await using snapshot = await openBase(file);
  if (!snapshot.meta.hasHash) throw damaged(file, 'the file is truncated');
  await using source = await open(file, 'r');
  const { size: databaseBytes } = await source.stat();
  // The chunks share one buffer, and the compression holds on to them.
  async function* copies(): AsyncGenerator<Buffer> {
    for await (const chunk of chunksOf(file, source, databaseBytes, 'compressing a snapshot'))
      yield Buffer.from(chunk);
  }
  const checksum = createHash('sha256');
  let bytes = 0;
  await writeNewFile(
    out,
    async target => {
      for await (const chunk of seal(copies(), recipients)) {
        await workspace.keepSpace();
        await writeAll(target, [chunk], bytes);
        checksum.update(chunk);
        bytes += chunk.length;
      }
    },
    ({ publish }) => publish(),
  );
  return { sha256: checksum.digest('hex'), bytes, databaseBytes };
}
