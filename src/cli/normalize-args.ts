import type { Command } from 'commander';
import { SyncerError } from '../base/errors/errors.ts';
import { parseBoolean } from '../config/values.ts';

const PER_CLUSTER = 'each cluster has its own flag';
/** etcdctl flags that users type out of habit, each with a hint on what to use instead. */
const ETCDCTL_FLAG_HINTS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    '--endpoints': `${PER_CLUSTER}: --source-endpoints and --dest-endpoints`,
    '--cacert': `${PER_CLUSTER}: --source-cacert and --dest-cacert`,
    '--cert': `${PER_CLUSTER}: --source-cert and --dest-cert`,
    '--key': `${PER_CLUSTER}: --source-key and --dest-key`,
    '--user': `${PER_CLUSTER}: --source-user and --dest-user`,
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
export function normalizeArgs(program: Command, args: readonly string[]): string[] {
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const command = findCommand(program, args.slice(0, end));
  const normalized: string[] = [];
  for (const arg of joinBooleanValues(command, args.slice(0, end))) {
    const [given = '', ...rest] = arg.split('=');
    const flag = canonicalFlag(command, given);
    const value = rest.join('=');
    const option = findOption(command, flag);
    if (option === undefined) {
      const hint = ETCDCTL_FLAG_HINTS.get(flag);
      if (hint !== undefined)
        throw new SyncerError('CONFIG_INVALID', `${flag} is not supported; ${hint}`);
      // Drop the value: it may be a secret, and it would stop commander from suggesting a similar
      // flag.
      normalized.push(...(flag.startsWith('--') && rest.length > 0 ? [flag] : [arg]));
      continue;
    }
    const takesValue = option.required || option.optional;
    const isOn = takesValue ? undefined : parseBoolean(value || 'true');
    if (takesValue || isOn === undefined) {
      normalized.push(rest.length === 0 ? flag : `${flag}=${value}`);
      continue;
    }
    while (normalized.includes(flag)) normalized.splice(normalized.indexOf(flag), 1);
    if (isOn) normalized.push(flag);
    // Turn the flag off. For a --no-x flag that commander negates, off means that x is true.
    else command.setOptionValueWithSource(option.attributeName(), option.negate, 'cli');
  }
  return [...normalized, ...args.slice(end)];
}

/** Turns `--join true` into `--join=true`. */
function joinBooleanValues(command: Command, args: readonly string[]): string[] {
  const result: string[] = [];
  for (const arg of args) {
    const previousOption = findOption(command, canonicalFlag(command, result.at(-1) ?? ''));
    const isBoolean =
      previousOption !== undefined && !previousOption.required && !previousOption.optional;
    if (isBoolean && /^(true|false)$/.test(arg)) result.push(`${result.pop()}=${arg}`);
    else result.push(arg);
  }
  return result;
}

function findOption({ options }: Command, flag: string): Command['options'][number] | undefined {
  return options.find(({ long }) => long === flag);
}

/**
 * Returns the canonical spelling of a flag that the command has. Any other argument is returned
 * unchanged.
 */
function canonicalFlag(command: Command, given: string): string {
  if (!/^--?\w{2}/.test(given)) return given;
  const canonical = `--${given.replace(/^--?/, '').replaceAll('_', '-')}`;
  return findOption(command, canonical) === undefined ? given : canonical;
}

/** Finds the command or sub-command (such as `snapshot inspect`) that the arguments name. */
function findCommand(program: Command, args: readonly string[]): Command {
  const [name] = args;
  const next = program.commands.find(command => command.name() === name);
  return next === undefined ? program : findCommand(next, args.slice(1));
}
