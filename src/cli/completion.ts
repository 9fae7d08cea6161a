import { Argument, type Command, Option } from 'commander';
import { listNamedFiles } from '../config/names.ts';
import { acceptOptions } from './options/command-options.ts';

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
    .addHelpText('after', EXAMPLES)
    .addOption(new Option('--names', 'list the values of --name, for the script').hideHelp())
    .action((shell: (typeof SHELLS)[number], { names }: { names?: boolean }) => {
      process.stdout.write(names ? nameLines() : { bash, zsh, fish }[shell](parent));
    });
}

function nameLines(): string {
  const files = listNamedFiles(process.env, ['service', 'kit', 'gateway']);
  return files.map(({ name }) => `${name}\n`).join('');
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

/** The branches of a `case` over the words before the cursor. Each sets `next`. */
function caseBranches(program: Command): string {
  return nextWords(program)
    .map(([names, next]) => `    '${names}'*) next='${next}' ;;`)
    .join('\n');
}

function bash(program: Command): string {
  return `_etcd_syncer() {
  local next word=\${COMP_WORDS[COMP_CWORD]} before=("\${COMP_WORDS[@]:1:$((COMP_CWORD-1))}")
  case "\${before[*]}" in
    *' --name' | *' --name =') word=\${word#=} next=$(etcd-syncer completion bash --names) ;;
${caseBranches(program)}
  esac
  COMPREPLY=($(compgen -W "$next" -- "$word"))
}
complete -o default -F _etcd_syncer etcd-syncer
`;
}

/** Unlike bash, zsh does not split a word at "=", so `compset` skips the flag before a path. */
function zsh(program: Command): string {
  return `_etcd_syncer() {
  if [[ \${words[CURRENT-1]} = --name ]] || compset -P 1 '--name='; then
    compadd -- $(etcd-syncer completion zsh --names)
    return
  fi
  if compset -P 1 '--*='; then
    _files
    return
  fi
  local next
  case "\${words[2,CURRENT-1]}" in
${caseBranches(program)}
  esac
  compadd -- \${=next} || _files
}
compdef _etcd_syncer etcd-syncer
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
        const names = long === '--name' ? " -f -a '(etcd-syncer completion fish --names)'" : '';
        const value = required ? ` -r${names}` : '';
        return `${within} -l ${(long ?? '').slice(2)}${value} -d ${quoted(description)}`;
      }),
    ];
  });
  return lines.map(line => `complete -c etcd-syncer ${line}\n`).join('');
}

function quoted(text: string): string {
  return `'${text.replaceAll(/['\\]/g, '\\$&')}'`;
}
