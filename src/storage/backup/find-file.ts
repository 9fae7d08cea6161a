import { open, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import { notBbolt, readFailed } from '../../etcd/bbolt/errors.ts';
import { formOf } from '../../etcd/bbolt/file-form.ts';
import { readerOf } from '../../etcd/bbolt/meta.ts';
import { databaseBytesOf, HEAD_BYTES, isLeftover, severalDatabases } from './database-head.ts';

/** Where etcd keeps its database, from its data directory and from the folder `member`. */
const MEMBER_DATABASES = ['member/snap/db', 'snap/db'];

export interface BackupFile {
  readonly path: string;
  /** True if the file is compressed, or an archive. */
  readonly isPacked: boolean;
}

/**
 * Returns the file that `path` names, or the only backup in that folder. Throws SNAPSHOT_NOT_BBOLT or
 * SNAPSHOT_READ.
 */
export async function findBackupFile(path: string): Promise<BackupFile> {
  try {
    const stats = await stat(path);
    if (stats.isDirectory()) return await findInFolder(path);
    if (stats.isFile()) return { path, isPacked: formOf(await headOf(path)) !== undefined };
    const pipe = 'a pipe can be read only once: save its data in a file first';
    throw notBbolt(path, stats.isFIFO() ? pipe : 'not a regular file');
  } catch (error) {
    throw readFailed(path, error);
  }
}

async function findInFolder(folder: string): Promise<BackupFile> {
  for (const path of MEMBER_DATABASES.map(name => join(folder, name)))
    if (await isFile(path)) return { path, isPacked: false };
  const databases: string[] = [];
  const packed: string[] = [];
  for (const name of (await readdir(folder)).sort()) {
    if (isLeftover(name) || !(await isFile(join(folder, name)))) continue;
    const head = await headOf(join(folder, name));
    if (formOf(head) !== undefined) packed.push(name);
    else if ((await databaseBytesOf(join(folder, name), head)) !== undefined) databases.push(name);
  }
  // OpenShift puts an archive of its static pods beside the snapshot.
  const names = [...databases, ...packed.filter(name => !name.startsWith('static_kuberesources_'))];
  const [name] = names;
  if (name === undefined)
    throw notBbolt(folder, 'the folder has neither a snapshot nor member/snap/db');
  if (names.length > 1) throw severalDatabases(folder, names, 'name one of them');
  return { path: join(folder, name), isPacked: databases.length === 0 };
}

async function isFile(path: string): Promise<boolean> {
  return (await unlessMissing(stat(path)))?.isFile() === true;
}

async function headOf(path: string): Promise<Buffer> {
  await using handle = await open(path);
  return await readerOf(handle)(0, HEAD_BYTES);
}
