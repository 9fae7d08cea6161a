import { Argument, type Command } from 'commander';
import { post } from '../../server/admin-client.ts';
import { LOG_LEVELS } from '../../server/http/log-level-routes.ts';
import { addOptions, configOf, type Flags } from '../options/command-options.ts';
import { addChangingAction, printChange, UNCHANGED } from '../terminal/change.ts';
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
  const command = addOptions(parent.command('log-level'), 'status')
    .addArgument(new Argument('[level]', 'the level to set').choices(LOG_LEVELS))
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, async (level: string | undefined, options: Flags) => {
    const config = configOf(options);
    const path = '/v1/log-level';
    using running = await findRunning(config);
    const before = ((await running.call({ path })) as { level: string }).level;
    if (level !== undefined) await post(running, { path, body: { level } });
    const result = { changed: level !== undefined && level !== before, level: level ?? before };
    return printChange(options, result, () => {
      // Scripts read the level from standard output.
      process.stdout.write(`${result.level}\n`);
      if (level === before) process.stderr.write(`${UNCHANGED}\n`);
      return undefined;
    });
  });
}
