import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { Store } from '../etcd/store/store.ts';
import { type Action, inTurn } from '../world/actions.ts';
import { APP_PREFIX } from '../world/setup.ts';
import { feature } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { END_REHEARSAL, EXIT_REFUSED, json, must, REHEARSE, succeeds } from './steps/commands.ts';
import { times, wait } from './steps/flow.ts';
import { compact, put } from './steps/keys.ts';
import { restartWith, serviceOf } from './steps/machines.ts';
import { untilEqual } from './steps/replication.ts';
import { statusOf, untilGood, untilStatus, untilVerdict } from './steps/status.ts';

/* A replica's comparisons of the data that its members have now. */

const OLD = `${APP_PREFIX}old`;
const FILLER = `${APP_PREFIX}filler`;
const THREE_STANDBY_MEMBERS = { sizes: [1, 3] } as const;

/** Changes an old value in the database of the standby's last member, which keeps running. */
const setOldValue =
  (value: string): Action =>
  async ({ world }) => {
    const member = required(world.standby.members.at(-1), 'a member');
    const { store } = member.state;
    const rows = store
      .rowsAfter(0)
      .map(row => (row.kv.key === OLD ? { ...row, kv: { ...row.kv, value } } : row));
    world.note('member lacks writes');
    member.state = { ...member.state, store: Store.of(rows, store.compacted) };
  };
const compactOnce = (cluster: 'primary' | 'standby'): Action =>
  inTurn(put(cluster, FILLER), compact(cluster));
const withOldValue = inTurn(put('primary', OLD, 'right'), quiet, compactOnce('primary'), wait(20));

const refusesSwitchover =
  (reason: RegExp): Action =>
  async stage => {
    const { plan } = await json(serviceOf(stage), 'switchover --yes', EXIT_REFUSED);
    assert.match(plan.blockers.join(), reason);
  };
const firewallLastMember =
  (isFirewalled: boolean): Action =>
  async ({ world }) => {
    required(world.standby.members.at(-1), 'a member').isFirewalled = isFirewalled;
  };
/** The member still reports its status and its revision. */
const failStandbyReads =
  (isFailing: boolean): Action =>
  async ({ world }) => {
    world.network.failureOf = (_, __, target) =>
      isFailing && /^b1:.*KV\/Range$/.test(target) ? 'timeout' : undefined;
  };

feature(
  'switchover-to-damaged-member',
  'a switchover is refused if one member has been damaged since the last compaction',
  ['replica'],
  [
    withOldValue,
    setOldValue('wrong'),
    refusesSwitchover(/member b3 has other keys or values.*STANDBY_DIFFERS/),
    untilVerdict('STANDBY_DIFFERS'),
    setOldValue('right'),
    wait(10),
    succeeds('switchover --dry-run'),
    untilGood,
  ],
  THREE_STANDBY_MEMBERS,
);
feature(
  'switchover-to-unreadable-member',
  'before a switchover, a member without a usable client port is compared with another member',
  ['replica'],
  [
    withOldValue,
    firewallLastMember(true),
    untilVerdict('STANDBY_CLIENT_PORT'),
    setOldValue('wrong'),
    refusesSwitchover(/member b3 has other data/),
    setOldValue('right'),
    wait(10),
    succeeds('switchover --dry-run'),
    firewallLastMember(false),
    untilGood,
  ],
  THREE_STANDBY_MEMBERS,
);
feature(
  'comparison-after-long-rehearsal',
  "the comparison goes on although the standby keeps only the hashes of a rehearsal's compactions",
  ['replica'],
  [
    quiet,
    must(REHEARSE),
    times(10, put('standby', FILLER)),
    times(10, compactOnce('standby')),
    must(END_REHEARSAL),
    untilEqual,
    untilGood,
    async stage => {
      const before = (await statusOf(stage)).replica?.compared ?? 0;
      await times(3, compactOnce('primary'))(stage);
      await untilStatus(({ replica }) => (replica?.compared ?? 0) > before)(stage);
    },
    untilGood,
  ],
);

feature(
  'comparison-stopped',
  'a comparison that keeps failing makes the verdict a warning, and resumes by itself',
  ['replica'],
  [
    quiet,
    restartWith('check-interval', '10s'),
    untilGood,
    failStandbyReads(true),
    wait(120),
    untilStatus(
      ({ verdict }) =>
        verdict?.state === 'warning' &&
        verdict.code === 'STANDBY_UNCOMPARED' &&
        verdict.text.includes('has stopped'),
    ),
    failStandbyReads(false),
    wait(30),
    untilGood,
  ],
);
