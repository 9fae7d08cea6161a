import { join } from 'node:path';
import { errorText, SyncerError, toSyncerError } from '../base/errors/errors.ts';
import type { Side } from '../base/model/side.ts';
import { readSecretFile } from '../base/secret-file.ts';
import { isDryRun } from '../base/util/dry-run.ts';
import { type Cluster, destinationCluster, sourceCluster } from '../clusters/cluster.ts';
import { decideRoles } from '../clusters/primary/roles.ts';
import type { Context } from '../config/context.ts';
import type { OptionPrefix } from '../config/load.ts';
import { readMirrorPair } from '../mirror/promote/standby-only/read-pair.ts';
import { exists } from './new-files.ts';
import { OPTION_PREFIXES } from './request.ts';

/*
 * After a change of password, the emergency kit has the only copy of the former one. A mirror never
 * replicates the password that it logs in with, so that copy is used once to set it at the standby.
 */

const SIDES: Readonly<Record<OptionPrefix, Side>> = { source: 'source', dest: 'destination' };

interface Login {
  readonly side: OptionPrefix;
  readonly user: string;
  readonly password: string;
  /** The kit's copy. */
  readonly formerFile: string;
  readonly isChanged: boolean;
}

/**
 * Returns true if it has set a password at the standby. Throws unless the clusters then accept every
 * password that would replace one of the kit's.
 */
export async function renewPasswords(context: Context, kitFolder: string): Promise<boolean> {
  const rejected: Login[] = [];
  for (const login of OPTION_PREFIXES.flatMap(side => loginAt(side, context, kitFolder) ?? [])) {
    if (!login.isChanged) await refuseOutdated(context, login);
    else if (!(await isAccepted(context, login))) rejected.push(login);
  }
  const [change] = rejected;
  if (change === undefined) return false;
  const former = rejected.map(({ side, formerFile }) => [`${side}PasswordFile`, formerFile]);
  const before = { ...context, config: { ...context.config, ...Object.fromEntries(former) } };
  const standby = await findMirrorStandby(before);
  const atPrimary = rejected.find(({ side }) => SIDES[side] !== standby);
  if (atPrimary !== undefined) {
    const { endpoints } = clusterAt(context, atPrimary.side);
    const text = `${endpoints.join(', ')} rejects the password in ${context.config[`${atPrimary.side}PasswordFile`]}, so the emergency kit was not updated: set it at the primary with \`etcdctl user passwd ${atPrimary.user}\`, and repeat this command`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  using client = await clusterAt(before, change.side).connect();
  if (!isDryRun()) await client.setOwnPassword(change.password);
  return true;
}

/**
 * The password may have been changed on another instance's host. A replica's --dest-user is only for
 * a new standby, and a cluster that is down must not prevent a renewal.
 */
async function refuseOutdated(context: Context, login: Login): Promise<void> {
  if (login.side !== 'source' || (await isAccepted(context, login).catch(() => true))) return;
  const { sourceEndpoints, sourcePasswordFile } = context.config;
  const text = `${sourceEndpoints.join(', ')} rejects the password in ${sourcePasswordFile}, so the emergency kit was not updated: write the current one to that file, and repeat this command`;
  throw new SyncerError('CONFIG_INVALID', text);
}

function loginAt(side: OptionPrefix, { config }: Context, kitFolder: string): Login | undefined {
  const [user, file] = [config[`${side}User`], config[`${side}PasswordFile`]];
  const formerFile = join(kitFolder, `${side}-password`);
  const isEtcd = config[`${side}Endpoints`].length > 0;
  if (user === undefined || file === undefined || !isEtcd || !exists(formerFile)) return undefined;
  const password = readSecretFile(file, 'CONFIG_FILE');
  const isChanged = password !== readSecretFile(formerFile, 'CONFIG_FILE');
  return { side, user, password, formerFile, isChanged };
}

async function isAccepted(context: Context, { side, user, password }: Login): Promise<boolean> {
  try {
    using client = await clusterAt(context, side).connect();
    // Not the client itself, which may fall back on the other cluster's login.
    using trial = client.as(user, password);
    await trial.isAuthEnabled();
    return true;
  } catch (error) {
    const { code } = toSyncerError(error);
    if (code === 'SOURCE_UNAUTHORISED' || code === 'DEST_UNAUTHORISED') return false;
    const text = `could not try the new password, so the emergency kit keeps the former one: ${errorText(error)}`;
    throw new SyncerError(code, text, {}, { cause: error });
  }
}

/** A replica's standby gets every password from the primary. */
async function findMirrorStandby(context: Context): Promise<Side | undefined> {
  if (context.config.mode !== 'mirror') return undefined;
  const roles = decideRoles(await readMirrorPair(context, new AbortController().signal));
  return roles.kind === 'paired' ? roles.standby : undefined;
}

function clusterAt(context: Context, side: OptionPrefix): Cluster {
  return side === 'source' ? sourceCluster(context) : destinationCluster(context);
}
