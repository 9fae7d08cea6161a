import assert from 'node:assert/strict';
import { ModelClient } from '../etcd/client.ts';
import { LOST_VALUE } from '../etcd/database.ts';
import { Store } from '../etcd/store/store.ts';
import { type Action, inTurn, option, powerOn, rebuild } from '../world/actions.ts';
import { APP_PREFIX } from '../world/setup.ts';
import { feature, MODES, WHOLE_LOG } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { type ClusterName, clusterOf, leaderOf, memberOf, revisionAt } from './steps/clusters.ts';
import {
  END_REHEARSAL,
  EXIT_REFUSED,
  expectEnding,
  fails,
  json,
  must,
  REHEARSE,
  run,
  spawn,
  succeeds,
} from './steps/commands.ts';

import { wait } from './steps/flow.ts';
import { churn, compact, fill, numbered, outgrowLog, put } from './steps/keys.ts';
import { followOutput, logging } from './steps/logs.ts';
import { serviceOf, whileStopped } from './steps/machines.ts';
import { beforeFirstStart, firstStartAfter } from './steps/pairs.ts';
import { kill, start } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { catchesUp, untilEqual } from './steps/replication.ts';
import { untilRehearsing, untilStatus, untilVerdict } from './steps/status.ts';

/* Downloads from a cluster with a damaged member, or without a quorum. */

const THREE_AT_PRIMARY = { sizes: [3, 1] } as const;
const FROM_FIRST = '--from-cluster --endpoints=http://a1:2379 --work-dir=/';
const CUT_MS = 60_000;
const SENDER_DAMAGED = 'SNAPSHOT_SENDER_DAMAGED';

/** The page that can be lost is in the middle, so that opening a snapshot does not read it. */
const writeColdKeys = inTurn(
  fill('primary', numbered('cold/a', 0, 30), 'x'.repeat(400)),
  put('primary', 'cold/m', LOST_VALUE),
  fill('primary', numbered('cold/z', 0, 30), 'x'.repeat(400)),
);

const damageAllButLast =
  (cluster: ClusterName): Action =>
  async stage => {
    for (const member of clusterOf(stage, cluster).members.slice(0, -1)) member.isDamaged = true;
  };
const damageLeader: Action = async stage => {
  leaderOf(stage, 'primary').isDamaged = true;
};

const namesDamagedMembers: Action = async stage => {
  for (const { id, isDamaged } of clusterOf(stage, 'primary').members) {
    const text = `(${id.toString(16)}) sent a damaged snapshot (page `;
    await untilStatus(
      ({ last_errors }) =>
        isDamaged ===
        last_errors.some(
          ({ code, message, resolved }) =>
            code === SENDER_DAMAGED && message.includes(text) && !resolved,
        ),
    )(stage);
  }
};

const passesDamaged =
  (line: string, result: string): Action =>
  async stage => {
    const { process, ended } = spawn(serviceOf(stage), line);
    const output = followOutput(process);
    expectEnding(await ended, 0);
    assert.match(output(), /member [ab]1 \(\w+\) sent a damaged snapshot/);
    assert(output().includes(result), output());
  };

feature(
  'damaged-member-download',
  'a first copy comes from an intact member, and the status names the damaged one',
  ['replica'],
  [
    beforeFirstStart,
    writeColdKeys,
    async stage => {
      memberOf(stage, 'primary').isDamaged = true;
    },
    option('source-endpoints', ['http://a1:2379']),
    powerOn,
    catchesUp,
    namesDamagedMembers,
  ],
  { ...THREE_AT_PRIMARY, ...WHOLE_LOG },
);
feature(
  'damaged-member-download',
  "a watch's first copy comes from an intact member, and the status names the damaged ones",
  ['watch'],
  [
    quiet,
    firstStartAfter(writeColdKeys, damageAllButLast('primary')),
    catchesUp,
    namesDamagedMembers,
  ],
  THREE_AT_PRIMARY,
);
feature(
  'damaged-leader',
  "another member's snapshot replaces the leader's damaged one",
  MODES,
  [
    beforeFirstStart,
    writeColdKeys,
    outgrowLog,
    damageLeader,
    powerOn,
    catchesUp,
    namesDamagedMembers,
  ],
  THREE_AT_PRIMARY,
);
feature(
  'damaged-leader-alone',
  'if no other member sends a snapshot, the status has the command that moves the leader',
  ['mirror'],
  [
    beforeFirstStart,
    writeColdKeys,
    outgrowLog,
    damageLeader,
    async stage => {
      for (const member of clusterOf(stage, 'primary').members)
        member.isFirewalled = !member.isDamaged;
    },
    powerOn,
    untilStatus(({ last_errors }) =>
      last_errors.some(({ message }) => /damaged snapshot .* move-leader [0-9a-f]+`/.test(message)),
    ),
    async stage => {
      for (const member of clusterOf(stage, 'primary').members) member.isFirewalled = false;
    },
    catchesUp,
  ],
  THREE_AT_PRIMARY,
);
feature(
  'damaged-only-member',
  'the verdict names the only member if its snapshots are damaged',
  ['replica'],
  [
    beforeFirstStart,
    writeColdKeys,
    damageLeader,
    powerOn,
    untilVerdict('SNAPSHOT_DAMAGED'),
    fails(`history ${FROM_FIRST}`, 'SNAPSHOT_DAMAGED', 'member a1', /^(?!.*are safe)/s),
    async stage => {
      leaderOf(stage, 'primary').isDamaged = false;
    },
    catchesUp,
  ],
  WHOLE_LOG,
);
feature(
  'damaged-member-commands',
  '--from-cluster and bootstrap go on past damaged members',
  ['mirror'],
  [
    beforeFirstStart,
    writeColdKeys,
    damageAllButLast('primary'),
    whileStopped(
      passesDamaged(`history ${FROM_FIRST} --key=cold/m`, '1 entry listed'),
      passesDamaged('bootstrap --from-source --standby-out=/standby.db', 'standby.db'),
    ),
  ],
  THREE_AT_PRIMARY,
);
feature(
  'damaged-member-save',
  "a rehearsal's writes are saved from an intact member of the standby",
  ['mirror'],
  [
    quiet,
    writeColdKeys,
    untilEqual,
    must(REHEARSE),
    untilRehearsing,
    // The save needs a snapshot, because the standby's history no longer has these writes.
    churn('standby', 3),
    compact('standby'),
    damageAllButLast('standby'),
    logging('some', SENDER_DAMAGED, succeeds(END_REHEARSAL, 'changes.jsonl')),
    catchesUp,
  ],
  { sizes: [1, 3] },
);

const START_EMPTY = /member [ab]1 \(\w+\) sent a damaged snapshot .* a new, empty cluster/s;
const damageStandby: Action = async stage => {
  memberOf(stage, 'standby').isDamaged = true;
};
const startStandbyEmpty = inTurn(
  async stage => {
    memberOf(stage, 'standby').isDamaged = false;
  },
  rebuild('standby', 'same ID'),
);

feature(
  'damaged-only-member-failback',
  "a failback that cannot save the old primary's only member succeeds once that is empty",
  MODES,
  [
    quiet,
    writeColdKeys,
    untilEqual,
    failOver,
    damageStandby,
    fails('failback --yes', EXIT_REFUSED, START_EMPTY),
    startStandbyEmpty,
    must('failback --yes'),
    untilEqual,
  ],
  { sizes: [1, 1] },
);
feature(
  'damaged-only-member-reseeding',
  "a reseeding that cannot save the standby's only member succeeds once that is empty",
  ['replica'],
  [
    quiet,
    writeColdKeys,
    untilEqual,
    whileStopped(damageStandby, succeeds('reset --yes'), churn('primary', 3), compact('primary')),
    untilStatus(
      ({ verdict }) =>
        verdict?.code === 'SNAPSHOT_DAMAGED' && START_EMPTY.test(JSON.stringify(verdict)),
    ),
    startStandbyEmpty,
    catchesUp,
  ],
  { sizes: [1, 1] },
);

feature(
  'from-cluster-without-quorum',
  '--from-cluster reads the most advanced survivor, and says that it may be behind',
  ['mirror'],
  [
    quiet,
    whileStopped(async stage => {
      const { members } = clusterOf(stage, 'primary');
      stage.world.network.partition(members.slice(0, 1), members.slice(1), CUT_MS);
      await wait(5)(stage);
      await new ModelClient(leaderOf(stage, 'primary').clientUrl).put({ key: 'late', value: '1' });
      await wait(1)(stage);
      const revision = revisionAt(stage, 'primary');
      await inTurn(kill(memberOf(stage, 'primary', 2)), wait(5))(stage);

      const service = serviceOf(stage);
      const warning = /member a2 .* may be behind/;
      await run(service, `history ${FROM_FIRST} --key=late`, 0, warning, '1 entry listed');
      const report = await json(service, `restore ${FROM_FIRST} --out=/restored.db`);
      assert.deepEqual([report.revision, report.input.may_be_behind], [revision, true]);
      await run(service, `undo ${FROM_FIRST} --revisions=${revision}`, 'SOURCE_UNREACHABLE');
    }),
    start('primary'),
    wait(CUT_MS / 1_000),
  ],
  THREE_AT_PRIMARY,
);

const KEY = `${APP_PREFIX}disputed`;

/** Changes the key's value at one member, and keeps its revisions. */
const corruptValueAt =
  (position: number): Action =>
  async stage => {
    const member = memberOf(stage, 'primary', position);
    stage.world.corrupt.add(member);
    const { store } = member.state;
    const rows = store
      .rowsAfter(0)
      .map(row => (row.kv.value === 'right' ? { ...row, kv: { ...row.kv, value: 'wrong' } } : row));
    member.state = { ...member.state, store: Store.of(rows, store.compacted) };
  };
const heal: Action = async ({ world }) => world.healCorruptMembers();
const LIST = `history ${FROM_FIRST} --key=${KEY} --values`;

for (const [name, before] of [
  ['from-cluster-outvoted', wait(1)],
  ['from-cluster-outvoted-after-compaction', compact('primary')],
] as const)
  feature(
    name,
    '`undo` does not write an old value that only the first member has',
    ['mirror'],
    [
      quiet,
      put('primary', KEY, 'right'),
      untilEqual,
      whileStopped(
        before,
        put('primary', KEY, 'mistake'),
        wait(1),
        succeeds(LIST, /^(?!.*(member a|verified))/s),
        corruptValueAt(0),
        async stage => {
          const undo = `undo ${FROM_FIRST} --revisions=${revisionAt(stage, 'primary')} --apply`;
          const { stderr } = await run(serviceOf(stage), undo);
          const { state } = memberOf(stage, 'primary', 1);
          assert.equal(stage.world.dataOf(state).get(KEY), 'right');
          assert.match(stderr, /member a1 differs from the majority's.* member a[23] /);
        },
        heal,
      ),
    ],
    THREE_AT_PRIMARY,
  );
feature(
  'from-cluster-unconfirmed',
  '--from-cluster warns if no other member answers, and refuses if two differ without a majority',
  ['mirror'],
  [
    quiet,
    put('primary', KEY, 'right'),
    untilEqual,
    whileStopped(
      corruptValueAt(0),
      async stage => {
        const others = clusterOf(stage, 'primary').members.slice(1);
        for (const member of others) member.isFirewalled = true;
        await succeeds(LIST, /warning: .* member a1 .* no other member has confirmed/)(stage);
        memberOf(stage, 'primary', 1).isFirewalled = false;
        await fails(LIST, 'STANDBY_SOURCE_DIVIDED', 'no majority has confirmed')(stage);
        memberOf(stage, 'primary', 2).isFirewalled = false;
      },
      heal,
    ),
  ],
  THREE_AT_PRIMARY,
);
