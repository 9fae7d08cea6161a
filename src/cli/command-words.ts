import type { Command } from 'commander';
import { SyncerError } from '../base/errors/errors.ts';
import { parseBoolean } from '../config/values.ts';

const CLUSTERS = 'each cluster has its own flag';
/** etcdctl flags that users type out of habit, each with a hint on what to use instead. */
const OF_ETCDCTL: ReadonlyMap<string, string> = new Map(
  Object.entries({
    '--endpoints': `${CLUSTERS}: --source-endpoints and --dest-endpoints`,
    '--cacert': `${CLUSTERS}: --source-cacert and --dest-cacert`,
    '--cert': `${CLUSTERS}: --source-cert and --dest-cert`,
    '--key': `${CLUSTERS}: --source-key and --dest-key`,
    '--user': `${CLUSTERS}: --source-user and --dest-user`,
    '--password':
      'passwords would be visible in the process list: use --source-password-file and --dest-password-file',
    '--insecure-skip-tls-verify':
      'certificates are always verified: pass their CAs with --source-cacert and --dest-cacert',
    '--discovery-srv': 'list the client URLs in --source-endpoints and --dest-endpoints',
    '--write-out': 'use --json',
  }),
);

/**
 * Rewrites the flag spellings that etcd's own programs accept into the single form that commander
 * knows: `--join=true` for `--join`, one dash for two, and `_` for `-`. If a boolean flag is
 * repeated, the last one wins, and `--join=false` overrides an environment variable.
 *
 * Invalid boolean values and unknown flags are passed on, so that commander can reject them and
 * suggest alternatives. Throws CONFIG_INVALID for an etcdctl flag that has no direct equivalent.
 *
 * @param args the command line, without the program name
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
      if (answer !== undefined) throw new SyncerError('CONFIG_INVALID', `${flag} is not supported; ${answer}`);
      // Drop the value: it may be a secret, and it would stop commander from suggesting a similar
      // flag.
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
    // Turn the flag off. For a --no-x flag that commander negates, off means that x is true.
    else command.setOptionValueWithSource(option.attributeName(), option.negate, 'cli');
  }
  return [...left, ...words.slice(end)];
}

/** Turns `--join true` into `--join=true`. */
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

/**
 * Returns the canonical spelling of a flag that the command has. Any other argument is returned
 * unchanged.
 */
function knownFlag(command: Command, given: string): string {
  if (!/^--?\w{2}/.test(given)) return given;
  const meant = `--${given.replace(/^--?/, '').replaceAll('_', '-')}`;
  return optionOf(command, meant) === undefined ? given : meant;
}

/** Finds the command or sub-command (such as `snapshot inspect`) that the arguments name. */
function commandOf(program: Command, words: readonly string[]): Command {
  const [name] = words;
  const next = program.commands.find(command => command.name() === name);
  return next === undefined ? program : commandOf(next, words.slice(1));
}
