import { confirmPrimary } from '../../clusters/primary/confirm.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { Config } from '../../config/options.ts';
import { requireEndpoints } from '../../config/required.ts';
import { modeOf } from '../modes.ts';
import type { Flags } from '../options/command-options.ts';
import { printChange, type Reported } from '../terminal/change.ts';
import { commandContext, interruptSignal } from '../terminal/command-io.ts';

interface ConfirmFlags extends Flags {
  readonly clusterId?: bigint;
  readonly acceptLoss?: boolean;
}

/** `promote --confirm-primary`, which needs only the cluster that it names. */
export async function confirm(
  config: Config,
  primary: bigint,
  flags: ConfirmFlags,
): Promise<Reported> {
  if (!modeFacts(config).leadsStandby && config.sourceEndpoints.length === 0)
    requireEndpoints('dest', config);
  const context = commandContext(config);
  using access = await modeOf(config).openPair(context);
  const signal = interruptSignal('the command was interrupted');
  const { clusterId: standby, acceptLoss = false, dryRun = false } = flags;
  const { epoch, loss } = await confirmPrimary(
    context,
    access,
    { primary, standby, acceptLoss, dryRun },
    signal,
  );
  const cluster_id = primary.toString(16);
  const warning =
    loss && `${loss}. Restart the clients that move, since their watches may miss events`;
  const result = dryRun
    ? `Cluster ${cluster_id} would be recorded as the primary. Nothing was changed.\n`
    : `Cluster ${cluster_id} is the primary, at epoch ${epoch}. Clients may switch to it.\n`;
  return printChange(
    flags,
    { changed: !dryRun, cluster_id, ...(dryRun ? { dry_run: true } : { epoch }), warning },
    () => (warning ? `Warning: ${warning}.\n${result}` : result),
  );
}
