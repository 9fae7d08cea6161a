import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { parseBoolean } from '../../config/values.ts';

const PER_CLUSTER = 'each cluster has its own flag';
const NO_MEMBER_LIST = 'etcd-syncer reads the members from --source-endpoints, so omit it';
/** Flags of etcdctl and etcd that users type out of habit, each with a hint on what to use instead. */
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
    '--initial-cluster': NO_MEMBER_LIST,
    '--initial-cluster-state': NO_MEMBER_LIST,
    '--listen-metrics-urls': 'the service has its metrics at --http-listen=HOST:PORT',
  }),
);

const FAILOVER_HINT =
  'to fail over, run `etcd-syncer promote --accept-loss`. With --dry-run, it only shows what would be lost';
/** etcdctl's output formats that are meant for people, as the default output is here. */
const TEXT_FORMATS: readonly string[] = ['simple', 'table'];

/**
 * Rewrites the flag spellings that etcd's own programs accept into the single form that commander
 * knows: `--join=true` for `--join`, one dash for two, and `_` for `-`. If a boolean flag is
 * repeated, the last one wins, and `--join=false` overrides an environment variable.
 *
 * Invalid boolean values and unknown flags are passed on, so that commander can reject them and
 * suggest alternatives. Throws CONFIG_INVALID for an etcdctl flag that has no direct equivalent.
 *
 * @param typed the command line, without the program name
 */
export function normalizeArgs(program: Command, typed: readonly string[]): string[] {
  const args = translateHelp(program, typed);
  const end = args.includes('--') ? args.indexOf('--') : args.length;
  const command = findCommand(program, args.slice(0, end));
  const normalized: string[] = [];
  if (args[0] === 'failover')
    throw new SyncerError('CONFIG_INVALID', `there is no failover command; ${FAILOVER_HINT}`);
  for (const arg of joinBooleanValues(command, translateWriteOut(command, args.slice(0, end)))) {
    const [given = '', ...rest] = arg.split('=');
    const flag = canonicalFlag(command, given);
    const value = rest.join('=');
    const option = findOption(command, flag);
    if (option === undefined) {
      const isForced = flag === '--force' && command.name() === 'promote';
      const hint = isForced ? FAILOVER_HINT : ETCDCTL_FLAG_HINTS.get(flag);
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

/** Knows the spellings that `normalizeArgs` accepts, but also works on a command line that it refuses. */
export function asksForJson(args: readonly string[]): boolean {
  const flags = args.includes('--') ? args.slice(0, args.indexOf('--')) : args;
  const answers = flags.map((arg, index) => {
    const next = flags[index + 1];
    if (/^--?json$/.test(arg)) return next !== 'false';
    if (/^--?json=/.test(arg)) return parseBoolean(arg.replace(/.*=/, '') || 'true');
    const joined = /^(-w|--write-out)$/.test(arg) ? `${arg}=${next}` : arg;
    return /^(-w=?|--write-out=)json$/.test(joined) || undefined;
  });
  return answers.findLast(answer => answer !== undefined) ?? false;
}

/**
 * Turns `help auth held` into `auth held --help`. An unknown command loses that flag, for which
 * commander would print the program's help instead of suggesting a name.
 */
function translateHelp(program: Command, args: readonly string[]): readonly string[] {
  const words = args[0] === 'help' ? args.slice(1) : args;
  const [name = '-'] = words;
  if (name.startsWith('-') || name === 'help') return args;
  if (findCommand(program, [name]) === program) return [name];
  return words === args || words.includes('--help-all') ? words : [...words, '--help'];
}

/** Turns etcdctl's `-w json`, in any of its spellings, into `--json`. */
function translateWriteOut(command: Command, args: readonly string[]): string[] {
  const result: string[] = [];
  const rest = [...args];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    const match = /^(?:-w|--write-out)(?:=(.*))?$|^-w(json|simple|table)$/.exec(arg);
    const isValue = findOption(command, result.at(-1) ?? '')?.required === true;
    if (match === null || isValue) {
      result.push(arg);
      continue;
    }
    const format = match[1] ?? match[2] ?? rest.shift() ?? '';
    if (TEXT_FORMATS.includes(format)) continue;
    if (format !== 'json')
      throw new SyncerError('CONFIG_INVALID', '--write-out must be json, simple or table');
    if (findOption(command, '--json') === undefined) {
      const text = `--write-out=json must follow a command that has --json, which ${command.name()} does not`;
      throw new SyncerError('CONFIG_INVALID', text);
    }
    result.push('--json');
  }
  return result;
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
