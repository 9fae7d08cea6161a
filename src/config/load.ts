import { SyncerError } from '../base/errors/errors.ts';
import { readSecretFile } from '../base/secret-file.ts';
import type { TlsFiles } from '../base/tls/tls-files.ts';
import { type Given, readConfigFile } from './config-file.ts';
import type { Option } from './option.ts';
import type { SeatConfig } from './options/learner.ts';
import type { StandbyConfig } from './options/replica.ts';
import { type Config, environmentName, OPTIONS, type OptionName } from './options.ts';
import { parseBoolean } from './values.ts';
import { isZooKeeperFlag, normalizeZooKeeperEndpoints } from './zookeeper-endpoints.ts';

/** Endings of the variables that Kubernetes sets in each container for a Service; their names may begin as ours do. */
const OF_SERVICES = /_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT(_\d+_[A-Z]+(_(PROTO|PORT|ADDR))?)?)$/;

/** Given by variables only, which go before the `...-file` that the configuration file names. */
const PASSWORDS = ['source-password', 'dest-password'] as const;

/** Flags as the command line gave them, by option name; undefined = not given. */
export type GivenFlags = Readonly<Partial<Record<OptionName, unknown>>>;

/** One option after loading. */
export interface Setting extends Omit<Given, 'value'> {
  readonly name: OptionName;
  readonly option: Option;
  /** The value before parsing, such as `10m`. */
  readonly given: unknown;
  /** The parsed value, such as 600. */
  readonly value: unknown;
}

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
 * Puts the configuration together: flag before environment before file before default. As with etcd, an empty
 * variable counts as one that is not there, and so does an option of the file without a value.
 *
 * Errors: CONFIG_INVALID naming flag, variable or line; CONFIG_FILE.
 */
export function loadSettings(flags: GivenFlags, environment: NodeJS.ProcessEnv): LoadedConfig {
  const { config: path } = OPTIONS;
  const found = parse(path, find('config', path, flags, environment, new Map()));
  const file = typeof found === 'string' ? readConfigFile(found) : new Map<string, Given>();
  for (const name of PASSWORDS) {
    if (variableOf(environment, environmentName(name)) !== undefined) file.delete(`${name}-file`);
  }
  const load = <Name extends OptionName>(name: Name) => settingOf(name).value as Config[Name];
  const settingOf = (name: OptionName): Setting => {
    const option = OPTIONS[name];
    let given = find(name, option, flags, environment, file);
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
  return { config: toConfig(settings), settings };
}

function toConfig(settings: readonly Setting[]): Config {
  const entries = settings.map(({ name, value }) => [name, value]);
  const values = Object.fromEntries(entries) as Omit<Config, 'ensemble'>;
  if (values.source !== 'zookeeper') return { ...values, ensemble: [] };
  // Nobody must speak to these ports as to an etcd, and ZooKeeper has no users that an etcd could have.
  return { ...values, ensemble: values.sourceEndpoints, sourceEndpoints: [], auth: 'skip' };
}

/** Names of variables that look like ours and that nothing reads: most likely mistyped. */
export function unknownVariables(environment: NodeJS.ProcessEnv): readonly string[] {
  const flags = Object.values(OPTIONS).map(option => option.flag);
  const known = new Set([...flags, ...PASSWORDS].map(environmentName));
  return Object.keys(environment).filter(
    name => name.startsWith(environmentName('')) && !known.has(name) && !OF_SERVICES.test(name),
  );
}

/** The prefix of options that both sides have: sourceUser, destUser ... */
export type Side = 'source' | 'dest';

/** The name of the variable that holds a side's password, if that variable is set. */
export function passwordVariable(side: Side, environment: NodeJS.ProcessEnv): string | undefined {
  const name = environmentName(`${side}-password`);
  return variableOf(environment, name) === undefined ? undefined : name;
}

/**
 * A user and its password. As with etcdctl, the user may be given as `name:password`, which then wins; a
 * process list shows it, so the environment or a file is better. etcd lets no user log in without a password: a
 * client certificate names its user by itself.
 * Errors: CONFIG_FILE; CONFIG_INVALID for a user without a password.
 */
export function loadLogin<S extends Side>(
  side: S,
  config: Pick<Config, `${S}User` | `${S}PasswordFile`>,
  environment: NodeJS.ProcessEnv,
): { readonly user: string | undefined; readonly password: string | undefined } {
  const given = config[`${side}User`];
  const file = config[`${side}PasswordFile`];
  if (given === undefined) return { user: undefined, password: undefined };
  const colon = given.indexOf(':');
  if (colon >= 0) {
    return { user: given.slice(0, colon), password: given.slice(colon + 1) };
  }
  const variable = environmentName(`${side}-password`);
  const password = loadPassword(variable, file, environment);
  if (password === undefined) {
    const text = `--${side}-user has no password: name its file with --${side}-password-file, or set ${variable}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  return { user: given, password };
}

/** The certificate files for the client API of a cluster. */
export function tlsFilesOf<S extends Side>(
  side: S,
  config: Pick<Config, `${S}Cacert` | `${S}Cert` | `${S}Key`>,
): TlsFiles {
  return { ca: config[`${side}Cacert`], cert: config[`${side}Cert`], key: config[`${side}Key`] };
}

/** The certificate files for members, in both directions. */
export function peerFilesOf(config: SeatConfig): TlsFiles {
  const { peerTrustedCaFile: ca, peerCertFile: cert, peerKeyFile: key } = config;
  return { ca, cert, key };
}

/** The certificate files for the members of the standby in replica mode. Those for the source serve where none are given. */
export function standbyFilesOf(config: SeatConfig & StandbyConfig): TlsFiles {
  const {
    standbyPeerTrustedCaFile: ca,
    standbyPeerCertFile: cert,
    standbyPeerKeyFile: key,
  } = config;
  const peer = peerFilesOf(config);
  const identity = cert === undefined && key === undefined ? peer : { cert, key };
  return { ...identity, ca: ca ?? peer.ca };
}

/** Reads a password from its file, or from its environment variable when no file is named. */
export function loadPassword(
  variable: string,
  file: string | undefined,
  environment: NodeJS.ProcessEnv,
): string | undefined {
  return file === undefined
    ? variableOf(environment, variable)
    : readSecretFile(file, 'CONFIG_FILE');
}

function find(
  name: OptionName,
  option: Option,
  flags: GivenFlags,
  environment: NodeJS.ProcessEnv,
  file: ReadonlyMap<string, Given>,
): Given {
  const flag = flags[name];
  // A repeated flag means the same as one flag with commas.
  if (flag !== undefined)
    return {
      value: Array.isArray(flag) ? flag.join() : flag,
      origin: 'flag',
      from: `--${option.flag}`,
    };
  const variable = environmentName(option.flag);
  const text = variableOf(environment, variable);
  if (text !== undefined) return { value: text, origin: 'variable', from: variable };
  return file.get(option.flag) ?? { value: option.default, origin: 'default', from: 'default' };
}

function variableOf(environment: NodeJS.ProcessEnv, name: string): string | undefined {
  const text = environment[name];
  return text === '' ? undefined : text;
}

function parse(option: Option, { value, from }: Given): unknown {
  const shaped = shape(option, value);
  const result = option.schema.safeParse(shaped);
  if (result.success) return result.data;
  // A value may hold a password, as in http://user:password@host, and a comma in the password may have split it in two.
  const holdsPassword = String(value).includes('@');
  const reason = result.error.issues
    .map(({ message, path: [index] }) => {
      const wrong = Array.isArray(shaped) ? shaped[Number(index)] : shaped;
      return typeof wrong === 'string' && !holdsPassword ? `${message}, not "${wrong}"` : message;
    })
    .join('; ');
  throw new SyncerError('CONFIG_INVALID', `${from}: ${option.flag} ${reason}`, {
    option: option.flag,
    from,
  });
}

/** Lists may be given with commas, flags as text. Items of a list in the file are whole: a prefix may have a comma. */
function shape(option: Option, value: unknown): unknown {
  if (option.kind === 'flag') return parseBoolean(String(value)) ?? value;
  if (option.kind === 'list') {
    const items = typeof value === 'string' ? value.split(/\s*,\s*/) : value;
    return Array.isArray(items) ? items.filter(item => item !== '') : items;
  }
  return value;
}
