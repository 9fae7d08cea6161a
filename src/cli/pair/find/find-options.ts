import { errorText, SyncerError } from '../../../base/errors/errors.ts';
import { type GivenFlags, loadConfig } from '../../../config/load.ts';
import { type Config, environmentName, OPTIONS, type OptionName } from '../../../config/options.ts';
import { PACKAGED_CONFIG } from '../../../config/systemd.ts';
import { DataDir } from '../../../storage/data-dir/data-dir.ts';
import { isTrustedFile, realPathOf } from './access.ts';
import { fileAt, findCandidates, isUnusedExample } from './candidates.ts';
import { type Candidate, choose, describeChoice, describeUnused } from './choose.ts';

/* Finds the options for a command whose flags and variables do not say which clusters are meant. */

/**
 * With any of these, a command has its own target. It then gets no stored options, whose
 * credentials are meant for other addresses.
 */
const TARGET_OPTION =
  /^(config|.*[eE]ndpoints|.*Peers|httpUrl|httpListen|snapshot|fromWal|archive)$/;
/** These name no target. They go with the default data directory and port, and no stored options. */
const DEFAULTS_OPTION = /^(mode|source|http.*)$/;

export interface Search {
  readonly flags: Readonly<Record<string, unknown>>;
  readonly environment: NodeJS.ProcessEnv;
  /** What the command does to its pair. One that starts replication must name its data directory. */
  readonly effect: 'reads' | 'changes' | 'starts';
  /** Receives warnings, and the name of a pair that is about to be changed. */
  readonly tell: (text: string) => void;
  /** True for a command that works without a pair, and so has no use for the packages' example. */
  readonly isPairOptional?: boolean;
  readonly packagedConfig?: string;
}

/**
 * Returns the flags to add: the options that `run` stored in --data-dir or, without that flag, those
 * of the only pair on this host. Throws CONFIG_INVALID rather than guess between several.
 */
export function findOptions(search: Search): GivenFlags {
  const { flags, environment, effect, tell, packagedConfig = PACKAGED_CONFIG } = search;
  const variableOf = (name: OptionName): string | undefined =>
    environment[environmentName(OPTIONS[name].flag)] || undefined;
  const given = [
    ...Object.keys(flags).filter(name => flags[name] !== undefined),
    ...(Object.keys(OPTIONS) as OptionName[]).filter(variableOf),
  ];
  if (given.some(name => TARGET_OPTION.test(name))) return {};
  const usesDefaults = given.some(name => DEFAULTS_OPTION.test(name));
  const named = (flags.dataDir as string | undefined) ?? variableOf('dataDir');
  if (named !== undefined)
    return usesDefaults ? {} : optionsFor(named, [fileAt(packagedConfig)], search);
  if (effect === 'starts' || (usesDefaults && effect === 'reads')) return {};

  const candidates = findCandidates(environment, packagedConfig).filter(
    each => !(search.isPairOptional && isUnusedExample(each)),
  );
  for (const { kind, path, isTrusted, options } of candidates)
    if (kind === 'file' && isTrusted && options === undefined) checkFile(path, search);
  const { chosen, warning } = choose(candidates, effect === 'reads');
  if (chosen === undefined) return {};
  if (usesDefaults) {
    tell(isAtDefaults(chosen) ? describeChoice(chosen) : describeUnused(chosen));
    return {};
  }
  if (warning !== undefined) tell(`warning: ${warning}`);
  if (effect === 'changes') tell(describeChoice(chosen));
  const packaged = candidates.find(({ path }) => path === packagedConfig);
  if (chosen.kind === 'file') return { config: chosen.path };
  // The unit's stored options name copies of the secret files, which only the service can read.
  if (packaged && isFileOf(chosen.path, packaged)) return { config: packagedConfig };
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

function optionsFor(dataDir: string, candidates: readonly Candidate[], search: Search): GivenFlags {
  const stored = new DataDir(dataDir).options.path;
  if (isTrustedFile(stored) && checkFile(stored, search)) return { config: stored };
  const file = candidates.find(candidate => isFileOf(dataDir, candidate));
  return file ? { config: file.path } : {};
}

function isFileOf(dir: string, { kind, isTrusted, dataDir }: Candidate): boolean {
  return kind === 'file' && isTrusted && dataDir === realPathOf(dir);
}

/** Returns false, with a warning, for a broken file. A failover through the admin socket needs none. */
function checkFile(file: string, { tell }: Search): boolean {
  try {
    loadConfig({ config: file }, {});
    return true;
  } catch (error) {
    if (!(error instanceof SyncerError)) throw error;
    tell(`warning: not using ${file}: ${errorText(error)}`);
    return false;
  }
}
