import { required } from '../../../src/base/util/required.ts';
import { liveValues } from '../etcd/applied-state.ts';
import '../features/all.ts';
import { FEATURES } from '../features/feature.ts';
import {
  type Action,
  command,
  failover,
  inTurn,
  loseDirectory,
  offline,
  option,
  outdatedBy,
  outrunLog,
  powerOff,
  powerOn,
  rebuild,
  recovery,
  rehearsal,
  restorePrimary,
  restoreWithNewId,
  reversal,
  withoutDirectory,
  writing,
} from './actions.ts';
import { FAILOVER } from './advice.ts';
import { LOST_SITES } from './lost-sites.ts';
import { loseSite } from './operations.ts';
import { REPLICA_REGRESSIONS } from './replica-regressions.ts';
import type { Setup } from './setup.ts';
import { PAIRS } from './situations.ts';
import type { Stage } from './stage.ts';

/* Faults that random seeds have found. Any change of timing gives a seed another course, so each has a script. */

export interface Regression {
  readonly title: string;
  readonly setup: Setup;
  /** Runs once the pair replicates. Afterwards, the operator has to recover it. */
  readonly script: Action;
}

const promotionLostAfterConfirmation = inTurn(
  reversal,
  stage => command('promote', `--confirm-primary=${stage.world.primary.id.toString(16)}`)(stage),
  writing,
  failover,
  rebuild('primary', 'same ID'),
);

/** The clients never move to the promoted cluster. */
const unusedPromotion: Action = ({ judge, operator }) => {
  judge.rolesMayChange();
  return operator.service.run(FAILOVER.args);
};

/** The operator confirms the restored old primary. */
const returnToRestored = (restore: Action): Action =>
  inTurn(
    unusedPromotion,
    restore,
    writing,
    ({ world: { primary, standby }, operator }) =>
      operator.service.run([
        'promote',
        `--confirm-primary=${primary.id.toString(16)}`,
        `--cluster-id=${standby.id.toString(16)}`,
        '--accept-loss',
      ]),
    writing,
    writing,
    async ({ operator }) => {
      const { exitCode } = await operator.service.run(FAILOVER.args);
      if (exitCode === 0) throw new Error('a repeated promotion tells clients to switch');
    },
  );

export const REGRESSIONS = {
  ...REPLICA_REGRESSIONS,
  ...FEATURES,
  ...LOST_SITES,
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
  'reversed-standby-unread': {
    title: 'a leftover option overwrites nothing if the reversed standby cannot be read at first',
    setup: PAIRS.watch,
    script: inTurn(
      reversal,
      powerOff,
      loseDirectory,
      option('on-nonempty', 'prune'),
      rebuild('primary', 'new ID'),
      writing,
      async ({ world }) => world.network.partition(world.standby.members, world.services, 15_000),
      powerOn,
    ),
  },
  'reversed-primary-emptied': {
    title: 'an empty directory learns of a reversal from the standby alone',
    setup: PAIRS.mirror,
    script: inTurn(reversal, powerOff, loseDirectory, rebuild('primary', 'same ID'), powerOn),
  },
  'reversed-primary-restored-and-failed-over': {
    title:
      'a new directory finds a reversed mirror that has failed over from a cluster with a former ID',
    setup: PAIRS.mirror,
    script: inTurn(
      reversal,
      withoutDirectory(async stage => {
        const { id } = stage.world.primary;
        await restoreWithNewId(stage);
        await stage.operator.failOverAtStandby(id);
      }),
    ),
  },
  'promoted-mirror-rebuilt': {
    title: 'a mirror fails back from a promoted cluster that has lost its checkpoint',
    setup: PAIRS.watch,
    script: inTurn(failover, rebuild('primary', 'new ID')),
  },
  'repeated-failback-from-new-id': {
    title: "a failback ends replication from the promoted cluster's former ID",
    setup: PAIRS.mirror,
    script: inTurn(
      failover,
      outdatedBy(recovery, restoreWithNewId),
      recovery,
      async ({ world }) => {
        const values = [...liveValues(world.stateOf(world.standby))];
        const active = values.filter(
          ([, value]) => /"writer"/.test(value) && !/"(successor|promoted)"/.test(value),
        );
        if (active.length !== 1)
          throw new Error(`the standby has ${active.length} checkpoints in use`);
      },
    ),
  },
  'passive-of-lost-history': {
    title:
      'a passive instance asks for a reset if the standby was refilled from a restored primary',
    setup: { ...PAIRS.watch, instances: 2 },
    script: inTurn(writing, async stage => {
      const [first, second] = stage.world.services;
      for (const service of stage.world.services) service.crash();
      await inTurn(restorePrimary, rebuild('standby', 'same ID'))(stage);
      first?.replaceDisk();
      first?.start();
      await stage.world.sleep(15_000);
      second?.start();
    }),
  },
  'second-promotion-erased': {
    title: "a mirror's first promotion does not justify a failback once the second was erased",
    setup: PAIRS.watch,
    script: inTurn(reversal, failover, writing, rebuild('primary', 'same ID')),
  },
  'third-promotion-forgotten': {
    title: 'the operator confirms the primary if only an earlier promotion is still recorded',
    setup: PAIRS.watch,
    script: inTurn(reversal, reversal, outdatedBy(failover, rebuild('primary', 'same ID'))),
  },
  'back-to-old-mirror-primary': {
    title: "a mirror's old primary gets a standby again if the promoted cluster is replaced unused",
    setup: PAIRS.mirror,
    script: inTurn(unusedPromotion, rebuild('standby', 'new ID')),
  },
  ...Object.fromEntries(
    (['mirror', 'replica'] as const).flatMap(pair =>
      (['same ID', 'new ID'] as const).map(id => [
        `gateways-after-erased-${pair}-${id.slice(0, -3)}`,
        {
          title: `gateways return to a ${pair}'s old primary if the promoted cluster is erased: ${id}`,
          setup: { ...PAIRS[pair], hasGateways: true },
          script: inTurn(unusedPromotion, writing, rebuild('standby', id)),
        },
      ]),
    ),
  ),
  'older-history-promoted': {
    title: 'under --ha, a promoted standby counts as such although it went back to before a resync',
    setup: { ...PAIRS.watch, instances: 2 },
    script: async stage => {
      const { world, judge, operator } = stage;
      const { primary, standby } = world;
      const backup = world.stateOf(standby);
      await operator.take(operator.service, { args: ['resync', '--force'] });
      await inTurn(() => world.sleep(70_000), recovery)(stage);
      await offline(
        disk => disk,
        async () => judge.destroy(standby, () => standby.restore(backup, {})),
        writing,
        () => operator.failOverAtStandby(primary.id),
      )(stage);
    },
  },
  'return-to-new-id': {
    title: "a mirror's old primary gets a standby again after a restore under a new ID",
    setup: PAIRS.watch,
    script: returnToRestored(restoreWithNewId),
  },
  'return-to-restored': {
    title: "a mirror's old primary gets a standby again after a restore",
    setup: PAIRS.mirror,
    script: returnToRestored(restorePrimary),
  },
  'return-to-new-replica-id': {
    title: "a replica's old primary gets a standby again after a restore under a new ID",
    setup: PAIRS.replica,
    script: returnToRestored(restoreWithNewId),
  },
  'return-to-restored-replica': {
    title: "a replica's old primary gets a standby again after a restore",
    setup: PAIRS.replica,
    script: returnToRestored(restorePrimary),
  },
  'confirmation-before-lost-promotion': {
    title: "a confirmation from before a mirror's promotion is no return to the old primary",
    setup: PAIRS.mirror,
    script: promotionLostAfterConfirmation,
  },
  'confirmation-before-lost-replica-promotion': {
    title: "a confirmation from before a replica's promotion is no return to the old primary",
    setup: PAIRS.replica,
    script: promotionLostAfterConfirmation,
  },
  'failover-from-faulty-member': {
    title: 'a promotion does not claim the writes that the watched member lacks',
    setup: { ...PAIRS.watch, sizes: [3, 1] },
    script: async stage => {
      const { world, clients } = stage;
      const member = required(world.primary.members[0], 'the watched member');
      await clients.drain();
      world.corrupt.add(member);
      world.note('member lacks writes');
      member.dropWrites(5);
      for (let left = 3; left > 0; left -= 1) await clients.write();
      await command('promote')(stage);
      await failover(stage);
      clients.isFenced = false;
    },
  },
  'reversal-missed-and-standby-restored': {
    title: 'a directory from before a reversal is recognized although the standby has a new ID',
    setup: PAIRS.watch,
    script: outdatedBy(reversal, async ({ world, judge }) => {
      const { standby } = world;
      const options = { newClusterId: world.newClusterId() };
      judge.destroy(standby, () => standby.restore(world.stateOf(standby), options));
    }),
  },
  'both-rebuilt-after-failover': {
    title: 'a confirmation replaces the lost record, although it names a new standby',
    setup: PAIRS.watch,
    script: inTurn(failover, writing, rebuild('standby', 'new ID'), rebuild('primary', 'same ID')),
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
  'confirmation-missed-by-faulty-member': {
    title: 'a confirmation takes effect although one member of the new primary lacks it',
    setup: { ...PAIRS.replica, sizes: [1, 3] },
    script: inTurn(
      stage => loseSite(stage, stage.world.primary),
      ({ clients }) => clients.drain(),
      withoutDirectory(rebuild('standby', 'new ID'), stage => corruptFirstMember(stage, Infinity)),
    ),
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
  'replay-of-another-history': {
    title: "an outdated directory does not skip a rolled-back source's new writes",
    setup: PAIRS.watch,
    script: stage => replayAnotherHistory(stage, () => stage.clients.write()),
  },
  'failover-from-another-history': {
    title: "a failover is possible although the data directory has another history's entries",
    setup: PAIRS.watch,
    script: inTurn(
      stage => replayAnotherHistory(stage, () => stage.clients.write()),
      async ({ world, operator }) => {
        if (!(await operator.take(operator.service, FAILOVER, 1)) || world.primary.name !== 'b')
          throw new Error('the failover leads nowhere');
      },
    ),
  },
  'replay-of-a-quiet-prefix': {
    title: 'an outdated directory does not skip writes where the lost history had none',
    setup: { ...PAIRS.watch, hasPrefix: true },
    script: stage =>
      replayAnotherHistory(stage, () =>
        stage.clients.clientOf(stage.world.primary).put({ key: 'other', value: '' }),
      ),
  },
  'replica-forced-in-rehearsal': {
    title: "a forced primary's snapshot does not replace what a rehearsing replica has received",
    setup: PAIRS.replica,
    script: forceInRehearsal,
  },
  'mirror-forced-in-rehearsal': {
    title: "a forced primary's snapshot does not replace what a rehearsing mirror has received",
    setup: PAIRS.mirror,
    script: forceInRehearsal,
  },
  'rolled-back-in-rehearsal': {
    title: "a rehearsing replica accepts no snapshot once the primary's history has diverged",
    setup: PAIRS.replica,
    script: inTurn(rollBackInRehearsal, outrunLog, writing, writing, failover),
  },
} satisfies Record<string, Regression>;

async function rollBackInRehearsal(stage: Stage): Promise<void> {
  const { world, judge } = stage;
  const image = world.primary.image();
  await inTurn(writing, rehearsal)(stage);
  judge.destroy(world.primary, () => world.primary.rollBack(image));
  await writing(stage);
}

async function corruptFirstMember({ world }: Stage, writes = 5): Promise<void> {
  for (const member of world.primary.members.slice(0, 1)) {
    world.corrupt.add(member);
    member.dropWrites(writes);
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

/** The source and the data directory go back to the same moment, and the source passes the standby again. */
async function replayAnotherHistory(stage: Stage, write: () => Promise<unknown>): Promise<void> {
  const { world, clients, judge, operator } = stage;
  const { primary } = world;
  await clients.drain();
  await world.sleep(20_000);
  const [image, disk] = [primary.image(), operator.service.disk.copy()];
  for (let left = 3; left > 0; left -= 1) await write();
  // An idle writer advances the checkpoint once a minute.
  await world.sleep(65_000);
  await powerOff(stage);
  judge.destroy(primary, () => primary.rollBack(image));
  operator.service.replaceDisk(disk);
  await writing(stage);
  for (let left = 6; left > 0; left -= 1) await clients.write();
  await powerOn(stage);
  clients.isFenced = false;
}

/** Checks for lost writes itself: only the data directory has them, and `Judge` does not read it. */
async function forceInRehearsal(stage: Stage): Promise<void> {
  const { world, clients, judge } = stage;
  const { primary } = world;
  const data = () => world.dataOf(world.stateOf(primary));
  await rehearsal(stage);
  await clients.drain();
  const [image, before] = [primary.image(), data()];
  for (let left = 10; left > 0; left -= 1) await clients.write();
  await inTurn(writing, powerOff)(stage);
  const received = [...data()].filter(
    ([key, value]) => before.get(key) !== value && !key.includes('/leased/'),
  );
  judge.destroy(primary, () => {
    primary.rollBack(image);
    primary.forceNewCluster(required(primary.members[0], 'a member'));
    world.forgetRetiredMembers();
  });
  await inTurn(writing, outrunLog, outrunLog, outrunLog, outrunLog, powerOn)(stage);
  await world.sleep(30_000);
  await command('rehearse', '--end')(stage);
  await inTurn(powerOff, powerOn)(stage);
  await world.sleep(30_000);
  const kept = world.dataOf(world.stateOf(world.standby));
  const saved = savedAsNewer(stage);
  const [lost] =
    received.find(([key, value]) => kept.get(key) !== value && !saved.includes(value)) ?? [];
  if (lost !== undefined) throw new Error(`neither the standby nor a kept save has ${lost}`);
  clients.isFenced = false;
}

/** Returns the contents of the snapshots that the status warns of. */
function savedAsNewer({ operator }: Stage): string {
  const { entries } = operator.service.disk;
  const read = (path: string): string => {
    const file = entries.get(path);
    return typeof file === 'object' ? file.contents.toString('latin1') : '';
  };
  return [...entries.keys()]
    .filter(path => path.endsWith('/summary.json') && JSON.parse(read(path)).may_be_newer)
    .map(path => read(path.replace('summary.json', 'snapshot.db')))
    .join();
}

export type RegressionName = keyof typeof REGRESSIONS;
