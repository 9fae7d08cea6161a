import {
  type Action,
  failover,
  inTurn,
  loseDirectory,
  option,
  powerOff,
  powerOn,
  rebuild,
  recovery,
  replicating,
  restorePrimary,
  reversal,
  writing,
} from './actions.ts';
import { loseSite } from './operations.ts';
import { REPLICA_REGRESSIONS } from './replica-regressions.ts';
import type { Setup } from './setup.ts';
import { PAIRS } from './situations.ts';
import { openStage, type Stage } from './stage.ts';
import type { World } from './world.ts';

/* Faults that random seeds have found. Any change of timing gives a seed another course, so each has a script. */

export interface Regression {
  readonly title: string;
  readonly setup: Setup;
  /** Runs once the pair replicates. Afterwards, the operator has to recover it. */
  readonly script: Action;
}

export const REGRESSIONS = {
  ...REPLICA_REGRESSIONS,
  'second-failback-to-new-id': {
    title: 'a reversed mirror fails back to a primary that was rebuilt after the failover',
    setup: PAIRS.mirror,
    script: inTurn(reversal, failover, rebuild('standby', 'new ID')),
  },
  'reversed-primary-rebuilt': {
    title: "a leftover option does not overwrite a reversed mirror's rebuilt primary",
    setup: PAIRS.watch,
    script: inTurn(
      reversal,
      powerOff,
      loseDirectory,
      option('on-nonempty', 'prune'),
      rebuild('primary', 'new ID'),
      writing,
      powerOn,
    ),
  },
  'reversed-primary-emptied': {
    title: 'an empty directory learns of a reversal from the standby alone',
    setup: PAIRS.mirror,
    script: inTurn(reversal, powerOff, loseDirectory, rebuild('primary', 'same ID'), powerOn),
  },
  'both-rebuilt': {
    title: 'a mirror starts over once both clusters have been rebuilt',
    setup: PAIRS.watch,
    script: inTurn(powerOff, rebuild('primary', 'new ID'), rebuild('standby', 'new ID'), powerOn),
  },
  'reversed-standby-rebuilt': {
    title: 'a reversed mirror whose standby was rebuilt fails over and back',
    setup: PAIRS.watch,
    script: inTurn(reversal, rebuild('standby', 'new ID'), recovery, failover),
  },
  'only-endpoint-differs': {
    title: 'the verdict names a faulty member although no other one can be watched',
    setup: { ...PAIRS.watch, sizes: [3, 1], hasOneEndpoint: true },
    script: inTurn(restorePrimary, corruptFirstMember, writing),
  },
  'emptied-standby-written': {
    title: 'an emptied standby at which a client has written is filled again',
    setup: PAIRS.mirror,
    script: inTurn(
      powerOff,
      rebuild('standby', 'same ID'),
      ({ world, clients }) => clients.strayWrite(world.standby),
      powerOn,
    ),
  },
  'second-site-lost': {
    title: 'a promoted instance joins the one that has begun to fill the rebuilt site',
    setup: { ...PAIRS.mirror, instances: 2 },
    script: inTurn(reversal, stage => loseSite(stage, stage.world.primary)),
  },
  'same-revision-again': {
    title: 'a watched source that has reached the same revision again is compared',
    setup: PAIRS.watch,
    script: inTurn(reachSameRevisionAgain, loseDirectory, powerOn),
  },
} satisfies Record<string, Regression>;

async function corruptFirstMember({ world }: Stage): Promise<void> {
  for (const member of world.primary.members.slice(0, 1)) {
    world.corrupt.add(member);
    member.dropWrites(5);
  }
}

async function reachSameRevisionAgain(stage: Stage): Promise<void> {
  const { world, clients, judge } = stage;
  const { primary } = world;
  const revision = (): number => world.stateOf(primary).store.revision;
  await clients.drain();
  // Leases would take revisions when they expire.
  await world.sleep(20_000);
  const image = primary.image();
  for (let left = 3; left > 0; left -= 1) await clients.write();
  await inTurn(writing, powerOff)(stage);
  const reached = revision();
  judge.destroy(primary, () => primary.rollBack(image));
  await writing(stage);
  while (revision() < reached) await clients.write();
}

export type RegressionName = keyof typeof REGRESSIONS;

export async function replay(world: World, { script }: Regression): Promise<void> {
  await inTurn(replicating, script, recovery)(await openStage(world));
}
