import { type Command, Option } from 'commander';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { FailbackCheck, FailbackStatus } from '../../contract/status/switchover-status.ts';
import { FAILBACK_PATHS } from '../../replica/failback/routes.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import { hasFailedBack, hasOutcome } from '../../server/status/text/failback-text.ts';
import { fetchStatus } from '../inspect/status.ts';
import { addOptions, configOf, parseCount, settingsOf } from '../options/command-options.ts';
import { postAndWait } from '../service/long-request.ts';
import { adviseStart, isMirror, readService } from '../service/running-service.ts';
import { findSimultaneous } from '../service/simultaneous.ts';
import {
  describeActiveInstance,
  givenOptions,
  openTarget,
  verifyTarget,
} from '../service/target.ts';
import {
  interruptSignal,
  preferPlainLog,
  printResult,
  stderrLogger,
} from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';
import { addVerbose } from '../terminal/verbose.ts';
import { FAILBACK_CONTINUES, followFailback } from './follow.ts';
import { type FailbackFlags, failBackMirror } from './mirror.ts';
import { endText, planText } from './report.ts';
import { clusterName } from '../terminal/cluster-names.ts';

/*
 * The `failback` command. In replica mode, the running etcd-syncer does the work, so a failback
 * continues if this command is killed. Mirror mode is in mirror.ts.
 */

const EXIT_NOT_DONE = 3;

const EXAMPLES = `
Examples:
  etcd-syncer failback --dry-run --config=/etc/etcd-syncer/config.yaml    # check, and print the plan
  etcd-syncer failback --config=/etc/etcd-syncer/config.yaml
  etcd-syncer failback --abort --config=/etc/etcd-syncer/config.yaml      # roll back the one in progress

A failback does not move clients back: the promoted cluster remains the primary.

Give it the service's usual options. The service reverses its direction by itself, with no edit and no restart. If it
has stopped since the promotion, start it with --after-promote. If a failback is in progress, this command follows
it, and it can be repeated at any point. In mirror mode, the command itself saves the old primary, in --data-dir.

Exit code 0: done, ready in a dry run, or rolled back by --abort; 3: not ready, refused or rolled back, with
the reason in the output.`;

/** The output of --json. */
interface Result {
  readonly outcome: 'ready' | 'not-ready' | FailbackStatus['step'];
  readonly plan?: FailbackCheck;
  readonly failback?: FailbackStatus;
}

export function failbackCommand(parent: Command): void {
  addVerbose(
    addOptions(parent.command('failback'), 'run'),
    "the virtual members' URLs, the saved snapshot and --initial-cluster",
  )
    .description('after a promotion, save the old primary and make it the standby')
    .option('--dry-run', 'check both clusters and print the plan, without changing anything')
    .option('--yes', 'do not ask for confirmation')
    .option(
      '--common-revision <revision>',
      'the last revision that the standby received, if the promotion did not store it; later changes are saved as a list',
      parseCount,
    )
    .addOption(
      new Option('--abort', 'roll back the failback that is in progress').conflicts([
        'dryRun',
        'commonRevision',
      ]),
    )
    .option('--json', 'print the result as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (flags: Record<string, unknown> & FailbackFlags) => {
      preferPlainLog(flags);
      const isDone = (await isMirror(flags))
        ? await failBackMirror(settingsOf(flags), flags, () => readService(flags))
        : await failBackReplica(flags);
      if (!isDone) process.exitCode = EXIT_NOT_DONE;
    });
}

async function failBackReplica(flags: Record<string, unknown> & FailbackFlags): Promise<boolean> {
  const config = configOf(flags);
  const logger = stderrLogger(config);
  const given = givenOptions(flags);
  using running = await openTarget(config, given, logger);
  const status = await verifyTarget(running, config, given, logger).catch(adviseStart);
  if (status.mode !== 'replica')
    throw refused('the running etcd-syncer is in mirror mode: give this command the same options');
  if (status.ha?.role === 'standby') throw refused(describeActiveInstance(status.ha));
  const latest = status.switchover?.failback;
  const result: Result =
    flags.abort !== true && hasFailedBack(status)
      ? { outcome: 'completed', ...(latest && { failback: latest }) }
      : await carryOut(running, latest, flags);
  const { outcome, failback, plan } = result;
  // A repeated command has no plan.
  const initialCluster =
    outcome === 'completed' && plan === undefined
      ? (await fetchStatus(running)).replica?.initial_cluster
      : plan?.old_source.initial_cluster;
  printResult(flags, { url: running.url, ...result }, () =>
    failback ? endText(failback, initialCluster) : '',
  );
  const wanted = flags.abort === true ? ['rolled-back'] : ['ready', 'completed'];
  return wanted.includes(outcome);
}

async function carryOut(
  running: RunningSyncer,
  latest: FailbackStatus | undefined,
  flags: FailbackFlags,
): Promise<Result> {
  if (flags.abort === true)
    return await resultOf(
      running,
      (await postAndWait(running, FAILBACK_PATHS.abort, {})) as FailbackStatus,
      'the rollback continues in the service: see `etcd-syncer status`',
    );
  if (flags.dryRun === true) return await start(running, flags);
  if (latest !== undefined && !hasOutcome(latest)) return await join(running, latest);
  try {
    return await start(running, flags);
  } catch (error) {
    const { code } = toSyncerError(error);
    if (code !== 'FAILBACK_UNDER_WAY' && code !== 'FAILBACK_REFUSED') throw error;
    const other = await findSimultaneous(running, error, {
      busyCode: 'FAILBACK_UNDER_WAY',
      check: () => postAndWait(running, FAILBACK_PATHS.check, {}),
      attemptOf: status => status.switchover?.failback,
      known: latest,
    });
    return await join(running, other);
  }
}

async function join(running: RunningSyncer, failback: FailbackStatus): Promise<Result> {
  process.stderr.write('A failback is already in progress: following it.\n');
  return await resultOf(running, failback);
}

async function start(running: RunningSyncer, flags: FailbackFlags): Promise<Result> {
  const request = { common_revision: flags.commonRevision };
  const plan = (await postAndWait(running, FAILBACK_PATHS.check, request)) as FailbackCheck;
  const { old_source } = await fetchStatus(running);
  (flags.json === true ? process.stderr : process.stdout).write(planText(plan, old_source, flags));
  if (plan.blockers.length > 0) return { outcome: 'not-ready', plan };
  if (flags.dryRun === true) return { outcome: 'ready', plan };
  const overwrite = plan.old_source.cluster_id;
  await confirm(`Overwrite cluster ${clusterName(overwrite)}?`, flags);
  const begun = (await postAndWait(running, FAILBACK_PATHS.begin, {
    ...request,
    overwrite,
  })) as FailbackStatus;
  return { ...(await resultOf(running, begun)), plan };
}

async function resultOf(
  running: RunningSyncer,
  first: FailbackStatus,
  ifInterrupted: string = FAILBACK_CONTINUES,
): Promise<Result> {
  const failback = await followFailback(running, first, interruptSignal(ifInterrupted));
  return { outcome: failback.step, failback };
}

function refused(reason: string): SyncerError {
  return new SyncerError('FAILBACK_REFUSED', reason);
}
