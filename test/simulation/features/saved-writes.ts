import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { type Action, inTurn, powerOn } from '../world/actions.ts';
import type { Service } from '../world/service.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { ALL, feature, MODES } from './feature.ts';
import { CHANGE_PREFIX, change, changedAt, hasChanged, replicatesFrom } from './steps/changes.ts';
import { quiet } from './steps/clients.ts';
import { clusterOf, idOf, memberOf, revisionAt, untilServing } from './steps/clusters.ts';
import {
  ADOPT,
  END_REHEARSAL,
  EXIT_REFUSED,
  EXIT_USAGE,
  FAILOVER,
  json,
  must,
  run,
  spawn,
  suggested,
  UNDO,
} from './steps/commands.ts';
import { times, until, WAIT_MS, wait } from './steps/flow.ts';
import { compact, fill, numbered, valuesAt } from './steps/keys.ts';
import { putLeased, revoke } from './steps/leases.ts';
import { killProcesses, serviceOf, whileStopped } from './steps/machines.ts';
import { RENAMED, withNewPair } from './steps/pairs.ts';
import { kill, start } from './steps/power.ts';
import { failBack, failOverFrom, quietly, switchOver } from './steps/reversals.ts';
import { untilStatus } from './steps/status.ts';

/* Putting saved writes back with `undo --saved`. */

/** Returns the report, with the actions by the last part of each key. */
async function undoSaved(stage: Stage, exitCode: number, folder: string, ...flags: string[]) {
  const report = await json(serviceOf(stage), [`undo --saved=${folder}`, flags], exitCode);
  const keys: { key_base64: string; action: string }[] = report.keys;
  const actions = keys.map(each => [atob(each.key_base64).replace(/.*\//, ''), each.action]);
  return { ...report, actions: Object.fromEntries(actions) };
}

function summaryIn({ disk }: Service, folder: string) {
  return JSON.parse(required(disk.text(`${folder}/summary.json`), 'the summary'));
}

/** Copies a save, without the evidence that 0.6.0 did not write. */
function asOfEarlierRelease(service: Service, folder: string): string {
  const { disk } = service;
  const copy = '/earlier';
  for (const path of [folder, ...disk.below(folder)])
    disk.entries.set(path.replace(folder, copy), required(disk.entries.get(path), path));
  const { evidence, ...summary } = summaryIn(service, folder);
  assert(evidence !== undefined);
  disk.put(`${copy}/summary.json`, JSON.stringify(summary));
  return copy;
}

const setting = (keys: string, value: string) => keys.split(' ').map(key => `${key}=${value}`);
const writeAtBothPrimaries = inTurn(
  change('a', ...setting('updated deleted both counter removed returned', 'old')),
  replicatesFrom('a'),
  failOverFrom('a'),
  change('a', 'updated=first', ...setting('updated created both removed returned brief', 'lost')),
  change('a', 'deleted', 'counter=2'),
  putLeased('a', `${CHANGE_PREFIX}leased`, 600),
  change('b', 'both=new', 'counter=2', 'removed', 'brief=new', 'brief'),
  change('b', 'returned=new', 'returned=old'),
);
const ACTIONS = {
  ...{ created: 'restore', updated: 'revert', deleted: 'delete', leased: 'leased' },
  ...{ both: 'changed', removed: 'changed', counter: 'undone' },
  ...{ brief: 'changed', returned: 'changed' },
};
const UNPROVEN = { ...ACTIONS, created: 'changed', updated: 'changed', deleted: 'changed' };

feature(
  'put-back-by-printed-command',
  "a mirror's lost writes are back by the printed command, under their new names",
  ['mirror'],
  [
    withNewPair(RENAMED, powerOn, writeAtBothPrimaries, async stage => {
      const service = serviceOf(stage);
      const { output: report } = await run(service, 'failback --yes');
      const line = suggested(report, 'undo');
      const folder = String(line.split(' ')[1]).replace('--saved=', '');
      const both = ['both', 'brief', 'counter', 'removed', 'returned'].map(key => `/copy/${key}`);
      const { keys, count } = summaryIn(service, folder).written_by_both;
      assert.deepEqual([count, keys.map(({ key }: { key: string }) => key)], [5, both]);
      const listed = [...report.matchAll(/^ {2}"(.*)"$/gm)].map(([, key]) => key);
      assert.deepEqual(listed, both);

      const { output: plan } = await run(service, line);
      await hasChanged('b', { updated: 'old' })(stage);
      const apply = /^ {2}etcd-syncer (undo .*)$/m.exec(plan)?.[1]?.split(' ') ?? [];
      await run(service, apply, 'HISTORY_NOT_RESTORED');
      const { probe } = changedAt(stage, 'b');
      const putBack = { created: 'lost', updated: 'lost', counter: '2', returned: 'old', probe };
      assert.deepEqual(changedAt(stage, 'b'), { ...putBack, both: 'new' });
      const revision = revisionAt(stage, 'b');
      const { counts } = await undoSaved(stage, EXIT_REFUSED, folder, '--apply');
      assert.deepEqual([counts.undone, counts.changed, counts.leased], [4, 4, 1]);
      assert.equal(revisionAt(stage, 'b'), revision);

      const standby = `--endpoints=${memberOf(stage, 'a').clientUrl}`;
      await run(service, [apply, standby], 'HISTORY_OTHER_CLUSTER');
      const shown = await run(
        service,
        [line, standby, '--overwrite-changed'],
        0,
        /cannot be carried/,
      );
      assert.doesNotMatch(shown.output, /--apply/);
      await undoSaved(stage, 0, folder, '--apply', '--overwrite-changed', '--key=/copy/both');
      assert.deepEqual(changedAt(stage, 'b'), { ...putBack, both: 'lost' });
    }),
  ],
);
feature(
  'put-back-after-moving-back',
  "nothing is put back without evidence, as after a mirror's clients have moved back",
  ['watch'],
  [
    withNewPair(RENAMED, powerOn, writeAtBothPrimaries, async stage => {
      const service = serviceOf(stage);
      const { folder } = await failBack(service);
      assert.deepEqual((await undoSaved(stage, 0, folder)).actions, ACTIONS);
      await inTurn(replicatesFrom('b'), quietly('promote'))(stage);
      await failBack(service);
      assert.deepEqual((await undoSaved(stage, EXIT_REFUSED, folder, '--apply')).actions, UNPROVEN);
      await undoSaved(stage, 0, folder, '--apply --overwrite-changed --key=/own/created');
      await hasChanged('a', { created: 'lost', updated: 'old', both: 'new' })(stage);
    }),
  ],
);
feature(
  'put-back-after-switchover',
  "a replica's save works after a switchover, and proves no missing key after a compaction there",
  ['replica'],
  [
    quiet,
    writeAtBothPrimaries,
    async stage => {
      const service = serviceOf(stage);
      const { folder } = await failBack(service);
      await switchOver(stage);
      const { cluster_id, actions, warnings } = await undoSaved(stage, 0, folder);
      assert.deepEqual([cluster_id, actions, warnings], [idOf(stage, 'a'), ACTIONS, []]);
      await inTurn(change('a', 'other=1'), compact('a'))(stage);
      const blind = await undoSaved(stage, EXIT_REFUSED, folder, '--apply');
      assert.deepEqual(blind.actions, { ...ACTIONS, created: 'changed' });
      assert.deepEqual([typeof blind.later_writes_unknown, blind.warnings.length], ['string', 1]);
    },
  ],
);
const writeAndCompact = inTurn(change('b', 'other=1'), wait(5), compact('b'));
feature(
  'put-back-after-compactions',
  'the untouched keys come back after compactions, and no key that a client has written since',
  ['mirror', 'watch', 'replica'],
  [
    quiet,
    change('a', 'same=old'),
    writeAtBothPrimaries,
    change('a', 'same=lost', 'late=lost'),
    change('b', 'same=old'),
    writeAndCompact,
    whileStopped(change('b', 'other=2')),
    wait(10),
    writeAndCompact,
    async stage => {
      const { folder } = await failBack(serviceOf(stage));
      await inTurn(change('b', 'late=new', 'late'), wait(5), writeAndCompact)(stage);
      const { actions, warnings } = await undoSaved(stage, EXIT_REFUSED, folder, '--apply');
      assert.deepEqual([actions, warnings], [{ ...ACTIONS, same: 'changed', late: 'changed' }, []]);
    },
  ],
);
feature(
  'put-back-after-restart',
  'the deletions are recorded again after a restart that follows the failback',
  ALL,
  [
    quiet,
    writeAtBothPrimaries,
    async stage => {
      const { folder } = await failBack(serviceOf(stage));
      await inTurn(wait(5), whileStopped(change('b', 'other=1', 'other')), wait(8))(stage);
      await writeAndCompact(stage);
      assert.deepEqual((await undoSaved(stage, 0, folder)).actions, ACTIONS);
    },
  ],
);
const compactAtOnce = times(8, change('b', 'other=1', 'other'), compact('b'), wait(0.4));
feature(
  'put-back-after-prompt-compactions',
  'the deletions are recorded although each compaction follows a write at once',
  ALL,
  [
    quiet,
    change('a', 'kept=old'),
    replicatesFrom('a'),
    kill('a'),
    quietly(FAILOVER),
    wait(0.7),
    compactAtOnce,
    start('a'),
    change('a', 'created=lost', 'brief=lost'),
    change('b', 'brief=new', 'brief'),
    compactAtOnce,
    async stage => {
      const service = serviceOf(stage);
      await spawn(service, `${UNDO} --dry-run`).ended;
      await inTurn(wait(2), compactAtOnce, wait(2))(stage);
      const { folder, written_by_both } = await failBack(service);
      await inTurn(wait(3), compactAtOnce, wait(2))(stage);
      const { actions } = await undoSaved(stage, 0, folder);
      assert.deepEqual(actions, { created: 'restore', brief: 'changed' });
      assert.equal(written_by_both?.count, 1);
    },
  ],
);
feature(
  'recorder-is-no-client',
  'the watch that records deletions does not keep a promotion from being undone',
  ['replica', 'replica-ha'],
  [
    quiet,
    writeAtBothPrimaries,
    async stage => {
      const service = serviceOf(stage);
      await failBack(service);
      await inTurn(replicatesFrom('b'), wait(35), quietly('promote'), wait(5))(stage);
      await run(service, `${UNDO} --cluster-id=<a>`);
    },
  ],
);
feature(
  'put-back-after-unseen-compaction',
  'a missing key stays missing if the service has not seen all deletions',
  MODES,
  [
    quiet,
    writeAtBothPrimaries,
    whileStopped(change('b', 'created=new', 'created'), writeAndCompact),
    wait(10),
    async stage => {
      const { folder } = await failBack(serviceOf(stage));
      const { actions } = await undoSaved(stage, EXIT_REFUSED, folder, '--apply');
      assert.deepEqual(actions, { ...ACTIONS, created: 'changed' });
    },
  ],
);
feature('put-back-of-earlier-release', 'a save without evidence needs --overwrite-changed', MODES, [
  quiet,
  writeAtBothPrimaries,
  async stage => {
    const service = serviceOf(stage);
    const earlier = asOfEarlierRelease(service, (await failBack(service)).folder);
    assert.deepEqual((await undoSaved(stage, EXIT_REFUSED, earlier, '--apply')).actions, UNPROVEN);
    await undoSaved(stage, EXIT_REFUSED, earlier, '--apply --overwrite-changed');
    await hasChanged('b', { created: 'lost', updated: 'lost', deleted: undefined })(stage);
  },
]);
feature('put-back-leased', 'a leased key comes back only with --ended-leases', MODES, [
  quiet,
  replicatesFrom('a'),
  failOverFrom('a'),
  untilServing('a'),
  putLeased('a', `${CHANGE_PREFIX}leased`, 86_400, 0x71n),
  putLeased('a', `${CHANGE_PREFIX}expired`, 86_400, 0x72n),
  revoke('a', 0x72n),
  async stage => {
    const { folder } = await failBack(serviceOf(stage));
    await undoSaved(stage, EXIT_REFUSED, folder, '--apply --overwrite-changed');
    const { actions } = await undoSaved(stage, 0, folder, '--apply --ended-leases=regrant');
    assert.deepEqual(actions, { leased: 'restore', expired: 'undone' });
    assert.equal((await undoSaved(stage, 0, folder, '--apply')).actions.leased, 'undone');
  },
]);

/** Takes the primary back to a backup, lets its clients write, and makes the standby follow it. */
const followRestored =
  (bumpRevision: number, lose: Action, writeSince: Action): Action =>
  async stage => {
    const [a, service] = [clusterOf(stage, 'a'), serviceOf(stage)];
    const backup = a.backup();
    await inTurn(lose, replicatesFrom('a'), wait(2))(stage);
    const follow = stage.world.setup.mode === 'replica' ? `${ADOPT} --force` : 'resync --force';
    await whileStopped(
      async () => stage.judge.destroy(a, () => a.restore(backup, { bumpRevision })),
      untilServing('a'),
      writeSince,
      () => run(service, follow),
    )(stage);
  };

const savesOf = ({ disk }: Service): string[] =>
  disk
    .below(`${DATA_DIR}/saves`)
    .flatMap(path => /^(.*)\/summary\.json$/.exec(path)?.[1] ?? [])
    .sort();

for (const bumpRevision of [0, 1e9])
  feature(
    `put-back-at-restored-primary-${bumpRevision}`,
    `a primary that was restored with a bump of ${bumpRevision} gets its lost writes, and keeps its new ones`,
    ['mirror', 'watch', 'replica'],
    [
      quiet,
      replicatesFrom('a'),
      change('a', ...setting('updated deleted balance mode', 'old')),
      // Without a bump, only a later write that both clusters still have shows that these are shared.
      bumpRevision ? change('a', 'updated=older') : change('a', 'kept=old'),
      followRestored(
        bumpRevision,
        change('a', ...setting('balance updated created revoked a b c d', 'lost'), 'deleted'),
        change('a', 'fresh=new', 'balance=new', 'revoked=new', 'revoked', 'mode=old'),
      ),
      replicatesFrom('a'),
      wait(5),
      change('a', 'other=1'),
      wait(5),
      compact('a'),
      async stage => {
        stage.judge.forgetPrimary();
        const [folder = ''] = savesOf(serviceOf(stage));
        await undoSaved(stage, EXIT_REFUSED, folder, '--apply');
        await hasChanged('a', {
          ...{ updated: 'lost', created: 'lost', deleted: undefined },
          ...{ fresh: 'new', balance: 'new', revoked: undefined },
        })(stage);
      },
    ],
  );
feature(
  'put-back-after-interrupted-resync',
  'no save of an interrupted resync deletes the keys that were created after the restore',
  ['mirror', 'watch'],
  [
    quiet,
    replicatesFrom('a'),
    followRestored(
      0,
      fill('a', numbered('/m/', 0, 3_000, 4)),
      inTurn(fill('a', numbered('/z/', 0, 10)), change('a', '/a/fresh=new')),
    ),
    async stage => {
      const isPartway = () => 'fresh' in valuesAt(stage, 'b', '/a/');
      assert(await stage.world.until(isPartway, WAIT_MS, 1));
      await killProcesses(stage);
    },
    until(stage => savesOf(serviceOf(stage)).length === 2),
    replicatesFrom('a'),
    async stage => {
      stage.judge.forgetPrimary();
      for (const folder of savesOf(serviceOf(stage)))
        await spawn(serviceOf(stage), `undo --saved=${folder} --apply`).ended;
      const countAt = (prefix: string) => Object.keys(valuesAt(stage, 'a', prefix)).length;
      assert.deepEqual(['/a/', '/m/', '/z/'].map(countAt), [1, 3_000, 10]);
    },
  ],
);
for (const bumpRevision of [0, 1e9])
  feature(
    `put-back-after-restore-${bumpRevision}`,
    `an old primary that was restored with a bump of ${bumpRevision} has only its new writes put back`,
    ['replica'],
    [
      quiet,
      change('a', ...setting('kept updated changed removed', 'old')),
      async stage => {
        const a = clusterOf(stage, 'a');
        const backup = a.backup();
        await inTurn(change('a', 'changed=new', 'removed'), wait(2), kill('a'))(stage);
        await quietly(FAILOVER)(stage);
        stage.judge.destroy(a, () => a.restore(backup, { bumpRevision }));
        await change('a', 'created=lost', 'updated=lost')(stage);
        await undoSaved(stage, EXIT_REFUSED, (await failBack(serviceOf(stage))).folder, '--apply');
        const expected = { kept: 'old', changed: 'new', created: 'lost', updated: 'lost' };
        assert.deepEqual(changedAt(stage, 'b'), expected);
      },
    ],
  );
feature(
  'put-back-from-abandoned-history',
  'a backup from before an earlier restore replaces nothing that clients have written since',
  ['replica'],
  [
    quiet,
    change('a', ...setting('changed removed kept', 'old')),
    async stage => {
      const a = clusterOf(stage, 'a');
      const first = a.backup();
      await change('a', ...setting('a b c d changed removed', 'abandoned'))(stage);
      const abandoned = a.backup();
      await whileStopped(
        async () => stage.judge.destroy(a, () => a.restore(first, {})),
        untilServing('a'),
        change('a', 'changed=new', 'removed'),
        () => run(serviceOf(stage), `${ADOPT} --force`),
      )(stage);
      await inTurn(replicatesFrom('a'), kill('a'), quietly(FAILOVER))(stage);
      stage.judge.destroy(a, () => a.restore(abandoned, {}));
      await untilServing('a')(stage);
      await undoSaved(stage, EXIT_REFUSED, (await failBack(serviceOf(stage))).folder, '--apply');
      await hasChanged('b', { changed: 'new', removed: undefined, a: 'abandoned' })(stage);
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
      withNewPair(options, change('a', 'kept=old'), powerOn, replicatesFrom('a'), async stage => {
        const service = serviceOf(stage);
        await inTurn(must('rehearse'), change('b', 'test=1'))(stage);
        const { saved } = await json(service, END_REHEARSAL);
        const apply = `undo --saved=${saved.folder} --apply`;
        await run(service, apply, EXIT_USAGE, /rehearsal/);

        await replicatesFrom('a')(stage);
        await run(service, 'promote');
        await change('b', 'real=1', 'kept=new')(stage);
        const { output } = await run(service, `${UNDO} --cluster-id=<b>`);
        await run(service, `${suggested(output, 'undo')} --apply`);
        await hasChanged('a', { kept: 'new', real: '1', test: undefined })(stage);
      }),
    ],
  );
feature(
  'put-back-with-rehearsal-directory',
  'a data directory from an earlier rehearsal lists only the writes that were lost',
  ['replica'],
  [
    quiet,
    must('rehearse'),
    change('b', 'test=1'),
    async stage => {
      const service = serviceOf(stage);
      const disk = await service.whileStopped(async () => service.disk.copy());
      await inTurn(
        untilStatus(({ rehearsal }) => rehearsal !== undefined),
        must('rehearse --end'),
        change('a', 'replicated=1'),
        replicatesFrom('a'),
        quietly('promote'),
        change('b', 'replicated'),
        change('a', 'lost=1'),
        whileStopped(async () => service.replaceDisk(disk)),
        untilStatus(({ old_source }) => old_source !== undefined),
      )(stage);
      const { folder } = await failBack(service);
      assert.deepEqual((await undoSaved(stage, 0, folder)).actions, { lost: 'restore' });
    },
  ],
);
