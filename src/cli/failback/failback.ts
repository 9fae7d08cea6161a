import { type Command, Option } from 'commander';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { FAILBACK_PATHS } from '../../server/operations/api.ts';
import { situationOf } from '../../server/status/situation.ts';
import { configuredName } from '../../server/status/status.ts';
import {
  failbackOf,
  hasFailedBack,
  hasOutcome,
  isPreparing,
} from '../../server/status/text/failback-text.ts';
import type { FailbackStatus } from '../../status/switchover-status.ts';
import { fetchStatus } from '../inspect/status.ts';
import { modeOf } from '../modes.ts';
import { addOptions, parseCount } from '../options/command-options.ts';
import { postAndWait } from '../service/long-request.ts';
import {
  type OperationServer,
  openOperationServer,
  withFallback,
} from '../service/operation-server.ts';
import { adviseStart, readService } from '../service/running-service.ts';
import { findSimultaneous } from '../service/simultaneous.ts';
import { describeActiveInstance } from '../service/target.ts';
import { addChangingAction, type Change, printChange } from '../terminal/change.ts';
import { clusterName } from '../terminal/cluster-names.ts';
import { preferPlainLog, stopOnSignal } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';
import { print } from '../terminal/print.ts';
import { addVerbose } from '../terminal/verbose.ts';
import { followFailback } from './follow.ts';
import { endText, type FailbackResult, nextSteps, type Plan, planText } from './report.ts';
import { followReversal } from './reversal.ts';

/*
 * The `failback` command. It posts the failback to the running etcd-syncer, or to a server in this
 * process if the mode needs none, and follows it.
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
it, and it can be repeated at any point. In mirror mode, it also works without the service: it then saves
the old primary in --data-dir, and the service overwrites that cluster once it is started.

Exit code 0: done, ready in a dry run, or none is left after --abort; 3: not ready, refused or rolled back,
with the reason in the output.`;

const CONTINUES =
  'the failback continues in the service: repeat this command to follow it, or run `etcd-syncer failback --abort`, which rolls it back until the overwrite begins';
const ALREADY_COMPLETE = 'The failback is already complete.';
const STOPPED = 'the command was interrupted: repeat it to continue the failback';

type FailbackFlags = Record<string, unknown> & {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly abort?: boolean;
  readonly commonRevision?: number;
  readonly json?: boolean;
};

export function failbackCommand(parent: Command): void {
  const definition = addVerbose(
    addOptions(parent.command('failback'), 'run'),
    'the whole plan, each step, the saved snapshot and --initial-cluster',
  )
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
    .addHelpText('after', EXAMPLES);
  addChangingAction(definition, async (flags: FailbackFlags) => {
    preferPlainLog(flags);
    const stopped = new AbortController();
    const { signal } = stopped;
    await using server = await openOperationServer(flags, 'failback', signal).catch(adviseStart);
    let command = new FailbackCommand(server, flags, signal);
    stopOnSignal(() => stopped.abort(new SyncerError('INTERRUPTED', command.ifInterrupted)));
    const result = await withFallback(server, async used => {
      command = new FailbackCommand(used, flags, signal);
      const url = used.isInProcess ? undefined : used.client.url;
      return { url, ...(await orAborted(command.run(), signal)) };
    });
    const { outcome, plan } = result;
    const after = outcome === 'completed' ? await fetchStatus(server.client) : undefined;
    // A repeated command has no plan.
    const initialCluster = (plan?.old_source ?? after?.replica)?.initial_cluster;
    const standby = after && configuredName('destination', after);
    const wanted = flags.abort
      ? ['rolled-back', 'not-running']
      : ['ready', 'prepared', 'completed'];
    if (!wanted.includes(outcome)) process.exitCode = EXIT_NOT_DONE;
    return printChange(flags, result, () =>
      outcome === 'completed' && !result.failback
        ? [ALREADY_COMPLETE]
        : endText(result, initialCluster, standby),
    );
  });
}

class FailbackCommand {
  /** What Ctrl-C means for the failback. */
  ifInterrupted = STOPPED;
  readonly #server: OperationServer;
  readonly #flags: FailbackFlags;
  readonly #signal: AbortSignal;
  /**
   * A failback that needs no service ends with the permission to overwrite the old primary.
   * Replication does the rest, in whichever instance is active, and possibly much later.
   */
  readonly #handsOver: boolean;

  constructor(server: OperationServer, flags: FailbackFlags, signal: AbortSignal) {
    this.#server = server;
    this.#flags = flags;
    this.#signal = signal;
    this.#handsOver = modeOf(server.status).operatesWithoutService;
  }

  async run(): Promise<FailbackResult & Change> {
    const { client, status } = this.#server;
    const latest = failbackOf(status);
    if (!this.#handsOver && status.ha?.role === 'passive')
      throw new SyncerError('FAILBACK_REFUSED', describeActiveInstance(status.ha));
    if (this.#flags.abort === true) return await this.#abort(latest);
    if (!this.#handsOver && hasFailedBack(status))
      return { changed: false, outcome: 'completed', failback: latest };
    if (this.#flags.dryRun === true) return await this.#start();
    // After the hand-over, only a new plan shows whether later writes have to be saved.
    if (latest !== undefined && (this.#handsOver ? isPreparing(latest) : !hasOutcome(latest)))
      return await this.#join(latest);
    try {
      return await this.#start();
    } catch (error) {
      const { code } = toSyncerError(error);
      const mayBeBusy = code === 'FAILBACK_UNDER_WAY' || code === 'FAILBACK_REFUSED';
      if (this.#handsOver || !mayBeBusy) throw error;
      const other = await findSimultaneous(client, error, {
        busyCode: 'FAILBACK_UNDER_WAY',
        check: () => postAndWait(client, FAILBACK_PATHS.check, {}),
        attemptOf: failbackOf,
        known: latest,
      });
      return await this.#join(other);
    }
  }

  async #abort(latest: FailbackStatus | undefined): Promise<FailbackResult & Change> {
    const { client, isInProcess, status } = this.#server;
    // A mirror's failback may be running on another host, so only the clusters can tell.
    if (!this.#handsOver && latest?.step === 'rolled-back')
      return { changed: false, outcome: 'rolled-back', failback: latest };
    if (status.switchover?.awaits_failback && situationOf(status) === 'promoted')
      return { changed: false, outcome: 'not-running' };
    const first = (await postAndWait(client, FAILBACK_PATHS.abort, {})) as FailbackStatus;
    if (!isInProcess)
      this.ifInterrupted = 'the rollback continues in the service: see `etcd-syncer status`';
    const failback = await followFailback(client, first, { signal: this.#signal });
    return {
      changed: true,
      outcome: failback.step,
      failback,
      ...(this.#handsOver && { reversed: false }),
    };
  }

  async #join(failback: FailbackStatus): Promise<FailbackResult & Change> {
    print(process.stderr, 'A failback is already in progress: following it.\n');
    return await this.#follow(failback);
  }

  async #start(): Promise<FailbackResult & Change> {
    const [{ client, isInProcess }, flags] = [this.#server, this.#flags];
    const request = { common_revision: flags.commonRevision };
    const plan = (await postAndWait(client, FAILBACK_PATHS.check, request)) as Plan;
    const watching = await (isInProcess ? readService(flags) : fetchStatus(client));
    const output = flags.json === true ? process.stderr : process.stdout;
    print(output, planText(plan, watching?.old_source, flags));
    if (plan.blockers.length > 0) return { changed: false, outcome: 'not-ready', plan };
    if (flags.dryRun === true) return { changed: false, outcome: 'ready', plan };
    const overwrite = plan.old_source.cluster_id;
    const prepared = 'already_prepared' in plan && plan.already_prepared;
    if (!prepared) await confirm(`Overwrite cluster ${clusterName(overwrite)}?`, flags);
    this.#signal.throwIfAborted();
    const body = { ...request, overwrite, ...(prepared && { prepared }) };
    const begun = (await postAndWait(client, FAILBACK_PATHS.begin, body)) as FailbackStatus;
    return { ...(await this.#follow(begun)), plan, ...(prepared && { changed: false }) };
  }

  async #follow(first: FailbackStatus): Promise<FailbackResult & Change> {
    const [{ client, isInProcess }, signal] = [this.#server, this.#signal];
    if (!isInProcess) this.ifInterrupted = CONTINUES;
    if (!this.#handsOver) {
      const failback = await followFailback(client, first, { signal });
      return { changed: failback.step === 'completed', outcome: failback.step, failback };
    }
    const prepared = await followFailback(client, first, { signal, isPast: f => !isPreparing(f) });
    this.ifInterrupted = CONTINUES;
    const { failback, obstacle } = await followReversal(client, prepared, {
      readService: () => readService(this.#flags),
      signal,
    });
    const { step, error, saved, save_error } = failback;
    if (step === 'rolled-back' && error)
      throw new SyncerError(error.code as ErrorCode, error.message);
    const reversed = obstacle === undefined;
    const next_steps = nextSteps(reversed);
    return {
      changed: true,
      outcome: 'prepared',
      failback,
      saved,
      save_error,
      reversed,
      next_steps,
    };
  }
}
