import { SyncerError } from '../../base/errors/errors.ts';
import type { UndoPlan } from '../../contract/promotion/undo.ts';
import { describeUndoStep, type UndoStatus } from '../../contract/status/rehearsal-status.ts';
import { UNDO_PATHS } from '../../server/operations/api.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import type { Status } from '../../server/status/status.ts';
import { configOf } from '../options/command-options.ts';
import { follow, StepPrinter } from '../service/follow.ts';
import { postAndWait } from '../service/long-request.ts';
import { adviseStart, readService } from '../service/running-service.ts';
import { givenOptions, openTarget, verifyTarget } from '../service/target.ts';
import { interruptSignal, stderrLogger } from '../terminal/command-io.ts';
import { blockUndo } from './frozen-watchers.ts';
import {
  AWAITING_SERVICE,
  followCatchUp,
  type UndoFlags,
  type Undone,
  undoPromotion,
} from './undo-report.ts';

const POLLING = {
  intervalMs: 100,
  maxOutageMs: 30_000,
  outageText: (reason: string) =>
    `etcd-syncer stopped responding (${reason}): start it again and repeat the command or, under --ha, repeat it at another instance`,
  isSuccessor: ({ phase, undo }: Status) => phase === 'replicating' || undo?.interrupted === true,
};

/** Has the running etcd-syncer carry out `promote --undo`. It continues if this command is killed. */
export async function undoReplica(flags: Record<string, unknown> & UndoFlags): Promise<boolean> {
  const config = configOf(flags);
  const [logger, given] = [stderrLogger(config), givenOptions(flags)];
  const signal = interruptSignal('the command was interrupted: repeat it to follow the undo');
  using running = await openTarget(config, given, logger);
  const service = await verifyTarget(running, config, given, logger).catch(adviseStart);
  const post = (path: string, body: object): Promise<unknown> => postAndWait(running, path, body);
  const { plan } = (await post(UNDO_PATHS.check, {})) as { plan?: UndoPlan };
  const read = () => readService(flags);
  const method = {
    plan: plan && blockUndo(plan, flags),
    carryOut: async () => {
      // A failover may have ended the rehearsal while the operator was being asked.
      const begun = await post(UNDO_PATHS.begin, {
        overwrite: plan?.standby_cluster_id,
        confirmed: plan?.unproven && flags.clusterId !== undefined,
        rehearsal: plan?.rehearsal || undefined,
      });
      return await followUndo(running, begun as UndoStatus, signal);
    },
    readHold: async () => (await read())?.replica?.write_hold,
    follow: () =>
      followCatchUp(plan === undefined ? () => read().then(requireUnpromoted) : read, signal),
  };
  return await undoPromotion(method, service, flags);
}

/**
 * An instance that has just started may not know of a promotion yet, for example if it was killed
 * before it had recorded a rehearsal. Its answer that there is nothing to undo is then wrong.
 */
export function requireUnpromoted(status: Status | undefined): Status | undefined {
  if (status?.phase !== 'rehearsing' && status?.phase !== 'promoted') return status;
  const text =
    'nothing was undone, because etcd-syncer has only now found the standby promoted: repeat the command';
  throw new SyncerError('INTERRUPTED', text);
}

async function followUndo(
  running: RunningSyncer,
  { started_at }: UndoStatus,
  signal: AbortSignal,
): Promise<Undone> {
  using steps = new StepPrinter(process.stderr);
  return await follow(running, { ...POLLING, signal }, status => {
    if (status === undefined) steps.show(AWAITING_SERVICE);
    if (status === undefined || status.phase === 'starting') return undefined;
    const { undo } = status;
    if (undo?.started_at !== started_at || undo.interrupted) {
      const text =
        'etcd-syncer has restarted, or another instance has taken over: repeat the command';
      throw new SyncerError('INTERRUPTED', text);
    }
    const { saved, unsaved, warning } = undo;
    if (undo.step === 'completed' && saved) return { ...saved, warning };
    if (undo.step === 'completed' && unsaved) return { unsaved, warning };
    if (undo.step === 'completed')
      throw new SyncerError('INTERRUPTED', 'a failover has ended the rehearsal');
    if (undo.step === 'rolled-back')
      throw new SyncerError('ADOPTION_FAILED', undo.error?.message ?? 'the undo was rolled back');
    steps.show(describeUndoStep({ step: undo.step }));
    return undefined;
  });
}
