import { randomBytes } from 'node:crypto';
import { readdir, rename, rm } from 'node:fs/promises';
import { resolve } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import { statIfOwned, syncDirectory, syncFile } from '../../base/util/files.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { containsRows } from './lineage.ts';
import { oldestRevision } from './past-revisions.ts';
import { snapshotTimeline } from './raw-timeline.ts';
import type { Timeline } from './timeline.ts';

/*
 * An operator lists, plans and applies in separate commands, and the cluster may compact between
 * them. So each snapshot stays until a later one has all its revisions. Their numbers do not
 * prove that, because a restored cluster may keep its ID and reuse them.
 */

/** Follows the prefix in a copy's name. Earlier releases had no random part. */
const NAME_SUFFIX = /^\d+-\d+(-[0-9a-f]+)?\.db$/;

export interface ClusterCopy {
  readonly path: string;
  /** It has all keys at this revision, and the writes after it. */
  readonly from: number;
  readonly to: number;
  /** See `Timeline.assumption`. */
  readonly assumption?: string;
}

export interface KeptCopies {
  readonly newest: ClusterCopy;
  /** These reach further back. The caller must check their lineage. */
  readonly earlier: readonly ClusterCopy[];
  /** Explains each file that is neither used nor deleted. */
  readonly skipped: readonly string[];
  /** True if `newest` has taken the place of copies that were there before. */
  readonly replacesCopies: boolean;
}

/** Durably moves a new snapshot of a cluster to `dir`, and deletes the copies that it contains. */
export async function keepCopy(file: string, clusterId: bigint, dir: string): Promise<KeptCopies> {
  const prefix = `etcd-syncer-${process.getuid?.()}-cluster-${clusterId.toString(16)}-`;
  const [{ from, to }] = await Promise.all([copyAt(file, 'check'), syncFile(file)]);
  const { contained, earlier, skipped } = await classify(await listCopies(dir, prefix), {
    path: file,
    from,
    to,
  });
  // The operator, or a command that is still running, may rely on the name of an equal copy.
  const equal = contained.filter(copy => copy.from === from && copy.to === to);
  // The folder may be shared, and another user could occupy a predictable name.
  const name = `${prefix}${from}-${to}-${randomBytes(4).toString('hex')}.db`;
  const path = equal[0]?.path ?? resolve(dir, name);
  await rename(file, path);
  await syncDirectory(dir);
  for (const copy of contained) if (!equal.includes(copy)) await rm(copy.path, { force: true });
  return { newest: { path, from, to }, earlier, skipped, replacesCopies: contained.length > 0 };
}

async function classify(
  paths: readonly string[],
  newest: ClusterCopy,
): Promise<
  Pick<KeptCopies, 'earlier' | 'skipped'> & { readonly contained: readonly ClusterCopy[] }
> {
  const contained: ClusterCopy[] = [];
  const earlier: ClusterCopy[] = [];
  const skipped: string[] = [];
  for (const path of paths) {
    try {
      const copy = await copyAt(path, 'check');
      const isReached = copy.to <= newest.to;
      if (isReached && copy.from < newest.from) earlier.push(copy);
      else if (isReached && (await containsRows(newest.path, path))) contained.push(copy);
      else skipped.push(`${path} has writes that the new snapshot lacks`);
    } catch (error) {
      if (!(error instanceof SyncerError)) throw error;
      skipped.push(`a saved file is unreadable (${error.message})`);
    }
  }
  return { contained, earlier, skipped };
}

/**
 * The timelines overlap, unless a compaction has passed the end of a copy.
 *
 * @param copies ends with the newest
 */
export function timelinesOf(
  copies: readonly ClusterCopy[],
  clusterId: bigint,
): Promise<Timeline[]> {
  const needed: ClusterCopy[] = [];
  for (const copy of copies.toSorted((a, b) => a.from - b.from || b.to - a.to))
    if (copy.to > (needed.at(-1)?.to ?? 0) || copy === copies.at(-1)) needed.push(copy);
  return Promise.all(
    needed.map(async ({ path, to, assumption }, i) => ({
      ...(await snapshotTimeline(path, clusterId)),
      id: i + 1,
      endsInGap: to < (needed[i + 1]?.from ?? 0),
      assumption,
    })),
  );
}

export async function copyAt(
  path: string,
  hash: 'check' | 'known' = 'known',
): Promise<ClusterCopy> {
  await using snapshot = await SnapshotFile.open(path, hash);
  return { path, from: oldestRevision(snapshot), to: snapshot.meta.revision };
}

/** The folder may be shared, so another user's file of such a name is ignored. */
async function listCopies(dir: string, prefix: string): Promise<string[]> {
  const paths: string[] = [];
  for (const name of await readdir(dir)) {
    if (!name.startsWith(prefix) || !NAME_SUFFIX.test(name.slice(prefix.length))) continue;
    const path = resolve(dir, name);
    if ((await statIfOwned(path))?.isFile()) paths.push(path);
  }
  return paths;
}
