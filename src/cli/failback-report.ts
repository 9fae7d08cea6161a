import { join } from 'node:path';
import { printable } from '../base/util/printable.ts';
import { formatCountOf } from '../base/util/units.ts';
import type {
  FailbackCheck,
  FailbackStatus,
  SavedData,
} from '../server/status/switchover-status.ts';
import { initialClusterAdvice } from './switchover-report.ts';

export function planText(plan: FailbackCheck): string {
  const { old_source: old, promoted, common_revision, revision, blockers, warnings = [] } = plan;
  return textOf([
    `Old source: cluster ${old.cluster_id} (${old.client_urls.join(', ')}), at revision ${revision ?? 'unknown'}`,
    `Promoted:   cluster ${promoted.cluster_id} (${promoted.client_urls.join(', ')}), at revision ${plan.promoted_revision ?? 'unknown'}`,
    `Last common revision: ${common_revision ?? 'unknown'}`,
    '',
    'A failback will:',
    `  1. Fence the old source, with virtual members at ${old.virtual_peer_urls.join(', ')}.`,
    "  2. Save its snapshot, and its changes after the common revision, in etcd-syncer's data directory.",
    "  3. Overwrite it with the promoted cluster's data, and keep it as that cluster's standby.",
    '',
    'Stop the clients that still use the old source: their revisions, leases and locks become invalid.',
    'Unless etcd-syncer runs with --forward-writes=false, it will forward writes from the old source, whose CAs and peer ports then grant root at the promoted cluster.',
    ...warnings.map(text => `Warning: ${text}.`),
    '',
    ...(blockers.length === 0
      ? ['Ready.']
      : ['Not ready:', ...blockers.map(each => `  - ${each}`)]),
  ]);
}

export function endText(
  { from, to, saved, error, fenced }: FailbackStatus,
  plan?: FailbackCheck,
): string {
  if (saved === undefined)
    return textOf([
      error === undefined ? 'The failback was rolled back.' : `${error.code}: ${error.message}`,
      `Cluster ${from} has all its data and ${fenced ? 'keeps its virtual members' : 'accepts writes again'}, so keep clients away from it.`,
    ]);
  return textOf([
    `Failback complete. Cluster ${from} is now the standby of cluster ${to}.`,
    `Saved ${formatCountOf(saved.changes, 'change')} after revision ${saved.common_revision}: ${join(saved.folder, 'changes.jsonl')}`,
    `Saved its full snapshot at revision ${saved.revision}: ${join(saved.folder, 'snapshot.db')}`,
    ...warningsOf(saved).map(text => `Warning: ${text}`),
    `Restart every client that stayed at cluster ${from}: its cached revisions, leases and locks may be invalid.`,
    ...initialClusterAdvice(from, plan?.old_source.initial_cluster),
    'To move the primary back, run `etcd-syncer switchover`.',
  ]);
}

function warningsOf(saved: SavedData): readonly string[] {
  const { compacted_revision, revision, common_revision, leases, users, roles } = saved;
  return [
    compacted_revision !== undefined &&
      `the old source had compacted revision ${compacted_revision}, so the changes up to it lack deletions and overwritten values.`,
    revision < common_revision &&
      'the old source was below the common revision, so it had lost data. Any writes since then are only in the snapshot.',
    leases > 0 && `${formatCountOf(leases, 'lease')} existed only at the old source.`,
    users + roles > 0 &&
      `${formatCountOf(users, 'user')} and ${formatCountOf(roles, 'role')} differed between the clusters. The old source's versions are only in the snapshot.`,
    !saved.cancels_watches &&
      'watches that were open at the old source are not cancelled, and may miss events without an error.',
  ].filter(text => text !== false);
}

function textOf(lines: readonly string[]): string {
  return lines.map(line => `${printable(line)}\n`).join('');
}
