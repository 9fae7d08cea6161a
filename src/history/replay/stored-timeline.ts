import { stat } from 'node:fs/promises';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { NEW_AUTH_STATE } from '../../base/model/auth.ts';
import type { AuthState } from '../../base/model/changes.ts';
import { required } from '../../base/util/required.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { checkTrailerInThread } from '../../storage/snapshot/trailer.ts';
import { openIntactBase } from '../store/base-crc.ts';
import { damaged } from '../store/damaged.ts';
import {
  type Base,
  continuesPrevious,
  filesAfter,
  listFiles,
  type StoredFile,
  type TimelineFolder,
} from '../store/layout.ts';
import { factsFile, type SourceFacts, trustedUpTo } from '../store/source-facts.ts';
import { TimeMarks } from '../store/time-marks.ts';
import { SegmentReader } from './segment-reader.ts';
import type { ReplayInput, Timeline } from './timeline.ts';

/** Returns the timelines that have a base, oldest first. */
export function timelinesOf(folders: readonly TimelineFolder[]): Timeline[] {
  return folders.flatMap((folder, i) => {
    if (folder.bases.length === 0) return [];
    const next = folders[i + 1];
    const isContinued = next?.id === folder.id + 1 && continuesPrevious(next);
    const commit = isContinued ? next.switchover?.fromIndex : undefined;
    const endsInGap = next !== undefined && !isContinued;
    return { ...storedTimeline(folder, { commit }), endsInGap, isContinued };
  });
}

/** @param commit an entry that a switchover has committed, perhaps without a time mark */
export function storedTimeline(
  folder: TimelineFolder,
  { commit = 0 }: { readonly commit?: number | undefined } = {},
): Timeline {
  const { id, clusterId, bases, endMs, lastIndex, dir } = folder;
  return {
    id,
    clusterId,
    start: required(bases[0], `a base in ${dir}`),
    bases,
    endMs,
    lastIndex: Math.max(lastIndex, commit),
    endsInGap: false,
    marks: base => readMarks(dir, base),
    authAt: base => readAuth(folder, base),
    open: (base, hash) => openInput(folder, base, commit, hash),
  };
}

/** Opens a snapshot of the history, and checks its checksum if it has one. */
export function openBase(path: string, hash?: 'check' | 'known'): Promise<SnapshotFile> {
  return withDamageError(path, SnapshotFile.open(path, hash));
}

/** Checks a base's trailing hash in another thread. Throws HISTORY_DAMAGED. */
export async function checkBase(
  folder: TimelineFolder,
  base: Base,
  signal: AbortSignal,
): Promise<void> {
  const path = await findBase(folder, base);
  await withDamageError(path, checkTrailerInThread(path, signal));
}

async function withDamageError<T>(path: string, reading: Promise<T>): Promise<T> {
  try {
    return await reading;
  } catch (cause) {
    const { code, message } = toSyncerError(cause);
    if (code === 'SNAPSHOT_READ') throw cause;
    throw new SyncerError('HISTORY_DAMAGED', message, { file: path }, { cause });
  }
}

async function readMarks(dir: string, base: Base): Promise<TimeMarks> {
  return await TimeMarks.read(pathsAfter((await listFiles(dir)).times, base));
}

async function findBase({ bases }: TimelineFolder, base: Base): Promise<string> {
  // A command may have computed the base in its own folder.
  const path = bases.findLast(({ index }) => index === base.index)?.path;
  if (path !== undefined && (await unlessMissing(stat(path))) !== undefined) return path;
  throw new SyncerError('HISTORY_RANGE', 'the oldest part of the history has just expired');
}

async function readAuth(folder: TimelineFolder, base: Base): Promise<AuthState> {
  if (base.index === 0) return NEW_AUTH_STATE;
  await using snapshot = await SnapshotFile.open(await findBase(folder, base), 'known');
  return snapshot.meta.auth;
}

async function openInput(
  folder: TimelineFolder,
  base: Base,
  commit: number,
  hash?: 'check' | 'known',
): Promise<ReplayInput> {
  const { dir, clusterId } = folder;
  const facts = await factsFile(dir).read();
  if (facts === undefined) throw damaged(factsFile(dir).path, 'the file is missing');
  const trusted = requireTrusted(facts, base);
  // In this order, the segments hold every entry that has a mark.
  const marks = await readMarks(dir, base);
  const { segments } = await listFiles(dir);
  const path = await findBase(folder, base);
  const reader = await SegmentReader.open(pathsAfter(segments, base), clusterId);
  const lastIndex = Math.max(marks.last?.index ?? 0, base.index, commit);
  let snapshot: SnapshotFile | undefined;
  const close = async (): Promise<void> => {
    await snapshot?.close();
    await reader[Symbol.asyncDispose]();
  };
  try {
    if (base.index > 0)
      snapshot = await withDamageError(
        path,
        hash === 'known' ? SnapshotFile.open(path, hash) : openIntactBase(dir, path),
      );
    if (snapshot?.meta.hasHash === false) throw damaged(snapshot.path, 'the file is truncated');
    if (snapshot && snapshot.meta.revision !== base.revision)
      throw damaged(snapshot.path, `it holds revision ${snapshot.meta.revision}`);
  } catch (error) {
    await close();
    throw error;
  }
  const entries = () => trustedEntries(reader.entries(base.index, lastIndex), trusted);
  return { snapshot, facts, marks, lastIndex, entries, [Symbol.asyncDispose]: close };
}

/** Like `trustedUpTo`, but throws HISTORY_DAMAGED if the base itself is beyond that. */
export function requireTrusted(facts: SourceFacts, base: Base): number {
  const trusted = trustedUpTo(facts, base.index);
  if (trusted < base.index) throw distrusted(trusted);
  return trusted;
}

/** Throws HISTORY_DAMAGED instead of yielding an entry after `trusted`. */
export async function* trustedEntries(
  batches: AsyncIterable<readonly Entry[]>,
  trusted: number,
): AsyncGenerator<readonly Entry[]> {
  for await (const batch of batches) {
    const isTrusted = (batch.at(-1)?.index ?? 0) <= trusted;
    yield isTrusted ? batch : batch.filter(({ index }) => index <= trusted);
    if (!isTrusted) throw distrusted(trusted);
  }
}

function distrusted(index: number): SyncerError {
  const text = `the history cannot be replayed between raft index ${index} and its next base, because the self-check has found a wrong result there`;
  return new SyncerError('HISTORY_DAMAGED', text);
}

function pathsAfter(files: readonly StoredFile[], { index }: Base): string[] {
  return filesAfter(files, index).map(({ path }) => path);
}
