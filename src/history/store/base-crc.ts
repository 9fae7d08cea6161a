import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { replaceFile } from '../../base/util/files.ts';
import { decodeJson, NATURAL } from '../../base/util/stored-json.ts';
import { crcOfFile } from '../../storage/snapshot/file-crc.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import type { TimelineFolder } from './layout.ts';

/* A timeline keeps the CRCs of its bases, for the checks that an operator waits for. They are a cache. */

const FILE = 'base-crc.json';
const STORED = z.object({
  format: z.literal(1),
  crc: NATURAL,
  /** Newest first. */
  earlier: z.array(NATURAL).default([]),
});

/** @param base a file that is about to become the newest base of the timeline */
export async function storeBaseCrc({ dir, bases }: TimelineFolder, base: string): Promise<void> {
  const earlier = (await readCrcs(dir)).slice(0, bases.length);
  const stored = { format: 1, crc: await crcOfFile(base), earlier };
  await replaceFile(join(dir, FILE), JSON.stringify(stored));
}

/** Opens a base, after checking its CRC or else its hash. Throws like `SnapshotFile.open`. */
export async function openIntactBase(dir: string, base: string): Promise<SnapshotFile> {
  const crcs = await readCrcs(dir);
  const isUnchanged = crcs.length > 0 && crcs.includes(await crcOfFile(base));
  return await SnapshotFile.open(base, isUnchanged ? 'known' : 'check');
}

async function readCrcs(dir: string): Promise<number[]> {
  const bytes = await readFile(join(dir, FILE)).catch(() => undefined);
  const stored = bytes && decodeJson(STORED, bytes);
  return stored === undefined ? [] : [stored.crc, ...stored.earlier];
}
