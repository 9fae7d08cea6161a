import { resolve } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import type { Logger } from '../base/logger.ts';
import { inheritCredentials } from '../config/etcdctl.ts';
import {
  type GivenFlags,
  type LoadedConfig,
  loadSettings,
  type OptionPrefix,
} from '../config/load.ts';
import { type Config, environmentName, type OptionName } from '../config/options.ts';
import { impliesTls, withScheme } from '../config/schemes.ts';
import { isBucket } from '../history/archive/stores/open-store.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';

export const OPTION_PREFIXES = ['source', 'dest'] as const;
export const SIDE_NAMES = { source: 'primary', dest: 'standby' } as const;

/** Returns a cluster's present role, for messages. */
export function roleOf(
  side: OptionPrefix,
  {
    promotion,
  }: { readonly promotion?: { readonly primary: OptionPrefix | undefined } | undefined },
): string {
  if (promotion === undefined) return SIDE_NAMES[side];
  if (promotion.primary === undefined) return side === 'source' ? 'source' : 'destination';
  return side === promotion.primary ? 'new primary' : 'old primary';
}

/** Options in the form that the configuration file has. */
export type Settings = Readonly<Partial<Record<OptionName, string | readonly string[] | boolean>>>;

/** The command's flags, and the answers to its questions. */
export interface InitFlags extends GivenFlags {
  readonly sourcePki?: string;
  readonly destPki?: string;
  /** undefined until the operator has decided. */
  readonly issueCertificates?: boolean;
  /** Only ever an answer: there is no such flag. */
  readonly sourcePassword?: string;
  readonly destPassword?: string;
}

export interface Request {
  /** The absolute path of the configuration file. */
  readonly out: string;
  readonly flags: InitFlags;
  readonly environment: NodeJS.ProcessEnv;
  readonly logger: Logger;
}

export interface Question {
  readonly answers: keyof InitFlags;
  readonly text: string;
  /** A `destination` is like `endpoints`, but a bucket or a folder answers --archive instead. */
  readonly kind: 'text' | 'endpoints' | 'destination' | 'secret' | 'yes-no';
}

/** Something that only the operator knows. The message names the flag, for use without a terminal. */
export class MissingInput extends SyncerError {
  readonly question: Question;

  constructor(problem: string, advice: string, question: Question) {
    super('CONFIG_INVALID', `${problem}: ${advice}`);
    const statement = `${problem.charAt(0).toUpperCase()}${problem.slice(1)}.`;
    this.question = { ...question, text: `${statement}\n${question.text}` };
  }
}

export function missingPki(side: OptionPrefix, problem: string, alternative: string): MissingInput {
  const folder = "folder with the cluster's CA, such as /etc/kubernetes/pki/etcd";
  return new MissingInput(problem, `set --${side}-pki to a ${folder}, or ${alternative}`, {
    answers: `${side}Pki`,
    text: `Enter a ${folder}:`,
    kind: 'text',
  });
}

export function missingUser(side: OptionPrefix, problem: string): MissingInput {
  const advice = `set --${side}-user to a user with the root role, and --${side}-password-file`;
  return new MissingInput(problem, advice, {
    answers: `${side}User`,
    text: `User with the root role at the ${SIDE_NAMES[side]}:`,
    kind: 'text',
  });
}

export interface Given {
  /** With absolute paths and full URLs, and without passwords. */
  readonly settings: Settings;
  /** The passwords that are in no file yet. A service would not inherit this command's variables. */
  readonly passwords: Readonly<Partial<Record<OptionPrefix, string>>>;
}

/** The metrics address belongs in the gateway's file, and the private key on another host. */
const NOT_FOR_THE_SERVICE: readonly OptionName[] = ['config', 'metricsAddr', 'archiveIdentity'];

/** Collects the flags, etcd-syncer's variables and, for an etcd source, etcdctl's. Throws MissingInput. */
export function readGiven(flags: InitFlags, environment: NodeJS.ProcessEnv): Given {
  refuseEmptyPrefix(flags.prefix, 'prefix');
  refuseEmptyPrefix(flags.excludePrefix, 'exclude-prefix');
  const settings: Partial<Record<OptionName, string | readonly string[] | boolean>> = {};
  const loaded = loadSettings(withEtcdctl(flags, environment), environment);
  for (const { name, option, origin, given, value } of loaded.settings) {
    if (origin === 'default' || NOT_FOR_THE_SERVICE.includes(name)) continue;
    if (value instanceof DataDir) settings[name] = resolve(value.path);
    else if (option.placeholder === '<file>') settings[name] = resolve(String(value));
    else settings[name] = option.kind === 'text' ? String(given) : (value as string[] | boolean);
  }
  Object.assign(settings, readArchive(loaded.config, environment));
  const passwords: Partial<Record<OptionPrefix, string>> = {};
  const wantsStandby =
    settings.archive === undefined ||
    flags.destPki !== undefined ||
    Object.keys(settings).some(name => /^(mode$|dest|standby)/.test(name));
  for (const side of wantsStandby ? OPTION_PREFIXES : (['source'] as const)) {
    const usesTls = flags[`${side}Pki`] !== undefined || impliesTls(loaded.config, side);
    Object.assign(settings, readEndpoints(side, loaded.config, usesTls));
    const login = loaded.config[`${side}User`];
    if (login === undefined) continue;
    const [user = '', ...rest] = login.split(':');
    settings[`${side}User`] = user;
    const variable = environmentName(`${side}-password`);
    if (rest.length === 0 && settings[`${side}PasswordFile`]) continue;
    const password = rest.join(':') || environment[variable] || flags[`${side}Password`];
    if (!password) throw missingPassword(side, user, variable);
    passwords[side] = password;
  }
  return { settings, passwords };
}

/** Returns the variable of etcdctl's from which `readGiven` takes the source's password, if it does. */
export function inheritedPasswordVariable(
  flags: InitFlags,
  environment: NodeJS.ProcessEnv,
): string | undefined {
  const login = withEtcdctl(flags, environment).sourceUser;
  if (login === flags.sourceUser || !String(login).includes(':')) return undefined;
  return login === environment.ETCDCTL_USER ? 'ETCDCTL_USER' : 'ETCDCTL_PASSWORD';
}

/** Returns what a configuration file sets. */
export function settingsIn({ settings }: LoadedConfig): Settings {
  const set = settings.filter(({ origin }) => origin === 'file');
  return Object.fromEntries(
    set.map(({ name, option, given, value }) => [name, option.kind === 'text' ? given : value]),
  );
}

/** Resolves the folder and the store's address, since the service has another working directory and environment. */
function readArchive({ archive, archiveEndpoint }: Config, variables: NodeJS.ProcessEnv): Settings {
  if (archive === undefined) return {};
  if (!isBucket(archive)) return { archive: resolve(archive) };
  const endpoint = archiveEndpoint || variables.AWS_ENDPOINT_URL_S3 || variables.AWS_ENDPOINT_URL;
  return { archive, ...(endpoint && { archiveEndpoint: endpoint }) };
}

/** Other commands read an empty flag as clearing the file's list. Here it is likely an unset variable. */
function refuseEmptyPrefix(given: unknown, flag: 'prefix' | 'exclude-prefix'): void {
  if (
    given === undefined ||
    !String(given)
      .split(/\s*,\s*/)
      .includes('')
  )
    return;
  const meaning = flag === 'prefix' ? 'replicate every key' : 'exclude no key';
  const text = `--${flag} has an empty value, as from an unset shell variable: name a prefix, or remove the flag to ${meaning}`;
  throw new SyncerError('CONFIG_INVALID', text, { option: flag, from: `--${flag}` });
}

interface EndpointsPrompt extends Omit<Question, 'answers'> {
  readonly problem: string;
  /** Completes "set --source-endpoints to" or "set --dest-endpoints to". */
  readonly wanted: string;
}

const ENDPOINTS_PROMPTS = {
  source: {
    problem: 'the primary is not known',
    wanted: 'a client URL of the cluster to protect',
    text: 'Client URL of the cluster to protect:',
    kind: 'endpoints',
  },
  dest: {
    problem: 'the standby is not known',
    wanted: 'a client URL of the standby',
    text: 'Client URL of the standby:',
    kind: 'endpoints',
  },
  destOrArchive: {
    problem: 'neither a standby nor an archive is known',
    wanted: 'a client URL of the standby, or --archive to s3://BUCKET/PREFIX or a folder',
    text: "Client URL of the standby, or the archive's s3://BUCKET/PREFIX or /FOLDER:",
    kind: 'destination',
  },
  ensemble: {
    problem: 'the ZooKeeper ensemble is not known',
    wanted:
      'the quorum ports of all voting servers, or --source-client-endpoints to their client ports',
    text: 'Quorum ports of all voting servers, such as zk1:2888,zk2:2888,zk3:2888:',
    kind: 'text',
  },
} as const satisfies Record<string, EndpointsPrompt>;

function readEndpoints(side: OptionPrefix, config: Config, usesTls: boolean): Settings {
  if (side === 'source' && config.source === 'zookeeper') return readEnsemble(config, usesTls);
  const endpoints = config[`${side}Endpoints`];
  const mayArchive = side === 'dest' && config.source !== 'zookeeper' && !config.archive;
  if (endpoints.length === 0)
    throw missingEndpoints(side, ENDPOINTS_PROMPTS[mayArchive ? 'destOrArchive' : side]);
  return { [`${side}Endpoints`]: endpoints.map(endpoint => withScheme(endpoint, usesTls)) };
}

function readEnsemble({ ensemble, sourceClientEndpoints }: Config, usesTls: boolean): Settings {
  if (ensemble.length + sourceClientEndpoints.length === 0)
    throw missingEndpoints('source', ENDPOINTS_PROMPTS.ensemble);
  const complete = (endpoint: string): string => (usesTls ? withScheme(endpoint, true) : endpoint);
  return {
    ...(ensemble.length > 0 && { sourceEndpoints: ensemble.map(complete) }),
    ...(sourceClientEndpoints.length > 0 && {
      sourceClientEndpoints: sourceClientEndpoints.map(complete),
    }),
  };
}

/** Fills the source's unset options from etcdctl's variables. --source-pki replaces etcdctl's files. */
function withEtcdctl(flags: InitFlags, environment: NodeJS.ProcessEnv): InitFlags {
  const { config } = loadSettings(flags, environment);
  // The variables describe an etcd cluster, whose password ZooKeeper must not receive.
  if (config.source === 'zookeeper') return flags;
  const { added } = inheritCredentials(config, environment, flags.sourcePki !== undefined);
  const sourceEndpoints = config.sourceEndpoints.length === 0 && environment.ETCDCTL_ENDPOINTS;
  return { ...flags, ...added, ...(sourceEndpoints && { sourceEndpoints }) };
}

function missingEndpoints(
  side: OptionPrefix,
  { problem, wanted, ...prompt }: EndpointsPrompt,
): MissingInput {
  const question = { answers: `${side}Endpoints`, ...prompt } as const;
  return new MissingInput(problem, `set --${side}-endpoints to ${wanted}`, question);
}

function missingPassword(side: OptionPrefix, user: string, variable: string): MissingInput {
  const problem = `the user ${user} at the ${SIDE_NAMES[side]} needs a password`;
  return new MissingInput(problem, `set --${side}-password-file or ${variable}`, {
    answers: `${side}Password`,
    text: 'Password:',
    kind: 'secret',
  });
}
