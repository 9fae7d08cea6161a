import { open, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import { readIfExists } from '../../base/util/files.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';

const FILE = 'data.mdb';
/**
 * Records the size that the lmdb file had when it was last opened or closed, in decimal. lmdb never
 * shrinks its file, so a smaller one has been truncated.
 */
const SIZE_FILE = 'data.size';
/**
 * The offsets of the magic number and the page size in an lmdb meta page, after the page header
 * (mdb.c MDB_meta).
 */
const MAGIC_OFFSET = 24;
const MAGIC = 0xbeefc0de;
const PAGE_SIZE_OFFSET = 48;
const META_BYTES = 52;

/**
 * Validates the store's file before lmdb maps it, because a truncated or foreign file would crash
 * the process without a message. Returns false in a new directory. Throws STATE_DAMAGED.
 */
export async function checkStateFile(dir: string): Promise<boolean> {
  const path = join(dir, FILE);
  const size = await sizeOf(path);
  if (size === undefined || size === 0) return false;
  const minSize = await recordedSize(dir);
  if (size < minSize) {
    throw new SyncerError(
      'STATE_DAMAGED',
      `${path} is truncated: it has ${size} bytes, but previously had ${minSize}`,
      {
        file: path,
      },
    );
  }
  // Open it for writing, as lmdb will, so that a read-only file is not reported as damaged.
  await using file = await open(path, 'r+');
  const pageSize = await metaPageSize(file, 0);
  if (pageSize === undefined || (await metaPageSize(file, pageSize)) !== pageSize) {
    throw new SyncerError('STATE_DAMAGED', `${path} does not have a valid lmdb header`, {
      file: path,
    });
  }
  return true;
}

/** Records the size of the store's file for `checkStateFile` at the next start. */
export async function recordStateSize(dir: string): Promise<void> {
  const size = (await sizeOf(join(dir, FILE))) ?? 0;
  await writeFile(join(dir, SIZE_FILE), String(size), { mode: 0o600 });
}

export async function removeStateFile(dir: string): Promise<void> {
  for (const name of [SIZE_FILE, FILE]) await rm(join(dir, name), { force: true });
}

async function sizeOf(path: string): Promise<number | undefined> {
  return (await unlessMissing(stat(path)))?.size;
}

/** Returns 0 if no size was recorded, or a crash left the file incomplete. */
async function recordedSize(dir: string): Promise<number> {
  const text = (await readIfExists(join(dir, SIZE_FILE))) ?? '';
  return /^\d{1,15}$/.test(text) ? Number(text) : 0;
}

/**
 * Returns the page size from the meta page at offset `at`; undefined if there is no valid meta
 * page.
 */
async function metaPageSize(
  file: Awaited<ReturnType<typeof open>>,
  at: number,
): Promise<number | undefined> {
  const meta = Buffer.alloc(META_BYTES);
  const { bytesRead } = await file.read(meta, 0, META_BYTES, at);
  if (bytesRead < META_BYTES || meta.readUInt32LE(MAGIC_OFFSET) !== MAGIC) return undefined;
  const pageSize = meta.readUInt32LE(PAGE_SIZE_OFFSET);
  return pageSize >= 512 && pageSize <= 65_536 ? pageSize : undefined;
}
