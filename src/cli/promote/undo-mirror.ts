import { admitIn } from '../../base/errors/state-table.ts';
import { withTask } from '../../base/tasks.ts';
import { restoreOwnership } from '../../base/util/files.ts';
import { required } from '../../base/util/required.ts';
import { destinationCluster } from '../../clusters/cluster.ts';
import { contextOf } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { requireEndpoints } from '../../config/required.ts';
import { CONDITIONS } from '../../mirror/guards/state-table.ts';
import { planUndo } from '../../mirror/rehearsal/plan.ts';
import type { ReadService } from '../failback/mirror-follow.ts';
import { sourceOf } from '../sources.ts';
import { interruptSignal, stderrLogger } from '../terminal/command-io.ts';
import { followCatchUp, type UndoFlags, undoPromotion } from './undo-report.ts';

/** Runs `promote --undo` in this process. The service notices the result at the destination. */
export async function undoMirror(
  config: Config,
  flags: UndoFlags,
  readService: ReadService,
): Promise<boolean> {
  requireEndpoints('dest', config);
  const context = contextOf(config, stderrLogger(config));
  const signal = interruptSignal('the command was interrupted: repeat it to continue');
  const service = await readService();
  if (service?.phase === 'promoting') admitIn(CONDITIONS['running a promotion'], 'promote --undo');
  using client = await destinationCluster(context).connect();
  const undo = await withTask('planning the undo', () =>
    planUndo(context, client, sourceOf(config), signal),
  );
  const method = {
    plan: undo?.plan,
    needsService: true,
    carryOut: () =>
      withTask('taking the promotion back', () => required(undo, 'a plan').carryOut()).finally(() =>
        restoreOwnership(config.dataDir.path),
      ),
    follow: async () =>
      service === undefined
        ? 'etcd-syncer is not running'
        : await followCatchUp(readService, signal),
  };
  return await undoPromotion(method, service, flags);
}
