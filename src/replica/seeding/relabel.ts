import { rename, rm } from 'node:fs/promises';
import type { VerifiedSnapshot } from '../../download/verified-snapshot.ts';
import { applyPatch } from '../../etcd/bbolt/patched-database.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { type StandbyIdentity, writeStandbyDatabase } from './standby-database.ts';

/**
 * Gives a snapshot's file another cluster's metadata. The keys of a dense file are neither moved
 * nor read again. A sparse file is rewritten, which spares a later failover that work.
 * The caller must delete the file after an error.
 */
export async function relabel(
  snapshot: VerifiedSnapshot,
  identity: StandbyIdentity,
  signal: AbortSignal,
): Promise<VerifiedSnapshot> {
  const { file } = snapshot;
  const written = `${file}.written`;
  try {
    const { base, bytes } = await writeStandbyDatabase(written, snapshot, identity, signal);
    const kept = base && (await applyPatch(written, base, bytes));
    if (kept === undefined) await rename(written, file);
    await using result = await SnapshotFile.open(file);
    const keyPages = kept ?? (await result.keyPages(signal));
    return { ...snapshot, position: identity.position, meta: result.meta, keyPages };
  } finally {
    await rm(written, { force: true });
  }
}
