import { open } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { readFailed } from '../../etcd/bbolt/errors.ts';
import { chunksOf } from './trailer.ts';

/**
 * Returns the CRC-32 of a whole file. It shows that a verified file is unchanged, up to ten times as
 * fast as its trailing SHA-256. Throws SNAPSHOT_READ.
 */
export async function crcOfFile(path: string): Promise<number> {
  await using handle = await open(path, 'r').catch((error: unknown) => {
    throw readFailed(path, error);
  });
  const { size } = await handle.stat();
  let crc = 0;
  for await (const chunk of chunksOf(path, handle, size, 'checking a snapshot'))
    crc = crc32(chunk, crc);
  return crc;
}
