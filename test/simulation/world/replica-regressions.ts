import type { Disk } from '../machine/disk.ts';
import {
  type Action,
  command,
  failover,
  inTurn,
  offline,
  outdatedBy,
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
import { abandonSwitchover, OPERATIONS } from './operations.ts';
import type { Regression } from './regressions.ts';
import type { Service } from './service.ts';
import { PAIRS } from './situations.ts';

const SINGLE = PAIRS.replica;
const HA = { ...SINGLE, instances: 2 } as const;

/** Afterwards, the data directory is as it was when one of its files first contained `text`. */
const outdatedSince =
  (path: string, text: string, missed: Action, ...meanwhile: Action[]): Action =>
  async stage => {
    const { world, operator } = stage;
    const { service } = operator;
    const hasText = (): boolean => {
      const file = service.disk.entries.get(path);
      return typeof file === 'object' && file.contents.includes(text);
    };
    const copy = async (): Promise<Disk> => {
      if (!(await world.until(hasText, 60_000, 5))) throw new Error(`${path} lacks ${text}`);
      return service.disk.copy();
    };
    const [disk] = await Promise.all([copy(), missed(stage)]);
    await offline(() => disk, ...meanwhile)(stage);
  };

/** The operator decides to keep the primary's data. */
const followPrimary: Action = async stage => {
  await command('adopt', '--overwrite=CLUSTER_ID', '--force')(stage);
  await recovery(stage);
};

/** The accident happens as soon as a file of the service contains `text`. */
const during =
  (operation: Action, file: string, text: string, accident: Action): Action =>
  async stage => {
    const { world } = stage;
    const hasText = ({ disk }: Service): boolean =>
      [...disk.entries].some(
        ([path, found]) =>
          path.endsWith(file) && typeof found === 'object' && found.contents.includes(text),
      );
    const strike = async (): Promise<void> => {
      if (!(await world.until(() => world.services.some(hasText), 60_000, 1)))
        throw new Error(`no ${file} has ${text}`);
      await accident(stage);
    };
    await Promise.all([strike(), operation(stage)]);
  };

/** The standby's data is replaced as soon as the service has recorded the end of replication. */
const standbyLostIn = (operation: Action, id: 'same ID' | 'new ID'): Action =>
  during(operation, '/standby.json', '"ended"', rebuild('standby', id));

export const REPLICA_REGRESSIONS = {
  'standby-lost-in-failover': {
    title: 'a promotion is canceled if the standby is erased meanwhile',
    setup: SINGLE,
    script: standbyLostIn(failover, 'same ID'),
  },
  'standby-replaced-in-failover': {
    title: 'no instance takes a cluster that has replaced the standby for the promoted one',
    setup: HA,
    script: standbyLostIn(failover, 'new ID'),
  },
  'standby-lost-in-rehearsal-start': {
    title: 'a rehearsal is canceled if the standby is erased while it begins',
    setup: SINGLE,
    script: standbyLostIn(command('rehearse'), 'same ID'),
  },
  'standby-lost-in-switchover': {
    title: 'the fenced primary can be promoted again if the standby is erased in a switchover',
    setup: SINGLE,
    script: standbyLostIn(OPERATIONS.switchover, 'same ID'),
  },
  'standby-replaced-in-switchover': {
    title: 'the same holds under --ha, and for a standby with a new ID',
    setup: HA,
    script: standbyLostIn(OPERATIONS.switchover, 'new ID'),
  },
  'back-to-old-primary-after-replacement': {
    title: 'the old primary gets a standby again if the promoted cluster is replaced unused',
    setup: SINGLE,
    script: inTurn(
      ({ operator }) => operator.service.run(FAILOVER.args),
      rebuild('standby', 'new ID'),
    ),
  },
  'failback-missed-and-primary-restored': {
    title: 'a directory from before a failback is recognized although the primary was restored',
    setup: SINGLE,
    script: inTurn(failover, outdatedBy(recovery, restoreWithNewId)),
  },
  'diverged-in-rehearsal-without-base': {
    title: "a rehearsal can be ended without its base although the primary's history has diverged",
    setup: SINGLE,
    script: inTurn(
      rehearsal,
      offline(disk => {
        disk.remove('/data/snapshot');
        return disk;
      }),
      writing,
      async ({ world, judge, backups }) => {
        const { primary } = world;
        judge.destroy(primary, () => primary.rollBack(backups.oldestBackupOf(primary).image));
      },
    ),
  },
  'failback-overtaken-by-kit': {
    title: 'a failback that resumes in its last step ends if its standby has been promoted since',
    setup: SINGLE,
    script: inTurn(
      failover,
      outdatedSince('/data/switchover.json', '"step": "seeding"', recovery, async stage => {
        const { id, members } = stage.world.primary;
        for (const member of members) member.crash();
        await stage.operator.failOverAtStandby(id);
        for (const member of members) member.start();
      }),
    ),
  },
  'passive-log-from-before-restore': {
    title: "a passive instance's longer log from before a restore is replaced",
    setup: HA,
    script: inTurn(
      failover,
      recovery,
      reversal,
      offline(disk => disk, restorePrimary, rebuild('standby', 'same ID')),
    ),
  },
  'standby-lost-before-fence': {
    title: 'a switchover is rolled back if the standby is erased before its point of no return',
    setup: SINGLE,
    script: during(
      OPERATIONS.switchover,
      '/switchover.json',
      'adopting',
      rebuild('standby', 'same ID'),
    ),
  },
  'directory-lost-at-fence': {
    title: 'the status names the command that releases a primary whose switchover was lost',
    setup: SINGLE,
    script: during(OPERATIONS.switchover, '/switchover.json', 'fencing', withoutDirectory()),
  },
  'directory-lost-at-reversed-fence': {
    title: 'the status names that command for a reversed pair too',
    setup: SINGLE,
    script: inTurn(
      reversal,
      during(OPERATIONS.switchover, '/switchover.json', 'fencing', withoutDirectory()),
    ),
  },
  'fenced-primary-forced': {
    title: 'a switchover does not finish once its primary has been forced',
    setup: { ...SINGLE, hasGateways: true },
    script: inTurn(writing, stage => abandonSwitchover(stage, 'promoting')),
  },
  'fenced-primary-forced-under-ha': {
    title: "the other instance's record does not restart that switchover",
    setup: { ...SINGLE, instances: 2 },
    script: inTurn(writing, stage => abandonSwitchover(stage, 'promoting')),
  },
  'completed-switchover-resumed': {
    title: 'a directory from the middle of a completed switchover is recognized as outdated',
    setup: SINGLE,
    script: outdatedSince(
      '/data/switchover.json',
      'adopting',
      inTurn(OPERATIONS.switchover, writing),
    ),
  },
  'both-new-ids-after-failover': {
    title: 'a replica fails back after both clusters were rebuilt under new IDs',
    setup: SINGLE,
    script: inTurn(writing, failover, rebuild('standby', 'new ID'), rebuild('primary', 'new ID')),
  },
  'promoted-replica-emptied': {
    title: 'a failback names the command that overwrites the old primary with less data',
    setup: SINGLE,
    script: inTurn(writing, writing, failover, rebuild('primary', 'same ID')),
  },
  'failback-to-new-id-elsewhere': {
    title: "an instance follows another's failback to an old primary with a new ID",
    setup: HA,
    script: inTurn(writing, rebuild('primary', 'new ID'), async ({ world, operator }) => {
      const args = ['promote', '--accept-loss', '--standby-only'];
      await operator.take(world.services[0] ?? operator.service, { args });
    }),
  },
  'reversed-adoption-of-new-id': {
    title: 'both instances follow a reversed pair whose primary was rebuilt under a new ID',
    setup: HA,
    script: inTurn(reversal, rebuild('primary', 'new ID'), followPrimary),
  },
  'reversed-standby-and-directory-lost': {
    title: 'a new directory finds the reversed direction after the standby was rebuilt',
    setup: SINGLE,
    script: inTurn(reversal, withoutDirectory(rebuild('standby', 'new ID'))),
  },
  'reversed-primary-and-directory-lost': {
    title: 'a new directory finds the reversed direction after the primary got a new ID',
    setup: SINGLE,
    script: inTurn(reversal, withoutDirectory(rebuild('primary', 'new ID'))),
  },
  'reversal-missed-and-primary-emptied': {
    title: 'a directory from before a reversal is recognized although the primary was emptied',
    setup: SINGLE,
    script: outdatedBy(reversal, rebuild('primary', 'same ID')),
  },
  'diverged-without-standby': {
    title: 'a restored primary is followed if the standby was emptied too',
    setup: SINGLE,
    script: offline(disk => disk, writing, restorePrimary, rebuild('standby', 'same ID')),
  },
  'adoption-of-replaced-cluster': {
    title: 'an interrupted adoption ends if another cluster has replaced its three members',
    setup: { ...SINGLE, sizes: [1, 3] },
    script: outdatedSince(
      '/data/adoption.json',
      'adopting',
      inTurn(rebuild('standby', 'same ID'), recovery),
      rebuild('standby', 'new ID'),
    ),
  },
  'completed-failback-resumed': {
    title: 'a directory from the middle of a failback leaves the seeded standby alone',
    setup: SINGLE,
    script: outdatedSince('/data/switchover.json', 'fencing', reversal),
  },
  'standby-site-lost-under-ha': {
    title: "a rebuilt site's instance gets the learner's slot from the instance that has survived",
    setup: HA,
    script: async stage => {
      const [atStandby] = stage.world.services;
      atStandby?.crash();
      await stage.world.sleep(10_000);
      atStandby?.replaceDisk();
      atStandby?.start();
      await rebuild('standby', 'same ID')(stage);
    },
  },
  'completed-failback-to-new-id-resumed': {
    title: 'an outdated directory notices a failback to an old primary with a new ID',
    setup: SINGLE,
    script: outdatedSince(
      '/data/switchover.json',
      'fencing',
      inTurn(failover, rebuild('standby', 'new ID'), recovery),
    ),
  },
  'back-to-old-primary-after-erasure': {
    title: 'the old primary gets a standby again if the promoted cluster is erased unused',
    setup: SINGLE,
    script: inTurn(
      ({ operator }) => operator.service.run(FAILOVER.args),
      rebuild('standby', 'same ID'),
    ),
  },
  'reversed-adoption-after-divergence': {
    title: 'a reset keeps the reversed direction while the new standby is fenced',
    setup: SINGLE,
    script: inTurn(
      reversal,
      offline(disk => disk, rebuild('primary', 'same ID'), rebuild('standby', 'same ID')),
    ),
  },
} satisfies Record<string, Regression>;
