import {
  type Command as Commander,
  Option as CommanderOption,
  InvalidArgumentError,
} from 'commander';
import { errorText } from '../../base/errors/errors.ts';
import { resolver } from '../../base/net/lookup.ts';
import { printable } from '../../base/util/printable.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { contextOf } from '../../config/context.ts';
import { type GivenFlags, type LoadedConfig, loadSettings } from '../../config/load.ts';
import { type Command, type Option, withoutSecret } from '../../config/option.ts';
import {
  type Config,
  environmentName,
  OPTIONS,
  type OptionName,
  optionsByHeading,
} from '../../config/options.ts';
import { completeCommands } from '../../config/suggestions.ts';
import { DataDir } from '../../storage/data-dir/data-dir.ts';
import { fileAt } from '../pair/find/candidates.ts';
import { findOptions, type Search } from '../pair/find/find-options.ts';
import { requireOwnDirectory } from '../pair/own-directory.ts';
import { stderrLogger } from '../terminal/command-io.ts';
import { completeCommandsWith } from '../terminal/runnable.ts';
import { effectOf } from './effects.ts';
import { isKitFile } from './kit-file.ts';
import { refuseWithoutStandby } from './needs-standby.ts';
import { configureOptionHelp, describeOption } from './option-help.ts';
import { useOwnLearner } from './own-learner.ts';

/** A command's parsed flags. Many commands have these three, with the same meaning. */
export interface Flags extends Record<string, unknown> {
  readonly dryRun?: boolean;
  readonly yes?: boolean;
  readonly json?: boolean;
}

/**
 * Adds the shared options (the "option table" in config/options.ts) to a command. Every command
 * accepts every flag, so that one command line can be reused; flags that the command does not use
 * are hidden from its help, and dropped with a warning.
 */
export function addOptions(commander: Commander, command: Command): Commander {
  addTable(commander, ({ commands }) => commands.includes(command));
  configureOptionHelp(commander, command);
  // `init` describes a new pair, so it must not inherit another's options.
  if (commander.name() === 'init') return commander;
  commander.hook('preAction', () => addFoundOptions(commander));
  commander.hook('preAction', () => checkDirectory(commander));
  commander.hook('preAction', () => refuseWithoutStandby(commander));
  const usesLearner: readonly Command[] = OPTIONS.listenPeerUrls.commands;
  if (usesLearner.includes(command)) commander.hook('preAction', () => useOwnLearner(commander));
  return commander;
}

/** Like addOptions, for a command that uses no option of the table. It never reads the configuration file. */
export function acceptOptions(commander: Commander): Commander {
  addTable(commander, () => false);
  return commander;
}

type IsUsed = (option: Option) => boolean;

function addTable(commander: Commander, isUsed: IsUsed): void {
  // A command's own flag of the same name, such as the --prefix of `undo`, takes precedence.
  const added = optionsByHeading().filter(
    ([, { flag }]) => !commander.options.some(({ long }) => long === `--${flag}`),
  );
  for (const [name, option, heading] of added) {
    const flagOption = toCommanderOption(name, option).helpGroup(`${heading}:`);
    commander.addOption(flagOption.hideHelp(!isUsed(option)));
  }
  const unused = added.flatMap(([name, option]) => (isUsed(option) ? [] : name));
  commander.hook('preAction', () => dropFlags(commander, unused));
}

function toCommanderOption(name: OptionName, option: Option): CommanderOption {
  const flags = `--${option.flag}${option.placeholder === undefined ? '' : ` ${option.placeholder}`}`;
  const result = new CommanderOption(flags, describeOption(option));
  if (option.kind === 'list') {
    result.argParser((value: string, previous: readonly string[] = []) => [...previous, value]);
  }
  // Commander treats --no-x as the negation of --x, but in the option table it is a separate option.
  result.negate = false;
  result.attributeName = () => name;
  return result;
}

function dropFlags(commander: Commander, names: readonly OptionName[]): void {
  const given = names.filter(name => commander.getOptionValue(name) !== undefined);
  if (given.length === 0) return;
  for (const name of given) commander.setOptionValue(name, undefined);
  const flags = given.map(name => `--${OPTIONS[name].flag}`).join(', ');
  const isForMetrics = commander.name() === 'run' && given.includes('metricsAddr');
  const hint = isForMetrics ? '; the service has its metrics at --http-listen' : '';
  commander.configureOutput().writeErr?.(`warning: this command ignores ${flags}${hint}\n`);
}

const KIT_COMMAND = /`etcd-syncer (fence|[^`\n]*(--standby-only|--saved=)[^`\n]*)`/g;

function addFoundOptions(commander: Commander): void {
  const flags = { ...commander.opts() };
  if (commander.name() === 'status' && flags.all === true) return;
  const found = findOptions({
    flags,
    environment: process.env,
    effect: effectOf(commander),
    isPairOptional: commander.options.some(({ long }) => long === '--from-cluster'),
    gatewayFile: gatewayFileOf(commander),
    tell: text => {
      for (const line of text.split('\n'))
        commander.configureOutput().writeErr?.(`${printable(line)}\n`);
    },
  });
  for (const [name, value] of Object.entries(found)) commander.setOptionValue(name, value);
  // A message may say to stop the service first, after which it would no longer be found.
  // `run` finds no file by itself.
  const dataDir: string | undefined = flags.dataDir ?? found.dataDir;
  const searched = dataDir ?? process.env[environmentName(OPTIONS.dataDir.flag)];
  const isStored = searched && found.config === new DataDir(searched).options.path;
  const given = {
    ...flags,
    // What the name has selected takes its place, until a suggestion turns that into a name again.
    ...(found.name !== undefined && { name: undefined }),
    dataDir,
    config: flags.config ?? (isStored ? undefined : found.config),
  };
  completeCommandsWith(text => {
    // The other commands are for the service's host, which has other files.
    if (isKitFile(given.config))
      return text.replaceAll(KIT_COMMAND, command => completeCommands(command, given));
    // A later hook may take the endpoints from etcdctl's variables.
    const endpoints: unknown = flags.endpoints ?? commander.getOptionValue('endpoints');
    return completeCommands(text, given, inputFlagsOf({ ...flags, endpoints }));
  });
}

function gatewayFileOf(commander: Commander): Search['gatewayFile'] {
  if (commander.name() === 'gateway' || commander.opts().gateway === true) return 'first';
  return ['status', 'config'].includes(commander.name()) ? 'last' : undefined;
}

/** These use nothing of a pair's data directory. */
const WITHOUT_DIRECTORY = ['config', 'gateway'];
/** These may set up a pair with a new cluster. */
const REPLACING = ['run', 'preflight', 'bootstrap', 'adopt', 'resync'];

/** An operator who names a directory beside the file means that directory. */
function checkDirectory(commander: Commander): Promise<void> | undefined {
  const given = (name: 'config' | 'dataDir'): string | undefined =>
    commander.getOptionValue(name) || process.env[environmentName(OPTIONS[name].flag)] || undefined;
  const file = given('config');
  if (file === undefined || given('dataDir') !== undefined) return undefined;
  if (commander.name() === 'status' && commander.opts().all === true) return undefined;
  if (WITHOUT_DIRECTORY.includes(commander.name()) || isKitFile(file)) return undefined;
  // The command itself reports a file that cannot be loaded.
  const config = fileAt(file).options;
  if (config === undefined) return undefined;
  const context = contextOf(config, stderrLogger({ ...config, logLevel: 'error' }));
  return requireOwnDirectory(context, REPLACING.includes(commander.name()));
}

/** The flags that tell `history`, `undo` and `restore` what to read. */
function inputFlagsOf(flags: Record<string, unknown>): readonly string[] {
  const { fromCluster, fromWal, snapshot, endpoints, archiveAsOf } = flags;
  const urls = withoutSecret(OPTIONS.sourceEndpoints, endpoints);
  const values = {
    'from-wal': fromWal,
    snapshot,
    'bump-revision': flags.bumpRevision,
    'etcd-version': flags.etcdVersion,
    'archive-as-of':
      typeof archiveAsOf === 'number' ? new Date(archiveAsOf).toISOString() : undefined,
    'work-dir': flags.workDir,
    endpoints: urls,
    'insecure-transport': flags.insecureTransport,
  };
  return [
    ...(fromCluster === true ? ['--from-cluster'] : []),
    ...Object.entries(values).flatMap(([flag, value]) =>
      value === undefined ? [] : `--${flag}=${shellQuote(String(value))}`,
    ),
  ];
}

/** Loads a command's configuration from the flags that commander has parsed. */
export function configOf(options: Record<string, unknown>): Config {
  return settingsOf(options).config;
}

/** Like `configOf`, but also returns where each value came from. */
export function settingsOf(options: Record<string, unknown>): LoadedConfig {
  const loaded = loadSettings(options as GivenFlags, process.env);
  useStoredAddresses(loaded.config);
  return loaded;
}

/** The file is only a fallback, so a command that cannot read it relies on the name servers. */
function useStoredAddresses(config: Config): void {
  const withoutFile = (error: unknown): undefined =>
    void stderrLogger(config).debug({ reason: errorText(error) }, 'no stored addresses');
  resolver.restoreFrom(() => config.dataDir.addresses.read().catch(withoutFile));
}

/** Parses a non-negative integer. */
export function parseCount(text: string): number {
  const count = Number(text);
  if (!/^\d+$/.test(text) || !Number.isSafeInteger(count)) {
    throw new InvalidArgumentError('must be a whole number.');
  }
  return count;
}

/** Parses a cluster ID in hex, as printed by `status` and `etcdctl -w json --hex`. */
export function parseClusterId(text: string): bigint {
  if (!/^[0-9a-f]{1,16}$/.test(text)) throw new InvalidArgumentError('must be a hex number.');
  return BigInt(`0x${text}`);
}
