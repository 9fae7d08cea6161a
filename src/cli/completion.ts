import { Argument, type Command } from 'commander';
import { acceptOptions } from './command-options.ts';

const SHELLS = ['bash', 'zsh', 'fish'] as const;
const EXAMPLES = `
Examples:
  source <(etcd-syncer completion bash)      # in ~/.bashrc
  source <(etcd-syncer completion zsh)       # in ~/.zshrc, after compinit
  etcd-syncer completion fish | source       # in ~/.config/fish/config.fish`;

/** Adds `completion`. All other commands must be registered before its action runs. */
export function completionCommand(parent: Command): void {
  acceptOptions(parent.command('completion'))
    .addArgument(new Argument('<shell>').choices(SHELLS))
    .description('print a shell completion script')
    .addHelpText('after', EXAMPLES)
    .action((shell: (typeof SHELLS)[number]) => {
      process.stdout.write(shell === 'fish' ? fish(parent) : bash(parent, shell === 'zsh'));
    });
}

/** Lists the path of a command and of each sub-command, with the words that may follow it. */
function nextWords(command: Command, names = ''): [string, string][] {
  const { commands } = command;
  const options = offeredOptions(command);
  const next = [...commands.map(child => child.name()), ...options.map(({ long }) => long)];
  const nested = commands.flatMap(child => nextWords(child, `${names} ${child.name()}`.trim()));
  // The shell uses the first pattern that matches, so longer paths must come first.
  return [...nested, [names, next.join(' ')]];
}

/** Omits hidden options, which the command accepts but does not use. */
function offeredOptions({ options }: Command): Command['options'] {
  return options.filter(({ hidden }) => !hidden);
}

function bash(program: Command, isZsh: boolean): string {
  const cases = nextWords(program).map(([names, next]) => `    '${names}'*) next='${next}' ;;`);
  return `${isZsh ? 'autoload -U +X bashcompinit && bashcompinit\n' : ''}_etcd_syncer() {
  local next before=("\${COMP_WORDS[@]:1:$((COMP_CWORD-1))}")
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
