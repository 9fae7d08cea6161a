import { Argument, type Command } from 'commander';
import { post } from '../../server/admin-client.ts';
import { LOG_LEVELS } from '../../server/http/log-level-routes.ts';
import { addOptions, configOf } from '../options/command-options.ts';
import { findRunning } from '../terminal/command-io.ts';

const EXAMPLES = `
Examples:
  etcd-syncer log-level
  etcd-syncer log-level debug --data-dir=/var/lib/etcd-syncer
  etcd-syncer log-level debug --http-url=https://10.1.0.4:9380 --http-token-file=/etc/etcd-syncer/http-token
  curl -H "Authorization: Bearer $(cat /etc/etcd-syncer/http-token)" -d '{"level":"debug"}' \\
    http://127.0.0.1:9380/v1/log-level

The change lasts until the process exits. You can also send SIGUSR2 to toggle debug logging.`;

export function logLevelCommand(parent: Command): void {
  addOptions(parent.command('log-level'), 'status')
    .description('show or change the log level of a running etcd-syncer')
    .addArgument(new Argument('[level]', 'the level to set').choices(LOG_LEVELS))
    .addHelpText('after', EXAMPLES)
    .action(async (level: string | undefined, options: Record<string, unknown>) => {
      const config = configOf(options);
      const path = '/v1/log-level';
      using running = await findRunning(config);
      const response = await (level === undefined
        ? running.call({ path })
        : post(running, { path, body: { level } }));
      process.stdout.write(`${(response as { level: string }).level}\n`);
    });
}
