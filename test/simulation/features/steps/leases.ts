import { type Action, inTurn, writing } from '../../world/actions.ts';
import { APP_PREFIX } from '../../world/setup.ts';
import type { Stage } from '../../world/stage.ts';
import type { ClusterName } from './clusters.ts';
import { given } from './flow.ts';
import { dataAt, put, send } from './keys.ts';
import { untilEqual } from './replication.ts';

/* Leases, and a registration that an application keeps alive. */

export const REGISTRATION = `${APP_PREFIX}leased/registration`;
export const TTL_SECONDS = 10;

/** Returns the lease's ID. Without `id`, the cluster chooses it. */
export const grant =
  (cluster: ClusterName, ttl: number, id = 0n) =>
  async (stage: Stage): Promise<bigint> =>
    (await send(cluster, client => client.grant(ttl, id))(stage)).id;

export const revoke = (cluster: ClusterName, id: bigint): Action =>
  send(cluster, client => client.revoke(id));

/** Puts a key on a new lease, which nothing renews. */
export const putLeased = (cluster: ClusterName, key: string, ttl: number, id = 0n): Action =>
  given(grant(cluster, ttl, id), lease => [put(cluster, key, '1', lease)]);

/** Like `putLeased` at the primary, and waits until the standby has the key. */
export const replicateLeased = (key: string, ttl: number, id: bigint): Action =>
  inTurn(putLeased('primary', key, ttl, id), untilEqual);

/** Renews a lease at the present primary, until the clients move. */
export const keepAlive =
  (id: bigint): Action =>
  async ({ world, clients }) => {
    const { primary } = world;
    world.console.every(1_000, () => {
      if (world.primary === primary) void clients.clientOf(primary).keepAlive(id);
    });
  };

export const register = given(grant('primary', TTL_SECONDS), lease => [
  put('primary', REGISTRATION, 'address', lease),
  keepAlive(lease),
  writing,
]);

/** Expects that the registration stays for several times its TTL. */
export const staysAt =
  (role: ClusterName): Action =>
  async stage => {
    const isGone = () => !dataAt(stage, role).has(REGISTRATION);
    if (await stage.world.until(isGone, 4_000 * TTL_SECONDS))
      throw new Error(`the ${role} has lost the registration`);
  };
