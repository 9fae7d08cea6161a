import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { replaceFile } from '../../base/util/files.ts';
import { decodeJson, NATURAL } from '../../base/util/stored-json.ts';
import { crcOfFile } from '../../storage/snapshot/file-crc.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';

/* A timeline keeps the CRC of its newest base, for a check that an operator waits for. It is a cache. */

const FILE = 'base-crc.json';
const STORED = z.object({ format: z.literal(1), crc: NATURAL });

/** @param base a file that is about to become the newest base of the timeline in `dir` */
export async function storeBaseCrc(dir: string, base: string): Promise<void> {
  await replaceFile(join(dir, FILE), JSON.stringify({ format: 1, crc: await crcOfFile(base) }));
}

/** Opens a base, after checking its CRC or else its hash. Throws like `SnapshotFile.open`. */
export async function openIntactBase(dir: string, base: string): Promise<SnapshotFile> {
  const bytes = await readFile(join(dir, FILE)).catch(() => undefined);
  const stored = bytes && decodeJson(STORED, bytes);
  const isUnchanged = stored !== undefined && stored.crc === (await crcOfFile(base));
  return await SnapshotFile.open(base, isUnchanged ? 'known' : 'check');
}
