import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { toSyncerError } from '../../../src/base/errors/errors.ts';
import type { LeaseRecord } from '../../../src/base/model/changes.ts';
import type { SnapshotRow } from '../../../src/storage/snapshot/rows.ts';
import {
  type SnapshotCounts,
  SnapshotFile,
  type SnapshotMeta,
} from '../../../src/storage/snapshot/snapshot-file.ts';

/** A snapshot saved by etcd 3.5.30. Run saved.etcd.test.ts with REWRITE=1 to regenerate it. */
export const SAVED_BY_ETCD = join(
  import.meta.dirname,
  '../../..',
  'testdata',
  'snapshot',
  'saved-3.5.30.db.gz',
);

/** A temporary directory that is removed on disposal. */
export class Folder {
  readonly dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-snapshot-'));

  write(data: Buffer, name = 'file.db'): string {
    const path = join(this.dir, name);
    writeFileSync(path, data);
    return path;
  }

  path(name: string): string {
    return join(this.dir, name);
  }

  [Symbol.dispose](): void {
    rmSync(this.dir, { recursive: true, force: true });
  }
}

/** Appends the SHA-256 of the database, as `etcdctl snapshot save` does. */
export function withTrailer(database: Buffer): Buffer {
  return Buffer.concat([database, createHash('sha256').update(database).digest()]);
}

export interface ParsedSnapshot {
  readonly meta: SnapshotMeta;
  readonly counts: SnapshotCounts;
  readonly rows: readonly SnapshotRow[];
  readonly leases: readonly (readonly [bigint, LeaseRecord])[];
}

export async function readAll(path: string): Promise<ParsedSnapshot> {
  await using file = await SnapshotFile.open(path);
  const counts = await file.verify('freelist');
  const rows: SnapshotRow[] = [];
  for await (const batch of file.rows()) rows.push(...batch);
  const leases: (readonly [bigint, LeaseRecord])[] = [];
  for await (const batch of file.leases()) leases.push(...batch);
  return { meta: file.meta, counts, rows, leases };
}

/** Returns the file's contents, or "CODE: message" if reading it fails. */
export async function outcome(path: string): Promise<ParsedSnapshot | string> {
  try {
    return await readAll(path);
  } catch (error) {
    const { code, message } = toSyncerError(error);
    return `${code}: ${message.replaceAll(path, 'FILE')}`;
  }
}

/** Reads the whole file and returns its error as "CODE: message". */
export async function failure(path: string): Promise<string> {
  const result = await outcome(path);
  return typeof result === 'string' ? result : 'nothing failed';
}
