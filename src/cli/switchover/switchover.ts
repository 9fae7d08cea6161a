import { type Command, Option } from 'commander';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import { SWITCHOVER_PATHS } from '../../server/operations/api.ts';
import { situationOf } from '../../server/status/situation.ts';
import type { Status } from '../../server/status/status.ts';
import {
  type ActiveSwitchover,
  activeSwitchover,
} from '../../server/status/text/switchover-text.ts';
import type { SwitchoverCheck, SwitchoverStatus } from '../../status/switchover-status.ts';
import { fetchStatus } from '../inspect/status.ts';
import { addOptions, type Flags } from '../options/command-options.ts';
import { postAndWait } from '../service/long-request.ts';
import { openOperationServer } from '../service/operation-server.ts';
import { findSimultaneous } from '../service/simultaneous.ts';
import { describeActiveInstance } from '../service/target.ts';
import { addChangingAction, type Change, printChange } from '../terminal/change.ts';
import { interruptSignal, preferPlainLog } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';
import { print } from '../terminal/print.ts';
import { addVerbose } from '../terminal/verbose.ts';
import { type Followed, followSwitchover } from './follow.ts';
import { assessGoal, findLastEnd, parseGoal } from './goal.ts';
import { alreadyPrimaryText, endText, planText, type SwitchoverEnd } from './report.ts';

/*
 * The `switchover` command. The running etcd-syncer does the work, so a switchover continues if
 * this command is killed.
 */

const EXIT_NOT_DONE = 3;
const FOLLOWING = 'A switchover is already in progress: following it.\n';

/** A mode that offers no switchover reports none. It says why when one is requested. */
const NO_SWITCHOVERS: SwitchoverStatus = { count: 0, reversed: false };

const EXAMPLES = `
Examples:
  etcd-syncer switchover --to=destination --dry-run    # check, and print the plan
  etcd-syncer switchover --to=destination              # switch over
  etcd-syncer switchover --to=source                   # switch back
  etcd-syncer switchover --abort                       # roll back the one in progress

Needs a running etcd-syncer with --mode=replica, and contacts it as \`promote\` does. With --to, the command can
be repeated: it follows a switchover to that cluster, and changes nothing if that is the primary already. Without
--to, each run swaps the roles. Ctrl-C rolls a switchover back until its point of no return.

Exit code 0: the cluster is the primary, ready in a dry run, or --abort has left the roles as they were; 3: not ready,
refused or rolled back, with the reason in the output.`;

interface SwitchoverFlags extends Flags {
  readonly to?: string;
  readonly abort?: boolean;
  readonly force?: boolean;
}

/** The output of --json. */
type Result = Change &
  (
    | SwitchoverEnd
    | { readonly outcome: 'ready' | 'not-ready'; readonly plan: SwitchoverCheck }
    | { readonly outcome: 'not-running' }
    | { readonly outcome: 'already-primary'; readonly to: string | undefined }
  );

export function switchoverCommand(parent: Command): void {
  const command = addVerbose(
    addOptions(parent.command('switchover'), 'switchover'),
    'the steps of the plan, why clients need a restart, and --initial-cluster',
  )
    .addOption(
      new Option(
        '--to <cluster>',
        'the cluster that is to be the primary: source or destination, as in the configuration, or its ID',
      )
        .argParser(parseGoal)
        .conflicts('abort'),
    )
    .option('--dry-run', 'check both clusters and print the plan, without changing anything')
    .option('--yes', 'do not ask for confirmation')
    .addOption(
      new Option('--abort', 'roll back the switchover that is in progress').conflicts('dryRun'),
    )
    .addOption(
      new Option(
        '--force',
        'complete a switchover whose primary died after it was fenced; every member of the primary must be stopped',
      ).conflicts(['dryRun', 'abort']),
    )
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, async (flags: SwitchoverFlags) => {
    preferPlainLog(flags);
    await using server = await openOperationServer(flags, 'switchover');
    const result = await switchOver(server.client, server.status, flags);
    const wanted = flags.abort
      ? ['rolled-back', 'not-running']
      : ['ready', 'completed', 'already-primary'];
    if (!wanted.includes(result.outcome)) process.exitCode = EXIT_NOT_DONE;
    return printChange(flags, { url: server.client.url, ...result }, () => {
      if (result.outcome === 'already-primary') return alreadyPrimaryText(result.to, server.status);
      if (result.outcome === 'not-running') return ['No switchover is in progress.'];
      return 'from' in result ? endText(result) : '';
    });
  });
}

async function switchOver(
  running: RunningSyncer,
  status: Status,
  flags: SwitchoverFlags,
): Promise<Result> {
  const { ha, switchover = NO_SWITCHOVERS, overview } = status;
  if (ha?.role === 'passive') throw refused(describeActiveInstance(ha));
  // A mode without switchovers gives its own refusal below.
  if (flags.to && status.switchover && assessGoal(flags.to, status) === 'reached') {
    const to = overview?.[overview.primary.cluster ?? 'source'].cluster_id;
    return { changed: false, outcome: 'already-primary', to };
  }
  const active = activeSwitchover(switchover);
  if (active !== undefined && flags.dryRun !== true)
    return await join(running, { ...active, count: switchover.count }, flags);
  if (flags.abort !== true && flags.force !== true)
    return await startOrFollow(running, switchover, flags);
  // A success of --abort must mean that the primary has stayed, and one of --force that it has not.
  const end = findLastEnd(status);
  const hasStayed = status.switchover?.count === 0 && situationOf(status) === 'following';
  if (flags.abort && end === undefined && hasStayed)
    return { changed: false, outcome: 'not-running' };
  if (end?.outcome !== (flags.abort ? 'rolled-back' : 'completed') || flags.to)
    throw refused('no switchover is in progress');
  return { changed: false, ...end };
}

/** Starts a switchover, or follows the one that a simultaneous command starts first. */
async function startOrFollow(
  running: RunningSyncer,
  { count, attempt: known }: SwitchoverStatus,
  flags: SwitchoverFlags,
): Promise<Result> {
  try {
    return await start(running, count, flags);
  } catch (error) {
    const { code } = toSyncerError(error);
    const busyCode = 'SWITCHOVER_UNDER_WAY';
    if (flags.dryRun === true || (code !== busyCode && code !== 'SWITCHOVER_REFUSED')) throw error;
    const interrupted = interruptSignal('the command was interrupted');
    const { from, to, step } = await findSimultaneous(
      running,
      error,
      {
        busyCode,
        check: () => postAndWait(running, SWITCHOVER_PATHS.check),
        attemptOf: status => status.switchover?.attempt,
        known,
      },
      interrupted,
    );
    // The roles may have been swapped more than once since this command read them.
    if (flags.to && step !== 'rolled-back')
      return await switchOver(running, await fetchStatus(running), flags);
    print(process.stderr, FOLLOWING);
    return withChange(await followSwitchover(running, { from, to, count }, interrupted));
  }
}

async function start(
  running: RunningSyncer,
  count: number,
  flags: SwitchoverFlags,
): Promise<Result> {
  const plan = (await postAndWait(running, SWITCHOVER_PATHS.check)) as SwitchoverCheck;
  // After another switchover, this plan would swap the roles back. From here on, `from` prevents that.
  if ((await fetchStatus(running)).switchover?.count !== count)
    throw refused('another switchover has just swapped the roles: see `etcd-syncer status`');
  // With --json, no text follows the plan.
  const isDecided = flags.yes === true && flags.dryRun !== true && flags.json !== true;
  print(flags.json === true ? process.stderr : process.stdout, planText(plan, isDecided));
  if (plan.blockers.length > 0) return { changed: false, outcome: 'not-ready', plan };
  if (flags.dryRun === true) return { changed: false, outcome: 'ready', plan };
  await confirm('Switch over now?', flags);
  const [from, to] = [plan.source.cluster_id, plan.standby.cluster_id];
  const interrupted = interruptSignal('the command was interrupted');
  await postAndWait(running, SWITCHOVER_PATHS.begin, { from });
  return { ...withChange(await followSwitchover(running, { from, to, count }, interrupted)), plan };
}

function withChange(end: SwitchoverEnd, isAbort = false): SwitchoverEnd & Change {
  return { ...end, changed: isAbort || end.outcome === 'completed' };
}

/** Follows the switchover that is in progress, after aborting or forcing it if requested. */
async function join(
  running: RunningSyncer,
  { from, to, step, count }: ActiveSwitchover & Followed,
  flags: SwitchoverFlags,
): Promise<Result> {
  if (flags.abort === true) await postAndWait(running, SWITCHOVER_PATHS.abort);
  else if (flags.force === true) {
    if (step !== 'claiming') throw refused('no switchover is waiting for a fenced primary');
    await confirm(
      `--force promotes the standby without the primary's confirmation. If cluster ${from} is only cut off, it could accept writes too. Are all of its members stopped?`,
      flags,
    );
    await postAndWait(running, SWITCHOVER_PATHS.force);
  } else print(process.stderr, FOLLOWING);
  const interrupted = interruptSignal('the command was interrupted');
  return withChange(await followSwitchover(running, { from, to, count }, interrupted), flags.abort);
}

function refused(reason: string): SyncerError {
  return new SyncerError('SWITCHOVER_REFUSED', reason);
}
