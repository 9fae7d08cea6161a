import { existsSync } from 'node:fs';
import { type Command, Option } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { readPkiFolder } from '../../base/tls/pki-folder.ts';
import { type GivenFlags, loadConfig } from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { findListed } from '../../config/schemes.ts';
import { path } from '../../config/values.ts';
import { CommandLine } from './command-line.ts';
import { endpointsOf, type InputFlags } from './flags.ts';

/*
 * Translates etcdctl's connection flags, and --source-pki, into the option table's. In `history` and
 * `undo`, --key and --user select writes, so they keep that meaning wherever they can have it.
 */

/** Accepted, so that a pasted command works. */
export const TIMEOUT_FLAGS = [
  '--dial-timeout',
  '--command-timeout',
  '--keepalive-time',
  '--keepalive-timeout',
];

export interface EtcdctlFlags extends InputFlags {
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: readonly string[];
  readonly user?: readonly string[];
  readonly password?: string;
  readonly insecureTransport?: string | true;
  readonly sourcePki?: string;
}

export function addEtcdctlFlags(command: Command): void {
  const hidden = (flags: string): Option => new Option(flags).hideHelp();
  const options = [
    new Option('--cacert <file>', "the cluster's CA bundle; implies https").conflicts(
      'sourceCacert',
    ),
    new Option(
      '--cert <file>',
      'client certificate; --key=FILE then names its private key',
    ).conflicts('sourceCert'),
    new Option('--source-pki <dir>', 'folder with these files, like /etc/kubernetes/pki/etcd'),
    ...[...TIMEOUT_FLAGS, '--password'].map(flag => hidden(`${flag} <value>`)),
    hidden('--insecure-transport [boolean]'),
  ];
  if (!selectsWrites(command))
    for (const flags of ['--key <file>', '--user <name>'])
      options.push(hidden(flags).argParser(value => [value]));
  for (const option of options) command.addOption(option);
}

/** Returns the flags to replace. Throws CONFIG_INVALID with a corrected command rather than guess. */
export function translateFlags(
  command: Command,
  environment: NodeJS.ProcessEnv,
): Record<string, unknown> {
  const flags = command.opts<EtcdctlFlags>();
  const config = loadConfig(flags as GivenFlags, environment);
  const hasFilters = selectsWrites(command);
  const keyFile = hasFilters ? keyFileAmong(flags, config, environment) : flags.key?.[0];
  const login = hasFilters ? loginAmong(flags, environment) : flags.user?.[0];
  const line = CommandLine.of(command);
  // Without the variable, the line would mean another cluster. The plan's own command names this one.
  const dependsOnVariable = Boolean(environment.ETCDCTL_ENDPOINTS) && !line.has('--endpoints');
  requireUnambiguous(dependsOnVariable ? line.without('--apply') : line, {
    keyFile: hasFilters && flags.cert === undefined ? keyFile : undefined,
    login: hasFilters ? login : undefined,
  });

  const isStandby = endpointsOf(flags)?.every(each => findListed(each, config.destEndpoints));
  const side = isStandby ? 'dest' : 'source';
  const named = { Cacert: flags.cacert, Cert: flags.cert, Key: keyFile, User: login };
  const renamed = Object.entries(named).flatMap(([name, value]) =>
    value === undefined ? [] : [[side + name, value]],
  );
  return {
    ...filesInPkiFolder(flags),
    ...Object.fromEntries(renamed),
    key: flags.key?.filter(each => each !== keyFile),
    user: hasFilters ? flags.user : undefined,
  };
}

/** The values of --key and --user that were meant as they are in etcdctl. */
interface Misread {
  readonly keyFile?: string | undefined;
  readonly login?: string | undefined;
}

function requireUnambiguous(line: CommandLine, { keyFile, login }: Misread): void {
  const hasPassword = line.has('--password');
  const problems = [
    keyFile && "--key selects an etcd key here, and the certificate's private key is --source-key",
    login && "--user selects a user's writes here, and the login is --source-user",
    hasPassword && '--password would be visible in the process list',
  ].filter(Boolean);
  if (problems.length === 0) return;
  const corrected = line
    .move(keyFile, '--key', '--source-key')
    .move(login, '--user', '--source-user');
  const lines = [`${problems.join('; ')}. Run this instead:`, `  ${corrected}`];
  if (login || hasPassword)
    lines.push('It asks for the password. Without a terminal, set ETCD_SYNCER_SOURCE_PASSWORD.');
  throw new SyncerError('CONFIG_INVALID', lines.join('\n'));
}

function selectsWrites(command: Command): boolean {
  return command.name() !== 'restore';
}

/** Returns the value of --key without which the client certificate would have no private key. */
function keyFileAmong(
  { cert, key = [], sourceKey, sourcePki }: EtcdctlFlags,
  config: Config,
  { ETCDCTL_CERT, ETCDCTL_KEY }: NodeJS.ProcessEnv,
): string | undefined {
  const file = key.find(each => existsSync(each));
  const hasKey = Boolean(config.sourceKey ?? ETCDCTL_KEY);
  if (sourceKey !== undefined) return undefined;
  if (cert !== undefined) return file ?? (hasKey ? undefined : key[0]);
  const hasCert = config.sourceCert ?? (sourcePki === undefined && ETCDCTL_CERT);
  return hasCert && !hasKey ? file : undefined;
}

/** Returns the value of --user that cannot be meant to select writes. */
function loginAmong(
  { user = [], password, fromCluster, sourceUser }: EtcdctlFlags,
  { ETCDCTL_USER }: NodeJS.ProcessEnv,
): string | undefined {
  // The cluster's own revisions have no users.
  const lacksLogin = (fromCluster || password !== undefined) && !(sourceUser ?? ETCDCTL_USER);
  return user.find(name => name.includes(':')) ?? (lacksLogin ? user[0] : undefined);
}

/** A flag for a single file takes precedence over the folder. */
function filesInPkiFolder({ sourcePki, sourceCacert, sourceCert, cert }: EtcdctlFlags): GivenFlags {
  if (sourcePki === undefined) return {};
  const { data: folder, error } = path.safeParse(sourcePki);
  if (folder === undefined)
    throw new SyncerError('CONFIG_INVALID', `--source-pki ${error?.issues[0]?.message}`);
  const { ca, pair } = readPkiFolder(folder, 'source').client;
  const identity = (sourceCert ?? cert) === undefined ? pair : undefined;
  return {
    sourceCacert: sourceCacert ?? ca,
    ...(identity && { sourceCert: identity.cert, sourceKey: identity.key }),
  };
}
