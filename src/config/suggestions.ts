import { resolve } from 'node:path';
import { shellQuote } from '../base/util/shell-quote.ts';
import type { GivenFlags } from './load.ts';
import { type FileRole, nameOfFile } from './names.ts';
import { type Command, isPath, withoutSecret } from './option.ts';
import { PROMOTION_OPTIONS } from './options/promotion.ts';
import { OPTIONS, type OptionName } from './options.ts';

/*
 * Messages suggest commands in backticks, without the flags that depend on the installation. Those
 * are added here when a message leaves the process, so that each command works as printed.
 */

/** The options that each command takes from the table. The other commands need none. */
export const OPTIONS_OF_COMMAND: Readonly<Record<string, Command>> = {
  run: 'run',
  preflight: 'run',
  config: 'run',
  bootstrap: 'bootstrap',
  adopt: 'run',
  gateway: 'gateway',
  status: 'status',
  'log-level': 'status',
  check: 'check',
  probe: 'probe',
  resync: 'run',
  lift: 'run',
  leave: 'leave',
  reset: 'log-dump',
  'log dump': 'log-dump',
  'auth held': 'auth',
  'auth settle': 'auth',
  promote: 'promote',
  rehearse: 'promote',
  fence: 'run',
  switchover: 'switchover',
  failback: 'run',
  release: 'release',
  history: 'history',
  undo: 'undo',
  restore: 'history',
};

const OWN_COMMAND = /`etcd-syncer ([^`\n]+)`/g;
const IS_COMPLETE = / --(help|config|data-dir|http-url|name|all)(?![\w-])/;

/** Beside any of these flags, --name selects no file. */
export const OTHER_TARGET = /^--(config|data-dir|.*endpoints|.*-peers|http-url|archive)$/;

/**
 * Adds `flags` to each suggested command that uses them, and leaves out any password.
 *
 * @param inputFlags added to `history`, `undo` and `restore`, which have inputs of their own
 */
export function completeCommands(
  text: string,
  flags: GivenFlags,
  inputFlags: readonly string[] = [],
): string {
  return text.replaceAll(OWN_COMMAND, (whole, line: string) => {
    const command = commandOf(line.split(' '));
    if (!command || IS_COMPLETE.test(line)) return whole;
    const readsHistory = command === 'history' || command === 'undo';
    const present = new Set(line.split(' ').map(flagName));
    // `undo` has no flags for a whole pair, and any endpoints would hide the options that `run` stored.
    const added = present.has('--saved')
      ? flagsFor(command, { config: flags.config, dataDir: flags.dataDir }, shellQuote)
      : [...flagsFor(command, flags, shellQuote), ...(readsHistory ? inputFlags : [])];
    // These are other inputs, which it conflicts with.
    if (present.has('--from-cluster')) present.add('--from-wal').add('--snapshot');
    const missing = added.filter(flag => !present.has(flagName(flag)));
    return `\`etcd-syncer ${[line, ...preferName(line.split(' '), missing, flags)].join(' ')}\``;
  });
}

/** Returns a command as an indented line of a step, with the flag that selects the file `config`. */
export function stepCommand(line: string, config: string): string {
  return `  ${completeCommands(`\`etcd-syncer ${line}\``, { config }).slice(1, -1)}`;
}

/** Like `completeCommands`, for arguments that no shell will read. */
export function completeArguments(args: readonly string[], flags: GivenFlags): readonly string[] {
  const command = commandOf(args);
  const added = command ? flagsFor(command, flags, text => text) : [];
  const missing = added.filter(flag => !args.map(flagName).includes(flagName(flag)));
  return [...args, ...preferName(args, missing, flags)];
}

/** Replaces the added --config with --name, if that selects the same file for this command line. */
function preferName(args: readonly string[], added: string[], flags: GivenFlags): string[] {
  const targets = [...args, ...added].map(flagName).filter(flag => OTHER_TARGET.test(flag));
  if (targets.join() !== '--config' || args.map(flagName).includes('--config')) return added;
  const isForGateway = args[0] === 'gateway' || args.includes('--gateway');
  const roles: FileRole[] = isForGateway ? ['gateway', 'service'] : ['service', 'kit'];
  const name = nameOfFile(String(flags.config), roles, process.env);
  if (name === undefined || (flags.name ?? name) !== name) return added;
  const others = added.filter(flag => !['--config', '--name'].includes(flagName(flag)));
  return [`--name=${name}`, ...others];
}

function commandOf([first = '', second]: readonly string[]): Command | undefined {
  const name = [first, `${first} ${second}`].find(key => Object.hasOwn(OPTIONS_OF_COMMAND, key));
  return name === undefined ? undefined : OPTIONS_OF_COMMAND[name];
}

function flagsFor(command: Command, flags: GivenFlags, quote: (text: string) => string): string[] {
  return (Object.keys(OPTIONS) as OptionName[]).flatMap(name => {
    const option = OPTIONS[name];
    const value = withoutSecret(option, flags[name]);
    if (value === undefined || !option.commands.includes(command)) return [];
    // A flag for one promotion is not meant for the next command, which may be its undo.
    if (name in PROMOTION_OPTIONS) return [];
    if (value === true) return [`--${option.flag}`];
    const text = String(value);
    return [`--${option.flag}=${quote(isPath(option, text) ? resolve(text) : text)}`];
  });
}

export function flagName(flag: string): string {
  return flag.replace(/=.*/s, '');
}
