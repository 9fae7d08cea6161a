import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import type { SavedData } from '../../../src/contract/status/switchover-status.ts';
import type { Status } from '../../../src/server/status/status.ts';
import type { ModelMember } from '../etcd/member.ts';
import { StoredFile } from '../machine/disk.ts';
import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  powerOff,
  powerOn,
  rebuild,
  withoutDirectory,
} from '../world/actions.ts';
import { FAILOVER, stepsIn } from '../world/advice.ts';
import type { Service } from '../world/service.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { must, restart, stopClients, untilStatus, wait } from './steps.ts';
import {
  addMachine,
  begin,
  clientAt,
  clusterAt,
  EXIT_REFUSED,
  eventually,
  expectRefusal,
  extraMembersAt,
  freeze,
  has,
  idAt,
  idle,
  kill,
  memberAt,
  OWN_PREFIX,
  outputOf,
  post,
  quietly,
  RECORD,
  refused,
  replicatesFrom,
  reportOf,
  request,
  type Side,
  serviceOf,
  start,
  stateAt,
  switchOver,
  thaw,
  untilEachStatus,
  untilRecorded,
  untilStatusOf,
  valuesAt,
  watchLogs,
  whileStopped,
  withNewInstances,
  withNewPair,
  write,
} from './switchovers.ts';

/* Failbacks, and the writes that they save. A is the first primary, and B is promoted. */

const RENAMED = { prefix: [OWN_PREFIX], 'dest-prefix': '/copy/' };
const EXIT_USAGE = 2;

const promote = quietly('promote');
/** Promotes the other cluster while this one is down. */
const failOverFrom = (side: Side, ...flags: string[]): Action =>
  inTurn(kill(side), quietly(...FAILOVER.args, ...flags), start(side));
const revisionAt = (stage: Stage, side: Side): number => stateAt(stage, side).store.revision;
const compact =
  (side: Side): Action =>
  stage =>
    clientAt(stage, side).compact(revisionAt(stage, side));
const putLeased =
  (ttl: number): Action =>
  async stage => {
    const granted = await clientAt(stage, 'a').grant(ttl);
    assert(granted.outcome === 'acknowledged');
    const lease = granted.response.id;
    await clientAt(stage, 'a').put({ key: `${OWN_PREFIX}leased`, value: 'lost', lease });
  };

async function failBack(service: Service, ...flags: string[]): Promise<SavedData> {
  const report = await reportOf(service, 0, 'failback', '--yes', ...flags);
  return (report.failback ?? report).saved;
}

/** Returns the saved changes, in the notation of `write`. */
function changesIn({ disk }: Service, folder: string): string[] {
  const lines = required(disk.text(`${folder}/changes.jsonl`), 'the save').split('\n');
  return lines
    .filter(line => line !== '')
    .map(line => JSON.parse(line))
    .map(({ key, value_base64: value }) => (value ? `${key}=${atob(value)}` : key))
    .map(change => change.replace(OWN_PREFIX, ''));
}

const failBackSaving =
  (changes: readonly string[], ...flags: string[]): Action =>
  async stage => {
    const service = serviceOf(stage);
    assert.deepEqual(changesIn(service, (await failBack(service, ...flags)).folder), changes);
  };

const nextArgs = ({ verdict }: Status): readonly string[] =>
  verdict?.next_step?.action === 'run' ? verdict.next_step.args : [];
const untilFailbackIsDue = untilStatus(status => nextArgs(status)[0] === 'failback');
const untilOldPrimaryIsNeeded = untilStatus(({ verdict }) =>
  JSON.stringify(verdict?.next_step ?? {}).includes('"needs":"old-primary"'),
);

/* Replica mode. */

const splitBrain = inTurn(
  idle,
  replicatesFrom('a'),
  failOverFrom('a'),
  write('a', 'only-a=a'),
  write('b', 'only-b=b'),
);
const beginFailback = inTurn(begin('failback', '--yes'), untilRecorded('adopting'));
const untilFailback = (step: string): Action =>
  untilStatus(({ switchover }) => switchover?.failback?.step === step);
/** A has lost its own writes, and the standby forwards new ones. */
const follows = (primary: Side, count: number): Action =>
  inTurn(
    replicatesFrom(primary),
    write(primary === 'a' ? 'b' : 'a', `forwarded=${count}`),
    has(primary, { forwarded: String(count) }),
    has('a', { 'only-a': undefined, 'only-b': 'b' }),
    untilStatus(({ switchover, promotion }) => switchover?.count === count && !promotion),
  );
const isReleased = inTurn(
  untilFailback('rolled-back'),
  has('a', { 'only-a': 'a' }),
  async stage => {
    assert.equal(extraMembersAt(stage, 'a').virtual, 0);
    assert.doesNotMatch(serviceOf(stage).disk.below(DATA_DIR).join(), /failback-/);
    await untilStatus(({ phase }) => phase === 'promoted')(stage);
  },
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
    idle,
    async stage => {
      const service = serviceOf(stage);
      const common = revisionAt(stage, 'a');
      await inTurn(promote, write('b', 'only-b=b'), powerOff)(stage);
      await write('a', 'only-a=1', 'only-a=2')(stage);
      await inTurn(compact('a'), write('a', 'only-a=3', 'only-a=4'), powerOn)(stage);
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
    write('b', 'late=1'),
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
    refused('FAILBACK_UNDER_WAY', 'switchover', '--dry-run'),
    stage =>
      Promise.all([
        must('failback', '--abort')(stage),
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
      const output = await outputOf(service, EXIT_REFUSED, 'run', '--after-promote=false');
      assert(stepsIn(output).some(({ args }) => args[0] === 'failback'));
    }),
    untilStatus(({ phase }) => phase === 'promoted'),
    async stage => {
      const common = revisionAt(stage, 'a') - 1;
      const { plan } = await reportOf(serviceOf(stage), 0, 'failback', '--dry-run');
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
    // To the resumed failback, this looks like a B that has been restored from an old backup.
    async stage => {
      const { disk } = serviceOf(stage);
      const record = JSON.parse(disk.text(RECORD) ?? '');
      record.failback.commonRevision = 2 ** 40;
      disk.put(RECORD, JSON.stringify(record));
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
    promote,
    async stage => memberAt(stage, 'b').crash(),
    write('b', 'only-b=b'),
    must('failback'),
    has('a', { 'only-b': 'b' }),
    async stage => memberAt(stage, 'b').start(),
  ],
  { sizes: [1, 3] },
);
feature(
  'failback-after-standby-only',
  "--standby-only keeps the most advanced member's data, and another host fails back",
  ['replica'],
  [
    idle,
    async stage => {
      const [ahead, down, behind] = [0, 1, 2].map(i => memberAt(stage, 'b', i));
      assert(ahead && down && behind);
      const kit = addMachine(stage);
      const via = ({ peerUrl }: ModelMember) => [
        ...FAILOVER.args,
        ...['--standby-only', '--mode=replica', `--standby-peers=${peerUrl}`],
        `--data-dir=${DATA_DIR}`,
      ];
      await expectRefusal(kit, 'PROMOTE_STANDBY_SERVED', ...via(behind));
      behind.crash();
      await inTurn(replicatesFrom('a'), powerOff)(stage);
      const revision = revisionAt(stage, 'a');
      down.crash();
      await write('a', 'lost=1')(stage);
      await expectRefusal(kit, 'most members', ...via(ahead));
      behind.start();
      const release = ['release', '--yes', `--source-peers=${ahead.peerUrl}`];
      await expectRefusal(kit, 'the standby of', ...release, `--data-dir=${DATA_DIR}`);

      const plan = await reportOf(kit, 0, ...via(behind), '--dry-run');
      assert.deepEqual([plan.ready, plan.revision], [true, revision]);
      const report = await reportOf(kit, 0, ...via(behind));
      assert.deepEqual([report.complete, report.revision], [false, revision]);
      stage.judge.failedOver(report, stage.world.now);
      stage.world.primary = clusterAt(stage, 'b');
      await write('b', 'new=1')(stage);
      assert(behind.state.store.revision > revision + 100_000);
      assert.equal(behind.state.store.get(`${OWN_PREFIX}probe`)?.value, valuesAt(stage, 'a').probe);
      const repeated = await reportOf(kit, 0, ...via(behind));
      assert.deepEqual([repeated.promoted_before, repeated.revision], [true, revision]);
      down.start();
      await eventually(stage, () => down.membership.voters.length === 3);
    },
    loseDirectory,
    powerOn,
    failBackSaving(['lost=1']),
    replicatesFrom('b'),
    async stage =>
      assert.match(
        Object.keys(valuesAt(stage, 'b', '__etcd_syncer__/')).join(),
        /^primary\/[^,]*$/,
      ),
  ],
  { sizes: [1, 3] },
);

/* Mirror mode. */

const isSettled = (isReversed: boolean) => (status: Status) =>
  status.verdict?.state === 'good' && !!status.direction?.reversed === isReversed;

feature(
  'mirror-reversed-twice',
  'two instances reverse twice without a restart, and a new host learns the direction',
  ['mirror-ha'],
  [
    stopClients,
    async stage => {
      const { services } = stage.world;
      const processes = services.map(({ running }) => running);
      await inTurn(promote, write('b', 'at-b=1'))(stage);
      await outputOf(serviceOf(stage), EXIT_REFUSED, 'lift');
      await failBack(serviceOf(stage, 1));
      await inTurn(replicatesFrom('b'), untilEachStatus(isSettled(true)))(stage);
      await outputOf(serviceOf(stage), 0, 'check');

      const third = addMachine(stage);
      services.push(third);
      third.start();
      await untilStatusOf(stage, third, each => !!each.ha?.standby?.warm && isSettled(true)(each));
      assert(await stage.operator.take(third, { args: ['promote'] }, 0));
      await stopClients(stage);
      await failBack(serviceOf(stage));
      await inTurn(replicatesFrom('a'), untilEachStatus(isSettled(false)))(stage);
      assert(processes.every(each => each?.isUp));
    },
  ],
);
feature(
  'aborted-mirror-failback',
  'a failback is aborted without the promoted cluster, and a later one resumes after a crash',
  ['mirror'],
  [
    idle,
    promote,
    whileStopped(write('a', 'only-a=1'), failBackSaving(['only-a=1']), kill('b')),
    wait(10),
    refused('FAILBACK_UNDER_WAY', ...FAILOVER.args),
    must('failback', '--abort'),
    start('b'),
    untilStatus(({ old_source }) => old_source?.state === 'writable'),
    has('a', { 'only-a': '1' }),
    async stage => {
      const hasLogged = watchLogs(stage);
      await whileStopped(must('failback'))(stage);
      assert(await stage.world.until(() => hasLogged('claimed the checkpoint'), 30_000, 1));
    },
    restart,
    replicatesFrom('b'),
    has('a', { 'only-a': undefined }),
  ],
);
feature(
  'failback-to-new-id-without-directory',
  'an old primary with a new cluster ID fails back without the data directory, and overwrites nothing',
  ['mirror'],
  [
    stopClients,
    promote,
    write('b', 'at-b=1'),
    withoutDirectory(
      async stage => {
        const { world, judge } = stage;
        const a = clusterAt(stage, 'a');
        judge.destroy(a, () => a.restore(a.backup(), { newClusterId: world.newClusterId() }));
      },
      write('a', 'at-a=1'),
      option('on-nonempty', 'prune'),
    ),
    async stage => {
      const service = serviceOf(stage);
      const confirmation = `--confirm-primary=${idAt(stage, 'b')}`;
      const plan = await outputOf(service, EXIT_REFUSED, 'failback', '--dry-run');
      assert(plan.includes(confirmation));
      for (const argument of [confirmation, 'failback']) {
        const args = nextArgs(await untilStatusOf(stage, service, s => nextArgs(s).length > 0));
        assert(args.includes(argument), `the next step is ${args}`);
        await outputOf(service, 0, ...args, '--yes');
      }
      const folder = service.disk.below(DATA_DIR).find(path => /\/failback-[^/]+$/.test(path));
      assert(changesIn(service, required(folder, 'the save')).includes('at-a=1'));
    },
    replicatesFrom('b'),
    has('a', { 'at-a': undefined, 'at-b': '1' }),
    promote,
    must('failback'),
    replicatesFrom('a'),
  ],
);
feature(
  'failback-with-lost-backup',
  'an empty data directory continues the grace, and reports a lost backup',
  ['mirror', 'watch'],
  [
    idle,
    putLeased(30),
    replicatesFrom('a'),
    quietly('promote', '--leases-in-background', '--lease-grace=180'),
    withoutDirectory(kill('a')),
    untilOldPrimaryIsNeeded,
    start('a'),
    untilStatus(({ promotion }) => promotion?.lease_grace?.leases === 1),
    untilFailbackIsDue,
    async stage => {
      const hasLogged = watchLogs(stage);
      await whileStopped(must('failback'), loseDirectory)(stage);
      await replicatesFrom('b')(stage);
      assert(hasLogged('OLD_SOURCE_UNSAVED'));
    },
  ],
);
feature(
  'failback-from-other-host',
  'a mirror with renamed keys is reversed from a host without a data directory',
  ['watch'],
  [
    withNewPair(
      { ...RENAMED, ha: true, 'exclude-prefix': [`${OWN_PREFIX}tmp`] },
      write('a', 'kept=a', 'tmp=a', '/other/a=a'),
      powerOn,
      promote,
      write('b', 'new=b', '/other/b=b'),
      async stage => {
        const service = serviceOf(stage);
        const other = addMachine(stage);
        const unmapped = {
          prefix: undefined,
          'exclude-prefix': undefined,
          'dest-prefix': undefined,
        };
        const savedByOther = async () => changesIn(other, (await failBack(other)).folder);
        await service.whileStopped(async () => {
          await write('a', 'lost=a')(stage);
          await expectRefusal(addMachine(stage, unmapped), 'another --prefix', 'failback', '--yes');
          assert.deepEqual(await savedByOther(), ['lost=a']);
          // Keys that are not replicated may still be written.
          await write('a', 'tmp=again')(stage);
          const { plan, saved, files } = await reportOf(service, 0, 'failback', '--yes');
          assert.deepEqual([plan.already_prepared, saved], [true, undefined]);

          await inTurn(write('a', 'late=a'), kill('a'))(stage);
          const run = service.run(['run', `--config=${files.config}`]);
          await inTurn(wait(10), start('a'))(stage);
          await untilStatus(({ verdict }) => verdict?.code === 'FAILBACK_UNSAVED_WRITES')(stage);
          assert.deepEqual(await savedByOther(), ['lost=a', 'late=a']);
          await replicatesFrom('b')(stage);
          service.crash();
          await run;
        });
        assert.deepEqual(Object.keys(valuesAt(stage, 'a')), ['kept', 'new', 'probe', 'tmp']);
        assert.deepEqual(Object.keys(valuesAt(stage, 'b')), ['kept', 'new', 'probe']);
        assert.deepEqual(valuesAt(stage, 'a', '/other/'), { a: 'a' });
        assert.deepEqual(valuesAt(stage, 'b', '/other/'), { b: 'b' });
      },
    ),
  ],
);

/* A mirror's failback compares with its backup of the old primary, instead of reading every value. */

const fill = (text: string): Action => write('a', ...[1, 2, 3].map(i => `${i}=${text} ${i}.`));
const reverseWith = (isBackupUsed: boolean, ...whileDown: Action[]): Action =>
  withNewPair(
    {},
    fill('first'),
    powerOn,
    failOverFrom('a', '--bump-limit=0'),
    write('b', '1=later 1.', '2', 'new=new'),
    async stage => {
      const hasLogged = watchLogs(stage);
      await inTurn(whileStopped(...whileDown), replicatesFrom('b'))(stage);
      assert.deepEqual(valuesAt(stage, 'a'), valuesAt(stage, 'b'));
      assert.equal(hasLogged("compared the state with the old primary's backup"), isBackupUsed);
    },
  );

feature(
  'backup-of-rebuilt-primary',
  'a failback corrects a rebuilt old primary, which has other values at the same revisions',
  ['mirror'],
  [reverseWith(true, rebuild('standby', 'same ID'), fill('other'), must('failback'))],
);
feature(
  'damaged-failback-backup',
  'a failback reads all values if its backup is damaged',
  ['mirror'],
  [
    reverseWith(false, wait(3), async stage => {
      const service = serviceOf(stage);
      const path = `${(await failBack(service)).folder}/snapshot.db`;
      const file = service.disk.entries.get(path);
      assert(file instanceof StoredFile && file.contents.includes('first 1.'));
      // The backup then hides a difference.
      const damaged = file.contents.toString('latin1').replaceAll('first 1.', 'later 1.');
      service.disk.put(path, Buffer.from(damaged, 'latin1'));
    }),
  ],
);

/* Watching a mirror's old primary. */

const untilOldPrimary = (state: string): Action =>
  untilEachStatus(({ old_source }) => old_source?.state === state);
const eachHasSaved =
  (...changes: string[]): Action =>
  async stage => {
    const revision = revisionAt(stage, 'a');
    await untilEachStatus(({ old_source }) => old_source?.saved?.revision === revision)(stage);
    for (const service of stage.world.services)
      assert.deepEqual(changesIn(service, `${DATA_DIR}/old-source`), changes);
  };

feature(
  'old-primary-watched-by-each',
  'each instance watches the old primary, until another pair reverses the direction',
  ['mirror-ha'],
  [
    withNewInstances(
      failOverFrom('a'),
      stage => eventually(stage, () => extraMembersAt(stage, 'a').learners === 0),
      untilOldPrimary('writable'),
      write('a', 'late=1'),
      eachHasSaved('late=1'),
      untilEachStatus(({ verdict }) => verdict?.code === 'OLD_SOURCE_WRITABLE'),
      async stage => {
        for (const service of stage.world.services)
          assert.equal((await request(service, '/readyz?promoted=ok')).statusCode, 200);
        const { options } = serviceOf(stage);
        const reverse = addMachine(stage, {
          ...{ source: 'watch', 'on-nonempty': 'prune' },
          ...{ ha: undefined, join: undefined, 'listen-peer-urls': undefined },
          'source-endpoints': options['dest-endpoints'],
          'dest-endpoints': options['source-endpoints'],
        });
        reverse.start();
        await untilOldPrimary('standby')(stage);
        await untilEachStatus(({ verdict }) => verdict?.state === 'good')(stage);
        reverse.crash();
        for (const service of stage.world.services)
          assert.deepEqual(changesIn(service, `${DATA_DIR}/old-source`), ['late=1']);
      },
    ),
  ],
);
for (const [name, lose] of [
  ['its', inTurn()],
  ['a new', loseDirectory],
] as const)
  feature(
    `old-primary-watched-with-${name.replace('a ', '')}-directory`,
    `after --standby-only, a mirror with ${name} data directory saves the lost writes, and sees a fence`,
    ['mirror'],
    [
      idle,
      replicatesFrom('a'),
      wait(2),
      powerOff,
      write('a', 'lost=1'),
      async ({ world, operator }) => {
        const args = [...FAILOVER.args, '--standby-only'];
        assert(await operator.take(world.installKit(), { args }, 0));
      },
      stopClients,
      lose,
      powerOn,
      eachHasSaved('lost=1'),
      untilStatus(({ verdict }) => verdict?.state === 'warning'),
      async stage => {
        const a = clusterAt(stage, 'a');
        const image = a.image();
        // A second voter that never starts takes the quorum away.
        await clientAt(stage, 'a').addMember('http://s0:2999');
        await untilStatus(
          ({ old_source, verdict }) => old_source?.state === 'fenced' && !verdict?.code,
        )(stage);
        a.rollBack(image);
      },
    ],
  );

/* Putting saved writes back with `undo --saved`. */

/** Returns the report, with the actions by the last part of each key. */
async function undo(stage: Stage, exitCode: number, folder: string, ...flags: string[]) {
  const report = await reportOf(serviceOf(stage), exitCode, 'undo', `--saved=${folder}`, ...flags);
  const keys: { key_base64: string; action: string }[] = report.keys;
  const actions = keys.map(each => [atob(each.key_base64).replace(/.*\//, ''), each.action]);
  return { ...report, actions: Object.fromEntries(actions) };
}

function summaryIn({ disk }: Service, folder: string) {
  return JSON.parse(required(disk.text(`${folder}/summary.json`), 'the summary'));
}

/** Copies a save, without the fields that 0.5.0 did not write. */
function asOfEarlierRelease(service: Service, folder: string): string {
  const { disk } = service;
  const copy = '/earlier';
  for (const path of [folder, ...disk.below(folder)])
    disk.entries.set(path.replace(folder, copy), required(disk.entries.get(path), path));
  const { kind, cluster_id, primary_id, primary_revision, ...summary } = summaryIn(service, folder);
  assert(![kind, cluster_id, primary_id, primary_revision].includes(undefined));
  disk.put(`${copy}/summary.json`, JSON.stringify(summary));
  return copy;
}

const setting = (keys: string, value: string) => keys.split(' ').map(key => `${key}=${value}`);
const writeAtBothPrimaries = inTurn(
  write('a', ...setting('updated deleted both counter removed returned', 'old')),
  replicatesFrom('a'),
  failOverFrom('a'),
  write('a', 'updated=first', ...setting('updated created both removed returned brief', 'lost')),
  write('a', 'deleted', 'counter=2'),
  putLeased(600),
  write('b', 'both=new', 'counter=2', 'removed', 'brief=new', 'brief'),
  write('b', 'returned=new', 'returned=old'),
);
const ACTIONS = {
  ...{ created: 'restore', updated: 'revert', deleted: 'delete', leased: 'leased' },
  ...{ both: 'changed', removed: 'changed', counter: 'undone' },
  ...{ brief: 'changed', returned: 'changed' },
};
/** Without the history, a key that has returned to its old value looks unchanged. */
const BY_VALUE = { ...ACTIONS, returned: 'revert' };

feature(
  'put-back-by-printed-command',
  "a mirror's lost writes are back by the printed command, under their new names",
  ['mirror'],
  [
    withNewPair(RENAMED, powerOn, writeAtBothPrimaries, async stage => {
      const service = serviceOf(stage);
      const report = await outputOf(service, 0, 'failback', '--yes');
      const { args } = required(
        stepsIn(report).find(step => step.args[0] === 'undo'),
        'undo',
      );
      const folder = String(args[1]).replace('--saved=', '');
      const both = ['both', 'brief', 'counter', 'removed', 'returned'].map(key => `/copy/${key}`);
      const { keys, count } = summaryIn(service, folder).written_by_both;
      assert.deepEqual([count, keys.map(({ key }: { key: string }) => key)], [5, both]);
      const listed = [...report.matchAll(/^ {2}"(.*)"$/gm)].map(([, key]) => key);
      assert.deepEqual(listed, both);

      const plan = await outputOf(service, 0, ...args);
      await has('b', { updated: 'old' })(stage);
      const apply = /^ {2}etcd-syncer (undo .*)$/m.exec(plan)?.[1]?.split(' ') ?? [];
      await expectRefusal(service, 'HISTORY_NOT_RESTORED', ...apply);
      const { probe } = valuesAt(stage, 'b');
      const putBack = { created: 'lost', updated: 'lost', counter: '2', returned: 'old', probe };
      assert.deepEqual(valuesAt(stage, 'b'), { ...putBack, both: 'new' });
      const revision = revisionAt(stage, 'b');
      const { counts } = await undo(stage, EXIT_REFUSED, folder, '--apply');
      assert.deepEqual([counts.undone, counts.changed, counts.leased], [4, 4, 1]);
      assert.equal(revisionAt(stage, 'b'), revision);

      const standby = `--endpoints=${memberAt(stage, 'a').clientUrl}`;
      await expectRefusal(service, 'HISTORY_OTHER_CLUSTER', ...apply, standby);
      await undo(stage, 0, folder, '--apply', '--overwrite-changed', '--key=/copy/both');
      assert.deepEqual(valuesAt(stage, 'b'), { ...putBack, both: 'lost' });
    }),
  ],
);
feature(
  'put-back-after-moving-back',
  "after a mirror's clients have moved back, the values decide what is put back",
  ['watch'],
  [
    withNewPair(RENAMED, powerOn, writeAtBothPrimaries, async stage => {
      const service = serviceOf(stage);
      const { folder } = await failBack(service);
      const earlier = asOfEarlierRelease(service, folder);
      for (const save of [folder, earlier])
        assert.deepEqual((await undo(stage, 0, save)).actions, ACTIONS);
      await inTurn(replicatesFrom('b'), promote, write('a', 'brief=newer', 'brief'))(stage);
      assert.deepEqual((await undo(stage, 0, earlier)).actions, BY_VALUE);
      await failBack(service);
      assert.deepEqual((await undo(stage, EXIT_REFUSED, folder, '--apply')).actions, BY_VALUE);
      await has('a', { created: 'lost', both: 'new' })(stage);
    }),
  ],
);
feature(
  'put-back-after-switchover',
  "a replica's save works after a switchover, and warns after a compaction",
  ['replica'],
  [
    idle,
    writeAtBothPrimaries,
    async stage => {
      const service = serviceOf(stage);
      const { folder } = await failBack(service);
      await switchOver(stage);
      const { cluster_id, actions, warnings } = await undo(stage, 0, folder);
      assert.deepEqual([cluster_id, actions, warnings], [idAt(stage, 'a'), ACTIONS, []]);
      const earlier = asOfEarlierRelease(service, folder);
      assert.deepEqual((await undo(stage, 0, earlier)).actions, ACTIONS);
      await compact('a')(stage);
      const blind = await undo(stage, EXIT_REFUSED, folder, '--apply');
      assert.deepEqual(blind.actions, { ...BY_VALUE, brief: 'restore' });
      assert.deepEqual([typeof blind.later_writes_unknown, blind.warnings.length], ['string', 1]);
    },
  ],
);
for (const bumpRevision of [0, 1e9])
  feature(
    `put-back-after-restore-${bumpRevision}`,
    `an old primary that was restored with a bump of ${bumpRevision} has only its new writes put back`,
    ['replica'],
    [
      idle,
      write('a', ...setting('kept updated changed removed', 'old')),
      async stage => {
        const a = clusterAt(stage, 'a');
        const backup = a.backup();
        await inTurn(write('a', 'changed=new', 'removed'), wait(2), kill('a'))(stage);
        await quietly(...FAILOVER.args)(stage);
        stage.judge.destroy(a, () => a.restore(backup, { bumpRevision }));
        await write('a', 'created=lost', 'updated=lost')(stage);
        await undo(stage, EXIT_REFUSED, (await failBack(serviceOf(stage))).folder, '--apply');
        const expected = { kept: 'old', changed: 'new', created: 'lost', updated: 'lost' };
        assert.deepEqual(valuesAt(stage, 'b'), expected);
      },
    ],
  );
for (const [mode, options] of [
  ['mirror', RENAMED],
  ['replica', {}],
] as const)
  feature(
    'put-back-without-test-writes',
    "a rehearsal's writes are never put back, unlike those of a real promotion",
    [mode],
    [
      withNewPair(options, write('a', 'kept=old'), powerOn, replicatesFrom('a'), async stage => {
        const service = serviceOf(stage);
        await inTurn(must('rehearse'), write('b', 'test=1'))(stage);
        const { saved } = await reportOf(service, 0, 'rehearse', '--end', '--yes');
        const apply = ['undo', `--saved=${saved.folder}`, '--apply'];
        assert.match(await outputOf(service, EXIT_USAGE, ...apply), /rehearsal/);

        await replicatesFrom('a')(stage);
        await outputOf(service, 0, 'promote');
        await write('b', 'real=1', 'kept=new')(stage);
        const cluster = `--cluster-id=${idAt(stage, 'b')}`;
        const report = await outputOf(service, 0, 'promote', '--undo', '--yes', cluster);
        const printed = stepsIn(report).find(({ args }) => args[0] === 'undo');
        await outputOf(service, 0, ...required(printed, 'the command').args, '--apply');
        await has('a', { kept: 'new', real: '1', test: undefined })(stage);
      }),
    ],
  );
feature(
  'put-back-with-rehearsal-directory',
  'a data directory from an earlier rehearsal lists only the writes that were lost',
  ['replica'],
  [
    idle,
    must('rehearse'),
    write('b', 'test=1'),
    async stage => {
      const service = serviceOf(stage);
      const disk = await service.whileStopped(async () => service.disk.copy());
      await inTurn(
        untilStatus(({ rehearsal }) => rehearsal !== undefined),
        must('rehearse', '--end'),
        write('a', 'replicated=1'),
        replicatesFrom('a'),
        promote,
        write('b', 'replicated'),
        write('a', 'lost=1'),
        whileStopped(async () => service.replaceDisk(disk)),
        untilStatus(({ old_source }) => old_source !== undefined),
      )(stage);
      const { folder } = await failBack(service);
      assert.deepEqual((await undo(stage, 0, folder)).actions, { lost: 'restore' });
    },
  ],
);
