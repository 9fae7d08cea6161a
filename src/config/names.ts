import { accessSync, constants, existsSync, readdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { systemCode } from '../base/errors/errors.ts';
import { type Config, OPTIONS } from './options.ts';

/* A named configuration is the file NAME.yaml in one of the folders that `configFolders` returns. */

/** Limits a command's search for its pair to one folder. It is no option, since the search finds those. */
export const SEARCH_ROOT_VARIABLE = 'ETCD_SYNCER_SEARCH_ROOT';

export const SYSTEM_FOLDER = '/etc/etcd-syncer';
/** It needs no escaping in a file's or a systemd unit's name. */
const NAME = /^[a-z0-9][a-z0-9_-]{0,39}$/;
/** The files of an installation without a name. */
const RESERVED = ['config', 'gateway', 'etcd-syncer'];

/** What follows the name in the path of each file that a host may have of a configuration. */
const SUFFIXES = {
  service: '.yaml',
  kit: '.emergency-kit/config.yaml',
  gateway: '.gateway.yaml',
} as const;

export type FileRole = keyof typeof SUFFIXES;

export interface NamedFile {
  readonly name: string;
  readonly path: string;
}

export function isConfigName(name: string): boolean {
  return NAME.test(name) && !RESERVED.includes(name);
}

/** Returns undefined for an installation without a name. */
export function ownNameOf({ name }: Pick<Config, 'name'>): string | undefined {
  return name === OPTIONS.name.default ? undefined : name;
}

/** `init` writes to the first folder, whose files hide those of the same name in the other. */
export function configFolders(environment: NodeJS.ProcessEnv): readonly [string, ...string[]] {
  const root = environment[SEARCH_ROOT_VARIABLE];
  if (root) return [resolve(root)];
  if (process.getuid?.() === 0) return [SYSTEM_FOLDER];
  return [join(environment.HOME || homedir(), '.etcd-syncer'), SYSTEM_FOLDER];
}

/** Returns the file that `init --name` writes. */
export function pathForName(name: string, environment: NodeJS.ProcessEnv): string {
  return join(configFolders(environment)[0], `${name}.yaml`);
}

/** Returns the file of the first role that this host has. A kit that is closed to the caller counts. */
export function findNamedFile(
  name: string,
  roles: readonly FileRole[],
  environment: NodeJS.ProcessEnv,
): string | undefined {
  if (!isConfigName(name)) return undefined;
  // The files in two folders belong to two pairs, so only the first folder with any of them counts.
  const has = (folder: string, suffix: string): boolean =>
    existsSync(join(folder, name + suffix.replace(/\/.*/, '')));
  const folder = configFolders(environment).find(each =>
    Object.values(SUFFIXES).some(suffix => has(each, suffix)),
  );
  const role = roles.find(each => folder !== undefined && has(folder, SUFFIXES[each]));
  return folder && role && join(folder, name + SUFFIXES[role]);
}

/** Returns the name for which `findNamedFile` returns this file, if there is one. */
export function nameOfFile(
  file: string,
  roles: readonly FileRole[],
  environment: NodeJS.ProcessEnv,
): string | undefined {
  const path = resolve(file);
  return [path, dirname(path)]
    .map(each => stemOf(basename(each)))
    .find(name => findNamedFile(name, roles, environment) === path);
}

/** Returns the host's named configurations, sorted by name. It opens none of the files. */
export function listNamedFiles(
  environment: NodeJS.ProcessEnv,
  roles: readonly FileRole[] = ['service'],
): NamedFile[] {
  const names = configFolders(environment)
    .filter(folder => existsSync(folder) && !isClosed(folder))
    .flatMap(folder => readdirSync(folder).map(stemOf));
  return [...new Set(names)].sort().flatMap(name => {
    const path = findNamedFile(name, roles, environment);
    return path === undefined ? [] : { name, path };
  });
}

/** Returns the folders that may have configurations which `listNamedFiles` cannot see. */
export function closedFolders(environment: NodeJS.ProcessEnv): string[] {
  return configFolders(environment).filter(isClosed);
}

function isClosed(folder: string): boolean {
  try {
    accessSync(`${folder}/`, constants.R_OK | constants.X_OK);
    return false;
  } catch (error) {
    return systemCode(error) !== 'ENOENT';
  }
}

function stemOf(fileName: string): string {
  return fileName.replace(/\..*/s, '');
}
