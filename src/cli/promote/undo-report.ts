import { join } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import { pause } from '../../base/util/pause.ts';
import { printable } from '../../base/util/printable.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { realPromotionError, type UndoPlan } from '../../contract/promotion/undo.ts';
import {
  CONFIRM_CLEANUP,
  describeHold,
  RELEASE_HOLD,
  type WriteHoldStatus,
} from '../../contract/status/cleanup-status.ts';
import { RECENT_WRITE_MS } from '../../contract/status/old-source-status.ts';
import type { SavedChanges } from '../../old-source/save.ts';
import type { SaveOutcome } from '../../old-source/save-rehearsal.ts';
import { hasReturned } from '../../server/status/situation.ts';
import type { Status } from '../../server/status/status.ts';
import type { ReadService } from '../failback/mirror-follow.ts';
import { advisePutBack, lastWriteLines } from '../failback/report.ts';
import { isCopying, StepPrinter } from '../service/follow.ts';
import { printResult } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';
import { ServiceTasks } from '../terminal/progress.ts';
import { runnable } from '../terminal/runnable.ts';
import { REPEAT_FOR_REAL, RESOLVE_BLOCKERS } from './report.ts';
import { clusterName, identifyCluster } from '../terminal/cluster-names.ts';
import type { WatcherFlags } from './frozen-watchers.ts';

/* `promote --undo`: the dialogue with the operator, which is the same in both modes. */

const POLL_MS = 200;
/** Long enough for a restart, a takeover or a new learner. */
const MAX_TROUBLE_MS = 30_000;
const NO_RESPONSE = 'etcd-syncer does not respond';
const DIVERGED = "the primary no longer has the standby's history";
const START_AGAIN = 'If etcd-syncer has stopped, start it again.';
const CHOOSE_NEXT =
  "Start etcd-syncer if it was not running. Once it has stopped replicating, `etcd-syncer status` prints the commands that keep either side's data.";
export const AWAITING_SERVICE = `Waiting for a response. ${START_AGAIN}`;

export interface UndoFlags extends WatcherFlags {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  /** The standby's. */
  readonly clusterId?: bigint;
  readonly json?: boolean;
  /** Set by `rehearse --end`. */
  readonly endsOnlyRehearsal?: boolean;
}

/** The warning says what is left to do, as for a member that serves no reads. */
export type Undone = SaveOutcome & { readonly warning?: string | undefined };

/** One mode's way to take back a promotion. */
export interface UndoMethod {
  /** undefined if the standby is not promoted, as when the command is repeated. */
  readonly plan: UndoPlan | undefined;
  /** True if `carryOut` only asks the service to discard the standby's own writes. */
  readonly needsService?: boolean;
  /** Saves the standby's own writes, and makes it a standby again. */
  carryOut(): Promise<Undone>;
  /** Waits until the standby has caught up. Returns the reason if that cannot be awaited. */
  follow(): Promise<string | undefined>;
  readHold?(): Promise<WriteHoldStatus | undefined>;
}

interface UndoResult {
  readonly outcome: 'ready' | 'not-ready' | 'undone' | 'not-promoted';
  readonly plan?: UndoPlan;
  readonly saved?: SavedChanges;
  /** Why a rehearsal's writes were discarded without a copy. */
  readonly unsaved?: string;
  /** Why the standby is not known to have caught up. */
  readonly pending?: string | undefined;
  readonly warning?: string | undefined;
  readonly write_hold?: WriteHoldStatus | undefined;
}

/**
 * Returns false if there are blockers.
 *
 * @param service the running etcd-syncer's status, if there is one
 */
export async function undoPromotion(
  method: UndoMethod,
  service: Status | undefined,
  flags: UndoFlags,
): Promise<boolean> {
  const result = {
    ...(await carryOut(method, service, flags)),
    write_hold: await method.readHold?.(),
  };
  const otherwise = result.outcome === 'not-ready' ? describeOverwrite(service) : [];
  printResult(flags, result, () => textOf([...endLines(result, method), ...otherwise]));
  return result.outcome !== 'not-ready';
}

/** An undo needs the old primary's history. Only a confirmation says that its data is to be kept without it. */
function describeOverwrite(service: Status | undefined): string[] {
  if (service === undefined || !hasReturned(service)) return [];
  const step =
    service.mode === 'replica'
      ? 'stop etcd-syncer, run `etcd-syncer reset`, and start it again. `etcd-syncer status` then says how to save and overwrite the promoted cluster'
      : 'run `etcd-syncer failback` instead, which saves and overwrites the promoted cluster';
  return [`If the primary has been restored or rebuilt, ${step}.`];
}

async function carryOut(
  method: UndoMethod,
  service: Status | undefined,
  flags: UndoFlags,
): Promise<UndoResult> {
  const { plan } = method;
  if (plan === undefined)
    return { outcome: 'not-promoted', pending: flags.dryRun ? undefined : await method.follow() };
  if (flags.endsOnlyRehearsal && !plan.rehearsal) throw realPromotionError();
  (flags.json ? process.stderr : process.stdout).write(runnable(textOf(planLines(plan, service))));
  if (plan.blockers.length > 0) return { outcome: 'not-ready', plan };
  if (flags.dryRun) return { outcome: 'ready', plan };
  const id = plan.standby_cluster_id;
  if ((flags.clusterId?.toString(16) ?? (needsClusterId(plan) ? undefined : id)) !== id) {
    const text = `clients may have moved to the promoted cluster. To discard their writes, confirm its ID with --cluster-id=${id}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  await confirm(`Discard what clients have written to cluster ${clusterName(id)}?`, flags);
  const { warning, ...saved } = await method.carryOut();
  const copy = 'unsaved' in saved ? saved : { saved };
  const pending = plan.diverged ? DIVERGED : await method.follow();
  return { outcome: 'undone', plan, ...copy, warning, pending };
}

function needsClusterId({ rehearsal, unproven }: UndoPlan): boolean {
  return !rehearsal || Boolean(unproven);
}

/** See `UndoMethod.follow`. */
export async function followCatchUp(
  readService: ReadService,
  signal: AbortSignal,
): Promise<string | undefined> {
  using steps = new StepPrinter(process.stderr);
  using tasks = new ServiceTasks();
  for (let progressMs = performance.now(); ; await pause(POLL_MS, signal)) {
    const status = await readService();
    tasks.update(status);
    const { phase, verdict } = status ?? {};
    if (phase === 'replicating') return undefined;
    steps.show(status ? 'waiting for the standby to catch up' : AWAITING_SERVICE);
    if (status && isCopying(status)) progressMs = performance.now();
    if (performance.now() - progressMs < MAX_TROUBLE_MS) continue;
    return verdict ? `etcd-syncer reports "${verdict.text}"` : NO_RESPONSE;
  }
}

function planLines(plan: UndoPlan, service: Status | undefined): string[] {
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
  ];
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

function endLines(result: UndoResult, { needsService }: UndoMethod): string[] {
  const { outcome, plan, saved, unsaved, warning, pending, write_hold } = result;
  if (outcome === 'not-ready') return ['not ready', RESOLVE_BLOCKERS];
  if (outcome === 'ready') {
    const confirmation =
      plan && needsClusterId(plan)
        ? ` The undo needs --cluster-id=${plan.standby_cluster_id} as a confirmation.`
        : '';
    return [outcome, `${REPEAT_FOR_REAL}${confirmation}`];
  }
  const undone = plan?.rehearsal ? 'The rehearsal has ended.' : 'The promotion is undone.';
  const lost = saved?.compacted_revision;
  return [
    saved &&
      `Saved ${formatCountOf(saved.changes, 'change')}: ${join(saved.folder, 'changes.jsonl')}`,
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
      needsService &&
      'The standby keeps its own writes until the etcd-syncer service has run and discarded them.',
    outcome === 'undone' && pending === undefined && 'The standby has caught up with the primary.',
    warning && `Warning: ${warning}`,
    write_hold?.suspends_forwarding
      ? `Warning: ${describeHold(write_hold)}. ${RELEASE_HOLD}`
      : plan?.rehearsal && `Once no client of the test is left, run ${CONFIRM_CLEANUP}.`,
    pending === NO_RESPONSE && START_AGAIN,
    pending === DIVERGED && CHOOSE_NEXT,
  ].filter(line => typeof line === 'string');
}

function textOf(lines: readonly string[]): string {
  return lines.map(line => `${printable(line)}\n`).join('');
}
