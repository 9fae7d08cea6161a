import { join } from 'node:path';
import { printable } from '../../base/util/printable.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { UndoPlan } from '../../promotion/undo.ts';
import {
  CONFIRM_CLEANUP,
  describeHold,
  RELEASE_HOLD,
  type WriteHoldStatus,
} from '../../status/cleanup-status.ts';
import { RECENT_WRITE_MS } from '../../status/old-source-status.ts';
import type { UndoStatus } from '../../status/rehearsal-status.ts';
import { hasReturned } from '../../server/status/situation.ts';
import type { Status } from '../../server/status/status.ts';
import { advisePutBack, lastWriteLines } from '../failback/report.ts';
import { identifyCluster } from '../terminal/cluster-names.ts';
import { REPEAT_FOR_REAL, RESOLVE_BLOCKERS } from './report.ts';

/* What `promote --undo` and `rehearse --end` print. */

export const NO_RESPONSE = 'etcd-syncer does not respond';
export const DIVERGED = "the primary no longer has the standby's history";
const START_AGAIN = 'If etcd-syncer has stopped, start it again.';
const CHOOSE_NEXT =
  "Start etcd-syncer if it was not running. Once it has stopped replicating, `etcd-syncer status` prints the commands that keep either side's data.";
export const AWAITING_SERVICE = `Waiting for a response. ${START_AGAIN}`;

/** The output of --json. */
export interface UndoResult extends Pick<UndoStatus, 'saved' | 'unsaved' | 'warning'> {
  readonly outcome: 'ready' | 'not-ready' | 'undone' | 'not-promoted';
  readonly plan?: UndoPlan;
  /** Why the standby is not known to have caught up. */
  readonly pending?: string | undefined;
  readonly write_hold?: WriteHoldStatus | undefined;
}

export function needsClusterId({ rehearsal, unproven }: UndoPlan): boolean {
  return !rehearsal || Boolean(unproven);
}

/** An undo needs the old primary's history. Only a confirmation says that its data is to be kept without it. */
function describeOverwrite(service: Status): string[] {
  if (!hasReturned(service)) return [];
  const step = modeFacts(service).leadsStandby
    ? 'stop etcd-syncer, run `etcd-syncer reset`, and start it again. `etcd-syncer status` then says how to save and overwrite the promoted cluster'
    : 'run `etcd-syncer failback` instead, which saves and overwrites the promoted cluster';
  return [`If the primary has been restored or rebuilt, ${step}.`];
}

export function planText(plan: UndoPlan, service: Status | undefined): string[] {
  const { rehearsal, promoted_at, source_cluster_id, standby_cluster_id, blockers } = plan;
  const since = promoted_at === undefined ? '' : ` at ${promoted_at}`;
  return [
    `Primary: ${identifyCluster(source_cluster_id)}`,
    `Standby: ${identifyCluster(standby_cluster_id)}, promoted${since}${rehearsal ? ' for a rehearsal' : ''}`,
    ...(rehearsal ? [] : useLines(plan, service)),
    ...(blockers.length > 0
      ? blockers.map(text => `Blocker: ${text}`)
      : ["The standby's own writes will be saved and discarded, and replication will catch up."]),
    ...plan.warnings.map(text => `Warning: ${text}`),
  ].map(printable);
}

/** Shows whether clients have moved to the promoted cluster. */
function useLines({ later_revisions: later }: UndoPlan, service: Status | undefined): string[] {
  const foundAt = service?.old_source?.promoted_undated_write_before;
  const writtenAt = foundAt ?? service?.old_source?.promoted_last_client_write_at;
  const isZooKeeper = service?.source.kind === 'zookeeper';
  const alternative = isZooKeeper
    ? 'The undo saves and discards their writes'
    : 'To keep their writes, run `etcd-syncer failback` instead';
  const isInUse = writtenAt !== undefined && Date.now() - Date.parse(writtenAt) < RECENT_WRITE_MS;
  return [
    ...lastWriteLines(service?.old_source, { isZooKeeper, hasChanged: (later ?? 0) > 0 }),
    later !== undefined &&
      later > 0 &&
      `The promoted cluster has up to ${formatCountOf(later, 'revision')} of its own.`,
    isInUse &&
      `Warning: clients ${foundAt ? 'may have' : 'have'} written to the promoted cluster in the last five minutes. ${alternative}.`,
  ].filter(line => line !== false);
}

export function resultText(result: UndoResult, service: Status): string[] {
  const { outcome, plan, saved, unsaved, warning, pending, write_hold } = result;
  if (outcome === 'not-ready')
    return ['not ready', RESOLVE_BLOCKERS, ...describeOverwrite(service)];
  if (outcome === 'ready') {
    const confirmation =
      plan && needsClusterId(plan)
        ? ` The undo needs --cluster-id=${plan.standby_cluster_id} as a confirmation.`
        : '';
    return [outcome, `${REPEAT_FOR_REAL}${confirmation}`];
  }
  const undone = plan?.rehearsal ? 'The rehearsal has ended.' : 'The promotion is undone.';
  const lost = saved?.compacted_revision;
  const subject = outcome === 'undone' ? 'Saved' : 'The last undo has saved';
  return [
    saved &&
      `${subject} ${formatCountOf(saved.changes, 'change')}: ${join(saved.folder, 'changes.jsonl')}`,
    saved !== undefined &&
      saved.changes > 0 &&
      plan?.rehearsal === false &&
      advisePutBack(saved.folder),
    unsaved && `Warning: the rehearsal's writes were not saved: ${unsaved}`,
    lost &&
      `Warning: the standby had compacted revision ${lost}, so the changes up to it lack deletions and overwritten values.`,
    outcome === 'undone' ? undone : 'The standby is not promoted.',
    pending && `It is not known to have caught up, because ${pending}.`,
    outcome === 'undone' &&
      pending !== undefined &&
      // A leader replaces the standby's data as a step of the undo.
      !modeFacts(service).leadsStandby &&
      'The standby keeps its own writes until the etcd-syncer service has run and discarded them.',
    outcome === 'undone' && pending === undefined && 'The standby has caught up with the primary.',
    warning && `Warning: ${warning}`,
    write_hold?.suspends_forwarding
      ? `Warning: ${describeHold(write_hold)}. ${RELEASE_HOLD}`
      : plan?.rehearsal && `Once no client of the test is left, run ${CONFIRM_CLEANUP}.`,
    pending === NO_RESPONSE && START_AGAIN,
    pending === DIVERGED && CHOOSE_NEXT,
  ]
    .filter(line => typeof line === 'string')
    .map(printable);
}
