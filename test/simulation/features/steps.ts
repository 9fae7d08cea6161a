import type { Status } from '../../../src/server/status/status.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import { type Action, command, inTurn, powerOff, powerOn, writing } from '../world/actions.ts';
import { adviceIn, FAILOVER } from '../world/advice.ts';
import type { Service } from '../world/service.ts';
import { APP_PREFIX, DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';

/* The steps and checks that several files of scripts share. */

export const REGISTRATION = `${APP_PREFIX}leased/registration`;
export const TTL_SECONDS = 10;
export const GRACE = ['--lease-grace=600', `--lease-grace-prefix=${REGISTRATION}`];
export const WAIT_MS = 60_000;

export const must =
  (...args: string[]): Action =>
  async stage => {
    if (!(await command(...args)(stage))) throw new Error(`${args.join(' ')} has failed`);
  };
export const wait =
  (seconds: number): Action =>
  ({ world }) =>
    world.sleep(1_000 * seconds);
export const stopClients: Action = ({ clients }) => clients.drain();
export const restart = inTurn(powerOff, powerOn);
export const failOver = must(...FAILOVER.args);
export const failOverWithGrace = must(...FAILOVER.args, ...GRACE, '--leases-in-background');

export const stopAll: Action = async ({ world }) => {
  for (const service of world.services) service.crash();
};
export const startAll: Action = async ({ world }) => {
  for (const host of [...world.members, ...world.services]) if (!host.isUp) host.start();
  await world.sleep(10_000);
};
export const stopPrimary: Action = async ({ world }) => {
  for (const member of world.primary.members) member.crash();
};
export const stopActive: Action = async stage => (await activeOf(stage)).crash();

export async function statusOf(service: Service): Promise<Status | undefined> {
  return adviceIn(await service.run(['status', '--json'])).status;
}

export async function activeOf({ world }: Stage): Promise<Service> {
  for (const service of world.services)
    if ((await statusOf(service))?.ha?.role === 'writer') return service;
  throw new Error('no instance is active');
}

/** Waits, without an operator, for an instance whose status meets the condition. */
export const untilStatus =
  (condition: (status: Status) => boolean): Action =>
  async ({ world }) => {
    for (const endMs = world.now + WAIT_MS; world.now < endMs; await world.sleep(1_000))
      for (const service of world.services) {
        const status = await statusOf(service);
        if (status !== undefined && condition(status)) return;
      }
    throw new Error(`no status meets ${condition}`);
  };
export const untilReplicating = untilStatus(({ phase }) => phase === 'replicating');

export function dataAt({ world }: Stage, cluster: ModelCluster): Map<string, string> {
  return world.dataOf(world.stateOf(cluster));
}

/** Its owner renews it at the present primary, and never moves. */
export const register: Action = async stage => {
  const { world, clients } = stage;
  const { primary } = world;
  const granted = await clients.clientOf(primary).grant(TTL_SECONDS);
  if (granted.outcome !== 'acknowledged') throw granted.error;
  const lease = granted.response.id;
  await clients.clientOf(primary).put({ key: REGISTRATION, value: 'address', lease });
  world.console.every(2_000, () => {
    if (world.primary === primary) void clients.clientOf(primary).keepAlive(lease);
  });
  await writing(stage);
};

/** Expects that the registration stays for several times its TTL. */
export const staysAt =
  (role: 'primary' | 'standby'): Action =>
  async stage => {
    const isGone = () => !dataAt(stage, stage.world[role]).has(REGISTRATION);
    if (await stage.world.until(isGone, 4_000 * TTL_SECONDS))
      throw new Error(`the ${role} has lost the registration`);
  };

/** Runs `start`, and kills the service once it has made this many durable writes. */
export const killedAfter =
  (writes: number, start: readonly string[]): Action =>
  async ({ world, operator }) => {
    const { service } = operator;
    let left = writes;
    const listener = (event: string): void => {
      if (event === 'after a durable write' && --left === 0) service.crash();
    };
    world.listeners.add(listener);
    await service.run(start);
    world.listeners.delete(listener);
    if (service.isUp) service.crash();
  };

/** Fails the next such operation on a file in the data directory. */
export const refuseOnce =
  (operation: string, path: string): Action =>
  async ({ world: { network } }) => {
    network.failureOf = (_, name, target) => {
      if (name !== operation || !target.startsWith(`${DATA_DIR}/${path}`)) return undefined;
      network.failureOf = undefined;
      return 'refusal';
    };
  };
