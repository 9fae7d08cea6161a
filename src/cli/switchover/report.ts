import type { Restart } from '../../promotion/restarts.ts';
import type { Status } from '../../server/status/status.ts';
import type {
  PlannedForwarding,
  SwitchoverAttempt,
  SwitchoverCheck,
} from '../../status/switchover-status.ts';
import { clusterName, identifyCluster } from '../terminal/cluster-names.ts';
import { detail, item, type Line, printableLines, type Text } from '../terminal/print.ts';
import { formatRestarts } from '../terminal/restart-lines.ts';
import { details, isVerbose } from '../terminal/verbose.ts';

const PAUSE =
  'Writes pause briefly. If the link between the primary and etcd-syncer fails meanwhile, they stop until it returns.';
const MOVE_CLIENTS =
  'Move its clients at once: their writes will fail, and their leases will expire.';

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

/**
 * Formats what a switchover would do, or why it cannot start.
 *
 * @param isDecided true if nothing is asked, so that the restarts can wait for the result
 */
export function planText(plan: SwitchoverCheck, isDecided = false): Text {
  const { source, standby, blockers, warnings, restarts } = plan;
  const describe = ({ cluster_id, client_urls }: typeof source): string =>
    identifyCluster(cluster_id, client_urls);
  const steps = [
    item(
      '  1. ',
      `Add ${source.virtual_peer_urls.length} virtual members to the primary, at ${source.virtual_peer_urls.join(', ')}.`,
    ),
    item(
      '     ',
      'From here on, the primary needs etcd-syncer: if the link between them fails, writes stop until it returns.',
    ),
    item(
      '  2. ',
      'Fence the primary, and drain its last writes to the standby. Writes pause at both clusters.',
    ),
    item('  3. ', 'Make the fence permanent. This is the point of no return.'),
    item('  4. ', 'Promote the standby, and replicate from it to the old primary. Writes resume.'),
  ];
  const intent = [
    ...(isVerbose() ? steps : isDecided ? [] : [PAUSE]),
    describeForwarding(plan),
    ...(plan.forwards_writes === false ? [MOVE_CLIENTS] : []),
  ];
  return printableLines([
    blockers.length === 0 ? 'Ready to switch over.' : 'Not ready to switch over.',
    item('  primary  ', describe(source)),
    item('  standby  ', describe(standby)),
    ...(blockers.length === 0 ? intent : blockers.map(text => detail(`blocker: ${text}`))),
    ...warnings.map(text => detail(`warning: ${text}`)),
    ...(isDecided && blockers.length === 0 ? [] : restartLines(restarts)),
  ]);
}

export function describeForwarding({ forwards_writes, extra_access }: PlannedForwarding): string {
  if (forwards_writes !== false)
    return 'Afterwards etcd-syncer forwards the writes that reach the old primary.';
  return extra_access === undefined
    ? 'Afterwards the old primary is read-only, because of --forward-writes=false.'
    : `Afterwards the old primary is read-only, because ${extra_access}. To forward its writes anyway, run etcd-syncer with --forward-writes.`;
}

/** After a promotion, the cluster is the primary, but lacks the standby that a switchover would have left. */
export function alreadyPrimaryText(id: string | undefined, { overview }: Status): Text {
  const advice = 'It was promoted, and has no standby until you run `etcd-syncer failback`.';
  return printableLines([
    `${id === undefined ? 'That cluster' : `Cluster ${clusterName(id)}`} is already the primary.`,
    ...(overview?.primary.cluster === 'destination' ? [advice] : []),
  ]);
}

export function endText(end: SwitchoverEnd): Text {
  const { outcome, seconds, error, plan } = end;
  const [from, to] = [clusterName(end.from), clusterName(end.to)];
  if (outcome === 'completed') {
    const time = seconds === undefined ? '' : ` after ${seconds.toFixed(1)} s`;
    return printableLines([
      `Switchover complete${time}: cluster ${to} is the primary, and cluster ${from} is its standby.`,
      ...restartLines(plan?.restarts),
      ...initialClusterAdvice(plan?.source.initial_cluster),
      ...details(
        KEEP_KIT,
        `Leave the configuration file unchanged. To switch back, run \`etcd-syncer switchover --to=${end.from}\`.`,
      ),
      `Switch clients to the new primary${plan ? `: ${[...new Set(plan.standby.client_urls)].join()}` : '.'}`,
    ]);
  }
  return printableLines([
    `Switchover rolled back: cluster ${from} is still the primary, and no write was lost.`,
    ...(error === undefined ? [] : [detail(`${error.code}: ${error.message}`)]),
  ]);
}

/** With its original list, a member that loses its disk would start a second primary. */
export function initialClusterAdvice(list: string | undefined): readonly string[] {
  const advice = "Update the standby's --initial-cluster, in case a member loses its disk.";
  return isVerbose() && list !== undefined
    ? [`${advice} No restart is needed:`, `  --initial-cluster=${list}`]
    : [`${advice} See \`etcd-syncer status --verbose\`.`];
}

function restartLines(restarts: readonly Restart[] = []): readonly Line[] {
  return formatRestarts('restart, once they have moved', restarts);
}
