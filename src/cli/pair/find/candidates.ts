import { existsSync, readdirSync, statSync } from 'node:fs';
import { basename, join, resolve, sep } from 'node:path';
import { SyncerError } from '../../../base/errors/errors.ts';
import { readConfigFile } from '../../../config/config-file.ts';
import { loadConfig } from '../../../config/load.ts';
import {
  configFolders,
  type FileRole,
  listNamedFiles,
  SEARCH_ROOT_VARIABLE,
} from '../../../config/names.ts';
import { type Config, OPTIONS } from '../../../config/options.ts';
import { GATEWAY_CONFIG } from '../../../config/systemd.ts';
import { ADMIN_SOCKET, DataDir } from '../../../storage/data-dir/data-dir.ts';
import { describeClusters } from '../describe.ts';
import { isOwned, isTrustedFile, realPathOf, unlessAbsent } from './access.ts';
import { type Candidate, choose, covers, isInitNamed, withoutStrayFiles } from './choose.ts';
import { lockedFoldersWith } from './listening-sockets.ts';
import { listServices } from './service-list.ts';

/* Collects everything on this host that a command could mean. It connects to nothing. */

/** What `init` writes without --out. */
export const LOCAL_CONFIG = 'etcd-syncer.yaml';

const MAX_FILE_BYTES = 1024 * 1024;
/** The placeholders in deploy/systemd/config.yaml, which the packages install on every host. */
const EXAMPLE_CLUSTERS =
  'https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379 and https://10.1.0.1:2379';

/** Returns the running services, then the working directory's data and file, then `hostFiles`. */
export function findCandidates(
  environment: NodeJS.ProcessEnv,
  packagedConfig: string,
): readonly Candidate[] {
  const isInScope = searchScope(environment);
  const existing = (...paths: string[]): string[] => paths.filter(existsSync).filter(isInScope);

  const files = [
    ...existing(resolve(LOCAL_CONFIG)).map(fileAt),
    ...hostFiles(environment, packagedConfig).filter(({ name, path }) => name || isInScope(path)),
  ];
  const running = [...lockedFoldersWith(ADMIN_SOCKET), ...listServices(environment)].map(
    realPathOf,
  );
  const all = [
    ...[...new Set(running)]
      .filter(isInScope)
      .sort()
      .map(path => directoryAt('service', path, files)),
    ...existing(String(OPTIONS.dataDir.default))
      .filter(path => !isGatewayDirectory(new DataDir(path)))
      .map(path => directoryAt('folder', path, files)),
    ...files,
  ];
  return all.length === 1 ? all : all.filter(candidate => !isUnusedExample(candidate));
}

/** Returns the packaged file, then those of the named configurations. */
export function hostFiles(environment: NodeJS.ProcessEnv, packagedConfig: string): Candidate[] {
  const named = listNamedFiles(environment).map(({ name, path }) => ({ ...fileAt(path), name }));
  // Among named ones, a user's config.yaml must count too, or its commands would go to another pair.
  const folders = named.some(isInitNamed) ? configFolders(environment) : [];
  const unnamed = new Set([packagedConfig, ...folders.map(folder => join(folder, 'config.yaml'))]);
  const files: Candidate[] = [...[...unnamed].filter(existsSync).map(fileAt), ...named];
  return files.map(file => ({ ...file, copyOf: files.find(each => isCopy(file, each))?.path }));
}

function isCopy(file: Candidate, original: Candidate): boolean {
  const [own, other] = [file.options, original.options];
  if (!(own && other && file.name) || isInitNamed(file)) return false;
  if (file.dataDir !== original.dataDir || realPathOf(file.path) === realPathOf(original.path))
    return false;
  // The packages' example also has the data directory that another file may really use.
  return original.name ? isInitNamed(original) : describeClusters(own) === describeClusters(other);
}

/** For a host without a service: the kit or the gateway's file of each named configuration. */
export function otherFiles(
  environment: NodeJS.ProcessEnv,
  roles: readonly FileRole[],
): Candidate[] {
  const named = listNamedFiles(environment, roles)
    .map(({ name, path }) => ({ ...fileAt(path), name }))
    .filter(isInitNamed);
  const unnamed = [GATEWAY_CONFIG].filter(existsSync).filter(searchScope(environment));
  return named.length === 0 ? [] : [...named, ...unnamed.map(fileAt)];
}

/** Returns the test for the paths that a search may find. */
export function searchScope(environment: NodeJS.ProcessEnv): (path: string) => boolean {
  const root = join(realPathOf(environment[SEARCH_ROOT_VARIABLE] || sep), sep);
  return path => join(realPathOf(path), sep).startsWith(root);
}

/** For a command that needs the file that `init` wrote, and cannot use a service's stored options. */
export function findConfigFile(
  environment: NodeJS.ProcessEnv,
  packagedConfig: string,
): string | undefined {
  const candidates = withoutStrayFiles(findCandidates(environment, packagedConfig));
  const files = candidates.filter(({ kind }) => kind === 'file');
  const unnamed = files.find(({ name }) => name === undefined);
  return (files.some(isInitNamed) ? choose(files, false).chosen : unnamed)?.path;
}

export function fileAt(path: string): Candidate {
  const options = peekAt(path);
  const dataDir = options && realPathOf(options.dataDir.path);
  return { kind: 'file', path, dataDir, isTrusted: isTrustedFile(path), options };
}

/** The packaged unit runs as a dynamic user, whose directory is trusted because root's file names it. */
function directoryAt(
  kind: 'service' | 'folder',
  path: string,
  files: readonly Candidate[],
): Candidate {
  const dataDir = realPathOf(path);
  const options = peekAt(new DataDir(path).options.path);
  const found = { kind, path, dataDir, isTrusted: isOwned(path) && isOwned(dataDir), options };
  const covering = files.filter(each => each.isTrusted && covers(each, found));
  const isOwn = (each: Candidate): boolean =>
    options !== undefined && (each.name === options.name || wasRunWith(each.path, dataDir));
  const file = covering.find(isOwn) ?? covering[0];
  if (file === undefined) return found;
  const name = file.dataDir === dataDir ? file.name : undefined;
  return { ...found, name, isTrusted: true, options: options ?? file.options };
}

/** The operator may have edited the file's clusters since, which makes it no other pair's. */
export function wasRunWith(file: string | undefined, dataDir: string): boolean {
  const last = readConfigFile(new DataDir(dataDir).options.path).get('config')?.value;
  return typeof last === 'string' && file !== undefined && realPathOf(last) === realPathOf(file);
}

export function isUnusedExample({ options }: Candidate): boolean {
  return options !== undefined && isExample(options);
}

/** True for the options of the packages' example, unless a service has run with them. */
export function isExample(options: Config): boolean {
  return !existsSync(options.dataDir.path) && describeClusters(options) === EXAMPLE_CLUSTERS;
}

/** The file may be another user's, and so may be a pipe, or of any size. */
function peekAt(file: string): Config | undefined {
  const stats = unlessAbsent(() => statSync(file));
  if (!stats?.isFile() || stats.size > MAX_FILE_BYTES) return undefined;
  try {
    return loadConfig({ config: file }, {});
  } catch (error) {
    if (error instanceof SyncerError) return undefined;
    throw error;
  }
}

/** True if a gateway has used the directory, and no service has replicated with it. It then stands for no pair. */
export function isGatewayDirectory({ path, gateway, options, addresses }: DataDir): boolean {
  const names = unlessAbsent(() => readdirSync(path)) ?? [];
  // A `run` that was given the gateway's configuration by mistake leaves the two files.
  const ignored = ['lost+found', basename(options.path), basename(addresses.path)];
  return names.filter(name => !ignored.includes(name)).join() === basename(gateway.path);
}
