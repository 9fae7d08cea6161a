import type { Command } from 'commander';
import { SyncerError } from '../base/errors/errors.ts';
import { printable } from '../base/util/printable.ts';
import { HeldAuthFiles, type HeldSince } from '../mirror/writer/auth/held-auth.ts';
import { addOptions, configOf } from './command-options.ts';

const EXAMPLES = `
Examples:
  etcd-syncer auth held --data-dir=/var/lib/etcd-syncer
  etcdctl --endpoints=10.1.0.1:2379 user passwd alice
  etcd-syncer auth settle alice --data-dir=/var/lib/etcd-syncer`;

/**
 * Adds `auth`, which lists held changes of users, roles and auth, and strikes off those that were done by hand. Works
 * beside a running replicator.
 */
export function authCommand(parent: Command): void {
  const auth = parent
    .command('auth')
    .description('changes of users and roles that were not carried over')
    .addHelpText('after', EXAMPLES);
  addOptions(auth.command('held'), 'auth')
    .description('list what is held')
    .action(async options => {
      const { items } = await openHeld(options);
      for (const item of items) process.stdout.write(`${describe(item)}\n`);
    });
  addOptions(auth.command('settle'), 'auth')
    .description(
      'strike off what was done at the destination by hand: a user, `role:NAME` or `auth`',
    )
    .argument('<subject>', 'as `auth held` prints it')
    .action(async (subject: string, options) => {
      const held = await openHeld(options);
      // `auth held` prints names escaped. An exact match takes precedence over an escaped one.
      const subjects = held.items.map(item => item.subject);
      const count = held.settle(
        subjects.includes(subject)
          ? subject
          : (subjects.find(raw => printable(raw) === subject) ?? subject),
      );
      if (count === 0) {
        throw new SyncerError('AUTH_NOT_HELD', `nothing is held of ${JSON.stringify(subject)}`);
      }
      process.stdout.write(`${printable(subject)}: ${count} settled.\n`);
    });
}

/** Errors: DATA_DIR, also for a directory that no replicator has used: nothing is held there, wherever it is. */
async function openHeld(options: Record<string, unknown>): Promise<HeldAuthFiles> {
  const { dataDir } = configOf(options);
  if ((await dataDir.clusterId()) === undefined) {
    throw new SyncerError(
      'DATA_DIR',
      `${dataDir} is not that of a replicator: name it with --data-dir`,
    );
  }
  return new HeldAuthFiles(dataDir.heldAuth);
}

function describe({ subject, code, what, since }: HeldSince): string {
  return [subject, code, what, `since ${since}`].map(printable).join('\t');
}
