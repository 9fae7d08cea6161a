import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { refuseUnsafeOptions } from '../../config/applicability.ts';
import type { Config } from '../../config/options.ts';
import { startCommand } from '../../config/systemd.ts';
import type { AdoptReport, AdoptRequest } from '../../modes/commands.ts';
import { commandIn, modeOf } from '../modes.ts';
import { addOptions, type Flags, parseClusterId, settingsOf } from '../options/command-options.ts';
import { addChangingAction, printChange } from '../terminal/change.ts';
import { commandContext, interruptSignal, preferPlainLog } from '../terminal/command-io.ts';
import { confirm } from '../terminal/confirm.ts';
import { detail, item, printableLines, type Text } from '../terminal/print.ts';

const EXAMPLES = `
Examples:
  etcd-syncer adopt --config=/etc/etcd-syncer/config.yaml --overwrite=cdf818194e3a8c32 --dry-run
  etcd-syncer adopt --config=/etc/etcd-syncer/config.yaml --overwrite=cdf818194e3a8c32

\`run\` adopts an empty cluster by itself. Use this command to convert a mirror, to start again after a divergence,
or to confirm the direction if the primary is empty too. Stop etcd-syncer first, and use the host and options of
\`run\`. It saves the new standby's data in --data-dir, removes the old learner and local log, and leaves the
cluster without a leader. The next \`run\` replaces its data; until then, \`leave --release-standby\` gives it back.

Exit code 0: adopted, or ready in a dry run; 3: refused or rolled back, with the reason in the output.`;

interface AdoptFlags extends Flags, AdoptRequest {}

export function adoptCommand(parent: Command): void {
  const command = addOptions(parent.command('adopt'), 'run')
    .option('--overwrite <cluster-id>', "the destination's cluster ID, in hex", parseClusterId)
    .option('--force', 'with --overwrite: also replace data that is not a copy of the primary')
    .option('--dry-run', 'show the plan without changing anything')
    .option('--yes', 'do not ask for confirmation')
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, async (flags: AdoptFlags) => {
    preferPlainLog(flags);
    const loaded = settingsOf(flags);
    const { config } = loaded;
    const adopt = commandIn(config, 'adopt');
    if (flags.force && flags.overwrite === undefined)
      throw new SyncerError('CONFIG_INVALID', '--force needs --overwrite');
    refuseUnsafeOptions(loaded);
    modeOf(config).validateOptions(config);
    await modeOf(config).validateFiles(config, process.env);

    const question = "Replace the new standby's data with the primary's?";
    const report = await adopt(commandContext(config), {
      ...flags,
      confirm: plan => confirm(`${reportText(plan, config)}${question}`, flags),
      signal: interruptSignal('it was interrupted'),
    });
    if (report === 'adopted-before')
      return printChange(flags, { changed: false, adopted: true }, () => [
        `The standby has been adopted already. To seed it, start etcd-syncer: ${startCommand(config.config)}.`,
      ]);
    return printChange(flags, { ...report, changed: report.adopted }, () =>
      reportText(report, config),
    );
  });
}

function reportText(report: AdoptReport, { ha, config }: Config): Text {
  const { source, destination, virtual_members, warnings, adopted, saved } = report;
  const others = ha ? ' Then run `etcd-syncer reset` at the other instances, and start them.' : '';
  return printableLines([
    `Cluster ${destination} ${adopted ? 'is now' : 'can become'} the standby of cluster ${source}.`,
    item('  members          ', report.members.join(', ')),
    ...(report.contents === undefined ? [] : [item('  its data         ', report.contents)]),
    item('  virtual members  ', virtual_members.join(', ')),
    ...(saved === undefined ? [] : [item('  saved in         ', saved)]),
    ...warnings.map(text => detail(`warning: ${text}`)),
    ...(adopted ? [`To seed it, start etcd-syncer: ${startCommand(config)}.${others}`] : []),
  ]);
}
