import { setTimeout as sleep } from 'node:timers/promises';
import { type Action, isReplica, POSITIONS, ROLES } from './action.ts';
import type { Instance } from './instance.ts';
import type { Direction } from './network.ts';
import { replaceInstanceDisk, replaceStandbyDisk } from './procedures.ts';
import { RETAINED_ENTRIES, type Site } from './site.ts';
import { LOG_MAX_BYTES, type World } from './world.ts';

const INSTANCES = ['active', 'active', 'passive'];
const LARGE_VALUE_BYTES = 32 * 1024;
const BURST = 10;

/** What goes wrong. A fault lasts until `recover`, unless its row says otherwise. */
export const FAULTS: readonly Action[] = [
  {
    name: 'member-down',
    weight: 4,
    args: [ROLES, POSITIONS],
    async run(world, { args: [role, position] }) {
      await world.site(role).at(Number(position)).kill();
    },
  },
  {
    name: 'crash',
    weight: 3,
    args: [INSTANCES, ['down', 'restart']],
    async run(world, { args: [which, then] }) {
      const instance = await instanceIn(world, which);
      world.episode.instanceLosses += 1;
      await instance?.kill();
      if (then === 'restart') instance?.start();
    },
  },
  {
    // With `restart`, power returns at once, but only a majority of the members boots.
    name: 'power-loss',
    weight: 5,
    args: [
      ['primary', ...ROLES],
      ['down', 'restart'],
    ],
    async run(world, { args: [role, then] }) {
      const site = world.site(role);
      const instances = await losePower(world, site);
      if (then === 'down' || site === world.episode.abandoned) return;
      for (const member of site.members) if (!site.hasQuorum) member.start();
      for (const instance of instances) instance.start();
    },
  },
  {
    name: 'cut',
    weight: 4,
    args: [
      ['primary', ...ROLES],
      ['both', 'both', 'inbound', 'outbound'],
    ],
    async run(world, { args: [role, direction] }) {
      await world.network.cut(
        world.site(role).name,
        direction === 'both' ? undefined : [direction as Direction],
      );
    },
  },
  {
    // The link is down until the primary has discarded the entries that etcd-syncer needs.
    name: 'long-outage',
    weight: 4,
    from: 'replicating',
    isPossible: isWritable,
    async run(world) {
      await world.network.cut(world.primary.name);
      await flood(world, 2.5 * RETAINED_ENTRIES, 8);
      await world.network.dropHeld();
    },
  },
  {
    // The standby is down while the primary writes this percentage of --log-max-size.
    name: 'fill-log',
    weight: 4,
    args: [['70', '150']],
    from: 'replicating',
    isPossible: isWritable,
    async run(world, { args: [percent] }) {
      await world.standby.kill();
      await flood(
        world,
        (LOG_MAX_BYTES * Number(percent)) / 100 / LARGE_VALUE_BYTES,
        LARGE_VALUE_BYTES,
      );
    },
  },
  {
    // Any other member that loses its disk is replaced, as etcd requires.
    name: 'lose-standby-disk',
    weight: 3,
    args: [POSITIONS],
    from: 'replicating',
    appliesTo: isReplica,
    isPossible: world =>
      mayLoseDisk(world) &&
      world.standby.isComplete &&
      !world.episode.isAdopting &&
      !world.episode.trial,
    async run(world, { args: [position] }) {
      world.episode.hasLostDisk = true;
      await replaceStandbyDisk(world, world.standby.at(Number(position)));
    },
  },
  {
    name: 'lose-instance-disk',
    weight: 2,
    args: [INSTANCES],
    from: 'replicating',
    isPossible: world =>
      mayLoseDisk(world) &&
      isWritable(world) &&
      world.episode.instanceLosses === 0 &&
      !needsOnlyDisk(world) &&
      !hasOnlyRecordOfTest(world),
    async run(world, { args: [which] }) {
      const instance = await instanceIn(world, which);
      world.episode.hasLostDisk = true;
      world.episode.instanceLosses += 1;
      // What a failback has saved is lost with the disk.
      world.clients.ledger.lost.clear();
      if (instance !== undefined) await replaceInstanceDisk(world, instance);
    },
  },
];

export const WAIT: Action = {
  name: 'wait',
  weight: 0,
  args: [['1', '3', '8']],
  run: (_, { args: [seconds] }) => sleep(1_000 * Number(seconds)),
};

/** Kills every process at a site, and returns the instances among them. */
export async function losePower(world: World, site: Site): Promise<readonly Instance[]> {
  const instances = site.name === 'b' ? world.instances : [];
  world.episode.instanceLosses += instances.length;
  await Promise.all([site.kill(), ...instances.map(instance => instance.kill())]);
  return instances;
}

async function instanceIn(world: World, role: string | undefined): Promise<Instance | undefined> {
  return (await world.observe()).at(role === 'active' ? 0 : -1)?.instance;
}

function isWritable({ primary, isMidOperation }: World): boolean {
  return primary.hasQuorum && !isMidOperation;
}

/** The manual's procedures for a lost disk assume that it is known which cluster is the standby. */
function mayLoseDisk({ isPromoted, isMidOperation }: World): boolean {
  return !isPromoted && !isMidOperation;
}

/** In replica mode, only a data directory can take back a promotion. Without one, it takes `adopt`. */
function needsOnlyDisk({ isReplica, instances, episode }: World): boolean {
  return isReplica && instances.length === 1 && episode.trial !== undefined;
}

/** A single data directory may be all that knows of a wrecked standby, or of a client to hold back. */
function hasOnlyRecordOfTest({ instances, episode, hasLostOwnKeys }: World): boolean {
  return instances.length === 1 && (hasLostOwnKeys || episode.test?.outlastsUndo === true);
}

async function flood(world: World, writes: number, valueBytes: number): Promise<void> {
  for (let done = 0; done < writes; done += BURST) {
    const put = (): Promise<number> =>
      world.primary.any.put('/flood', String(done).padEnd(valueBytes));
    await world.eventually('the primary to accept writes', () =>
      Promise.all(Array.from({ length: BURST }, put)),
    );
  }
}
