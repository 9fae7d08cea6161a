import type { Command } from 'commander';
import { keepHeapSmall } from '../base/util/heap.ts';
import { contextOf } from '../config/context.ts';
import { serveGateway } from '../gateway/serve.ts';
import { addOptions, configOf } from './options/command-options.ts';
import { createServiceLogger, handleSignals } from './terminal/daemon.ts';

const EXAMPLES = `
The gateway follows promotions, switchovers and undos. It never decides one, and it is not a fence.

Examples:
  etcd-syncer gateway --source-endpoints=10.0.0.1:2379 --dest-endpoints=10.1.0.1:2379 \\
    --listen-addr=127.0.0.1:23790 --data-dir=/var/lib/etcd-syncer-gateway
  etcd-syncer gateway --config=/etc/etcd-syncer/config.yaml --metrics-addr=127.0.0.1:9381`;

export function gatewayCommand(parent: Command): void {
  addOptions(parent.command('gateway'), 'gateway')
    .addHelpText('after', EXAMPLES)
    .action(async options => {
      keepHeapSmall();
      const config = configOf(options);
      // The commands in its messages are for the service's host, so they get none of its flags.
      const logger = createServiceLogger({ ...config, serviceFlags: {} });
      const stopped = new AbortController();
      handleSignals(logger, 'shutting down', () => stopped.abort());
      await serveGateway(contextOf(config, logger), stopped.signal);
    });
}
