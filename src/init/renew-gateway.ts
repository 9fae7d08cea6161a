import { errorText } from '../base/errors/errors.ts';
import { GATEWAY_USER } from '../base/model/auth.ts';
import { readConfigFile } from '../config/config-file.ts';
import type { Context } from '../config/context.ts';
import { type Config, OPTIONS } from '../config/options.ts';
import { dropInOf, installedUnitOf } from '../config/systemd.ts';
import { choicesText, isWrittenByInit } from './config-text.ts';
import { fileListOf, passwordFileOf, prepareLogin, type WrittenGateway } from './gateway-files.ts';
import {
  gatewayFileOf,
  gatewayLogins,
  type LoginFacts,
  loginChoice,
  mustKeepGatewayUser,
} from './gateway-plan.ts';
import { exists, NewFiles, readIfExists } from './new-files.ts';
import { OPTION_PREFIXES } from './request.ts';
import { shareWithService } from './service.ts';
import { surveyLogins } from './survey.ts';

/* Gives the gateway the login that `init` would have given it, if auth has been enabled since. */

export interface GatewayRenewal
  extends Pick<WrittenGateway, 'file' | 'fileList' | 'login' | 'passwordFile'> {
  /** The service's. */
  readonly config: Config;
  /** False if the gateway's file had the login already. */
  readonly isChanged: boolean;
  /** Those that were written. */
  readonly files: readonly string[];
  /** True if the service's --dest-keep-users has yet to list the gateway's user. */
  readonly mustKeepUser: boolean;
}

/** Returns undefined if `init` wrote no gateway's file, or if the operator has chosen its login. */
export async function renewGateway(
  out: string,
  { config: given, ...context }: Context,
): Promise<GatewayRenewal | undefined> {
  const [file, fileList, passwordFile] = [gatewayFileOf(out), fileListOf(out), passwordFileOf(out)];
  const text = readIfExists(file);
  if (text === undefined || !isWrittenByInit(text)) return undefined;
  const settings = readConfigFile(file);
  const userAt = (side: string): unknown => settings.get(`${side}-user`)?.value;
  if (OPTION_PREFIXES.some(side => (userAt(side) ?? GATEWAY_USER) !== GATEWAY_USER))
    return undefined;
  const config = withStandbyLogin(given);
  const facts = await findFacts({ ...context, config });
  if (facts === undefined) return undefined;

  using files = new NewFiles();
  const login = prepareLogin({ out, config, facts }, passwordFile, files);
  const added = gatewayLogins(facts, config.mode).used.filter(side => userAt(side) === undefined);
  const isChanged = added.length > 0;
  if (isChanged) {
    // Appended, because the operator may have edited the rest.
    files.replace(file, `${text.trimEnd()}\n\n${choicesText([loginChoice(added, passwordFile)])}`);
    const unit = installedUnitOf(out, 'etcd-syncer-gateway');
    if (unit) shareAgain(file, dropInOf(unit), files);
    const listed = (readIfExists(fileList) ?? file).trimEnd().split('\n');
    const needed = new Set([...listed, passwordFile, ...(unit ? [dropInOf(unit)] : [])]);
    files.replace(fileList, `${[...needed].join('\n')}\n`);
  }
  const written = await files.keepBeside(out);
  const mustKeepUser =
    config.mode === 'mirror' &&
    mustKeepGatewayUser(facts) &&
    !config.destKeepUsers.includes(GATEWAY_USER);
  return {
    file,
    fileList,
    passwordFile,
    config,
    isChanged,
    files: written,
    mustKeepUser,
    // A password file that the operator has moved is not missing.
    login: { ...login, needsPassword: login.needsPassword && isChanged },
  };
}

/** A replica's standby has the primary's users. */
function withStandbyLogin(config: Config): Config {
  if (config.mode !== 'replica' || config.sourceUser === undefined) return config;
  return { ...config, destUser: config.sourceUser, destPasswordFile: config.sourcePasswordFile };
}

/** A cluster that is down must not prevent a renewal. */
async function findFacts(context: Context): Promise<LoginFacts | undefined> {
  try {
    return { config: context.config, ...(await surveyLogins(context)) };
  } catch (error) {
    const text = `could not check whether the gateways need a login: make sure that both clusters are up and that ${context.config.config} has a login for each with auth, and repeat this command`;
    context.logger.warn({ reason: errorText(error) }, text);
    return undefined;
  }
}

/** Writes the unit's drop-in again, so that it passes the password too. */
function shareAgain(file: string, dropIn: string, files: NewFiles): void {
  const given = readConfigFile(file);
  const settings = Object.entries(OPTIONS).map(([name, { flag }]) => [
    name,
    given.get(flag)?.value,
  ]);
  if (exists(dropIn)) files.setAside(dropIn);
  shareWithService({ out: file, dropIn }, Object.fromEntries(settings), [], files);
}
