import { existsSync } from 'node:fs';
import type { Command } from 'commander';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { printable } from '../../base/util/printable.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { ALL_MODES } from '../modes.ts';
import { addOptions, configOf, type Flags } from '../options/command-options.ts';
import { warnOfUnfinished } from '../pair/unfinished.ts';
import { addChangingAction, printChange } from '../terminal/change.ts';
import { commandContext } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';

const EXAMPLES = `
Examples:
  etcd-syncer reset --data-dir=/var/lib/etcd-syncer

Use it, with the service stopped, when a procedure asks for an empty data directory. It changes neither cluster.
It keeps what the clusters cannot give back: the history, and the data that was saved from an old primary.`;

interface ResetFlags extends Flags {
  readonly force?: boolean;
}

export function resetCommand(parent: Command): void {
  const command = addOptions(parent.command('reset'), 'log-dump')
    .option('--force', "also discard the primary's writes that were received during a rehearsal")
    .option('--yes', 'do not ask for confirmation')
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, async (flags: ResetFlags) => {
    const config = configOf(flags);
    const { dataDir } = config;
    requireDataDir(dataDir);
    await using _lock = await dataDir.lock();
    if (flags.force !== true) await refuseBacklog(dataDir);
    await warnOfUnfinished(commandContext(config), 'reset');
    const name = printable(dataDir.path);
    const use = existsSync(dataDir.archiveOnly.path) ? '' : ', which a failover needs';
    await confirm(`Delete the log and state in ${name}${use}?`, flags);
    const changed = await dataDir.reset(new Date());
    return printChange(flags, { changed, data_dir: dataDir.path }, () => [
      changed
        ? `Emptied ${name}. Its history and saved data were kept.`
        : `${name} has no log or state.`,
    ]);
  });
}

/** The standby lacks the writes received during a rehearsal, and the primary may have lost them. */
async function refuseBacklog(dataDir: DataDir): Promise<void> {
  const force = 'stop etcd-syncer, and discard them with `etcd-syncer reset --force`';
  const hasBacklog = await recordsRehearsal(dataDir).catch((cause: unknown) => {
    const text = `could not check for writes that were received during a rehearsal (${errorText(cause)}). If there are any, ${force}`;
    throw new SyncerError('DATA_DIR', text, {}, { cause });
  });
  if (!hasBacklog) return;
  const text = `${dataDir} may have the only copy of the writes received during a rehearsal. Start etcd-syncer, and run \`etcd-syncer rehearse --end\`, which gives them to the standby. Only if that is impossible, ${force}`;
  throw new SyncerError('PROMOTE_UNDER_WAY', text);
}

async function recordsRehearsal(dataDir: DataDir): Promise<boolean> {
  for (const mode of ALL_MODES) if (await mode.recordsRehearsal(dataDir)) return true;
  return false;
}

/** Other directories may have a `log` or a `state` too. A damaged file still counts, so none is read. */
function requireDataDir(dataDir: DataDir): void {
  const { options, identity, addresses, standby, members, watch, state, log } = dataDir;
  const isMarked = [options.path, identity.path, addresses.path, standby, members].some(existsSync);
  if (isMarked || (existsSync(state) && [log, watch].some(existsSync))) return;
  const text = `${dataDir} is not an etcd-syncer data directory: check --data-dir`;
  throw new SyncerError('DATA_DIR', text);
}
