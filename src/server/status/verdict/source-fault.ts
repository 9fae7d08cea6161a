import { actionOf, isErrorCode, isHistoryLost } from '../../../base/errors/error-codes.ts';
import { formatSeconds } from '../../../base/util/units.ts';
import { describeLead } from '../../../promotion/source-revision.ts';
import type { Assessment } from '../../../status/assessment.ts';
import { configurationIn, isSilent, replicatedRevision } from '../figures.ts';
import type { Status } from '../status.ts';

/* Explains why no entries arrive from the source. Pure. */

export type Fault = Omit<Assessment, 'state' | 'detail'>;

/**
 * The advice includes --endpoints because etcdctl would otherwise query the local cluster, which is
 * usually the standby.
 */
const CHECK_ETCD = 'Check the primary: `etcdctl --endpoints=SOURCE endpoint status --cluster`.';
const CHECK_ZOOKEEPER =
  "Send `srvr` to each ZooKeeper server's client port to see whether it is running and which one is the leader.";
const CHECK_PEER_PORTS =
  'Either the primary was restored from a backup, which etcd-syncer then reports within a minute, or its peer ports are blocked. Check the firewall between them and etcd-syncer with `etcd-syncer preflight`.';
const KEEP_PRIMARY = 'Keep the clients at the primary: a failover would lose their latest writes.';
const CHECK_RESTORE =
  'Find out whether it was restored from a backup. If so, the standby has newer data: stop the clients, and follow `etcd-syncer explain SOURCE_HISTORY_DIVERGED`.';
/** During a rehearsal, the learner finds a lost history again within this time. */
const HISTORY_RECHECK_MS = 60_000;
export const FAILOVER_HINT =
  'To see the plan of a failover without starting it, run `etcd-syncer promote --accept-loss --dry-run`.';

export function sourceFault(status: Status): Fault | undefined {
  if (status.source_serving !== undefined)
    return servingFault(status.source_serving.revision, replicatedRevision(status));
  const configuration = configurationIn(status);
  const action = configuration === 'zookeeper' ? CHECK_ZOOKEEPER : CHECK_ETCD;
  const advice = { side: 'source', action, hint: FAILOVER_HINT } as const;
  const last = status.last_errors.at(-1);
  // A watch that refuses the only member it reaches never gets as far as the self-check.
  const isRefused = last?.code === 'STANDBY_SOURCE_DIVIDED' && !last.resolved;
  const divided = status.self_check?.divided ?? (isRefused ? last.message : undefined);
  if (!status.source.connected && divided !== undefined) {
    const code = 'STANDBY_SOURCE_DIVIDED';
    const text = `New entries are not arriving: ${divided}`;
    return { kind: 'no stream', text, ...advice, code, action: actionOf(code, configuration) };
  }
  if (!status.source.connected) {
    const text = 'No primary member is responding: new entries are not arriving';
    return { kind: 'no stream', text, ...advice };
  }
  if (!isSilent(status)) return undefined;
  const seconds = status.source.silent_seconds;
  const subject = configuration === 'watch' ? 'The primary' : "The primary's leader";
  const text = `${subject} has been silent for ${formatSeconds(seconds)}: new entries are not arriving`;
  return { kind: 'silent', seconds, text, ...advice };
}

/** The usual commands for a restored primary are refused until the rehearsal has ended. */
export function sourceFaultInRehearsal(status: Status, nowMs: number): Fault | undefined {
  const fault = sourceFault(status);
  const { code } =
    status.last_errors.findLast(
      each => isHistoryLost(each.code) && nowMs - Date.parse(each.at) < HISTORY_RECHECK_MS,
    ) ?? {};
  if (fault === undefined || !isErrorCode(code)) return fault;
  return {
    kind: 'history lost',
    side: 'source',
    code,
    text: 'The primary was restored or replaced, and may lack writes that etcd-syncer has received',
    next_step: {
      action: 'run',
      args: ['rehearse', '--end'],
      first: "Stop the test's clients.",
    },
    hint: 'The standby then has those writes, and `etcd-syncer status` shows how to keep either side. To fail over at once instead, fence the primary, and run `etcd-syncer promote --accept-loss`.',
  };
}

/** Only the learner can prove a restore, which takes up to half a minute and needs the peer ports. */
function servingFault(revision: number, replicated: number): Fault {
  if (revision < replicated) {
    return {
      kind: 'lower revision',
      side: 'source',
      text: `The primary is at revision ${revision}, below the ${replicated} that has been replicated, and no entries arrive`,
      action: CHECK_RESTORE,
    };
  }
  return {
    kind: 'peer ports',
    side: 'source',
    text: `The primary still serves clients and is ${describeLead(revision, replicated)}, but no entries arrive from its peer ports`,
    action: CHECK_PEER_PORTS,
    hint: KEEP_PRIMARY,
  };
}
