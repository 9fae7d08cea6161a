import { type Command as Commander, type Option as CommanderOption, Help } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Configuration } from '../../base/model/configuration.ts';
import { configurationOf, flagsOf } from '../../config/configuration.ts';
import { loadSettings } from '../../config/load.ts';
import type { Command, Option } from '../../config/option.ts';
import { environmentName, OPTIONS, type OptionName } from '../../config/options.ts';
import { columnsOf } from '../terminal/print.ts';

/** Commander's heading for options that are not in a group. */
const DEFAULT_HEADING = 'Options:';
/** Without a terminal, commander would wrap at 80 columns, which the examples exceed. */
const HELP_WIDTH = 100;
const FULL_FOOTER = `
Options outside the "Options:" list can also be set in the --config file, or by an environment variable such as
${environmentName('data-dir')} for --data-dir.`;
const SHORT_FOOTER = '\nUse --help-all to list every option.';
const CLUSTER_FLAGS = 'from-cluster endpoints cacert cert source-pki source-user';

/**
 * The flags that --help shows, besides --config and --data-dir. A command that is not listed shows
 * its own flags.
 */
export const COMMON_FLAGS: Readonly<Record<string, string>> = {
  init: 'source-endpoints dest-endpoints archive out source-pki dest-pki issue-certificates renew source-user source-password-file mode dry-run json',
  run: 'source source-endpoints join listen-peer-urls initial-advertise-peer-urls dest-endpoints mode prefix history-retention archive archive-recipient ha http-listen',
  gateway: 'source-endpoints dest-endpoints listen-addr metrics-addr max-connections',
  preflight: 'source source-endpoints dest-endpoints mode standby-only json',
  bootstrap: 'snapshot from-source standby-out dry-run json source-endpoints dest-endpoints',
  check: 'name only-prefix sample max-load repair yes json',
  promote: 'name dry-run accept-loss undo standby-only json',
  rehearse: 'name end dry-run yes json',
  release: 'name dry-run yes json source-peers',
  history: `${CLUSTER_FLAGS} revisions since until user deletes key prefix namespace values json`,
  undo: `${CLUSTER_FLAGS} revisions since user deletes key prefix namespace apply json`,
  restore: `${CLUSTER_FLAGS} snapshot revision time out json`,
};

const CHOSEN_BY_INIT: readonly Option[] = [OPTIONS.source, OPTIONS.mode];

/** Returns undefined for a command's own option, which may have the name of a shared one. */
function tableOptionOf(option: CommanderOption): Option | undefined {
  if (option.helpGroupHeading === undefined) return undefined;
  return OPTIONS[option.attributeName() as OptionName];
}

/** The configuration (combination of --source and --mode) that the help describes. */
interface Choice {
  readonly configuration: Configuration;
  /**
   * Why the settings could not be loaded. Help must still work in that case, so it describes the
   * default configuration.
   */
  readonly problem?: string;
}

/**
 * Limits --help to the options that most people need with the chosen source and mode. --help-all
 * describes every option.
 */
export function configureOptionHelp(commander: Commander, command: Command): void {
  let showsAll = false;
  let cached: Choice | undefined;
  const choice = (): Choice => {
    cached ??= choiceOf(commander);
    return cached;
  };
  const isShown = (option: CommanderOption): boolean =>
    showsAll ||
    (isCommon(commander, option) &&
      tableOptionOf(option)?.appliesTo.includes(choice().configuration) !== false);
  const standard = new Help();
  commander.configureHelp({
    ...(columnsOf(process.stdout) === undefined && { helpWidth: HELP_WIDTH }),
    visibleOptions: shown => standard.visibleOptions(shown).filter(isShown),
    optionDescription: option => {
      const row = tableOptionOf(option);
      const description = standard.optionDescription(option);
      if (row === undefined) return description;
      if (commander.name() === 'init' && CHOSEN_BY_INIT.includes(row))
        return `${row.help} (default: chosen by init)`;
      if (!showsAll) return describeOption(row, summaryOf(row));
      if (!dependsOnConfiguration(command)) return description;
      return `${description} [${row.appliesTo.join(', ')}]`;
    },
    groupItems: (all, visible, groupOf) => {
      const groups = standard.groupItems(all, visible, item =>
        showsAll || !('long' in item) ? groupOf(item) : DEFAULT_HEADING,
      );
      const rank = (heading: string): number => (heading === DEFAULT_HEADING ? 0 : 1);
      return new Map([...groups].sort(([a], [b]) => rank(a) - rank(b)));
    },
  });
  commander
    .option('--help-all', 'display every option')
    .on('option:help-all', () => {
      showsAll = true;
      commander.help();
    })
    .addHelpText('afterAll', () => {
      if (showsAll) return FULL_FOOTER;
      const isChosen = commander.name() === 'init';
      return dependsOnConfiguration(command) && !isChosen ? describeChoice(choice()) : SHORT_FOOTER;
    });
}

export function describeOption(option: Option, help: string = option.help): string {
  const value = Array.isArray(option.default) ? option.default.join(',') : option.default;
  const hasDefault = value !== undefined && value !== '' && value !== false;
  return hasDefault ? `${help} (default: ${String(value)})` : help;
}

/** The later clauses are about special cases, except that those of --mode are its other value. */
export function summaryOf(option: Option): string {
  const [firstClause = ''] = option.help.split('; ');
  return option === OPTIONS.mode ? option.help : firstClause;
}

function isCommon(commander: Commander, option: CommanderOption): boolean {
  const flag = option.name();
  if (flag === 'config' || flag === 'data-dir') return true;
  const listed = COMMON_FLAGS[commander.name()];
  if (listed !== undefined) return listed.split(' ').includes(flag);
  if (flag === 'name') return true;
  return tableOptionOf(option) === undefined && !flag.startsWith('help');
}

function dependsOnConfiguration(command: Command): boolean {
  return OPTIONS.source.commands.includes(command);
}

export function choiceOf(commander: Commander): Choice {
  const { source, mode, archive, destEndpoints, config: file } = commander.opts();
  try {
    const flags = { source, mode, archive, destEndpoints, config: file };
    const { config } = loadSettings(flags, process.env);
    return { configuration: configurationOf(config) };
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    return { configuration: 'raft', problem: error.message };
  }
}

function describeChoice({ configuration, problem }: Choice): string {
  const note = problem === undefined ? '' : `\nThe settings could not be loaded: ${problem}`;
  return `${note}
This help is for ${flagsOf(configuration)}. Use --help-all to list every option.`;
}
