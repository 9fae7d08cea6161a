import { SyncerError } from '../base/errors/errors.ts';
import { readSecretFile } from '../base/secret-file.ts';
import type { TlsFiles } from '../base/tls/tls-files.ts';
import { findAmbiguity } from './ambiguity.ts';
import { ARCHIVED_HISTORY_RETENTION } from './archive-rules.ts';
import { type RawSetting, readConfigFile, type Setting } from './config-file.ts';
import { locatePath } from './file-paths.ts';
import { SEARCH_ROOT_VARIABLE } from './names.ts';
import type { Option } from './option.ts';
import type { LearnerConfig } from './options/learner.ts';
import type { ReplicaModeConfig } from './options/replica.ts';
import { type Config, environmentName, OPTIONS, type OptionName } from './options.ts';
import { withImpliedTls } from './schemes.ts';
import { serviceFlagsOf } from './stored-options.ts';
import { parseBoolean } from './values.ts';
import { deriveVirtualUrls } from './virtual-urls.ts';
import { isZooKeeperFlag, normalizeZooKeeperEndpoints } from './zookeeper-endpoints.ts';

/**
 * Suffixes of the variables that Kubernetes injects for each Service. For a Service named
 * etcd-syncer, they start with ETCD_SYNCER_ too.
 */
const KUBERNETES_SERVICE_SUFFIX =
  /_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_[A-Z]+(_(PROTO|PORT|ADDR))?)?)$/;

/**
 * Settings that exist only as environment variables. Each overrides the matching `...-file` option
 * in the configuration file.
 */
const PASSWORDS = ['source-password', 'dest-password'] as const;

/** The options that say which pair a command acts on. */
const PAIR_OPTIONS: readonly OptionName[] = ['config', 'dataDir', 'httpUrl', 'httpListen'];

/**
 * Variables that replace an option's default. The systemd unit uses them, because a flag or the
 * option's own variable would override the operator's configuration file.
 */
export const DEFAULT_VARIABLES: Readonly<Partial<Record<OptionName, string>>> = {
  afterPromote: 'ETCD_SYNCER_AFTER_PROMOTE_DEFAULT',
};

/**
 * etcdctl's variables, by the option that means the same for the source. The service never reads them,
 * because a shell's variables may name either cluster.
 */
export const ETCDCTL_VARIABLES: Readonly<Partial<Record<OptionName, string>>> = {
  sourceEndpoints: 'ETCDCTL_ENDPOINTS',
  sourceCacert: 'ETCDCTL_CACERT',
  sourceCert: 'ETCDCTL_CERT',
  sourceKey: 'ETCDCTL_KEY',
  sourceUser: 'ETCDCTL_USER',
};

/** Command-line flags by option name; undefined if a flag was not given. */
export type GivenFlags = Readonly<Partial<Record<OptionName, unknown>>>;

/** A configuration together with the origin of each of its values. */
export interface LoadedConfig {
  readonly config: Config;
  /** In the order of the option table. */
  readonly settings: readonly Setting[];
}

export function loadConfig(flags: GivenFlags, environment: NodeJS.ProcessEnv): Config {
  return loadSettings(flags, environment).config;
}

/**
 * Loads the configuration. Flags override the environment, which overrides the file, which
 * overrides the defaults. An empty value counts as unset, unless it could be misread.
 *
 * Throws CONFIG_FILE, or CONFIG_INVALID naming the flag, variable or line.
 */
export function loadSettings(flags: GivenFlags, environment: NodeJS.ProcessEnv): LoadedConfig {
  const { config: path } = OPTIONS;
  const found = parse(path, findRawSetting('config', path, flags, environment, new Map()));
  const file = typeof found === 'string' ? readConfigFile(found) : new Map<string, RawSetting>();
  for (const name of PASSWORDS) {
    if (readVariable(environment, environmentName(name)) !== undefined) file.delete(`${name}-file`);
  }
  const load = <Name extends OptionName>(name: Name) => settingOf(name).value as Config[Name];
  const settingOf = (name: OptionName): Setting => {
    const option = OPTIONS[name];
    let given = findRawSetting(name, option, flags, environment, file);
    if (given.origin === 'file') given = locatePath(option, given, String(found));
    if (name === 'historyRetention' && given.origin === 'default' && load('archive') !== undefined)
      given = { ...given, value: ARCHIVED_HISTORY_RETENTION };
    if (isZooKeeperFlag(option.flag) && load('source') === 'zookeeper') {
      given = normalizeZooKeeperEndpoints(option.flag, given, {
        prefix: load('prefix'),
        excludePrefix: load('excludePrefix'),
        destPrefix: load('destPrefix'),
        noDestPrefix: load('noDestPrefix'),
      });
    } else if (isZooKeeperFlag(option.flag) && /zookeeper:\/\//i.test(String(given.value))) {
      const text = `${given.from}: ${option.flag} names a ZooKeeper ensemble: add --source=zookeeper`;
      throw new SyncerError('CONFIG_INVALID', text, { option: option.flag, from: given.from });
    }
    return { ...given, name, option, given: given.value, value: parse(option, given) };
  };
  const settings = (Object.keys(OPTIONS) as OptionName[]).map(settingOf);
  return { config: toConfig(settings, file), settings };
}

function toConfig(settings: readonly Setting[], file: ReadonlyMap<string, RawSetting>): Config {
  const entries = settings.map(({ name, value }) => [name, value]);
  const forwardsAfterSwitchover = settings.some(
    ({ name, value, origin }) => name === 'forwardWrites' && (value || origin === 'default'),
  );
  const given = withImpliedTls({
    ...Object.fromEntries(entries),
    forwardsAfterSwitchover,
  } as Config);
  const serviceFlags = serviceFlagsOf(given, settings, file);
  // After a promotion, the service keeps running to archive the promoted cluster.
  const afterPromote = given.afterPromote || given.archive !== undefined;
  const values = { ...given, ...deriveVirtualUrls(given), serviceFlags, afterPromote };
  if (values.source !== 'zookeeper') return { ...values, ensemble: [] };
  // Clear sourceEndpoints so that no etcd client connects to ZooKeeper's ports. ZooKeeper has no
  // users that etcd could replicate.
  return { ...values, ensemble: values.sourceEndpoints, sourceEndpoints: [], auth: 'skip' };
}

/** Returns the ETCD_SYNCER_* variables that match no option, and are probably misspelled. */
export function unknownVariables(environment: NodeJS.ProcessEnv): readonly string[] {
  const known = new Set([
    ...Object.values(OPTIONS).map(({ flag }) => environmentName(flag)),
    ...PASSWORDS.map(environmentName),
    ...Object.values(DEFAULT_VARIABLES),
    SEARCH_ROOT_VARIABLE,
  ]);
  return Object.keys(environment).filter(
    name =>
      name.startsWith(environmentName('')) &&
      !known.has(name) &&
      !KUBERNETES_SERVICE_SUFFIX.test(name),
  );
}

/** How the names of a cluster's options begin. */
export type OptionPrefix = 'source' | 'dest';

/** The name of the variable that holds a side's password, if that variable is set. */
export function passwordVariable(
  side: OptionPrefix,
  environment: NodeJS.ProcessEnv,
): string | undefined {
  const name = environmentName(`${side}-password`);
  return readVariable(environment, name) === undefined ? undefined : name;
}

/**
 * Loads the user and password for one cluster. As with etcdctl, the user may be given as
 * `name:password`, which takes precedence. That form is visible in the process list, so a file or
 * the environment is safer.
 *
 * Throws CONFIG_FILE for an unusable password file, and CONFIG_INVALID for a user without a
 * password. etcd has no login without a password, and a client certificate identifies its user
 * without this option.
 */
export function loadLogin<S extends OptionPrefix>(
  side: S,
  config: Pick<Config, `${S}User` | `${S}PasswordFile` | 'hasSwappedLogins'>,
  environment: NodeJS.ProcessEnv,
): { readonly user: string | undefined; readonly password: string | undefined } {
  const given = config[`${side}User`];
  const file = config[`${side}PasswordFile`];
  if (given === undefined) return { user: undefined, password: undefined };
  const colon = given.indexOf(':');
  if (colon >= 0) {
    return { user: given.slice(0, colon), password: given.slice(colon + 1) };
  }
  const flag = (side === 'source') === !config.hasSwappedLogins ? 'source' : 'dest';
  const variable = environmentName(`${flag}-password`);
  const password = loadPassword(variable, file, environment);
  if (password === undefined) {
    const text = `--${flag}-user has no password: use --${flag}-password-file, or set ${variable}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  return { user: given, password };
}

/**
 * In replica mode, both clusters have the same users, except from a promotion until a failback. So
 * either may need --dest-user. Its password is not sent without TLS if the other's never is.
 */
export function otherLoginOf(
  config: Config,
  environment: NodeJS.ProcessEnv,
): (() => ReturnType<typeof loadLogin>) | undefined {
  const isEquallySecure = (config.destCacert === undefined) === (config.sourceCacert === undefined);
  const applies = config.mode === 'replica' && config.destUser !== undefined && isEquallySecure;
  return applies ? () => loadLogin('dest', config, environment) : undefined;
}

type Direction = Pick<Config, 'hasSwappedLogins' | 'reversedEndpoints'>;

/** True while each cluster's files come from the options that are named for the other. */
function isReversed({ hasSwappedLogins, reversedEndpoints }: Direction): boolean {
  return hasSwappedLogins === true || reversedEndpoints !== undefined;
}

/** Returns the prefix of the options that describe the cluster which now has this role. */
export function configuredSide(side: OptionPrefix, direction: Direction): OptionPrefix {
  return (side === 'source') === isReversed(direction) ? 'dest' : 'source';
}

/** The certificate files for the client API of a cluster. */
export function tlsFilesOf<S extends OptionPrefix>(
  side: S,
  config: Pick<Config, `${S}Cacert` | `${S}Cert` | `${S}Key`> & Direction,
): TlsFiles {
  return {
    ca: config[`${side}Cacert`],
    cert: config[`${side}Cert`],
    key: config[`${side}Key`],
    caFlag: `--${configuredSide(side, config)}-cacert`,
  };
}

/** The certificate files for inbound and outbound peer connections with the source. */
export function peerFilesOf(config: LearnerConfig & Direction): TlsFiles {
  const { peerTrustedCaFile: ca, peerCertFile: cert, peerKeyFile: key } = config;
  return { ca, cert, key, caFlag: peerCaFlag(isReversed(config)) };
}

function peerCaFlag(isConfiguredStandby: boolean): string {
  return isConfiguredStandby ? '--standby-peer-trusted-ca-file' : '--peer-trusted-ca-file';
}

/**
 * The certificate files for peer connections with the standby in replica mode. They default to the
 * source's peer files.
 */
export function standbyFilesOf(config: LearnerConfig & ReplicaModeConfig & Direction): TlsFiles {
  const {
    standbyPeerTrustedCaFile: ca,
    standbyPeerCertFile: cert,
    standbyPeerKeyFile: key,
  } = config;
  const peer = peerFilesOf(config);
  const identity = cert === undefined && key === undefined ? peer : { cert, key };
  return { ...identity, ca: ca ?? peer.ca, caFlag: peerCaFlag(!isReversed(config)) };
}

/** Reads a password from its file, or from its environment variable when no file is named. */
export function loadPassword(
  variable: string,
  file: string | undefined,
  environment: NodeJS.ProcessEnv,
): string | undefined {
  return file === undefined
    ? readVariable(environment, variable)
    : readSecretFile(file, 'CONFIG_FILE');
}

function findRawSetting(
  name: OptionName,
  option: Option,
  flags: GivenFlags,
  environment: NodeJS.ProcessEnv,
  file: ReadonlyMap<string, RawSetting>,
): RawSetting {
  const given = flags[name];
  // A repeated flag means the same as one flag with commas.
  const flag = Array.isArray(given) ? given.join() : given;
  // An empty flag clears a list. One that should name a pair must not lead to another pair.
  if (
    isSet(option, flag) ||
    (flag === '' && (option.kind === 'list' || PAIR_OPTIONS.includes(name)))
  )
    return { value: flag, origin: 'flag', from: `--${option.flag}` };
  const own = environmentName(option.flag);
  const value = readVariable(environment, own);
  if (value !== undefined) return { value, origin: 'variable', from: own };
  const inFile = file.get(option.flag);
  if (inFile !== undefined && isSet(option, inFile.value)) return inFile;
  const variable = DEFAULT_VARIABLES[name];
  const text = variable && readVariable(environment, variable);
  if (text) return { value: text, origin: 'variable', from: variable };
  return { value: option.default, origin: 'default', from: 'default' };
}

/** An ambiguous value counts even if it is empty, so that it is refused. */
function isSet(option: Option, value: unknown): boolean {
  return value !== undefined && (value !== '' || findAmbiguity(option, value) !== undefined);
}

function readVariable(environment: NodeJS.ProcessEnv, name: string): string | undefined {
  const text = environment[name];
  return text === '' ? undefined : text;
}

function parse(option: Option, { value, from }: RawSetting): unknown {
  const invalid = (problem: string): SyncerError =>
    new SyncerError('CONFIG_INVALID', `${from}: ${option.flag} ${problem}`, {
      option: option.flag,
      from,
    });
  const coerced = coerce(option, value);
  const result = option.schema.safeParse(coerced);
  if (result.success) {
    const ambiguity = findAmbiguity(option, value);
    if (ambiguity !== undefined) throw invalid(ambiguity.problem);
    return result.data;
  }
  // Never quote a value that may contain a password, as in http://user:password@host. Test the
  // whole value, because a comma in the password splits it into two items.
  const holdsPassword = String(value).includes('@');
  const reason = result.error.issues
    .map(({ message, path: [index] }) => {
      const wrong = Array.isArray(coerced) ? coerced[Number(index)] : coerced;
      if (typeof wrong === 'object' && wrong !== null)
        return `must be ${option.kind === 'list' ? 'a list of plain values' : 'a single value'}, not a ${Array.isArray(wrong) ? 'list' : 'mapping'}`;
      return typeof wrong === 'string' && !holdsPassword ? `${message}, not "${wrong}"` : message;
    })
    .join('; ');
  throw invalid(reason);
}

/**
 * Converts comma-separated text to a list, and text to a boolean for on/off flags. Items of a YAML
 * list are not split, so a prefix can contain a comma.
 */
function coerce(option: Option, value: unknown): unknown {
  if (option.kind === 'flag') return parseBoolean(String(value)) ?? value;
  if (option.kind === 'list') {
    const items = typeof value === 'string' ? value.split(/\s*,\s*/) : value;
    return Array.isArray(items) ? items.filter(item => item !== '') : items;
  }
  return value;
}
