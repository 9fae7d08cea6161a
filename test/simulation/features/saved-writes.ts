import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { inTurn, powerOn } from '../world/actions.ts';
import type { Service } from '../world/service.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { CHANGE_PREFIX, change, changedAt, hasChanged, replicatesFrom } from './steps/changes.ts';
import { quiet } from './steps/clients.ts';
import { clusterOf, idOf, memberOf, revisionAt } from './steps/clusters.ts';
import {
  END_REHEARSAL,
  EXIT_REFUSED,
  EXIT_USAGE,
  FAILOVER,
  json,
  must,
  run,
  suggested,
  UNDO,
} from './steps/commands.ts';
import { wait } from './steps/flow.ts';
import { compact } from './steps/keys.ts';
import { putLeased } from './steps/leases.ts';
import { serviceOf, whileStopped } from './steps/machines.ts';
import { RENAMED, withNewPair } from './steps/pairs.ts';
import { kill } from './steps/power.ts';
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
/** Without the history, a key that has returned to its old value looks unchanged. */
const BY_VALUE = { ...ACTIONS, returned: 'revert' };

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
      await undoSaved(stage, 0, folder, '--apply', '--overwrite-changed', '--key=/copy/both');
      assert.deepEqual(changedAt(stage, 'b'), { ...putBack, both: 'lost' });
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
        assert.deepEqual((await undoSaved(stage, 0, save)).actions, ACTIONS);
      await inTurn(
        replicatesFrom('b'),
        quietly('promote'),
        change('a', 'brief=newer', 'brief'),
      )(stage);
      assert.deepEqual((await undoSaved(stage, 0, earlier)).actions, BY_VALUE);
      await failBack(service);
      assert.deepEqual((await undoSaved(stage, EXIT_REFUSED, folder, '--apply')).actions, BY_VALUE);
      await hasChanged('a', { created: 'lost', both: 'new' })(stage);
    }),
  ],
);
feature(
  'put-back-after-switchover',
  "a replica's save works after a switchover, and warns after a compaction",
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
      const earlier = asOfEarlierRelease(service, folder);
      assert.deepEqual((await undoSaved(stage, 0, earlier)).actions, ACTIONS);
      await compact('a')(stage);
      const blind = await undoSaved(stage, EXIT_REFUSED, folder, '--apply');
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
