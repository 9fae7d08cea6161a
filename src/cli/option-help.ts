import { type Command as Commander, type Option as CommanderOption, Help } from 'commander';
import { SyncerError } from '../base/errors/errors.ts';
import { type Configuration, configurationOf, flagsOf } from '../base/model/configuration.ts';
import { loadSettings } from '../config/load.ts';
import type { Command, Option } from '../config/option.ts';
import { environmentName, OPTIONS, type OptionName } from '../config/options.ts';

/** Commander's heading for options that are not in a group. */
const DEFAULT_HEADING = 'Options:';
const OTHER_CONFIGURATIONS_HEADING = 'Only with another source or mode:';
const FOOTER = `
Options outside the "Options:" list can also be set in the --config file, or by an environment variable such as
${environmentName('data-dir')} for --data-dir.`;

/** Returns undefined for a command's own option. */
function tableOptionOf(option: CommanderOption): Option | undefined {
  return OPTIONS[option.attributeName() as OptionName];
}

/** The configuration (combination of --source and --mode) that the help describes. */
interface Choice {
  readonly configuration: Configuration;
  /** False when neither --source nor --mode is set anywhere. */
  readonly isExplicit: boolean;
  /**
   * Why the settings could not be loaded. Help must still work in that case, so it describes the
   * default configuration.
   */
  readonly problem?: string;
}

/**
 * Limits a command's help to the options of the chosen source and mode. When none is chosen, the help describes the
 * default configuration and lists the remaining options by name. --help-all describes every option.
 */
export function configureOptionHelp(commander: Commander, command: Command): void {
  let showsAll = false;
  let cached: Choice | undefined;
  const choice = (): Choice => {
    cached ??= choiceOf(commander);
    return cached;
  };
  const isInapplicable = (option: CommanderOption): boolean =>
    !showsAll && tableOptionOf(option)?.appliesTo.includes(choice().configuration) === false;
  const standard = new Help();
  commander.configureHelp({
    visibleOptions: shown =>
      standard
        .visibleOptions(shown)
        .filter(option => !(isInapplicable(option) && choice().isExplicit)),
    optionDescription: option => {
      const appliesTo = tableOptionOf(option)?.appliesTo;
      const description = standard.optionDescription(option);
      if (appliesTo === undefined) return description;
      if (isInapplicable(option)) return appliesTo.map(flagsOf).join(', ');
      return showsAll ? `${description} [${appliesTo.join(', ')}]` : description;
    },
    groupItems: (all, visible, groupOf) => {
      const groups = standard.groupItems(all, visible, item =>
        'long' in item && isInapplicable(item) ? OTHER_CONFIGURATIONS_HEADING : groupOf(item),
      );
      const rank = (heading: string): number =>
        heading === DEFAULT_HEADING ? -1 : heading === OTHER_CONFIGURATIONS_HEADING ? 1 : 0;
      return new Map([...groups].sort(([a], [b]) => rank(a) - rank(b)));
    },
  });
  commander.addHelpText('after', FOOTER);
  if (!dependsOnConfiguration(command)) return;
  commander
    .option('--help-all', 'display the options of every source and mode')
    .on('option:help-all', () => {
      showsAll = true;
      commander.help();
    })
    .addHelpText('after', () => (showsAll ? '' : describeChoice(choice())));
}

export function chosenConfiguration(commander: Commander): Configuration {
  return choiceOf(commander).configuration;
}

function dependsOnConfiguration(command: Command): boolean {
  return OPTIONS.source.commands.includes(command);
}

function choiceOf(commander: Commander): Choice {
  const { source, mode, config: file } = commander.opts();
  try {
    const { config, settings } = loadSettings({ source, mode, config: file }, process.env);
    const isExplicit = settings.some(
      ({ name, origin }) => (name === 'source' || name === 'mode') && origin !== 'default',
    );
    return { configuration: configurationOf(config), isExplicit };
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    return { configuration: 'raft', isExplicit: false, problem: error.message };
  }
}

function describeChoice({ configuration, problem }: Choice): string {
  const note = problem === undefined ? '' : `\nThe settings could not be loaded: ${problem}`;
  return `${note}
This help is for ${flagsOf(configuration)}. Add --source or --mode for another configuration, or use --help-all.`;
}
