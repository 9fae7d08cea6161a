import { SyncerError } from '../base/errors/errors.ts';
import type { Choice, Facts } from './facts.ts';
import { missingUser } from './request.ts';

/* Decides how a mirror's standby comes to require a login, as its primary does. Pure. */

/** etcd-syncer's user at a standby whose auth it enables. */
export const STANDBY_USER = 'etcd-syncer-standby';

/** True if the pair will leave the standby's auth setting, its root and other tenants' users alone. */
export function isSharedDestination({ dest, config }: Pick<Facts, 'dest' | 'config'>): boolean {
  return dest.hasOtherTenants === true || config.onNonempty === 'merge';
}

/** Throws if the keys would wait for auth that etcd-syncer cannot enable. */
export function refuseOpenStandby(facts: Facts): void {
  const { source, dest, config } = facts;
  if (!source.hasAuth || dest.hasAuth || dest.promotion || config.auth === 'skip') return;
  const refuse = (cause: string, remedy: string): never => {
    const text = `the primary requires a login, and etcd-syncer cannot enable auth at the standby, because ${cause}: ${remedy}, or add --auth=skip to let anybody read the keys there`;
    throw new SyncerError('CONFIG_INVALID', text);
  };
  if (isSharedDestination(facts)) refuse('others use it too', 'enable it there yourself');
  if (source.contents === undefined)
    refuse(
      `${config.sourceUser} may not read the users`,
      'grant it the root role, enable auth at the standby yourself',
    );
}

/**
 * Replication never changes the user that it logs in as. With a user of its own, it can therefore copy
 * every password of the primary, and withdraw it.
 */
export function getsStandbyUser(facts: Facts): boolean {
  const { dest, config } = facts;
  // Each instance's `init` would draw another password, and etcd 3.4 would leave root without a known one.
  const isPossible = !config.ha && dest.contents?.version.startsWith('3.4.') === false;
  return needsLogin(facts) && !dest.hasAuth && isPossible;
}

export function chooseDestinationLogin(facts: Facts): Choice[] {
  const { dest, config, host } = facts;
  const { sourceUser, sourcePasswordFile } = config;
  if (!needsLogin(facts)) return [];
  const reason =
    "The standby gets the primary's users, and auth is then enabled there, so etcd-syncer needs this login.";
  if (getsStandbyUser(facts)) {
    const settings = { destUser: STANDBY_USER, destPasswordFile: host.standbyPasswordFile };
    return [{ reason, settings }];
  }
  if (dest.hasAuth || sourceUser === undefined || sourcePasswordFile === undefined)
    throw missingUser('dest', 'the standby will have auth enabled, as the primary has');
  return [{ reason, settings: { destUser: sourceUser, destPasswordFile: sourcePasswordFile } }];
}

function needsLogin({ source, config }: Facts): boolean {
  // Without the root role, a watch cannot copy users and roles.
  const copiesAuth = source.hasAuth && config.auth !== 'skip' && source.contents !== undefined;
  return copiesAuth && config.destUser === undefined;
}
