// Usage: tsx test/mirror/sources/watch/copy-pages.ts KEYS. Copies that many simulated keys page by page
// into a snapshot, reads it back, and prints the row count and peak memory.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NEW_AUTH_STATE } from '../../../../src/base/model/auth.ts';
import type { ByteString } from '../../../../src/base/model/bytes.ts';
import { encodeKeyValue } from '../../../../src/etcd/wire/backend-encode.ts';
import { Writer } from '../../../../src/etcd/wire/cursor.ts';
import { copyKeys } from '../../../../src/mirror/sources/watch/copy-keys.ts';
import { RangeReader } from '../../../../src/mirror/sources/watch/range-reader.ts';
import {
  KeySnapshotFile,
  KeySnapshotWriter,
} from '../../../../src/storage/snapshot/key-snapshot-file.ts';

const KEYS = Number(process.argv[2]);
const WIDTH = 8;
const value = Buffer.alloc(100, 'v');

function keyOf(number: number): string {
  return `key/${String(number).padStart(WIDTH, '0')}`;
}

/** The index of the first key that is greater than or equal to `key`. */
function lowerBound(key: string): number {
  let [low, high] = [0, KEYS];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (keyOf(middle) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** A fake client that serves Range requests as an etcd member would. */
const client = {
  async rangeBytes(request: { key?: Uint8Array; range_end?: Uint8Array; limit?: unknown }) {
    const writer = new Writer(64 * 1024);
    writer.bytesField(1, new Writer(16).uintField(3, KEYS + 1).take());
    const start = lowerBound(Buffer.from(request.key ?? []).toString('latin1'));
    const text = Buffer.from(request.range_end ?? []).toString('latin1');
    const end = text === '\0' ? KEYS : Math.min(KEYS, lowerBound(text));
    const limit = Number(request.limit ?? 0) || KEYS;
    const last = request.limit === undefined ? start : Math.min(end, start + limit);
    for (let number = start; number < last; number += 1) {
      const key = keyOf(number) as ByteString;
      const numbers = { createRevision: number + 2, modRevision: number + 2, version: 1 };
      writer.bytesField(2, encodeKeyValue({ key, ...numbers, value, lease: 0n }));
    }
    if (last < end) writer.uintField(3, 1);
    return writer.uintField(4, Math.max(0, end - start)).take();
  },
};

const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-pages-'));
try {
  const path = join(dir, 'picture');
  const handle = await open(path, 'w');
  const reader = new RangeReader(client as never);
  await reader.begin('any' as ByteString);
  const snapshot = new KeySnapshotWriter(handle);
  await copyKeys(snapshot, {
    ranges: [{ start: '' as ByteString, end: undefined }],
    reader,
    localKeys: undefined,
    retry: (_, attempt) => attempt(),
    onProgress: () => undefined,
    signal: new AbortController().signal,
  });
  await snapshot.end([], { revision: KEYS + 1, compactRevision: -1, auth: NEW_AUTH_STATE });
  await handle.close();
  await using file = await KeySnapshotFile.open(path);
  let rows = 0;
  for await (const batch of file.rows()) rows += batch.length;
  const peakKib = Number(/VmHWM:\s+(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1]);
  process.stdout.write(JSON.stringify({ rows, peakMb: peakKib / 1024 }));
} finally {
  rmSync(dir, { recursive: true, force: true });
}
