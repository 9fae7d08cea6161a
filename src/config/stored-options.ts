import { isAbsolute, resolve } from 'node:path';
import { stringify } from 'yaml';
import { DERIVED_FILE_COMMENTS, type RawSetting, type Setting } from './config-file.ts';
import { isPath, withoutSecret } from './option.ts';
import type { Config, OptionName } from './options.ts';

/*
 * `run` stores its options in the data directory, in the form of a configuration file. A command
 * therefore needs only --data-dir, however the service was configured.
 */

/** These say how a process was invoked, and not what it replicates. */
const NOT_STORED: readonly OptionName[] = ['httpUrl', 'logLevel', 'logFormat'];

/**
 * Returns the file's text, with absolute paths and without passwords. Its key `config` is never
 * loaded: it tells `promote` where to look for later edits.
 */
export function storedOptionsText(settings: readonly Setting[]): string {
  const entries = settings
    .filter(({ name, origin }) => origin !== 'default' || name === 'dataDir')
    .filter(({ name }) => !NOT_STORED.includes(name))
    .map(({ option, given }) => [
      option.flag,
      isPath(option, given) ? resolve(String(given)) : withoutSecret(option, given),
    ]);
  const options = stringify(Object.fromEntries(entries), { lineWidth: 0 });
  return `# ${DERIVED_FILE_COMMENTS.storedOptions}\n${options}`;
}

/** Returns the file's options that differ from the stored ones, except paths: systemd replaces some. */
export function editedFlags(
  settings: readonly Setting[],
  stored: ReadonlyMap<string, RawSetting>,
): string[] {
  const differs = ({ option, given }: Setting): boolean =>
    !isPath(option, given) &&
    String(withoutSecret(option, given)) !== String(stored.get(option.flag)?.value);
  return settings
    .filter(each => each.origin === 'file' && !NOT_STORED.includes(each.name) && differs(each))
    .map(({ option }) => option.flag);
}

export function usesStoredOptions({
  config,
  dataDir,
}: Pick<Config, 'config' | 'dataDir'>): boolean {
  return config !== undefined && resolve(config) === resolve(dataDir.options.path);
}

/**
 * Returns the flags with which a command, in any directory, gets the options of a service that has
 * these settings: its configuration file if that says everything, and otherwise its data directory.
 */
export function serviceFlagsOf(
  config: Pick<Config, 'config' | 'dataDir'>,
  settings: readonly Setting[],
  file: ReadonlyMap<string, RawSetting>,
): Config['serviceFlags'] {
  const dataDir = config.dataDir.path;
  // A flag may repeat the file, as --name and a unit's --data-dir do.
  const isInFile = ({ option, origin, given }: Setting): boolean =>
    (origin === 'file' || given === file.get(option.flag)?.value) &&
    (!isPath(option, given) || isAbsolute(String(given)));
  const isCovered = (setting: Setting): boolean =>
    setting.origin === 'default' ||
    isInFile(setting) ||
    [...NOT_STORED, 'config', 'dataDir', 'afterPromote'].includes(setting.name) ||
    // systemd gives the service private copies of the secret files that the configuration names.
    (setting.origin === 'variable' && setting.option.secret === 'file');
  if (config.config === undefined || usesStoredOptions(config) || !settings.every(isCovered))
    return { dataDir };
  const hasDataDir = settings.some(setting => setting.name === 'dataDir' && isInFile(setting));
  return { config: config.config, ...(!hasDataDir && { dataDir }) };
}
