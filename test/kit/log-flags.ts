import type { EtcdBinaries } from './binaries-types.ts';

/**
 * Flags that make etcd take a snapshot after `snapshotCount` entries, and then keep `keptEntries`.
 * etcd 3.4 always keeps 5,000. From 3.6, etcd trims its log between snapshots too.
 */
export function logFlags(
  { line }: EtcdBinaries,
  snapshotCount: number,
  keptEntries = snapshotCount,
): string[] {
  const kept = `--${line === '3.5' ? 'experimental-' : ''}snapshot-catchup-entries=${keptEntries}`;
  return [`--snapshot-count=${snapshotCount}`, ...(line === '3.4' ? [] : [kept])];
}

/** Flags that make etcd retain its whole log, so that a member that is behind needs no snapshot. */
export function wholeLog(etcd: EtcdBinaries): string[] {
  return logFlags(etcd, 100_000_000);
}
