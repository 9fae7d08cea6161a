import { existsSync, realpathSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { type GivenFlags, loadConfig } from '../../config/load.ts';
import { environmentName, OPTIONS, type OptionName } from '../../config/options.ts';
import { PACKAGED_CONFIG } from '../../config/systemd.ts';
import { DataDir } from '../../storage/data-dir/data-dir.ts';
import { hasAdminSocket, isTrusted, listServices } from './local-services.ts';

/* Finds the options for a command whose flags and variables do not say which clusters are meant. */

/** What `init` writes without --out. */
export const LOCAL_CONFIG = 'etcd-syncer.yaml';

/**
 * With any of these, a command has its own target. It then gets no stored options, whose
 * credentials are meant for other addresses.
 */
const TARGET_OPTION = /^(config|mode|source|.*[eE]ndpoints|.*Peers|http.*|snapshot|fromWal)$/;

export interface Search {
  readonly flags: Readonly<Record<string, unknown>>;
  readonly environment: NodeJS.ProcessEnv;
  /** False for a command that starts replication, which must name its data directory. */
  readonly mayGuess: boolean;
  readonly warn: (text: string) => void;
  readonly packagedConfig?: string;
  readonly localConfig?: string;
}

/**
 * Returns the flags to add: the options that `run` stored in --data-dir or, without that flag,
 * those of the caller's only running service, or else the working directory's configuration or the
 * packaged one. Throws CONFIG_INVALID if several services are running.
 */
export function findOptions(search: Search): GivenFlags {
  const {
    flags,
    environment,
    packagedConfig = PACKAGED_CONFIG,
    localConfig = LOCAL_CONFIG,
  } = search;
  const variableOf = (name: OptionName): string | undefined =>
    environment[environmentName(OPTIONS[name].flag)] || undefined;
  const given = [
    ...Object.keys(flags).filter(name => flags[name] !== undefined),
    ...(Object.keys(OPTIONS) as OptionName[]).filter(variableOf),
  ];
  if (given.some(name => TARGET_OPTION.test(name))) return {};
  const named = (flags.dataDir as string | undefined) ?? variableOf('dataDir');
  if (named === undefined && !search.mayGuess) return {};

  const chosen = named ?? inWorkingDirectory();
  const stored = chosen === undefined ? undefined : storedIn(chosen, search);
  if (stored !== undefined)
    return { config: stored, ...(named === undefined && { dataDir: chosen }) };
  const packaged = dataDirIn(packagedConfig, search);
  const dataDir = chosen ?? onlyService(environment, packaged);
  if (dataDir === undefined && dataDirIn(localConfig, search) !== undefined)
    return { config: resolve(localConfig) };
  if (packaged !== undefined && resolve(dataDir ?? packaged) === resolve(packaged))
    return { config: packagedConfig };
  if (chosen !== undefined || dataDir === undefined) return {};
  return { dataDir, config: storedIn(dataDir, search) };
}

function inWorkingDirectory(): string | undefined {
  const path = String(OPTIONS.dataDir.default);
  return existsSync(path) ? path : undefined;
}

function onlyService(
  environment: NodeJS.ProcessEnv,
  packaged: string | undefined,
): string | undefined {
  const system = packaged !== undefined && hasAdminSocket(packaged) ? [resolve(packaged)] : [];
  const dirs = [...new Set([...system, ...listServices(environment)])];
  if (dirs.length <= 1) return dirs[0];
  const choices = dirs.map(dir => `\n  --data-dir=${shellQuote(dir)}`).join('');
  const text = `${dirs.length} etcd-syncer services are running on this host. Add one of these flags:${choices}`;
  throw new SyncerError('CONFIG_INVALID', text);
}

function storedIn(dataDir: string, search: Search): string | undefined {
  const { path } = new DataDir(dataDir).options;
  return dataDirIn(path, search) === undefined ? undefined : path;
}

/**
 * Returns the data directory that a configuration file names, or undefined if the file must not be
 * used. One that another user can change could make root send any file to any address as a password.
 */
function dataDirIn(file: string, { warn }: Search): string | undefined {
  if (!existsSync(file)) return undefined;
  const real = realpathSync(file);
  if (![real, dirname(real), `${dirname(file)}/`].every(isTrusted)) return undefined;
  try {
    return loadConfig({ config: file }, {}).dataDir.path;
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    // A failover through the admin socket needs no options, so a broken file must not stop it.
    warn(`not using ${file}: ${errorText(error)}`);
    return undefined;
  }
}
