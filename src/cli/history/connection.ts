import type { Command } from 'commander';
import { printable } from '../../base/util/printable.ts';
import type { Setting } from '../../config/config-file.ts';
import type { Credentials } from '../../config/etcdctl.ts';
import {
  type GivenFlags,
  loadConfig,
  loadLogin,
  loadSettings,
  type OptionPrefix,
  passwordVariable,
} from '../../config/load.ts';
import type { Config } from '../../config/options.ts';
import { findListed, impliesTls } from '../../config/schemes.ts';
import { addOptions } from '../options/command-options.ts';
import { trustedConfigs } from '../pair/find/find-options.ts';
import { namesCluster, swapSides } from '../pair/live-cluster.ts';
import { printNote } from '../terminal/command-io.ts';
import { readLine } from '../terminal/confirm.ts';
import { CommandLine } from './command-line.ts';
import {
  addEtcdctlFlags,
  type EtcdctlFlags,
  TIMEOUT_FLAGS,
  translateFlags,
} from './etcdctl-flags.ts';
import { applyVariables } from './etcdctl-variables.ts';

/*
 * Lets `history`, `undo` and `restore` connect with etcdctl's settings. Everything is resolved into
 * --endpoints and the option table's flags before the command runs.
 */

const HELP = `
Without a configured pair, etcdctl's ETCDCTL_* variables apply. A terminal is asked for a password.`;

/** Takes the place of `addOptions`. */
export function addConnectionOptions(command: Command, table: 'history' | 'undo'): Command {
  addEtcdctlFlags(command);
  // Suggested commands repeat the flags as `addOptions` sees them, between these two hooks.
  command.hook('preAction', () => setFlags(command, translateFlags(command, process.env)));
  return addOptions(command, table)
    .hook('preAction', () => completeConnection(command))
    .addHelpText('after', HELP);
}

async function completeConnection(command: Command): Promise<void> {
  const flags = command.opts<EtcdctlFlags>();
  const line = CommandLine.of(command);
  const isUndo = command.name() === 'undo';
  const { config, settings } = loadSettings(flags as GivenFlags, process.env);
  const hasPair = namesCluster(config);
  const target = targetOf(line, settings, isUndo);
  const invocation = { flags, environment: process.env, credentials: config, target, hasPair };
  const { endpoints, added, notes } = applyVariables(invocation);
  for (const text of notes) printNote(text);
  for (const flag of TIMEOUT_FLAGS) if (line.has(flag)) printNote(`ignoring ${flag}`);
  setFlags(command, { ...added, endpoints: endpoints?.join() });

  if (!(endpoints || (hasPair && (isUndo || flags.fromCluster)))) return;
  const given = { ...config, ...added };
  if (endpoints && !hasPair && !impliesTls(given))
    setFlags(command, await borrowCredentials(endpoints, given));
  const merged = loadConfig(command.opts(), process.env);
  if (flags.user && !hasPair && merged.sourceUser === undefined) {
    const corrected = CommandLine.of(command).move(flags.user[0], '--user', '--source-user');
    printNote(`--user selects a user's writes. To log in as that user, run:\n  ${corrected}`);
  }
  for (const side of ['source', 'dest'] as const) {
    const at = hasPair || side === 'dest' ? merged[`${side}Endpoints`] : (endpoints ?? []);
    const login = await askForLogin(side, merged, at);
    if (login !== undefined) command.setOptionValue(`${side}User`, login);
  }
}

function targetOf(
  line: CommandLine,
  settings: readonly Setting[],
  isUndo: boolean,
): string | undefined {
  // An archive or a file is all that `history` and `restore` need, but `undo` still lacks a cluster.
  const inputs = isUndo ? [] : ['archive'];
  const names = ['dataDir', 'config', 'sourceEndpoints', 'destEndpoints', ...inputs];
  const [setting] = names.flatMap(wanted =>
    settings.filter(({ name, origin }) => name === wanted && ['flag', 'variable'].includes(origin)),
  );
  if (setting !== undefined) return `${setting.from}=${setting.given}`;
  const files = isUndo ? [] : ['--snapshot', '--from-wal'];
  return [...files, '--source-endpoints', '--dest-endpoints'].find(flag => line.has(flag));
}

/** Returns the credentials that a pair on this host uses for these very endpoints, if any does. */
async function borrowCredentials(
  endpoints: readonly string[],
  given: Config,
): Promise<Credentials & Pick<EtcdctlFlags, 'endpoints'>> {
  const side = trustedConfigs(given.dataDir, process.env)
    .flatMap(config => [config, swapSides(config)])
    .find(({ sourceEndpoints }) => endpoints.every(each => findListed(each, sourceEndpoints)));
  if (side === undefined) return {};
  const takesLogin = given.sourceUser === undefined && side.sourceUser !== undefined;
  if (takesLogin || impliesTls(side))
    printNote(`using the credentials that ${side.config} has for ${endpoints.join()}`);
  const { sourceCacert, sourceCert, sourceKey, sourceEndpoints } = side;
  const urls = endpoints.map(each => findListed(each, sourceEndpoints)).join();
  const files = { endpoints: urls, sourceCacert, sourceCert, sourceKey };
  if (!takesLogin) return files;
  const sourceUser = (await askForLogin('source', side, endpoints)) ?? side.sourceUser;
  const { user, password } = loadLogin('source', { ...side, sourceUser }, process.env);
  return { ...files, sourceUser: `${user}:${password}` };
}

/** Returns `name:password`; undefined if no password is missing, or there is no terminal. */
async function askForLogin(
  side: OptionPrefix,
  config: Config,
  endpoints: readonly string[],
): Promise<string | undefined> {
  const user = config[`${side}User`];
  if (user === undefined || user.includes(':') || endpoints.length === 0) return undefined;
  const variable = passwordVariable(config.hasSwappedLogins ? 'dest' : side, process.env);
  if (config[`${side}PasswordFile`] || variable || !process.stdin.isTTY) return undefined;
  const prompt = printable(`Password of ${user} at ${endpoints.join()}: `);
  const password = await readLine(prompt, { input: process.stdin, output: process.stderr }, false);
  return password === '' ? undefined : `${user}:${password}`;
}

function setFlags(command: Command, flags: object): void {
  for (const [name, value] of Object.entries(flags)) command.setOptionValue(name, value);
}
