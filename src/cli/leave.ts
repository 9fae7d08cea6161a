import type { Command } from 'commander';
import { createLogger } from '../base/logger.ts';
import { contextOf } from '../config/context.ts';
import { leaveSeat } from '../sources/raft/remove-learner.ts';
import { noteLeft } from '../storage/data-dir/learner-notes.ts';
import { addOptions, configOf } from './command-options.ts';

export function leaveCommand(parent: Command): void {
  addOptions(parent.command('leave'), 'leave')
    .description('give up the seat; a running replicator ends by itself')
    .addHelpText(
      'after',
      '\nStop the service first, with --ha all replicas: one that is left would take a new seat.\n\nExample:\n  etcd-syncer leave --source-endpoints=10.0.0.1:2379 --data-dir=/var/lib/etcd-syncer',
    )
    .action(async options => {
      const config = configOf(options);
      const logger = createLogger({ level: config.logLevel, format: config.logFormat });
      const { memberId, wasThere } = await leaveSeat(contextOf(config, logger));
      await noteLeft(config.dataDir, memberId);
      const id = memberId.toString(16);
      process.stdout.write(
        wasThere
          ? `The seat ${id} is given up.\n`
          : `The source has no seat ${id} any more. With --ha another replica may have a newer one: run this there, too.\n`,
      );
    });
}
