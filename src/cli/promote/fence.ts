import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { access, constants } from 'node:fs/promises';
import { delimiter, resolve } from 'node:path';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, systemCode } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { withTimeout } from '../../base/util/pause.ts';
import { environmentName } from '../../config/options.ts';
import { fenceFlag, isFence, ONLY_STANDBY_FENCE } from '../../promotion/options.ts';
import { isPromotionComplete, outcomeOf } from '../../promotion/outcome.ts';
import { type PromotionRequest, type PromotionStatus, withFlags } from '../../promotion/types.ts';

/*
 * --fence-command: the operator's program that keeps clients away from the source. Fencing takes a
 * cluster out of service, so a dry run first has to show that the promotion can follow.
 */

/** A longer timeout would overflow the timer, which then fires immediately. */
const MAX_TIMEOUT_MS = 2 ** 31 - 1;
/** Blockers that end when the source's clients stop writing. */
const ENDED_BY_FENCING: readonly ErrorCode[] = ['PROMOTE_SOURCE_WRITTEN', 'PROMOTE_BEHIND'];

export interface FenceCommand {
  /**
   * Returns the program for the source of this dry run, or undefined if only the standby has one.
   * Throws PROMOTE_FENCE_FAILED if it is not safe to run.
   */
  readonly programFor: (plan: PromotionStatus) => string | undefined;
  readonly timeoutSeconds: number;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** Receives the flag that a report lists among the options. */
  readonly onFenced?: (flag: string) => void;
}

/** One way to promote: through the running etcd-syncer, from its data, or from the standby alone. */
export interface PromotionMethod {
  /** True if a promotion may complete a partial copy from local data, which a dry run cannot. */
  readonly mayCompleteCopy: boolean;
  /** True if even a planned promotion may leave the primary record closed. */
  readonly mayCloseRecord?: boolean;
  /** Runs a dry run without output. If a promotion is already recorded, returns its status. */
  assess(request: PromotionRequest): Promise<PromotionStatus>;
  /** Prints the steps, and returns the status to report. */
  promote(request: PromotionRequest): Promise<PromotionStatus>;
}

/** Fences the source, if requested, and promotes. Throws PROMOTE_FENCE_FAILED. */
export async function fenceAndPromote(
  method: PromotionMethod,
  request: PromotionRequest,
  fence: FenceCommand | undefined,
): Promise<PromotionStatus> {
  if (fence === undefined) return await method.promote(request);
  if (request.dryRun) return await checkFence(await method.promote(request), fence);
  const plan = await method.assess({ ...request, dryRun: true, check: false });
  // After a failback, the former source may be serving the clients again.
  if (isPromotionComplete(plan))
    return notFenced(await method.promote(request), 'the promotion was already complete');
  if (isRefused(plan, method))
    return notFenced({ ...plan, dry_run: false, step: 'refused' }, 'the promotion is refused');
  const program = fence.programFor(plan);
  if (program === undefined) fence.logger.warn(ONLY_STANDBY_FENCE);
  if (!isFence(program)) return withoutFence(await method.promote(request), program);
  await runFenceCommand(program, fence, plan);
  fence.onFenced?.(fenceFlag(program));
  const status = withFlags(await method.promote(request), [fenceFlag(program)]);
  if (outcomeOf(status).kind === 'promotion') return status;
  return withWarning(status, 'the primary stays fenced: repeat this command, or undo the fencing');
}

async function checkFence(plan: PromotionStatus, fence: FenceCommand): Promise<PromotionStatus> {
  const program = fence.programFor(plan);
  if (!isFence(program)) return withoutFence(plan, program);
  await requireExecutable(program);
  return notFenced(withFlags(plan, [fenceFlag(program)]), 'this is a dry run');
}

function withoutFence(status: PromotionStatus, program: string | undefined): PromotionStatus {
  return notFenced(status, program === undefined ? ONLY_STANDBY_FENCE : 'it is turned off');
}

/** Looks for the program as `spawn` would. */
async function requireExecutable(program: string): Promise<void> {
  const dirs = program.includes('/') ? [''] : (process.env.PATH ?? '').split(delimiter);
  await Promise.any(dirs.map(dir => access(resolve(dir, program), constants.X_OK))).catch(() => {
    throw new SyncerError('PROMOTE_FENCE_FAILED', `--fence-command: cannot execute ${program}`);
  });
}

function isRefused(plan: PromotionStatus, { mayCompleteCopy }: PromotionMethod): boolean {
  const passing = new Set<string | undefined>(ENDED_BY_FENCING);
  if (mayCompleteCopy && !plan.source_answers) passing.add('PROMOTE_INCONSISTENT');
  const errors =
    plan.error === undefined || outcomeOf(plan).kind === 'promotion' ? [] : [plan.error];
  return [...plan.hindrances, ...errors].some(({ code }) => !passing.has(code));
}

function notFenced(status: PromotionStatus, reason: string): PromotionStatus {
  return withWarning(status, `--fence-command was not run, because ${reason}`);
}

function withWarning(status: PromotionStatus, text: string): PromotionStatus {
  return { ...status, warnings: [...status.warnings, { text }] };
}

async function runFenceCommand(
  program: string,
  fence: FenceCommand,
  plan: PromotionStatus,
): Promise<void> {
  const { timeoutSeconds, logger, signal } = fence;
  const failed = (reason: string): SyncerError =>
    new SyncerError('PROMOTE_FENCE_FAILED', `--fence-command ${reason}: do not switch clients`);
  signal.throwIfAborted();
  logger.info({ program }, 'fencing the primary');
  // Standard output is reserved for the result. The program gets its own process group, so that
  // its children can be killed with it, and cannot fence the source after the operator gave up.
  const child = spawn(program, {
    env: environmentFor(plan),
    stdio: ['ignore', 2, 2],
    detached: true,
  });
  const deadline = withTimeout(signal, Math.min(MAX_TIMEOUT_MS, timeoutSeconds * 1_000));
  const [code, killedBy] = await once(child, 'exit', { signal: deadline }).catch(
    (error: unknown) => {
      if (child.pid === undefined) throw failed(`could not be started (${errorText(error)})`);
      killGroup(child.pid);
      throw failed(
        signal.aborted ? 'was interrupted' : `did not finish within ${timeoutSeconds} s`,
      );
    },
  );
  if (code !== 0)
    throw failed(code === null ? `was killed by ${killedBy}` : `exited with code ${code}`);
  logger.info('the primary is fenced');
}

/** Omits etcd-syncer's own variables, which may hold passwords. */
function environmentFor({ cluster_id, destination }: PromotionStatus): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(
    ([name]) => !name.startsWith(environmentName('')),
  );
  return {
    ...Object.fromEntries(inherited),
    FENCE_SOURCE_CLUSTER_ID: cluster_id === '0' ? '' : cluster_id,
    FENCE_DESTINATION: destination,
  };
}

function killGroup(pid: number): void {
  try {
    process.kill(-pid, 'SIGKILL');
  } catch (error) {
    if (systemCode(error) !== 'ESRCH') throw error;
  }
}
