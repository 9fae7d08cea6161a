import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { admitIn, WHILE_PROMOTING } from '../../base/errors/state-table.ts';
import { pause } from '../../base/util/pause.ts';
import { realPromotionError, type UndoPlan } from '../../promotion/undo.ts';
import { UNDO_PATHS } from '../../server/operations/api.ts';
import type { Status } from '../../server/status/status.ts';
import { describeUndoStep, type UndoStatus } from '../../status/rehearsal-status.ts';
import type { Flags } from '../options/command-options.ts';
import { followAttempt, isCopying, StepPrinter } from '../service/follow.ts';
import { postAndWait } from '../service/long-request.ts';
import {
  type OperationServer,
  openOperationServer,
  withFallback,
} from '../service/operation-server.ts';
import { adviseStart, readService } from '../service/running-service.ts';
import { printChange, type Reported } from '../terminal/change.ts';
import { clusterName } from '../terminal/cluster-names.ts';
import { interruptSignal } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';
import { print } from '../terminal/print.ts';
import { ServiceTasks } from '../terminal/progress.ts';
import { blockUndo, type WatcherFlags } from './frozen-watchers.ts';
import {
  AWAITING_SERVICE,
  DIVERGED,
  NO_RESPONSE,
  needsClusterId,
  planText,
  resultText,
  type UndoResult,
} from './undo-report.ts';

const EXIT_NOT_READY = 3;
const POLL_MS = 200;
/** Long enough for a restart, a takeover or a new learner. */
const MAX_TROUBLE_MS = 30_000;
const POLLING = {
  intervalMs: 100,
  maxOutageMs: MAX_TROUBLE_MS,
  outageText: (reason: string) =>
    `etcd-syncer stopped responding (${reason}): start it again and repeat the command or, under --ha, repeat it at another instance`,
  isSuccessor: ({ phase, undo }: Status) => phase === 'replicating' || undo?.interrupted === true,
};

export interface UndoFlags extends Flags, WatcherFlags {
  /** The standby's. */
  readonly clusterId?: bigint;
  /** Set by `rehearse --end`. */
  readonly endsOnlyRehearsal?: boolean;
}

interface Command {
  readonly flags: UndoFlags;
  readonly server: OperationServer;
  /** The active instance's status when the command began, if a service is running. */
  readonly service: Status | undefined;
  readonly signal: AbortSignal;
}

/** `promote --undo` and `rehearse --end`. A service continues the undo if this command is killed. */
export async function runUndo(flags: UndoFlags): Promise<Reported> {
  const signal = interruptSignal(
    'the command was interrupted: repeat it to follow or finish the undo',
  );
  await using server = await openOperationServer(flags, 'undo', signal).catch(adviseStart);
  const service = (await readService(flags)) ?? (server.isInProcess ? undefined : server.status);
  const undone = await withFallback(server, used => undo({ flags, server: used, service, signal }));
  const write_hold = service && (await readService(flags))?.replica?.write_hold;
  const result = { ...undone, write_hold, changed: undone.outcome === 'undone' };
  if (result.outcome === 'not-ready') process.exitCode = EXIT_NOT_READY;
  return printChange(flags, result, () => resultText(result, service ?? server.status));
}

async function undo(command: Command): Promise<UndoResult> {
  const { flags, server, service } = command;
  // The server that takes the undo may be another process than the one that is promoting.
  if (service?.phase === 'promoting' && server.status.phase !== 'promoting')
    admitIn(WHILE_PROMOTING, 'promote --undo');
  const plan = await readPlan(command);
  if (plan === undefined) {
    const pending = flags.dryRun
      ? undefined
      : await followCatchUp(command, status => requireUnpromoted(status, () => readPlan(command)));
    // The service may have finished an undo whose command was interrupted before it named the save.
    const { saved, unsaved } = server.status.undo ?? {};
    return { outcome: 'not-promoted', saved, unsaved, pending };
  }
  if (flags.endsOnlyRehearsal && !plan.rehearsal) throw realPromotionError();
  print(flags.json ? process.stderr : process.stdout, planText(plan, service));
  if (plan.blockers.length > 0) return { outcome: 'not-ready', plan };
  if (flags.dryRun) return { outcome: 'ready', plan };
  const id = plan.standby_cluster_id;
  if ((flags.clusterId?.toString(16) ?? (needsClusterId(plan) ? undefined : id)) !== id) {
    const text = `clients may have moved to the promoted cluster. To discard their writes, confirm its ID with --cluster-id=${id}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  await confirm(`Discard what clients have written to cluster ${clusterName(id)}?`, flags);
  const begun = await beginUndo(server.client, plan);
  const { saved, unsaved, warning } = await followUndo(command, begun);
  if (saved === undefined && unsaved === undefined)
    throw new SyncerError('INTERRUPTED', 'a failover has ended the rehearsal');
  const pending = plan.diverged ? DIVERGED : await followCatchUp(command);
  return { outcome: 'undone', plan, saved, unsaved, warning, pending };
}

/** A failover may have ended the rehearsal while the operator was being asked, so the request names it. */
export async function beginUndo(
  client: OperationServer['client'],
  plan: Pick<UndoPlan, 'standby_cluster_id' | 'unproven' | 'rehearsal'>,
): Promise<UndoStatus> {
  const body = { overwrite: plan.standby_cluster_id, confirmed: plan.unproven };
  try {
    const rehearsal = plan.rehearsal || undefined;
    return (await postAndWait(client, UNDO_PATHS.begin, { ...body, rehearsal })) as UndoStatus;
  } catch (error) {
    // An instance of 0.6.0 rejects that field before it does anything, and takes it in the query.
    if (!/Unrecognized key.*rehearsal/.test(errorText(error))) throw error;
    return (await postAndWait(client, `${UNDO_PATHS.begin}?rehearsal`, body)) as UndoStatus;
  }
}

/** Returns undefined if the standby is not promoted, as when the command is repeated. */
async function readPlan({ flags, server }: Command): Promise<UndoPlan | undefined> {
  const { plan } = (await postAndWait(server.client, UNDO_PATHS.check)) as { plan?: UndoPlan };
  return plan && blockUndo(plan, flags);
}

async function followUndo(
  { server, signal }: Command,
  { started_at }: UndoStatus,
): Promise<UndoStatus> {
  const undo = await followAttempt(server.client, {
    ...POLLING,
    signal,
    describe: describeUndoStep,
    attemptOf: (status, show) => {
      const own = status?.undo?.started_at === started_at ? status.undo : undefined;
      // Without an error, `interrupted` means that the instance which ran it is lost.
      if (own !== undefined && (!own.interrupted || own.error)) return own;
      if (status === undefined) show(AWAITING_SERVICE);
      if (status === undefined || status.phase === 'starting') return undefined;
      const text =
        'etcd-syncer has restarted, or another instance has taken over: repeat the command';
      throw new SyncerError('INTERRUPTED', text);
    },
  });
  if (undo.step === 'completed') return undo;
  const { code = 'INTERRUPTED', message = 'the undo was rolled back' } = undo.error ?? {};
  throw new SyncerError(code, message);
}

/** Waits until the standby has caught up. Returns the reason if that cannot be awaited. */
async function followCatchUp(
  command: Command,
  onPoll?: (status: Status | undefined) => Promise<void>,
): Promise<string | undefined> {
  if (command.service === undefined) return 'etcd-syncer is not running';
  using steps = new StepPrinter(process.stderr);
  using tasks = new ServiceTasks();
  for (let progressMs = performance.now(); ; await pause(POLL_MS, command.signal)) {
    const status = await readService(command.flags);
    tasks.update(status);
    const { phase, verdict } = status ?? {};
    if (phase === 'replicating') return undefined;
    await onPoll?.(status);
    steps.show(status ? 'waiting for the standby to catch up' : AWAITING_SERVICE);
    if (status && isCopying(status)) progressMs = performance.now();
    if (performance.now() - progressMs < MAX_TROUBLE_MS) continue;
    return verdict ? `etcd-syncer reports "${verdict.text}"` : NO_RESPONSE;
  }
}

/**
 * An instance that has just started may not know of a promotion yet, for example if it was killed
 * before it had recorded a rehearsal. Its answer that there is nothing to undo is then wrong. But its
 * phase may also lag behind an undo, so only a new plan proves that.
 */
export async function requireUnpromoted(
  status: Status | undefined,
  planAgain: () => Promise<unknown>,
): Promise<void> {
  if (status?.phase !== 'rehearsing' && status?.phase !== 'promoted') return;
  if ((await planAgain()) === undefined) return;
  const text =
    'nothing was undone, because etcd-syncer has only now found the standby promoted: repeat the command';
  throw new SyncerError('INTERRUPTED', text);
}
