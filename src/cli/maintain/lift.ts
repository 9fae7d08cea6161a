import type { Command } from 'commander';
import type { LiftPlan } from '../../modes/commands.ts';
import { commandIn } from '../modes.ts';
import { addOptions } from '../options/command-options.ts';
import { currentConfigOf } from '../options/load-config.ts';
import { commandContext, printResult } from '../terminal/command-io.ts';
import { restoreCommands } from '../terminal/shell-commands.ts';

const EXAMPLES = `
Examples:
  etcd-syncer lift --config=/etc/etcd-syncer/config.yaml

Only prints the commands, and changes nothing. Stop every etcd-syncer of the pair first: anything written to the
standby after the snapshot is lost. See "Raise the revision of a standby" in docs/2-set-up/mirror-mode.md.`;

/**
 * The commands that raise a standby's revision by saving a snapshot and restoring it with
 * --bump-revision.
 */
interface LiftCommands {
  /** Commands to run while the members are running. */
  readonly save: readonly string[];
  /** One command per member, to run after all members have been stopped. */
  readonly restore: readonly string[];
}

export function liftCommand(parent: Command): void {
  addOptions(parent.command('lift'), 'run')
    .option('--json', 'print the commands as a JSON object')
    .addHelpText('after', EXAMPLES)
    .action(async (options: Record<string, unknown>) => {
      const config = await currentConfigOf(options);
      const plan = await commandIn(config, 'lift')(commandContext(config));
      const { state, text } = plan;
      const commands = liftCommandsOf(plan);
      const isDone = commands.save.length === 0;
      const instructions = isDone ? `Nothing to do: ${text}.\n` : formatInstructions(commands);
      printResult(options, { state, commands }, () => instructions);
    });
}

/** Returns no commands if the standby's revision is high enough. */
export function liftCommandsOf({ lift }: LiftPlan): LiftCommands {
  if (lift === undefined) return { save: [], restore: [] };
  const restore = restoreCommands(lift.file, lift.members, {
    token: `revision-${lift.target}`,
    flags: [`--bump-revision=${lift.increase}`, '--mark-compacted'],
  });
  return { save: lift.save, restore };
}

function formatInstructions({ save, restore }: LiftCommands): string {
  return `1. Make sure that every etcd-syncer of this pair is stopped and nothing else writes to the standby. Save its data:

  ${save.join('\n  ')}

2. Stop all standby members and move their data directories aside. Copy the file to each member and restore it:

  ${restore.join('\n\n  ')}

3. Start all members, then every etcd-syncer.
`;
}
