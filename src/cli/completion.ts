import { Argument, type Command } from 'commander';
import { acceptOptions } from './command-options.ts';

const SHELLS = ['bash', 'zsh', 'fish'] as const;
const EXAMPLES = `
Examples:
  source <(etcd-syncer completion bash)      # in ~/.bashrc
  source <(etcd-syncer completion zsh)       # in ~/.zshrc, behind compinit
  etcd-syncer completion fish | source       # in ~/.config/fish/config.fish`;

/** Needs all other commands to be there when it runs. */
export function completionCommand(parent: Command): void {
  acceptOptions(parent.command('completion'))
    .addArgument(new Argument('<shell>').choices(SHELLS))
    .description('print what has a shell complete commands and flags')
    .addHelpText('after', EXAMPLES)
    .action((shell: (typeof SHELLS)[number]) => {
      process.stdout.write(shell === 'fish' ? fish(parent) : bash(parent, shell === 'zsh'));
    });
}

/** Lists, for a command and each sub-command, its path of names and the words that may follow. */
function nextWords(command: Command, names = ''): [string, string][] {
  const { commands } = command;
  const options = offeredOptions(command);
  const next = [...commands.map(child => child.name()), ...options.map(({ long }) => long)];
  const below = commands.flatMap(child => nextWords(child, `${names} ${child.name()}`.trim()));
  // A shell takes the first pattern that fits: the longer one has to be before.
  return [...below, [names, next.join(' ')]];
}

/** Hidden options are accepted, but the command does not use them. */
function offeredOptions({ options }: Command): Command['options'] {
  return options.filter(({ hidden }) => !hidden);
}

function bash(program: Command, isZsh: boolean): string {
  const cases = nextWords(program).map(([names, next]) => `    '${names}'*) next='${next}' ;;`);
  return `${isZsh ? 'autoload -U +X bashcompinit && bashcompinit\n' : ''}_etcd_syncer() {
  local next before=("\${COMP_WORDS[@]:1:COMP_CWORD-1}")
  case "\${before[*]}" in
${cases.join('\n')}
  esac
  COMPREPLY=($(compgen -W "$next" -- "\${COMP_WORDS[COMP_CWORD]}"))
}
complete -o default -F _etcd_syncer etcd-syncer
`;
}

function fish(program: Command): string {
  const lines = program.commands.flatMap(command => {
    const name = command.name();
    const within = `-n '__fish_seen_subcommand_from ${name}'`;
    return [
      `-n __fish_use_subcommand -f -a ${name} -d ${quoted(command.description())}`,
      ...command.commands.map(
        child => `${within} -f -a ${child.name()} -d ${quoted(child.description())}`,
      ),
      ...offeredOptions(command).map(({ long, description, required }) => {
        const value = required ? ' -r' : '';
        return `${within} -l ${(long ?? '').slice(2)}${value} -d ${quoted(description)}`;
      }),
    ];
  });
  return lines.map(line => `complete -c etcd-syncer ${line}\n`).join('');
}

function quoted(text: string): string {
  return `'${text.replaceAll(/['\\]/g, '\\$&')}'`;
}
