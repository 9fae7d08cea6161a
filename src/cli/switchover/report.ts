import { printable } from '../../base/util/printable.ts';
import { describeRestart, type Restart } from '../../contract/restarts.ts';
import { describeProof } from '../../contract/status/hash-proof.ts';
import type {
  SwitchoverAttempt,
  SwitchoverCheck,
} from '../../contract/status/switchover-status.ts';

const FORWARDING = [
  "Afterwards the old primary's clients depend on etcd-syncer, which forwards their writes.",
  'Its CAs and peer ports then grant root at the new primary. To prevent that, run with --forward-writes=false.',
];
const READ_ONLY = [
  'Afterwards the old primary is read-only, because of --forward-writes=false.',
  'Move its clients at once: their writes will fail, and their leases will expire.',
];

/** After the roles are swapped, the service is usually at the primary's site. */
export const KEEP_KIT =
  "Keep a copy of the emergency kit at the new standby's site, in case etcd-syncer is lost with the primary.";

/** How a switchover ended. `seconds` is missing if etcd-syncer restarted after the last step. */
export interface SwitchoverEnd
  extends Pick<SwitchoverAttempt, 'from' | 'to' | 'seconds' | 'error'> {
  readonly outcome: 'completed' | 'rolled-back';
  /** Absent if another command began the switchover. */
  readonly plan?: SwitchoverCheck;
}

/** Formats what a switchover would do, or why it cannot start. */
export function planText({
  source,
  standby,
  blockers,
  warnings = [],
  restarts,
  proof,
  forwards_writes = true,
}: SwitchoverCheck): string {
  const describe = ({ cluster_id, members, client_urls }: typeof source): string =>
    `cluster ${cluster_id}: ${members.join(', ')} (${[...new Set(client_urls)].join(', ')})`;
  const steps = [
    `  1. Add ${source.virtual_peer_urls.length} virtual members to the primary, at ${source.virtual_peer_urls.join(', ')}.`,
    '     From here on, the primary needs etcd-syncer: if the link between them fails, writes stop until it returns.',
    '  2. Fence the primary, and drain its last writes to the standby. Writes pause at both clusters.',
    '  3. Make the fence permanent. This is the point of no return.',
    '  4. Promote the standby, and replicate from it to the old primary. Writes resume.',
    ...(forwards_writes ? FORWARDING : READ_ONLY),
  ];
  return toText([
    blockers.length === 0 ? 'Ready to switch over.' : 'Not ready to switch over.',
    `  primary  ${describe(source)}`,
    `  standby  ${describe(standby)}`,
    ...(blockers.length === 0 && proof?.kind === 'compaction-hash' ? [describeProof(proof)] : []),
    ...(blockers.length === 0 ? steps : blockers.map(text => `  blocker: ${text}`)),
    ...warnings.map(text => `  warning: ${text}`),
    ...restartLines(restarts),
  ]);
}

export function endText({ outcome, from, to, seconds, error, plan }: SwitchoverEnd): string {
  if (outcome === 'completed') {
    const time = seconds === undefined ? '' : ` after ${seconds.toFixed(1)} s`;
    return toText([
      `Switchover complete${time}: cluster ${to} is the primary, and cluster ${from} is its standby.`,
      ...restartLines(plan?.restarts),
      ...initialClusterAdvice(from, plan?.source.initial_cluster),
      KEEP_KIT,
      'Leave the configuration file unchanged. To switch back, run `etcd-syncer switchover` again.',
      '',
      `Switch clients to the new primary${plan ? `: ${[...new Set(plan.standby.client_urls)].join()}` : '.'}`,
    ]);
  }
  return toText([
    `Switchover rolled back: cluster ${from} is still the primary, and no write was lost.`,
    ...(error === undefined ? [] : [`  ${error.code}: ${error.message}`]),
  ]);
}

/** With its original list, a member that loses its disk would start a second primary. */
export function initialClusterAdvice(cluster: string, list: string | undefined): readonly string[] {
  return [
    `Set this etcd option on the members of cluster ${cluster}, in case one loses its disk. No restart is needed:`,
    `  --initial-cluster=${list ?? '<replica.initial_cluster in `etcd-syncer status --json`>'}`,
  ];
}

function restartLines(restarts: readonly Restart[] = []): readonly string[] {
  return restarts.map(each => `  restart, once they have moved: ${describeRestart(each)}`);
}

function toText(lines: readonly string[]): string {
  return `${lines.map(printable).join('\n')}\n`;
}
