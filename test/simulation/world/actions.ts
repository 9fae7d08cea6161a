import type { Disk } from '../machine/disk.ts';
import { FAILOVER } from './advice.ts';
import type { Stage } from './stage.ts';

/* The steps of which the sweep's situations and the regressions are made. */

export type Action = (stage: Stage) => Promise<unknown>;

/** A start has made its decisions by then. */
const START_MS = 6_000;

export const inTurn =
  (...actions: Action[]): Action =>
  async stage => {
    for (const action of actions) await action(stage);
  };
export const command =
  (...args: string[]): Action =>
  ({ operator }) =>
    operator.take(operator.service, { args }, 0);

export const replicating: Action = stage => stage.launch();
export const writing: Action = ({ world }) => world.sleep(3_000);
export const failover = command(...FAILOVER.args);
export const rehearsal: Action = async stage => {
  if (await command('rehearse')(stage)) await stage.clients.testWrite(stage.world.standby);
};
export const powerOff: Action = async ({ operator }) => operator.service.crash();
export const powerOn: Action = async ({ world, operator }) => {
  operator.service.start();
  await world.sleep(START_MS);
};
export const loseDirectory: Action = async ({ judge, operator }) =>
  judge.destroy(undefined, () => operator.service.replaceDisk());
export const outrunLog: Action = async ({ world, clients }) => {
  for (let left = 20; left > 0; left -= 1) await clients.write();
  await clients.clientOf(world.primary).compact(world.stateOf(world.primary).store.revision);
};
export const restorePrimary: Action = async ({ world, judge, backups }) => {
  const { primary } = world;
  const { state } = backups.oldestBackupOf(primary);
  judge.destroy(primary, () => primary.restore(state, { bumpRevision: 1_000 }));
};

export const recovery: Action = stage => stage.recover();
export const reversal = inTurn(failover, recovery);

export const rebuild =
  (role: 'primary' | 'standby', id: 'same ID' | 'new ID'): Action =>
  async ({ world, judge }) => {
    const newClusterId = id === 'new ID' ? world.newClusterId() : undefined;
    judge.destroy(world[role], () => world[role].wipe({ newClusterId }));
    await world.sleep(3_000);
  };

export const option =
  (name: string, value: unknown): Action =>
  async ({ world }) => {
    for (const { options } of world.services) options[name] = value;
  };

/** From a backup that has just been taken, under a new ID. */
export const restoreWithNewId: Action = async ({ world, judge }) => {
  const { primary } = world;
  const options = { bumpRevision: 1_000, newClusterId: world.newClusterId() };
  judge.destroy(primary, () => primary.restore(world.stateOf(primary), options));
  await world.sleep(3_000);
};

/** Stops every instance during the actions, and starts it with the disk that `diskFor` returns. */
export const offline =
  (diskFor: (disk: Disk, index: number) => Disk | undefined, ...actions: Action[]): Action =>
  async stage => {
    const { services } = stage.world;
    for (const service of services) service.crash();
    await inTurn(...actions)(stage);
    stage.judge.destroy(undefined, () => {
      for (const [i, service] of services.entries()) service.replaceDisk(diskFor(service.disk, i));
    });
    for (const service of services) service.start();
  };

export const withoutDirectory = (...actions: Action[]): Action =>
  offline(() => undefined, ...actions);

/** Afterwards, the data directories are as they were before `missed`. */
export const outdatedBy =
  (missed: Action, ...meanwhile: Action[]): Action =>
  async stage => {
    const disks = stage.world.services.map(({ disk }) => disk.copy());
    await missed(stage);
    await offline((_, i) => disks[i], ...meanwhile)(stage);
  };
