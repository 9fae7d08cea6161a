import { printable } from '../../base/util/printable.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { contextOf } from '../../config/context.ts';
import { requireEndpoints } from '../../config/required.ts';
import { describeAttempts, describeLeftovers } from '../../contract/status/cleanup-status.ts';
import { acceptLeftovers } from '../../mirror/rehearsal/accept-leftovers.ts';
import { UNDO_PATHS } from '../../server/operations/api.ts';
import { configOf } from '../options/command-options.ts';
import { currentConfigOf } from '../options/current-config.ts';
import { refuseKitFile } from '../options/kit-file.ts';
import { completeConfig } from '../options/load-config.ts';
import { adviseStart, isMirror, readService } from '../service/running-service.ts';
import { givenOptions, openTarget, verifyTarget } from '../service/target.ts';
import { preferPlainLog, printResult, stderrLogger } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';

type Flags = Record<string, unknown> & {
  readonly config?: unknown;
  readonly yes?: boolean;
  readonly json?: boolean;
};

/** A client that was rejected this recently is probably still running. */
const RUNNING_SECONDS = 30;

/** `rehearse --confirm-cleanup`: the operator's word that a rehearsal's test is over. */
export async function confirmCleanup(flags: Flags): Promise<void> {
  refuseKitFile(flags.config);
  preferPlainLog(flags);
  const effect = (await isMirror(flags)) ? await confirmMirror(flags) : await confirmReplica(flags);
  printResult(flags, { confirmed: effect !== undefined }, () =>
    effect === undefined ? 'There is nothing to confirm.\n' : `Confirmed. ${effect}\n`,
  );
}

async function confirmMirror(flags: Flags): Promise<string | undefined> {
  const config = await currentConfigOf(flags, completeConfig);
  requireEndpoints('dest', config);
  const leftovers = (await readService(flags))?.audit?.leftovers;
  using client = await destinationCluster(contextOf(config, stderrLogger(config))).connect();
  if (!(await acceptLeftovers(config, client))) return undefined;
  if (leftovers) warn(describeLeftovers(leftovers));
  return 'The standby is no longer searched for anything that the test has left.';
}

async function confirmReplica(flags: Flags): Promise<string | undefined> {
  const config = configOf(flags);
  const [logger, given] = [stderrLogger(config), givenOptions(flags)];
  using running = await openTarget(config, given, logger);
  const { replica } = await verifyTarget(running, config, given, logger).catch(adviseStart);
  const hold = replica?.write_hold;
  if (hold?.rejected_seconds !== undefined) {
    warn(describeAttempts(hold));
    if (hold.rejected_seconds < RUNNING_SECONDS)
      await confirm('Has that client stopped, or may it write to the primary?', flags);
  }
  const call = { method: 'POST', path: UNDO_PATHS.confirm, body: {}, asOperator: true } as const;
  const { confirmed } = (await running.call(call)) as { confirmed: boolean };
  if (!confirmed) return undefined;
  return hold?.suspends_forwarding
    ? "The standby's clients can write to the primary again."
    : 'The rehearsal no longer holds back a switchover or --forward-writes.';
}

function warn(text: string): void {
  process.stderr.write(`Warning: ${printable(text)}.\n`);
}
