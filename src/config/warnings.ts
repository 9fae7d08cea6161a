import { existsSync } from 'node:fs';
import { errorText } from '../base/errors/errors.ts';
import { type Finding, unknown, warning } from '../base/errors/finding.ts';
import { isWorldReadable } from '../base/secret-file.ts';
import { mismatchOf } from './applicability.ts';
import type { Setting } from './config-file.ts';
import {
  ETCDCTL_VARIABLES,
  type LoadedConfig,
  passwordVariable,
  unknownVariables,
} from './load.ts';
import type { Config } from './options.ts';

/**
 * Returns warnings about a configuration that is questionable but valid. Makes no network
 * connections.
 */
export function configWarnings(
  loaded: LoadedConfig,
  environment: NodeJS.ProcessEnv,
): readonly Finding[] {
  return [
    ...optionWarnings(loaded, environment),
    ...checkEtcdctlVariables(loaded, environment),
    ...checkSecretFiles(loaded.settings),
    ...checkLeftHistory(loaded.config),
  ];
}

/** A variable whose option is set needs no hint: operators keep them for etcdctl itself. */
function checkEtcdctlVariables(
  { config, settings }: LoadedConfig,
  environment: NodeJS.ProcessEnv,
): Finding[] {
  const ignored = settings.flatMap(({ name, option, origin }) => {
    const variable = ETCDCTL_VARIABLES[name];
    return variable && environment[variable] && origin === 'default' ? { variable, option } : [];
  });
  if (ignored.length === 0 || config.source === 'zookeeper') return [];
  const variables = ignored.map(({ variable }) => variable).join(', ');
  const flags = ignored.map(({ option }) => `--${option.flag}`).join(', ');
  const text = `ignoring ${variables}, which the service does not read: for the source, set ${flags}`;
  return [warning('environment', 'OPTION_IGNORED', text)];
}

/** The folder is not deleted, because the option may have been left out by mistake. */
function checkLeftHistory({ historyRetention, dataDir }: Config): Finding[] {
  if (historyRetention > 0 || !existsSync(dataDir.timelines)) return [];
  const text = `--history-retention is off, so ${dataDir.timelines} no longer grows or expires; delete it if it is not needed`;
  return [{ check: 'history', state: 'warning', text }];
}

/** The warnings that need no access to the file system. */
export function optionWarnings(
  { config, settings }: LoadedConfig,
  environment: NodeJS.ProcessEnv,
): readonly Finding[] {
  const ignored = settings
    .flatMap(setting => mismatchOf(setting, config) ?? [])
    .filter(({ isRefused }) => !isRefused)
    .map(({ text }) => text);
  return [
    ...checkVariables(environment),
    ...[...ignored, ...ignoredPasswords(config, environment)].map(text =>
      warning('options', 'OPTION_IGNORED', text),
    ),
  ];
}

/**
 * Warns about environment variables that match no option. Their values are not shown, because one
 * may be a password.
 */
export function checkVariables(environment: NodeJS.ProcessEnv): readonly Finding[] {
  const names = unknownVariables(environment).join(', ');
  if (names === '') return [];
  return [{ check: 'environment', state: 'warning', text: `no option matches ${names}` }];
}

/** Describes each password that loadLogin does not use, because there is no user or another password wins. */
function ignoredPasswords(config: Config, environment: NodeJS.ProcessEnv): string[] {
  return (['source', 'dest'] as const).flatMap(side => {
    const user = config[`${side}User`];
    const variable = passwordVariable(side, environment);
    const file =
      config[`${side}PasswordFile`] === undefined ? undefined : `--${side}-password-file`;
    if (user?.includes(':')) {
      return [file, variable].flatMap(name =>
        name === undefined ? [] : `${name} has no effect: --${side}-user includes a password`,
      );
    }
    if (variable === undefined) return [];
    if (user === undefined) return `${variable} has no effect without --${side}-user`;
    return file === undefined ? [] : `${variable} has no effect: ${file} takes precedence`;
  });
}

function checkSecretFiles(settings: readonly Setting[]): Finding[] {
  const check = 'secret files';
  const configFile = settings.find(({ name }) => name === 'config')?.value;
  return settings.flatMap(({ option, value, origin }) => {
    const isInConfigFile =
      option.secret === 'login' && origin === 'file' && String(value).includes(':');
    const path = isInConfigFile ? configFile : option.secret === 'file' ? value : undefined;
    if (typeof path !== 'string') return [];
    try {
      if (!isWorldReadable(path)) return [];
    } catch (error) {
      return unknown(check, `cannot read the permissions of ${path}: ${errorText(error)}`);
    }
    const role = isInConfigFile ? `with the password in ${option.flag}` : `--${option.flag}`;
    return warning(
      check,
      'SECRET_FILE_EXPOSED',
      `${path} (${role}) is readable by every user of this host`,
    );
  });
}
