import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import { type GivenFlags, loadConfig } from '../../../config/load.ts';
import {
  closedFolders,
  configFolders,
  type FileRole,
  listNamedFiles,
  ownNameOf,
} from '../../../config/names.ts';
import { type Config, environmentName, OPTIONS, type OptionName } from '../../../config/options.ts';
import { OTHER_TARGET } from '../../../config/suggestions.ts';
import { GATEWAY_CONFIG, PACKAGED_CONFIG } from '../../../config/systemd.ts';
import { DataDir } from '../../../storage/data-dir/data-dir.ts';
import { isClosed, isTrustedFile, realPathOf } from './access.ts';
import {
  fileAt,
  findCandidates,
  hostFiles,
  isUnusedExample,
  otherFiles,
  wasRunWith,
} from './candidates.ts';
import {
  type Candidate,
  choose,
  describeChoice,
  describeCopy,
  describeUnused,
  flagOf,
  withoutCovered,
  withoutStrayFiles,
} from './choose.ts';
import { type NameSearch, refuseOtherTarget, selectByName } from './named.ts';

/* Finds the options for a command whose flags and variables do not say which clusters are meant. */

/**
 * With any of these, a command has its own target. It then gets no stored options, whose
 * credentials are meant for other addresses.
 */
const TARGET_OPTION =
  /^(config|.*[eE]ndpoints|.*Peers|httpUrl|httpListen|snapshot|fromWal|archive)$/;
/** These name no target. They go with the default data directory and port, and no stored options. */
const DEFAULTS_OPTION = /^(mode|source|http.*)$/;

export interface Search extends NameSearch {
  readonly flags: Readonly<Record<string, unknown>>;
  /** True for a command that works without a pair, and so has no use for the packages' example. */
  readonly isPairOptional?: boolean;
  readonly packagedConfig?: string;
}

/** One row of `status --all`. */
export interface HostConfiguration {
  readonly name: string | undefined;
  /** The flag that selects it in a printed command. */
  readonly selector: string;
  /** Which of its files this host has. Only a service's has a data directory of the pair. */
  readonly role: FileRole;
  /** Loads it. Undefined if another user can change it and it has no service to ask. */
  readonly flags: GivenFlags | undefined;
  /** Why its file must not be used. */
  readonly fault?: string | undefined;
  /** Only for listing; undefined if they cannot be read. */
  readonly options: Config | undefined;
}

/**
 * Returns the flags to add: the file that --name selects, the options that `run` stored in --data-dir,
 * or those of the only pair on this host. Throws CONFIG_INVALID rather than guess between several.
 */
export function findOptions(search: Search): GivenFlags {
  const { flags, environment, effect, tell, packagedConfig = PACKAGED_CONFIG } = search;
  const variableOf = (name: OptionName): string | undefined =>
    environment[environmentName(OPTIONS[name].flag)] || undefined;
  const given = [
    ...Object.keys(flags).filter(name => flags[name] !== undefined),
    ...(Object.keys(OPTIONS) as OptionName[]).filter(variableOf),
  ];
  const givenValue = (name: OptionName | 'endpoints'): string | undefined =>
    flags[name]?.toString() ?? (name === 'endpoints' ? undefined : variableOf(name));
  const name = givenValue('name');
  if (name !== undefined && name !== OPTIONS.name.default) {
    const flagOfOption = (each: string): string => `--${OPTIONS[each as OptionName]?.flag ?? each}`;
    if (!given.map(flagOfOption).some(flag => OTHER_TARGET.test(flag))) {
      const chosen = selectByName(name, search, () => findCandidates(environment, packagedConfig));
      const files = hostFiles(environment, packagedConfig);
      const fault = describeCopy(files.find(({ path }) => path === chosen.path) ?? chosen);
      if (fault !== undefined) throw new SyncerError('CONFIG_INVALID', fault);
      const origin =
        flags.name === undefined ? ` The name is from ${environmentName('name')}.` : '';
      if (effect === 'changes') tell(describeChoice({ ...chosen, name }) + origin);
      const found = flagsOf(chosen, files, search);
      // The file may call its learner otherwise.
      return { ...found, name: (chosen.options && ownNameOf(chosen.options)) ?? name };
    }
    refuseOtherTarget(name, search, givenValue);
  }
  if (given.some(name => TARGET_OPTION.test(name))) return {};
  const usesDefaults = given.some(name => DEFAULTS_OPTION.test(name));
  const dataDir = givenValue('dataDir');
  if (dataDir !== undefined)
    return usesDefaults ? {} : optionsFor(dataDir, hostFiles(environment, packagedConfig), search);
  if (effect === 'starts' || (usesDefaults && effect === 'reads')) return {};

  // Here a name can only be the default one, which selects the installation without a name.
  const all = findCandidates(environment, packagedConfig).filter(
    each => !(search.isPairOptional && isUnusedExample(each)) && !(name && each.name),
  );
  const candidates = withoutStrayFiles(all);
  for (const { kind, path, isTrusted, options } of candidates)
    if (kind === 'file' && isTrusted && options === undefined) checkFile(path, search);
  const roles: FileRole[] = search.gatewayFile === 'first' ? ['gateway'] : ['kit', 'gateway'];
  const hasNoService = search.gatewayFile && !name && candidates.every(isUnusedExample);
  const others = hasNoService ? otherFiles(environment, roles) : [];
  const { chosen, warning } = choose(others.length > 0 ? others : candidates, effect === 'reads');
  if (chosen === undefined) return {};
  if (usesDefaults) {
    tell(isAtDefaults(chosen) ? describeChoice(chosen) : describeUnused(chosen));
    return {};
  }
  if (warning !== undefined) tell(`warning: ${warning}`);
  if (effect === 'changes') tell(describeChoice(chosen));
  return flagsOf(chosen, all, search);
}

/**
 * Returns every configuration on this host, running or not: the named ones, the packaged one, the
 * working directory's, and services without a file. Those in a closed folder are unknown.
 */
export function listConfigurations(
  search: Pick<Search, 'environment' | 'tell' | 'packagedConfig'>,
): { readonly configurations: HostConfiguration[]; readonly closedFolders: string[] } {
  const { environment, packagedConfig = PACKAGED_CONFIG } = search;
  const candidates = findCandidates(environment, packagedConfig).filter(
    each => !isUnusedExample(each),
  );
  // A file that was broken after its service started names no data directory. That service's row reports it.
  const isBrokenInUse = ({ path, options }: Candidate): boolean =>
    options === undefined &&
    configFolders(environment).includes(dirname(path)) &&
    candidates.some(each => each.kind === 'service' && each.options && wasRunWith(path, each.path));
  // A closed directory cannot be matched with a file that cannot be read, whose row stands for both.
  const hasUnreadFile = candidates.some(({ kind, options }) => kind === 'file' && !options);
  const isUnmatched = ({ kind, name, path }: Candidate): boolean =>
    hasUnreadFile && kind === 'service' && !name && isClosed(path);
  const listed = candidates.filter(each => !isBrokenInUse(each) && !isUnmatched(each));
  const services = withoutCovered(listed).map((each): HostConfiguration => {
    const { name, kind, isTrusted, options } = each;
    const isUsable = isTrusted || kind === 'service';
    return {
      name: name ?? (options && ownNameOf(options)),
      selector: flagOf(each),
      role: 'service',
      flags: isUsable ? flagsOf(each, candidates, search) : undefined,
      fault: describeCopy(each),
      options,
    };
  });
  const unnamed = configFolders(environment).map(folder => join(folder, basename(GATEWAY_CONFIG)));
  const files = {
    kit: listNamedFiles(environment, ['kit']),
    gateway: [
      ...listNamedFiles(environment, ['gateway']),
      ...unnamed.filter(existsSync).map(path => ({ name: undefined, path })),
    ],
  };
  const served = services.flatMap(({ name, options }) => [name, options?.name ?? name]);
  const others = (['kit', 'gateway'] as const).flatMap(role =>
    files[role]
      .filter(({ name }) => !served.includes(name))
      .map(({ name, path }): HostConfiguration => {
        const file = { ...fileAt(path), name };
        const flags = file.isTrusted ? { config: path } : undefined;
        return { name, selector: flagOf(file), role, flags, options: file.options };
      }),
  );
  const configurations = [...services, ...others].sort((a, b) =>
    (a.name ?? '').localeCompare(b.name ?? '', 'en'),
  );
  return { configurations, closedFolders: closedFolders(environment) };
}

type Teller = Pick<Search, 'tell' | 'packagedConfig'>;

function flagsOf(chosen: Candidate, candidates: readonly Candidate[], search: Teller): GivenFlags {
  if (chosen.kind === 'file') return { config: chosen.path };
  // A unit's stored options name copies of the secret files, which only the service can read.
  const { packagedConfig = PACKAGED_CONFIG } = search;
  const file = candidates
    .filter(({ name, path }) => (name ? name === chosen.name : path === packagedConfig))
    .find(each => isFileOf(chosen.path, each));
  if (file) return { config: file.path };
  return { dataDir: chosen.path, ...optionsFor(chosen.path, candidates, search) };
}

/** Returns the options of every pair on this host, and in `dataDir`, that no other user can change. */
export function trustedConfigs(dataDir: DataDir, environment: NodeJS.ProcessEnv): Config[] {
  const trusted = findCandidates(environment, PACKAGED_CONFIG).filter(each => each.isTrusted);
  const files = trusted.filter(each => each.kind === 'file' && !isUnusedExample(each));
  const folders = trusted.flatMap(({ kind, path }) => (kind === 'file' ? [] : new DataDir(path)));
  // The files come first, because the unit's stored options name secrets that only it can read.
  const all = [...files, ...[dataDir, ...folders].map(({ options }) => fileAt(options.path))];
  return all.flatMap(({ isTrusted, options }) => (isTrusted && options ? options : []));
}

/** True if the default data directory or port leads to the candidate. */
function isAtDefaults({ kind, dataDir, options }: Candidate): boolean {
  if (dataDir === realPathOf(String(OPTIONS.dataDir.default))) return true;
  const portOf = (address: unknown): string | undefined => String(address).split(':').at(-1);
  return kind === 'service' && portOf(options?.httpListen) === portOf(OPTIONS.httpListen.default);
}

function optionsFor(dataDir: string, candidates: readonly Candidate[], search: Teller): GivenFlags {
  const stored = new DataDir(dataDir).options.path;
  if (isTrustedFile(stored) && checkFile(stored, search)) return { config: stored };
  const file = candidates.find(candidate => isFileOf(dataDir, candidate));
  return file ? { config: file.path } : {};
}

function isFileOf(dir: string, { kind, isTrusted, dataDir, copyOf }: Candidate): boolean {
  return kind === 'file' && isTrusted && !copyOf && dataDir === realPathOf(dir);
}

/** Returns false, with a warning, for a broken file. A failover through the admin socket needs none. */
function checkFile(file: string, { tell }: Teller): boolean {
  try {
    loadConfig({ config: file }, {});
    return true;
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    tell(`warning: not using ${file}: ${errorText(error)}`);
    return false;
  }
}
