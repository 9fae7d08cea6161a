import { confirmPrimary } from '../../clusters/primary/confirm.ts';
import { PairAccess } from '../../clusters/primary/pair-access.ts';
import { contextOf } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { requireEndpoints } from '../../config/required.ts';
import { openStandbyClient } from '../../replica/membership/standby-client.ts';
import { interruptSignal, printResult, stderrLogger } from '../terminal/command-io.ts';

/** `promote --confirm-primary`, which needs only the cluster that it names. */
export async function confirm(
  config: Config,
  primary: bigint,
  flags: { readonly clusterId?: bigint; readonly json?: boolean },
): Promise<void> {
  if (config.mode !== 'replica' && config.sourceEndpoints.length === 0)
    requireEndpoints('dest', config);
  const context = contextOf(config, stderrLogger(config));
  using access = new PairAccess(context, config.mode === 'replica' ? openStandbyClient : undefined);
  const signal = interruptSignal('the command was interrupted');
  const { epoch } = await confirmPrimary(
    context,
    access,
    { primary, standby: flags.clusterId },
    signal,
  );
  const cluster_id = primary.toString(16);
  printResult(
    flags,
    { cluster_id, epoch },
    () => `Cluster ${cluster_id} is the primary, at epoch ${epoch}. Clients may switch to it.\n`,
  );
}
