import { type Command, Option } from 'commander';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { SwitchoverCheck, SwitchoverStatus } from '../../status/switchover-status.ts';
import { SWITCHOVER_PATHS } from '../../server/operations/api.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import {
  type ActiveSwitchover,
  activeSwitchover,
} from '../../server/status/text/switchover-text.ts';
import { addOptions, type Flags } from '../options/command-options.ts';
import { postAndWait } from '../service/long-request.ts';
import { openOperationServer } from '../service/operation-server.ts';
import { findSimultaneous } from '../service/simultaneous.ts';
import { describeActiveInstance } from '../service/target.ts';
import { interruptSignal, preferPlainLog, printResult } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';
import { print } from '../terminal/print.ts';
import { addVerbose } from '../terminal/verbose.ts';
import { type Followed, followSwitchover } from './follow.ts';
import { endText, planText, type SwitchoverEnd } from './report.ts';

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
  etcd-syncer switchover --dry-run --config=/etc/etcd-syncer/config.yaml    # check, and print the plan
  etcd-syncer switchover --config=/etc/etcd-syncer/config.yaml              # switch over, or back
  etcd-syncer switchover --abort --config=/etc/etcd-syncer/config.yaml      # roll back the one in progress

Needs a running etcd-syncer with --mode=replica, and contacts it as \`promote\` does. If a switchover is in
progress, this command follows it instead of starting another. Ctrl-C rolls it back until its point of no return.

Exit code 0: switched over, ready in a dry run, or rolled back by --abort; 3: not ready, refused or rolled back,
with the reason in the output.`;

interface SwitchoverFlags extends Flags {
  readonly abort?: boolean;
  readonly force?: boolean;
}

/** The output of --json. */
type Result = (SwitchoverEnd | { readonly outcome: 'ready' | 'not-ready' }) & {
  readonly plan?: SwitchoverCheck;
};

export function switchoverCommand(parent: Command): void {
  addVerbose(
    addOptions(parent.command('switchover'), 'switchover'),
    'the steps of the plan, why clients need a restart, and --initial-cluster',
  )
    .description('swap the roles of primary and standby, and keep replicating (replica mode)')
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
    .option('--json', 'print the result as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (flags: SwitchoverFlags) => {
      preferPlainLog(flags);
      await using server = await openOperationServer(flags, 'switchover');
      const running = server.client;
      const { ha, switchover: status = NO_SWITCHOVERS } = server.status;
      if (ha?.role === 'passive') throw refused(describeActiveInstance(ha));
      const active = activeSwitchover(status);
      const result = await (active === undefined || flags.dryRun === true
        ? startOrFollow(running, status, flags)
        : join(running, { ...active, count: status.count }, flags));
      printResult(flags, { url: running.url, ...result }, () =>
        'from' in result ? endText(result) : '',
      );
      const wanted = flags.abort === true ? ['rolled-back'] : ['ready', 'completed'];
      if (!wanted.includes(result.outcome)) process.exitCode = EXIT_NOT_DONE;
    });
}

/** Starts a switchover, or follows the one that a simultaneous command starts first. */
async function startOrFollow(
  running: RunningSyncer,
  { count, attempt: known }: SwitchoverStatus,
  flags: SwitchoverFlags,
): Promise<Result> {
  if (flags.abort === true || flags.force === true) throw refused('no switchover is in progress');
  try {
    return await start(running, count, flags);
  } catch (error) {
    const { code } = toSyncerError(error);
    const busyCode = 'SWITCHOVER_UNDER_WAY';
    if (flags.dryRun === true || (code !== busyCode && code !== 'SWITCHOVER_REFUSED')) throw error;
    const interrupted = interruptSignal('the command was interrupted');
    const { from, to } = await findSimultaneous(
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
    print(process.stderr, FOLLOWING);
    return await followSwitchover(running, { from, to, count }, interrupted);
  }
}

async function start(
  running: RunningSyncer,
  count: number,
  flags: SwitchoverFlags,
): Promise<Result> {
  const plan = (await postAndWait(running, SWITCHOVER_PATHS.check)) as SwitchoverCheck;
  // With --json, no text follows the plan.
  const isDecided = flags.yes === true && flags.dryRun !== true && flags.json !== true;
  print(flags.json === true ? process.stderr : process.stdout, planText(plan, isDecided));
  if (plan.blockers.length > 0) return { outcome: 'not-ready', plan };
  if (flags.dryRun === true) return { outcome: 'ready', plan };
  await confirm('Switch over now?', flags);
  const [from, to] = [plan.source.cluster_id, plan.standby.cluster_id];
  const interrupted = interruptSignal('the command was interrupted');
  await postAndWait(running, SWITCHOVER_PATHS.begin, { from });
  return { ...(await followSwitchover(running, { from, to, count }, interrupted)), plan };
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
  return await followSwitchover(running, { from, to, count }, interrupted);
}

function refused(reason: string): SyncerError {
  return new SyncerError('SWITCHOVER_REFUSED', reason);
}
