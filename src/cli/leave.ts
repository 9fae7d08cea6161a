import type { Command } from 'commander';
import { createLogger } from '../base/logger.ts';
import { contextOf } from '../config/context.ts';
import { removeStoredLearner } from '../sources/raft/remove-learner.ts';
import { recordLeft } from '../storage/data-dir/left-learner.ts';
import { addOptions, configOf } from './command-options.ts';
import { inCurrentDirection } from './stored-direction.ts';

/*
 * The `leave` command. It removes the learner, and records in the data directory that this was
 * deliberate, so that a restart with --join does not add a new one.
 */

export function leaveCommand(parent: Command): void {
  addOptions(parent.command('leave'), 'leave')
    .description("remove etcd-syncer's learner from the source; a running etcd-syncer then exits")
    .addHelpText(
      'after',
      '\nStop the service first (with --ha, every instance), or it may add a new learner.\n\nExample:\n  etcd-syncer leave --source-endpoints=10.0.0.1:2379 --data-dir=/var/lib/etcd-syncer',
    )
    .action(async options => {
      const config = await inCurrentDirection(configOf(options));
      const logger = createLogger({ level: config.logLevel, format: config.logFormat });
      const { memberId, wasMember } = await removeStoredLearner(contextOf(config, logger));
      await recordLeft(config.dataDir, memberId);
      const id = memberId.toString(16);
      process.stdout.write(
        wasMember
          ? `Removed learner ${id} from the source.\n`
          : `Learner ${id} is no longer a member of the source. With --ha, another instance may have added a newer one: run this command there too.\n`,
      );
    });
}
