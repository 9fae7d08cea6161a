import { type Command, Option } from 'commander';
import { addOptions, parseClusterId } from '../options/command-options.ts';
import { addChangingAction, type Reported } from '../terminal/change.ts';
import { addVerbose } from '../terminal/verbose.ts';
import { watcherOption } from './frozen-watchers.ts';
import { runPromote } from './promote.ts';

const EXAMPLES = `
Examples:
  etcd-syncer rehearse                      # make the standby writable for a test
  etcd-syncer rehearse --end                # discard the test's writes, and catch up
  etcd-syncer rehearse --confirm-cleanup    # confirm that the test's clients are gone

The primary keeps its clients, and its writes wait on etcd-syncer's disk. --end refuses to take back a real
promotion, so a routine can use it safely. Only \`etcd-syncer promote --undo\` does that.

Exit code 0: started or ended, or ready in a dry run; 3: failed or not ready, with the reason in the output.`;

export function rehearseCommand(parent: Command): void {
  const command = addVerbose(
    addOptions(parent.command('rehearse'), 'promote'),
    'each step, and advice on locks and watches',
  )
    .addOption(
      new Option('--end', "save and discard the test's writes, and catch up").conflicts([
        'check',
        'bumpRevision',
      ]),
    )
    .addOption(
      new Option(
        '--confirm-cleanup',
        "after --end, confirm that the test's clients have stopped: replica mode forwards writes again, and mirror mode accepts what the test has left",
      ).conflicts(['end', 'dryRun', 'check', 'bumpRevision', 'clusterId']),
    )
    .option('--dry-run', 'report whether that is possible, without changing anything')
    .option('--yes', 'do not ask for confirmation')
    .addOption(watcherOption())
    .option('--check', 'compare the standby with the primary before the rehearsal starts')
    .option(
      '--cluster-id <hex>',
      "with --end: the standby's cluster ID, if the test has erased the rehearsal's record",
      parseClusterId,
    )
    .addHelpText('after', EXAMPLES);
  addChangingAction(command, runRehearse);
}

async function runRehearse({
  end,
  confirmCleanup,
  ...flags
}: Record<string, unknown>): Promise<Reported> {
  if (confirmCleanup) return await (await import('./confirm-cleanup.ts')).confirmCleanup(flags);
  return await runPromote({
    ...flags,
    ...(end ? { undo: true, endsOnlyRehearsal: true } : { rehearsal: true }),
  });
}
