import { Command, CommanderError } from 'commander';
import { addCommands } from '../src/cli/commands.ts';
import { OPTIONS } from '../src/config/options.ts';

const SHARED_FLAGS = new Set<string | undefined>([
  '--help-all',
  ...Object.values(OPTIONS).map(({ flag }) => `--${flag}`),
]);
/** The help paragraph that describes the shared options, which have their own page. */
const SHARED_FOOTER = /^Options outside the /;

/** Builds the command reference from the help of each command. */
export async function commandReference(): Promise<string> {
  const program = new Command('etcd-syncer');
  await addCommands(program);
  const intro =
    'Generated from `etcd-syncer COMMAND --help-all`. The options that commands share are in [Options](options.md).';
  return ['# Commands\n', `${intro}\n`, ...sectionsOf(program, [])].join('\n');
}

function sectionsOf(parent: Command, path: readonly string[]): string[] {
  return parent.commands.flatMap(command => {
    const names = [...path, command.name()];
    if (command.commands.length > 0) return sectionsOf(command, names);
    return `## ${names.join(' ')}\n\n\`\`\`text\n${helpOf(command)}\n\`\`\`\n`;
  });
}

function helpOf(command: Command): string {
  for (const option of command.options) if (SHARED_FLAGS.has(option.long)) option.hideHelp();
  let help = '';
  command.configureOutput({
    writeOut: text => {
      help += text;
    },
    getOutHelpWidth: () => 100,
    getOutHasColors: () => false,
  });
  command.helpOption(false).exitOverride();
  try {
    if (command.options.some(({ long }) => long === '--help-all'))
      command.parseOptions(['--help-all']);
    else command.help();
  } catch (error) {
    // Commander ends every help by exiting.
    if (!(error instanceof CommanderError)) throw error;
  }
  return help
    .split(/\n{2,}/)
    .filter(paragraph => !SHARED_FOOTER.test(paragraph))
    .join('\n\n')
    .trim();
}
