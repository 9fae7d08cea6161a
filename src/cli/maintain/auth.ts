import type { Command } from 'commander';
import { ERROR_CODES } from '../../base/errors/error-codes.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import type { HeldItem } from '../../base/model/auth.ts';
import { printable } from '../../base/util/printable.ts';
import type { HeldChanges } from '../../modes/commands.ts';
import { openSocket } from '../../server/admin-client.ts';
import { commandInAnyMode, modeOf } from '../modes.ts';
import { addOptions, configOf, type Flags } from '../options/command-options.ts';
import { warnOfUnfinished } from '../pair/unfinished.ts';
import { ActiveInstance } from '../service/active-instance.ts';
import { addChangingAction, printChange } from '../terminal/change.ts';
import { commandContext, stderrLogger } from '../terminal/command-io.ts';
import { print } from '../terminal/print.ts';

const EXAMPLES = `
Examples:
  etcd-syncer auth held --data-dir=/var/lib/etcd-syncer
  etcdctl --endpoints=10.1.0.1:2379 user passwd alice
  etcd-syncer auth settle alice --data-dir=/var/lib/etcd-syncer`;

/**
 * Adds the `auth` command. A change to users or roles that cannot be applied at the destination is
 * "held": recorded in the data directory while replication continues. `auth held` lists these
 * changes. After making one manually, the operator marks it as resolved. Safe
 * to use while etcd-syncer is running.
 */
export function authCommand(parent: Command): void {
  const auth = parent.command('auth').addHelpText('after', EXAMPLES);
  addOptions(auth.command('held'), 'auth')
    .description('list the auth changes that were not applied to the standby')
    .action(async options => {
      const { items } = await openHeld(options);
      // Scripts count the lines of standard output.
      if (items.length === 0) print(process.stderr, 'No changes are held.\n');
      for (const item of items) process.stdout.write(`${describe(item)}\n`);
      for (const code of new Set(items.map(item => item.code)))
        print(process.stderr, `${code}: ${ERROR_CODES[code].action}\n`);
    });
  const command = addOptions(auth.command('settle'), 'auth')
    .description('mark a held change as resolved after making it manually at the standby')
    .argument('<subject>', 'a user name, `role:NAME` or `auth`, as printed by `auth held`');
  addChangingAction(command, async (subject: string, options: Flags) => {
    await warnOfUnfinished(commandContext(configOf(options)), 'auth settle');
    const held = await openHeld(options);
    // `auth held` prints names escaped. An exact match takes precedence over an escaped one.
    const subjects = held.items.map(item => item.subject);
    const count = await held.resolve(
      subjects.includes(subject)
        ? subject
        : (subjects.find(raw => printable(raw) === subject) ?? subject),
    );
    return printChange(options, { changed: count > 0, subject, settled: count }, () => [
      count > 0
        ? `${printable(subject)}: ${count} settled.`
        : `No changes are held for ${printable(subject)}. \`etcd-syncer auth held\` lists all that are.`,
    ]);
  });
}

/**
 * Throws DATA_DIR if etcd-syncer has never used the directory, so that a wrong --data-dir does not
 * look like an empty list.
 */
async function openHeld(options: Record<string, unknown>): Promise<HeldChanges> {
  const config = configOf(options);
  const { dataDir } = config;
  const socket = await openSocket(dataDir);
  if (socket !== undefined) {
    // A passive instance has at most a copy, which the active one overwrites.
    const active = new ActiveInstance(socket, stderrLogger(config));
    const { auth } = modeOf(await active.findActive()).commands;
    if (active.isForwarded && auth !== undefined) return await auth(dataDir, active);
  }
  if ((await dataDir.clusterId()) === undefined) {
    throw new SyncerError(
      'DATA_DIR',
      `${dataDir} is not an etcd-syncer data directory: check --data-dir`,
    );
  }
  return await commandInAnyMode('auth')(dataDir, undefined);
}

function describe({ subject, code, what, since }: HeldItem): string {
  return [subject, code, what, `since ${since}`].map(printable).join('\t');
}
