import { existsSync, readdirSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { SEARCH_ROOT_VARIABLE } from './load.ts';
import { type Config, OPTIONS } from './options.ts';
import { PACKAGED_CONFIG } from './systemd.ts';

/* A named configuration is the file NAME.yaml in one of the folders that `configFolders` returns. */

const SYSTEM_FOLDER = dirname(PACKAGED_CONFIG);
/** It needs no escaping in a file's or a systemd unit's name. */
const NAME = /^[a-z0-9][a-z0-9_-]{0,39}$/;
/** The files of an installation without a name. */
const RESERVED = ['config', 'gateway', 'etcd-syncer'];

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

/** Returns the host's named configurations, sorted by name. It opens none of the files. */
export function listNamedFiles(environment: NodeJS.ProcessEnv): NamedFile[] {
  const found = new Map<string, NamedFile>();
  for (const folder of configFolders(environment).filter(existsSync))
    for (const file of readdirSync(folder).filter(each => each.endsWith('.yaml'))) {
      const name = file.slice(0, -'.yaml'.length);
      if (isConfigName(name)) found.getOrInsert(name, { name, path: join(folder, file) });
    }
  return [...found.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
}
