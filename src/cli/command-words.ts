import type { Command } from 'commander';
import { SyncerError } from '../base/errors/errors.ts';
import { parseBoolean } from '../config/values.ts';

const CLUSTERS = 'there are two clusters here';
/** Flags of etcdctl that users type from habit, each with a hint on what to use here. */
const OF_ETCDCTL: ReadonlyMap<string, string> = new Map(
  Object.entries({
    '--endpoints': `${CLUSTERS}: --source-endpoints and --dest-endpoints`,
    '--cacert': `${CLUSTERS}: --source-cacert and --dest-cacert`,
    '--cert': `${CLUSTERS}: --source-cert and --dest-cert`,
    '--key': `${CLUSTERS}: --source-key and --dest-key`,
    '--user': `${CLUSTERS}: --source-user and --dest-user`,
    '--password':
      'a process list would show it: use --source-password-file and --dest-password-file',
    '--insecure-skip-tls-verify':
      'certificates are always checked: name their CA with --source-cacert and --dest-cacert',
    '--discovery-srv': 'name the client URLs with --source-endpoints and --dest-endpoints',
    '--write-out': 'use --json',
  }),
);

/**
 * Takes flags as etcd's own programs do: `--join=true` beside `--join`, one dash for two, and `_` for `-`. Commander knows
 * one form alone. The last word on a flag that is on or off counts, and `--join=false` goes before a variable that says otherwise.
 *
 * @param words of the command line, without the program
 * @returns the words for commander, which refuses a value that is neither true nor false, and suggests flags that look
 * like an unknown one
 * Errors: CONFIG_INVALID for a flag of etcdctl that has another name here.
 */
export function takeWords(program: Command, words: readonly string[]): string[] {
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const command = commandOf(program, words.slice(0, end));
  const left: string[] = [];
  for (const word of joined(command, words.slice(0, end))) {
    const [given = '', ...rest] = word.split('=');
    const flag = knownFlag(command, given);
    const value = rest.join('=');
    const option = optionOf(command, flag);
    if (option === undefined) {
      const answer = OF_ETCDCTL.get(flag);
      if (answer !== undefined) throw new SyncerError('CONFIG_INVALID', `no ${flag}: ${answer}`);
      // The value may be a secret, and hides from commander what the flag looks like.
      left.push(...(flag.startsWith('--') && rest.length > 0 ? [flag] : [word]));
      continue;
    }
    const takesValue = option.required || option.optional;
    const isOn = takesValue ? undefined : parseBoolean(value || 'true');
    if (takesValue || isOn === undefined) {
      left.push(rest.length === 0 ? flag : `${flag}=${value}`);
      continue;
    }
    while (left.includes(flag)) left.splice(left.indexOf(flag), 1);
    if (isOn) left.push(flag);
    // Commander's own --no-x says that x is false.
    else command.setOptionValueWithSource(option.attributeName(), option.negate, 'cli');
  }
  return [...left, ...words.slice(end)];
}

/** `--join true` becomes `--join=true`. */
function joined(command: Command, words: readonly string[]): string[] {
  const result: string[] = [];
  for (const word of words) {
    const before = optionOf(command, knownFlag(command, result.at(-1) ?? ''));
    const isOnOrOff = before !== undefined && !before.required && !before.optional;
    if (isOnOrOff && /^(true|false)$/.test(word)) result.push(`${result.pop()}=${word}`);
    else result.push(word);
  }
  return result;
}

function optionOf({ options }: Command, flag: string): Command['options'][number] | undefined {
  return options.find(({ long }) => long === flag);
}

/** Returns our spelling of a flag, if the command has that flag; otherwise the flag as given. */
function knownFlag(command: Command, given: string): string {
  if (!/^--?\w{2}/.test(given)) return given;
  const meant = `--${given.replace(/^--?/, '').replaceAll('_', '-')}`;
  return optionOf(command, meant) === undefined ? given : meant;
}

/** Finds the command that the words name, which may be a sub-command, as in `snapshot inspect`. */
function commandOf(program: Command, words: readonly string[]): Command {
  const [name] = words;
  const next = program.commands.find(command => command.name() === name);
  return next === undefined ? program : commandOf(next, words.slice(1));
}
