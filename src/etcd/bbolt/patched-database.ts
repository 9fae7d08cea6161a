import { type FileHandle, open } from 'node:fs/promises';
import { readExactly } from './block-file.ts';
import { snapshotDamaged } from './errors.ts';
import { META_PAGES, readerOf, readVersion } from './meta.ts';
import type { TreePages } from './tree-pages.ts';

/** A multiple of every page size. */
const CHUNK_BYTES = 1024 * 1024;

/** The output of a `DatabaseWriter`. */
export interface WrittenDatabase {
  readonly path: string;
  /** The size of the whole database, including the pages of `base`. */
  readonly bytes: number;
  /** If the file is only a patch: the database that it applies to, and the tree that it keeps. */
  readonly base: { readonly path: string; readonly tree: TreePages } | undefined;
}

/**
 * Yields the bytes of a database. A patch is applied on the way, and no file is modified:
 *
 *   the patch's meta pages | the base's pages, up to the tree's last | the patch's other pages
 *
 * The base's pages outside the tree become free pages. They are zeroed, because they have not been
 * validated, and may hold deleted values.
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
  if ((await readVersion(base.path, readerOf(baseFile))) !== tree.version)
    throw snapshotDamaged(base.path, undefined, 'the file was replaced after it was verified');
  const [start, end] = [META_PAGES * tree.pageSize, tree.end * tree.pageSize];
  yield* readRange(path, file, 0, start);
  let page = META_PAGES;
  for await (const chunk of readRange(base.path, baseFile, start, end)) {
    tree.eraseOthers(chunk, page);
    page += chunk.length / tree.pageSize;
    yield chunk;
  }
  yield* readRange(path, file, start, start + bytes - end);
}

async function* readRange(
  path: string,
  file: FileHandle,
  start: number,
  end: number,
): AsyncGenerator<Buffer> {
  for (let at = start; at < end; at += CHUNK_BYTES) {
    const chunk = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, end - at));
    await readExactly(path, file, [chunk], at);
    yield chunk;
  }
}
