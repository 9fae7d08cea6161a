import assert from 'node:assert/strict';
import type { ModelMember } from '../etcd/member.ts';
import {
  type Action,
  inTurn,
  loseDirectory,
  powerOff,
  powerOn,
  rebuild,
  recovery,
  withoutDirectory,
} from '../world/actions.ts';
import { stepsIn } from '../world/advice.ts';
import { DATA_DIR } from '../world/setup.ts';
import { feature } from './feature.ts';
import { CHANGE_PREFIX, change, changedAt, hasChanged, replicatesFrom } from './steps/changes.ts';
import { quiet, stopClients } from './steps/clients.ts';
import { clusterOf, memberOf, otherThan, revisionAt, type Side } from './steps/clusters.ts';
import {
  begin,
  EXIT_REFUSED,
  FAILOVER,
  fails,
  json,
  must,
  run,
  STANDBY_ONLY,
  succeeds,
} from './steps/commands.ts';
import { times, until, WAIT_MS, wait } from './steps/flow.ts';
import { CHECKPOINT_PREFIX, compact, valuesAt } from './steps/keys.ts';
import { followLogs, hasLogged } from './steps/logs.ts';
import {
  addMachine,
  machineOf,
  processOf,
  serviceOf,
  whileStopped,
  whileStoppedAt,
} from './steps/machines.ts';
import { countVirtualMembers, learnersAt } from './steps/members.ts';
import { post } from './steps/network.ts';
import { freeze, kill, start, thaw } from './steps/power.ts';
import {
  changesIn,
  failBack,
  failBackSaving,
  failOverFrom,
  quietly,
  SWITCHOVER_FILE,
  untilFailbackIsDue,
  untilOldPrimaryIsNeeded,
  untilRecorded,
} from './steps/reversals.ts';
import { untilPromoted, untilStatus } from './steps/status.ts';

/* A replica's failback from b, which has been promoted, to a. */

const splitBrain = inTurn(
  quiet,
  replicatesFrom('a'),
  failOverFrom('a'),
  change('a', 'only-a=a'),
  change('b', 'only-b=b'),
);
const beginFailback = inTurn(begin('failback --yes'), untilRecorded('adopting'));
const untilFailback = (step: string): Action =>
  untilStatus(({ switchover }) => switchover?.failback?.step === step);
/** Cluster a has lost its own writes, and the standby forwards new ones. */
const follows = (primary: Side, count: number): Action =>
  inTurn(
    replicatesFrom(primary),
    change(otherThan(primary), `forwarded=${count}`),
    hasChanged(primary, { forwarded: String(count) }),
    hasChanged('a', { 'only-a': undefined, 'only-b': 'b' }),
    untilStatus(({ switchover, promotion }) => switchover?.count === count && !promotion),
  );
const isReleased = inTurn(
  untilFailback('rolled-back'),
  hasChanged('a', { 'only-a': 'a' }),
  async stage => {
    assert.equal(countVirtualMembers(stage, 'a'), 0);
    assert.doesNotMatch(serviceOf(stage).disk.below(DATA_DIR).join(), /failback-/);
  },
  untilPromoted,
);

feature(
  'failback-lost-after-fence',
  'a failback is repeated if it was lost with its data directory after the fence',
  ['replica'],
  [
    splitBrain,
    beginFailback,
    untilRecorded('saving'),
    withoutDirectory(kill('a')),
    untilOldPrimaryIsNeeded,
    start('a'),
    untilFailbackIsDue,
    failBackSaving(['only-a=a']),
    follows('b', 1),
  ],
);
feature(
  'failback-to-higher-revision',
  'a failback overwrites an old primary that is ahead, and works in the other direction too',
  ['replica'],
  [
    quiet,
    async stage => {
      const service = serviceOf(stage);
      const common = revisionAt(stage, 'a');
      await inTurn(quietly('promote'), change('b', 'only-b=b'), powerOff)(stage);
      await change('a', 'only-a=1', 'only-a=2')(stage);
      await inTurn(compact('a'), change('a', 'only-a=3', 'only-a=4'), powerOn)(stage);
      const saved = await failBack(service);
      assert.deepEqual(
        [saved.changes, saved.common_revision, saved.compacted_revision, saved.cancels_watches],
        [3, common, common + 2, false],
      );
      assert(!saved.watches_continue);
      await follows('b', 1)(stage);
      assert(!service.disk.entries.has(`${DATA_DIR}/direction-1/standby-saved`));
    },
    failOverFrom('b'),
    change('b', 'late=1'),
    failBackSaving(['late=1']),
    follows('a', 2),
  ],
);
feature(
  'aborted-replica-failback',
  'an abort releases the old primary, before and after the fence',
  ['replica'],
  [
    splitBrain,
    beginFailback,
    freeze('a'),
    fails('switchover --dry-run', 'FAILBACK_UNDER_WAY'),
    stage =>
      Promise.all([
        must('failback --abort')(stage),
        inTurn(untilRecorded('rolling-back'), thaw('a'))(stage),
      ]),
    isReleased,
    beginFailback,
    untilRecorded('fencing'),
    freeze('b'),
    untilRecorded('saving'),
    async stage => assert.equal((await post(stage, '/v1/failback/abort')).step, 'rolling-back'),
    thaw('b'),
    isReleased,
  ],
);
feature(
  'common-revision-from-record',
  "a failback takes the common revision from the promoted cluster's record, and no higher one",
  ['replica'],
  [
    splitBrain,
    whileStopped(async stage => {
      const service = serviceOf(stage);
      service.disk.remove(`${DATA_DIR}/standby-promotion.json`);
      const { output } = await run(service, 'run --after-promote=false', EXIT_REFUSED);
      assert(stepsIn(output).some(({ args }) => args[0] === 'failback'));
    }),
    untilPromoted,
    async stage => {
      const common = revisionAt(stage, 'a') - 1;
      const { plan } = await json(serviceOf(stage), 'failback --dry-run');
      assert.equal(plan.common_revision, common);
      const { blockers } = await post(stage, '/v1/failback/check', { common_revision: 2 ** 40 });
      assert.match(blockers.join(), new RegExp(`--common-revision=\\d+.* ${common}\\b`));
      await failBackSaving(['only-a=a'], `--common-revision=${common}`)(stage);
    },
    follows('b', 1),
  ],
);
feature(
  'failback-below-common-revision',
  'a resumed failback rolls back if the promoted cluster is below the common revision',
  ['replica'],
  [
    splitBrain,
    beginFailback,
    powerOff,
    // To the resumed failback, this looks as if b had been restored from an old backup.
    async stage => {
      const { disk } = serviceOf(stage);
      const record = JSON.parse(disk.text(SWITCHOVER_FILE) ?? '');
      record.failback.commonRevision = 2 ** 40;
      disk.put(SWITCHOVER_FILE, JSON.stringify(record));
    },
    powerOn,
    isReleased,
    untilStatus(({ switchover }) => !!switchover?.failback?.error?.message.includes(`${2 ** 40}`)),
  ],
);
feature(
  'failback-without-member',
  'a failback completes while a member of the promoted cluster is down',
  ['replica'],
  [
    stopClients,
    quietly('promote'),
    async stage => memberOf(stage, 'b').crash(),
    change('b', 'only-b=b'),
    must('failback'),
    hasChanged('a', { 'only-b': 'b' }),
    start('b'),
  ],
  { sizes: [1, 3] },
);
feature(
  'failback-after-standby-only',
  "--standby-only keeps the most advanced member's data, and another host fails back",
  ['replica'],
  [
    quiet,
    async stage => {
      const [ahead, down, behind] = [0, 1, 2].map(i => memberOf(stage, 'b', i));
      assert(ahead && down && behind);
      const kit = addMachine(stage);
      const via = ({ peerUrl }: ModelMember) =>
        `${STANDBY_ONLY} --mode=replica --standby-peers=${peerUrl} --data-dir=${DATA_DIR}`;
      await run(kit, via(behind), EXIT_REFUSED, 'PROMOTE_STANDBY_SERVED');
      behind.crash();
      await inTurn(replicatesFrom('a'), powerOff)(stage);
      const revision = revisionAt(stage, 'a');
      down.crash();
      await change('a', 'lost=1')(stage);
      await run(kit, via(ahead), EXIT_REFUSED, 'most members');
      behind.start();
      const release = `release --yes --source-peers=${ahead.peerUrl} --data-dir=${DATA_DIR}`;
      await run(kit, release, EXIT_REFUSED, 'the standby of');

      const plan = await json(kit, [via(behind), '--dry-run']);
      assert.deepEqual([plan.ready, plan.revision], [true, revision]);
      const report = await json(kit, via(behind));
      assert.deepEqual([report.complete, report.revision], [false, revision]);
      stage.judge.failedOver(report, stage.world.now);
      stage.world.primary = clusterOf(stage, 'b');
      await change('b', 'new=1')(stage);
      assert(behind.state.store.revision > revision + 100_000);
      assert.equal(
        behind.state.store.get(`${CHANGE_PREFIX}probe`)?.value,
        changedAt(stage, 'a').probe,
      );
      const repeated = await json(kit, via(behind));
      assert.deepEqual([repeated.promoted_before, repeated.revision], [true, revision]);
      down.start();
      await until(() => down.membership.voters.length === 3)(stage);
    },
    loseDirectory,
    powerOn,
    failBackSaving(['lost=1']),
    replicatesFrom('b'),
    async stage =>
      assert.match(Object.keys(valuesAt(stage, 'b', CHECKPOINT_PREFIX)).join(), /^primary\/[^,]*$/),
  ],
  { sizes: [1, 3] },
);

feature(
  'failback-at-told-instance',
  'an instance that has only been told of the promotion can fail back',
  ['replica-ha'],
  [
    splitBrain,
    whileStoppedAt('s1', async stage => machineOf(stage, 's1').replaceDisk()),
    untilStatus(({ phase }) => phase === 'promoted', 's1'),
    kill('s0'),
    async stage => {
      const told = machineOf(stage, 's1');
      assert.equal(told.disk.text(`${DATA_DIR}/standby.json`), undefined);
      assert.deepEqual(changesIn(told, (await failBack(told)).folder), ['only-a=a']);
    },
    start('s0'),
    replicatesFrom('b'),
  ],
);

/** The clients stay at a, which has a primary record, and s1 has only been told of b's promotion. */
const tellOfUnusedPromotion = inTurn(
  times(2, must('switchover'), recovery),
  quiet,
  succeeds(FAILOVER),
  whileStoppedAt('s1', async stage => machineOf(stage, 's1').replaceDisk()),
  untilStatus(({ phase }) => phase === 'promoted', 's1'),
);
feature(
  'told-of-outdated-promotion',
  'an instance that has only been told of a promotion notices that the primary record contradicts it',
  ['replica-ha'],
  [
    tellOfUnusedPromotion,
    kill('s0'),
    rebuild('standby', 'same ID'),
    untilStatus(({ outdated }) => outdated, 's1'),
    start('s0'),
  ],
);
feature(
  'promotion-told-back',
  'an instance that has only been told of a promotion does not pass it on to one that was reset',
  ['replica-ha'],
  [
    tellOfUnusedPromotion,
    kill('standby'),
    whileStopped(succeeds('reset --force --yes'), async stage => {
      // s1 knows where to reach s0, as it would after a rehearsal.
      const instances = JSON.stringify({ format: 1, urls: ['http://s0:9380'] });
      machineOf(stage, 's1').disk.put(`${DATA_DIR}/instances.json`, instances);
    }),
    wait(5),
    rebuild('standby', 'same ID'),
    untilStatus(({ phase }) => phase === 'replicating', 's0'),
  ],
);

feature(
  'old-site-rebuilt-before-seeding',
  "a failback adopts a rebuilt old primary, and that site's new instance waits for it",
  ['replica-ha'],
  [
    splitBrain,
    begin('failback --yes'),
    async stage => {
      const { world, judge } = stage;
      assert(await world.until(() => learnersAt(stage, 'b').length > 0, WAIT_MS, 1));
      const [site, rebuilt] = [clusterOf(stage, 'a'), machineOf(stage, 's1')];
      judge.destroy(site, () => {
        rebuilt.crash();
        rebuilt.replaceDisk();
        site.wipe();
        for (const member of site.members) member.crash();
      });
      await inTurn(wait(10), start('a'), start('s1'), wait(1))(stage);
      const [first, lines] = [processOf(stage, 's1'), followLogs(stage)];
      await replicatesFrom('b')(stage);
      assert(!hasLogged(lines, 'already been promoted'), 'the empty cluster passes for promoted');
      assert(first.isUp, 'the new instance has exited');
    },
  ],
);
