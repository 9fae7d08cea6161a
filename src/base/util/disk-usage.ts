import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { systemCode } from '../errors/errors.ts';

/** Returns the space that these folders occupy, as `du` does. They may be missing, or changing. */
export async function diskUsage(paths: readonly string[]): Promise<number> {
  const bytesByInode = new Map<number, number>();
  const pending = [...paths];
  for (const path of pending) {
    try {
      const stats = await lstat(path);
      bytesByInode.set(stats.ino, stats.blocks * 512);
      if (stats.isDirectory())
        for (const name of await readdir(path)) pending.push(join(path, name));
    } catch (error) {
      if (systemCode(error) !== 'ENOENT') throw error;
    }
  }
  return [...bytesByInode.values()].reduce((sum, bytes) => sum + bytes, 0);
}
