import assert from 'node:assert/strict';
import { liveValues } from '../etcd/applied-state.ts';
import { ALL_KEYS } from '../etcd/store/store.ts';
import { type Action, inTurn, rebuild } from '../world/actions.ts';
import type { Service } from '../world/service.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { quiet, stopClients } from './steps/clients.ts';
import {
  backUpPrimary,
  leavesUnchanged,
  type Role,
  restore,
  revisionAt,
  spaceAlarm,
  stateAt,
} from './steps/clusters.ts';
import {
  ACCEPT_INCOMPLETE,
  CONFIRM_CLEANUP,
  END_REHEARSAL,
  EXIT_REFUSED,
  FAILOVER,
  fails,
  json,
  must,
  REHEARSE,
  run,
  STANDBY_ONLY,
  spawn,
  succeeds,
  UNDO,
} from './steps/commands.ts';
import { given, times, until, WAIT_MS, wait } from './steps/flow.ts';
import {
  CHECKPOINT_PREFIX,
  checkpointKey,
  checkpointOf,
  compact,
  fill,
  has,
  numbered,
  put,
  putAll,
  recordsTextAt,
  remove,
  removePrefix,
  send,
  type Values,
  valuesAt,
} from './steps/keys.ts';
import { grant, revoke } from './steps/leases.ts';
import { followLogs, followOutput, hasLogged, onLog, says } from './steps/logs.ts';
import { processOf, serviceOf, whileKilled, whileStopped } from './steps/machines.ts';
import { kill, start, startAll } from './steps/power.ts';
import { failOver, promotes } from './steps/promotions.ts';
import { rehearse, replicate, TESTED } from './steps/rehearsals.ts';
import {
  activeOf,
  instancesOf,
  isRehearsing,
  untilCanFailOver,
  untilGood,
  untilReceived,
  untilReplicating,
  untilStatus,
  untilWarm,
} from './steps/status.ts';

/* A mirror's rehearsals. */

const RECORD_FILE = `${DATA_DIR}/mirror-rehearsal.json`;

const removeAllKeys = send('standby', client => client.delete(ALL_KEYS));
const revokeAllLeases: Action = async stage => {
  for (const id of stateAt(stage, 'standby').leases.keys()) await revoke('standby', id)(stage);
};

const PRODUCTION = { a: 'source', b: 'source', late: 'source' };
/** Afterwards, the primary has `PRODUCTION`. */
const rehearseWithBacklog = inTurn(
  replicate({ a: 'source', b: 'source' }),
  rehearse(),
  putAll('primary', TESTED, { late: 'source' }),
  untilReceived,
);

/* A standby that the test has wrecked. */

/** The rehearsal's lease has a TTL of over fifty years. */
const hasMarkers =
  (role: Role, count: number): Action =>
  async stage => {
    const leases = [...stateAt(stage, role).leases.values()];
    assert.equal(leases.filter(({ ttl }) => ttl > 1e9).length, count);
  };
const hasOneSave: Action = async stage => {
  const paths = serviceOf(stage).disk.below(DATA_DIR);
  assert.equal(paths.filter(path => /\/failback-[^/]+$/.test(path)).length, 1);
};

feature(
  'failover-to-emptied-rehearsal',
  "a failover has the primary's data after the test has deleted every key",
  ['mirror'],
  [
    rehearseWithBacklog,
    removeAllKeys,
    compact('standby'),
    putAll('standby', TESTED, { own: 'test' }),
    kill('primary'),
    untilCanFailOver('yes'),
    succeeds(`${FAILOVER} --dry-run`),
    hasMarkers('standby', 1),
    failOver,
    has('primary', TESTED, PRODUCTION),
    hasMarkers('primary', 0),
    hasOneSave,
    startAll,
  ],
);
feature(
  'rehearsal-without-proof',
  'after the test has removed all keys and leases, a failover needs the cluster ID',
  ['mirror'],
  [
    rehearseWithBacklog,
    removeAllKeys,
    compact('standby'),
    revokeAllLeases,
    untilCanFailOver('no'),
    fails(`${FAILOVER} --dry-run`, EXIT_REFUSED, '--cluster-id=<b>'),
    fails(FAILOVER, EXIT_REFUSED, '--cluster-id=<b>'),
    fails(`${FAILOVER} --cluster-id=1`, EXIT_REFUSED, '--cluster-id=<b>'),
    async stage => assert.equal(liveValues(stateAt(stage, 'standby')).size, 0),
    stage =>
      Promise.all([
        must(`${FAILOVER} --cluster-id=<b>`)(stage),
        untilStatus(({ promotion }) => promotion?.ends_rehearsal === true, undefined, 1)(stage),
      ]),
    has('primary', TESTED, PRODUCTION),
  ],
);
feature(
  'old-checkpoint-in-rehearsal',
  'a checkpoint from before the rehearsal does not end it',
  ['mirror'],
  [
    replicate({ a: 'source' }),
    async stage => {
      const { key, value } = checkpointOf(stage);
      await inTurn(
        rehearse(),
        putAll('standby', TESTED, { a: 'test' }),
        put('standby', key, value),
      )(stage);
      const { plan } = await json(serviceOf(stage), `${UNDO} --dry-run`);
      assert.equal(plan.rehearsal, true);
    },
    failOver,
    has('primary', TESTED, { a: 'source' }),
  ],
);

feature(
  'rehearsal-end-at-other-port',
  'the end of a rehearsal warns only once that it does not use the admin socket',
  ['watch'],
  [
    rehearseWithBacklog,
    async stage => {
      const { process, ended } = spawn(serviceOf(stage), `${END_REHEARSAL} --http-listen=s0:9381`);
      const output = followOutput(process);
      assert.equal((await ended).exitCode, 0);
      assert.equal(output().match(/not using the admin socket/g)?.length, 1);
    },
    untilReplicating,
  ],
);

const rebuildStandby = inTurn(
  rebuild('standby', 'new ID'),
  putAll('standby', TESTED, { own: 'test' }),
);

feature(
  'undo-at-rebuilt-rehearsal',
  'an undo accepts a rebuilt standby by its new ID',
  ['mirror-ha'],
  [
    rehearseWithBacklog,
    rebuildStandby,
    fails(UNDO, 'CONFIG_INVALID', '--cluster-id=<b>'),
    has('standby', TESTED, { own: 'test' }),
    async stage => {
      const { plan, saved } = await json(await activeOf(stage), `${UNDO} --cluster-id=<b>`);
      assert.equal(saved.changes, 1);
      assert.match(plan.warnings.join(), /Restart its readers/);
      assert.match(recordsTextAt(stage, 'standby'), /peer_urls/);
    },
    has('standby', TESTED, PRODUCTION),
    kill('instances'),
    startAll,
    untilReplicating,
  ],
);
feature(
  'failover-to-rebuilt-rehearsal',
  'a failover accepts a rebuilt standby by its new ID',
  ['mirror'],
  [
    rehearseWithBacklog,
    rebuildStandby,
    kill('primary'),
    fails(FAILOVER, EXIT_REFUSED, 'PROMOTE_UNDER_WAY', '--cluster-id=<b>'),
    has('standby', TESTED, { own: 'test' }),
    must(`${FAILOVER} --cluster-id=<b>`),
    has('primary', TESTED, PRODUCTION),
    startAll,
  ],
);

feature(
  'commands-in-rehearsal',
  'commands name the rehearsal, and the key that its test still writes',
  ['mirror'],
  [
    rehearseWithBacklog,
    leavesUnchanged(
      'primary',
      fails('probe', EXIT_REFUSED, 'rehearse --end'),
      fails('check', EXIT_REFUSED, 'rehearse --end'),
      fails('check --repair', 'REPAIR_NOT_NOW', 'rehearse --end'),
    ),
    async stage => {
      const writes = times(20, putAll('standby', TESTED, { own: 'test' }), wait(0.2));
      await Promise.all([writes(stage), succeeds(`${UNDO} --dry-run`, `"${TESTED}own"`)(stage)]);
    },
  ],
);
feature(
  'unreadable-rehearsal-record',
  'an unreadable record does not hide a rehearsal whose checkpoint is deleted',
  ['mirror'],
  [
    rehearseWithBacklog,
    whileKilled(removeAllKeys, async stage => {
      const service = serviceOf(stage);
      const record = service.disk.text(RECORD_FILE);
      assert(record);
      service.disk.put(RECORD_FILE, '{');
      const unreadable = ['DATA_DIR', 'in a rehearsal', RECORD_FILE];
      await leavesUnchanged(
        'primary',
        fails('probe', EXIT_REFUSED, ...unreadable),
        fails('check --repair', EXIT_REFUSED, ...unreadable),
      )(stage);
      const undo = `undo --from-cluster --revisions=${revisionAt(stage, 'primary')} --json`;
      await run(service, undo, 0, '"cluster_id":"<a>"');
      service.disk.put(RECORD_FILE, record);
    }),
  ],
);
feature(
  'old-directory-after-standby-only',
  'a directory that records a rehearsal cannot discard what --standby-only has promoted',
  ['mirror'],
  [
    rehearseWithBacklog,
    whileKilled(
      must(ACCEPT_INCOMPLETE),
      stopClients,
      putAll('primary', TESTED, { a: 'production' }),
      removePrefix('primary', CHECKPOINT_PREFIX),
      async stage => {
        const { plan } = await json(serviceOf(stage), `${UNDO} --dry-run`);
        assert.equal(plan.unproven, true);
      },
      fails(UNDO, 'CONFIG_INVALID', '--cluster-id=<b>'),
      fails(FAILOVER, EXIT_REFUSED, 'PROMOTE_UNDER_WAY', '--cluster-id=<b>'),
      has('primary', TESTED, { a: 'production', b: 'source' }),
    ),
  ],
);

/* Receiving under --ha, while the standby allows no election. */

/** Asserts that the primary's only learner is this instance's, and returns its ID. */
function expectLearner(stage: Stage, { address }: Service): bigint | undefined {
  const { members, learners } = stateAt(stage, 'primary').membership;
  const urls = learners.flatMap(id => members.get(id)?.peerUrls ?? []);
  assert.deepEqual(urls, [`http://${address}:2390`]);
  return learners[0];
}

const bothReceive = (active: Service, passive: Service, keys: Values): Action =>
  inTurn(
    putAll('primary', TESTED, keys),
    untilStatus(isRehearsing, active),
    given(
      ({ world }) => world.primary.leader?.applied ?? Infinity,
      index => [
        untilStatus(({ positions }) => positions.committed >= index, active),
        untilStatus(
          ({ ha, rehearsal }) => (ha?.passive?.durable ?? 0) >= index && !!rehearsal,
          passive,
        ),
      ],
    ),
    until(() => passive.disk.entries.has(RECORD_FILE)),
  );

feature(
  'learner-rescue',
  "a dead holder's learner is replaced while the standby is down or full",
  ['mirror-ha'],
  [
    replicate({ a: 'source' }),
    untilWarm,
    rehearse(),
    async stage => {
      const [first, second] = await instancesOf(stage);
      await inTurn(
        bothReceive(first, second, { b: 'source' }),
        kill('standby'),
        kill(first),
        untilStatus(isRehearsing, second),
      )(stage);
      const learner = expectLearner(stage, second);

      // The former holder starts first, and still believes that it has the learner.
      await inTurn(
        kill(second),
        start(first),
        untilStatus(isRehearsing, first),
        start(second),
        bothReceive(second, first, { c: 'source' }),
        start('standby'),
      )(stage);
      const records = (): string => recordsTextAt(stage, 'standby');
      await until(() => records().includes(`"member_id":"${learner?.toString(16)}"`))(stage);
      await until(() => new RegExp(`/leader .*//${second.address}:`).test(records()))(stage);
      assert.equal(expectLearner(stage, second), learner);

      await spaceAlarm('standby', 'Activate')(stage);
      processOf(stage, second).freeze();
      await untilStatus(isRehearsing, first)(stage);
      processOf(stage, second).thaw();
      await bothReceive(first, second, { d: 'source' })(stage);
      expectLearner(stage, first);
      await inTurn(kill('primary'), untilCanFailOver('yes'))(stage);
      await must(FAILOVER, first)(stage);
    },
    has('primary', TESTED, { a: 'source', b: 'source', c: 'source', d: 'source' }),
    startAll,
  ],
);

/* The undo, and the failover that includes one. */

/** Without a compaction, the undo can take the changed keys from the standby's history. */
const rehearseAndUndo = inTurn(
  rehearse('--bump-limit=0'),
  succeeds(UNDO),
  succeeds(CONFIRM_CLEANUP),
);

feature(
  'foreign-writes-before-rehearsal',
  "an undo does not hide another client's writes from before the rehearsal",
  ['mirror'],
  [
    replicate({ a: 'source', b: 'source' }),
    putAll('standby', TESTED, { a: 'foreign' }),
    remove('standby', `${TESTED}b`),
    untilStatus(({ audit }) => audit?.changed_keys === 2),
    rehearseAndUndo,
    has('standby', TESTED, { a: 'source', b: 'source' }),
    putAll('standby', TESTED, { stranger: 'foreign' }),
    wait(10),
    untilStatus(({ audit }) => (audit?.seconds ?? Infinity) < 10),
    fails('check', 1, 'stranger'),
    rehearseAndUndo,
    fails('check', 1, 'stranger'),
    remove('standby', `${TESTED}stranger`),
  ],
);
feature(
  'stopped-failover-in-rehearsal',
  "with the service stopped, a failover during a rehearsal has the primary's writes",
  ['mirror'],
  [
    rehearseWithBacklog,
    putAll('standby', TESTED, { a: 'test', own: 'test' }),
    remove('primary', `${TESTED}b`),
    untilReceived,
    kill('primary'),
    fails(UNDO, EXIT_REFUSED, 'promote --accept-loss'),
    whileStopped(
      fails(STANDBY_ONLY, EXIT_REFUSED, 'PROMOTE_INCONSISTENT', '--accept-incomplete'),
      succeeds(`${FAILOVER} --dry-run`, 'saves and discards'),
      has('standby', TESTED, { a: 'test', b: 'source', own: 'test' }),
      failOver,
      has('primary', TESTED, { a: 'source', late: 'source' }),
    ),
    startAll,
  ],
);

feature(
  'undo-of-real-promotion',
  'a real promotion is taken back once its cluster is confirmed',
  ['watch'],
  [
    replicate({ a: 'source' }),
    // The end of a client's lease would be a second change.
    wait(15),
    succeeds('promote'),
    untilStatus(({ old_source }) => old_source?.saved !== undefined),
    putAll('standby', TESTED, { a: 'mistake' }),
    putAll('primary', TESTED, { late: 'source' }),
    fails(UNDO, 'CONFIG_INVALID', '--cluster-id=<b>'),
    async stage => {
      const undo = `${UNDO} --cluster-id=<b>`;
      const { outcome, pending, saved } = await json(serviceOf(stage), undo);
      assert.deepEqual([outcome, pending, saved.changes], ['undone', undefined, 1]);
    },
    untilStatus(({ verdict, old_source }) => verdict?.state === 'good' && !old_source),
    has('standby', TESTED, { a: 'source', late: 'source' }),
  ],
);

feature(
  'undo-to-bumped-primary',
  'an undo refuses a primary that was restored, and has passed the standby since',
  ['watch'],
  [
    replicate({ a: '1' }),
    given(backUpPrimary, backup => [
      putAll('primary', TESTED, { b: '1' }),
      succeeds('promote'),
      succeeds(`${UNDO} --dry-run`),
      restore(backup, 1e9),
    ]),
    times(20, putAll('primary', TESTED, { c: '1' })),
    async stage => {
      const { outcome, plan } = await json(serviceOf(stage), `${UNDO} --dry-run`, EXIT_REFUSED);
      assert.equal(outcome, 'not-ready');
      assert.match(plan.blockers.join(), /restored from a backup|has changed since/);
    },
    failOver,
  ],
);

for (const [name, hasPrefix] of Object.entries({ dedicated: false, shared: true }))
  feature(
    `leases-after-${name}-rehearsal`,
    `after an undo, the leases of a ${name} standby are as if it had never been promoted`,
    ['mirror'],
    [
      stopClients,
      async stage => {
        const kept = await grant('primary', 200)(stage);
        const ended = await grant('primary', 200)(stage);
        const long = await grant('primary', 90_000)(stage);
        const empty = await grant('primary', 200)(stage);
        for (const id of [kept, ended, long]) await put('primary', TESTED + id, 'v', id)(stage);
        await wait(2)(stage);
        const describeLeases = () => {
          const { leases, store } = stateAt(stage, 'standby');
          return [kept, ended, long, empty].map(id => [leases.get(id)?.ttl, ...store.keysOf(id)]);
        };
        const before = describeLeases();
        assert.equal(before.flat().filter(each => typeof each === 'string').length, 3);
        await rehearse()(stage);
        assert.deepEqual(describeLeases(), before);
        await revoke('standby', ended)(stage);
        await inTurn(put('standby', `${TESTED}own`, 'test', long), succeeds(UNDO))(stage);
        assert.deepEqual(describeLeases(), before);
      },
    ],
    { hasPrefix },
  );

feature(
  'primary-lost-in-undo',
  "if the primary dies during an undo, a failover has its writes and none of the test's",
  ['mirror'],
  [
    stopClients,
    fill('primary', numbered(TESTED, 0, 300), 'source'),
    wait(2),
    rehearse(),
    fill('standby', numbered(TESTED, 100, 600), 'test'),
    fill('primary', numbered(TESTED, 200, 400), 'late'),
    untilReceived,
    async stage => {
      const { world } = stage;
      const { disk } = serviceOf(stage);
      const expected = valuesAt(stage, 'primary', TESTED);
      const undo = spawn(serviceOf(stage), UNDO).ended;
      const isSaving = (): boolean =>
        disk.below(DATA_DIR).some(path => path.includes('/failback-'));
      assert(await world.until(isSaving, WAIT_MS, 1));
      await inTurn(kill('primary'), failOver, has('primary', TESTED, expected))(stage);
      const { exitCode, code } = await undo;
      assert(exitCode === 0 || code === 'PROMOTE_UNDER_WAY', code);
    },
    startAll,
  ],
);

const UNDO_FILE = `${DATA_DIR}/mirror-undo.json`;
const UNDO_AT_B = `${UNDO} --cluster-id=<b>`;

/** Kills the process that runs an undo, once it has recorded the step or replaced the promotion record. */
const undoKilledAt =
  (step: string): Action =>
  async stage => {
    const service = serviceOf(stage);
    const { listeners } = stage.world;
    const { process, ended } = spawn(service, UNDO_AT_B);
    const killIfDue = (): void => {
      const isDue =
        step === 'end'
          ? checkpointOf(stage).value.includes('"undo"')
          : service.disk.text(UNDO_FILE)?.includes(step);
      if (!isDue) return;
      listeners.delete(killIfDue);
      service.running?.crash();
      process.crash();
    };
    listeners.add(killIfDue);
    await ended;
    assert(service.disk.entries.has(UNDO_FILE), `the undo has passed ${step}`);
  };
const promoteAndWrite = (opening: string): Action =>
  inTurn(succeeds(opening), wait(5), putAll('b', TESTED, { a: 'mistake' }));
const isUndone = inTurn(
  untilReplicating,
  has('b', TESTED, { a: 'source' }),
  succeeds(CONFIRM_CLEANUP),
  untilGood,
);

for (const [kind, opening] of Object.entries({ rehearsal: REHEARSE, promotion: 'promote' }))
  feature(
    `killed-undo-of-${kind}`,
    `the undo of a ${kind} is resumed after a kill at each step, unless clients have written since`,
    ['mirror'],
    [
      replicate({ a: 'source' }),
      ...['saving', 'cleaning-up', 'replacing-record', 'end'].flatMap(step => [
        promoteAndWrite(opening),
        undoKilledAt(step),
        untilStatus(({ undo }) => undo?.step === 'completed' && undo.saved?.changes === 1),
        isUndone,
        succeeds(UNDO_AT_B, /The last undo has saved 1 change: /),
      ]),
      // A service leaves a command's undo to the repeated command, which keeps the first save.
      promoteAndWrite(opening),
      whileStopped(undoKilledAt('cleaning-up')),
      wait(10),
      has('b', TESTED, { a: 'mistake' }),
      async stage => {
        const service = serviceOf(stage);
        const { folder } = JSON.parse(service.disk.text(UNDO_FILE) ?? '');
        assert.equal((await json(service, UNDO_AT_B)).saved.folder, folder);
      },
      isUndone,
      promoteAndWrite(opening),
      undoKilledAt('replacing-record'),
      putAll('b', TESTED, { a: 'later' }),
      untilStatus(({ undo }) => undo?.error?.message.includes('clients have written') === true),
      has('b', TESTED, { a: 'later' }),
      succeeds(UNDO_AT_B),
      isUndone,
    ],
  );

feature(
  'saved-rehearsal-named',
  "a failover names the file that has a rehearsal's writes",
  ['mirror'],
  [
    quiet,
    must('rehearse'),
    put('standby', 'tested'),
    async stage => {
      const { warnings } = await promotes(FAILOVER)(stage);
      const [, file = ''] = /saving 1 change in ([^\s"]+)/.exec(JSON.stringify(warnings)) ?? [];
      assert.match(serviceOf(stage).disk.text(file) ?? '', /tested/);
    },
  ],
);

/* What the test leaves behind. */

const untilOtherIsNamed = untilStatus(({ audit }) => audit?.leftovers?.names[0] === 'key "other"');

feature(
  'tenant-after-rehearsal',
  "with a prefix, what may be a tenant's is named until it is accepted",
  ['mirror'],
  [
    replicate({ a: 'source' }),
    put('standby', 'tenant', '1'),
    rehearse(),
    putAll('standby', TESTED, { a: 'test' }),
    put('standby', 'other', 'test'),
    async stage => {
      const names = ['key "other"', `lease ${(await grant('standby', 900)(stage)).toString(16)}`];
      await succeeds(UNDO, names.join(', '))(stage);
      await untilStatus(
        ({ verdict, audit }) =>
          verdict?.state === 'warning' && audit?.leftovers?.names.join() === names.join(),
      )(stage);
    },
    succeeds(CONFIRM_CLEANUP),
    untilGood,
    async stage => assert.equal(liveValues(stateAt(stage, 'standby')).get('other'), 'test'),
    rehearse(),
    put('standby', 'second', 'test'),
    succeeds(FAILOVER, '(key "second")'),
    failOver,
  ],
  { hasPrefix: true },
);
feature(
  'leftovers-after-resync',
  'what a test has left is still named after a resync, also to a new cluster ID',
  ['watch'],
  [
    quiet,
    rehearse(),
    put('standby', 'other', 'test'),
    succeeds(UNDO),
    untilOtherIsNamed,
    whileStopped(must('resync --force')),
    untilReplicating,
    untilOtherIsNamed,
    whileStopped(rebuild('primary', 'new ID'), put('primary', `${TESTED}new`), must('resync')),
    untilReplicating,
    untilOtherIsNamed,
    succeeds(`${FAILOVER} --dry-run`, '(key "other")'),
  ],
  { hasPrefix: true },
);
feature(
  'leftovers-without-checkpoint',
  'without the checkpoint, leases still end and leftovers are named, until a manual promotion',
  ['mirror'],
  [
    given(grant('primary', 900), lease => [
      put('primary', `${TESTED}service`, 'up', lease),
      replicate({ a: 'source' }),
      rehearse(),
      putAll('standby', TESTED, { b: 'test' }),
      given(checkpointKey, key => [remove('standby', key)]),
      revoke('primary', lease),
    ]),
    until(stage => valuesAt(stage, 'standby', TESTED).service === undefined),
    whileStopped(succeeds(`${ACCEPT_INCOMPLETE} --dry-run`, `key "${TESTED}b"`), async stage => {
      await put('standby', checkpointKey(stage), 'promoted manually')(stage);
      const { output } = await run(serviceOf(stage), `${ACCEPT_INCOMPLETE} --dry-run`);
      assert(!output.includes(`${TESTED}b`), output);
      await remove('standby', checkpointKey(stage))(stage);
    }),
  ],
);
feature(
  'standby-restored-as-rehearsal-starts',
  'a rehearsal is refused if a restore takes its promotion record before it has begun',
  ['mirror', 'watch'],
  [
    replicate({ a: 'source' }),
    async stage => {
      const { world, judge } = stage;
      const backup = stateAt(stage, 'standby');
      const restoreStandby = () =>
        judge.destroy(world.standby, () => world.standby.restore(backup, {}));
      onLog(
        processOf(stage),
        logged =>
          says(logged, 'promoted for a rehearsal') && world.console.after(0, restoreStandby),
      );
    },
    given(followLogs, logs => [
      fails(REHEARSE, EXIT_REFUSED),
      until(() => hasLogged(logs, 'DEST_CHECKPOINT_LOST')),
    ]),
  ],
);
