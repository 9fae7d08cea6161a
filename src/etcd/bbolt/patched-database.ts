import { type FileHandle, open } from 'node:fs/promises';
import { writeAll } from '../../base/util/files.ts';
import { snapshotDamaged } from './errors.ts';
import { META_PAGES, readerOf, readMeta, readVersion } from './meta.ts';
import { readRange } from './page-reader.ts';
import type { TreePages } from './tree-pages.ts';

/** The database that a patch applies to, and the tree that it keeps. */
interface PatchBase {
  readonly path: string;
  readonly tree: TreePages;
}

/** The output of a `DatabaseWriter`. */
export interface WrittenDatabase {
  readonly path: string;
  /** The size of the whole database, including the pages of `base`. */
  readonly bytes: number;
  /** Set if the file is only a patch. */
  readonly base: PatchBase | undefined;
}

/**
 * Yields the bytes of a database. A patch is applied on the way, and no file is modified:
 *
 *   the patch's meta pages | the base's pages, up to the tree's last | the patch's other pages
 *
 * The base's pages outside the tree become free pages. They are zeroed, because they have not been
 * validated, and may hold deleted values. Each chunk is valid only until the next is requested.
 */
export async function* readDatabase({
  path,
  bytes,
  base,
}: WrittenDatabase): AsyncGenerator<Buffer> {
  await using file = await open(path, 'r');
  if (base === undefined) return yield* readRange(path, file, 0, bytes);
  await using baseFile = await open(base.path, 'r');
  const { tree } = base;
  const [start, end] = await keptRange(base, baseFile);
  yield* readRange(path, file, 0, start);
  let page = META_PAGES;
  for await (const chunk of readRange(base.path, baseFile, start, end)) {
    tree.eraseOthers(chunk, page);
    page += chunk.length / tree.pageSize;
    yield chunk;
  }
  yield* readRange(path, file, start, start + bytes - end);
}

/**
 * Turns the base's file into the patched database of `bytes`, and returns the kept tree as part of
 * that. This is not atomic, and unlike `readDatabase` it leaves the free pages as they are.
 */
export async function applyPatch(path: string, base: PatchBase, bytes: number): Promise<TreePages> {
  await using file = await open(path, 'r');
  await using baseFile = await open(base.path, 'r+');
  const [start, end] = await keptRange(base, baseFile);
  let at = end;
  for await (const chunk of readRange(path, file, start, start + bytes - end)) {
    await writeAll(baseFile, [chunk], at);
    at += chunk.length;
  }
  await baseFile.truncate(bytes);
  await writeAll(baseFile, [await readerOf(file)(0, start)], 0);
  return base.tree.keptIn(await readMeta(base.path, bytes, readerOf(baseFile)));
}

/** Returns the byte range that a patch keeps. Throws SNAPSHOT_DAMAGED if the file is another. */
async function keptRange(
  { path, tree }: PatchBase,
  file: FileHandle,
): Promise<readonly [start: number, end: number]> {
  if ((await readVersion(path, readerOf(file))) !== tree.version)
    throw snapshotDamaged(path, undefined, 'the file was replaced after it was verified');
  return [META_PAGES * tree.pageSize, tree.end * tree.pageSize];
}
