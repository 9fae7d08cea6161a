import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { printable } from '../../base/util/printable.ts';
import type { ReleaseReport } from '../../modes/commands.ts';
import { commandInAnyMode } from '../modes.ts';
import { addOptions, configOf, type Flags } from '../options/command-options.ts';
import { addChangingAction, printChange } from '../terminal/change.ts';
import { commandContext, interruptSignal } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';
import { detail, item, printableLines, type Text } from '../terminal/print.ts';

const EXAMPLES = `
Examples:
  etcd-syncer release --source-peers=http://10.0.0.1:2380 --dry-run
  etcd-syncer release --source-peers=http://10.0.0.1:2380

Run it at the site of a primary that has no leader because it lost etcd-syncer during a switchover. It needs
one peer URL and most of the members, and no data directory. No acknowledged write is lost. It refuses once
the switchover has made this cluster the standby. If it is interrupted, run it again.

Exit code 0: released, or ready in a dry run; 3: refused or failed, with the reason in the output.`;

export function releaseCommand(parent: Command): void {
  const command = addOptions(parent.command('release'), 'release')
    .option('--dry-run', 'report whether the cluster can be released, without changing anything')
    .option('--yes', 'do not ask for confirmation')
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, async (options: Flags) => {
    const config = configOf(options);
    if (config.sourcePeers.length === 0)
      throw new SyncerError('CONFIG_INVALID', "set --source-peers to a member's peer URL");
    const ask = async (plan: ReleaseReport): Promise<boolean> => {
      if (options.dryRun === true) return false;
      if (plan.virtual_members.length > 0)
        await confirm(`${reportText(plan)}Remove the virtual members?`, options);
      return true;
    };
    const signal = interruptSignal('the release is unfinished: run the same command again');
    const report = await commandInAnyMode('release')(commandContext(config), ask, signal);
    const changed = report.released && report.virtual_members.length > 0;
    return printChange(options, { ...report, changed }, () => reportText(report));
  });
}

function reportText(report: ReleaseReport): Text {
  const { cluster_id, members, virtual_members, released, warnings } = report;
  if (virtual_members.length === 0)
    return `Cluster ${cluster_id} has no virtual members, so there is nothing to release.\n`;
  return printableLines([
    `Cluster ${cluster_id} ${released ? 'is released, and accepts writes again' : 'can be released'}.`,
    item('  members          ', members.join(', ')),
    item(
      '  virtual members  ',
      printable(`${virtual_members.join(', ')}${released ? ' (removed)' : ''}`),
    ),
    ...warnings.map(text => detail(`warning: ${text}`)),
  ]);
}
