import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Configuration } from '../../base/model/configuration.ts';
import { limitHeapGrowth } from '../../base/util/heap.ts';
import { refuseUnsafeOptions } from '../../config/applicability.ts';
import { isArchiveOnly } from '../../config/configuration.ts';
import { type Context, contextOf } from '../../config/context.ts';
import { configWarnings } from '../../config/warnings.ts';
import { captureGrpcLog } from '../../etcd/client/grpc-log.ts';
import { Server } from '../../server/server.ts';
import { modeOf, serviceOf } from '../modes.ts';
import { addOptions, settingsOf } from '../options/command-options.ts';
import { refuseKitFile } from '../options/kit-file.ts';
import { completeConfig } from '../options/load-config.ts';
import { choiceOf } from '../options/option-help.ts';
import { announceService } from '../pair/find/service-list.ts';
import { createServiceLogger, handleSignals } from '../terminal/daemon.ts';
import { logProgress } from '../terminal/progress.ts';
import { logPreflight } from './log-preflight.ts';

const EXAMPLES: Readonly<Record<Configuration, string>> = {
  raft: `--join --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379 \\
    --data-dir=/var/lib/etcd-syncer --listen-peer-urls=http://0.0.0.0:2390 \\
    --initial-advertise-peer-urls=http://10.1.0.4:2390`,
  watch: `--source=watch --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379 \\
    --data-dir=/var/lib/etcd-syncer`,
  zookeeper: `--source=zookeeper --source-endpoints=zk1:2888,zk2:2888,zk3:2888 \\
    --dest-endpoints=10.1.0.1:2379 --data-dir=/var/lib/etcd-syncer`,
  replica: `--mode=replica --join --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379 \\
    --data-dir=/var/lib/etcd-syncer --listen-peer-urls=http://10.1.0.4:2390`,
  archive: `--join --source-endpoints=10.0.0.1:2379 --data-dir=/var/lib/etcd-syncer \\
    --listen-peer-urls=http://10.0.0.4:2390 --archive=s3://backups/prod --archive-recipient=age1...`,
  'archive-watch': `--source=watch --source-endpoints=10.0.0.1:2379 --data-dir=/var/lib/etcd-syncer \\
    --archive=s3://backups/prod --archive-recipient=age1...`,
};

function examplesFor(configuration: Configuration): string {
  return `Examples:
  etcd-syncer run ${EXAMPLES[configuration]}
  etcd-syncer run --config=/etc/etcd-syncer/config.yaml
`;
}

export function runCommand(parent: Command): void {
  addOptions(parent.command('run'), 'run')
    .addHelpText('before', ({ command }) => examplesFor(choiceOf(command).configuration))
    .action(async options => {
      limitHeapGrowth();
      const loaded = settingsOf(options);
      refuseKitFile(loaded.config.config);
      const config = await completeConfig(loaded.config);
      const logger = createServiceLogger(config);
      captureGrpcLog(logger);
      using _ = logProgress(logger);
      const context = contextOf(config, logger);
      const service = serviceOf(config);
      const server = await createServer(context);
      handleSignals(logger, 'shutting down after the writes in flight', () => server.stop());
      const stopPreflight = new AbortController();
      let preflight: Promise<void> | undefined;
      try {
        // A warning may explain why an option is missing, so they come first.
        for (const { check, code, text } of configWarnings(loaded, process.env)) {
          logger.warn({ code, check }, text);
        }
        refuseUnsafeOptions(loaded);
        service.validateOptions(config);
        await service.validateFiles(config, process.env);
        preflight = logPreflight(context, stopPreflight.signal);
        await server.run(() => announceService(loaded, process.env, logger));
      } catch (error) {
        if (error instanceof SyncerError)
          logger.fatal({ code: error.code, ...error.details }, error.message);
        throw error;
      } finally {
        stopPreflight.abort();
        await preflight;
      }
    });
}

async function createServer(context: Context): Promise<Pick<Server, 'run' | 'stop'>> {
  const { config } = context;
  if (isArchiveOnly(config)) {
    const { ArchiveService } = await import('../../archive/service/service.ts');
    return new ArchiveService(context);
  }
  const createMode = await modeOf(config).loadService();
  // A learner records the history by itself.
  const recordsByWatch = config.source === 'watch' && config.historyRetention > 0;
  if (config.archive === undefined && !recordsByWatch) return new Server(context, createMode);
  const { BesideStandby } = await import('../../archive/beside/beside-standby.ts');
  return new Server(context, createMode, 'service', (...parts) => new BesideStandby(...parts));
}
