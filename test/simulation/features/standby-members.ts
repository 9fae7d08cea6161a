import assert from 'node:assert/strict';
import type { ComparedMember } from '../../../src/clusters/compared-member.ts';
import { targetsOf } from '../edge/forwarder.ts';
import type { ModelMember } from '../etcd/member.ts';
import { Store } from '../etcd/store/store.ts';
import { type Action, inTurn, option } from '../world/actions.ts';
import { APP_PREFIX } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { ALL, feature, HA_MODES, MODES } from './feature.ts';
import { clientsMoveTo, quiet } from './steps/clients.ts';
import { memberOf } from './steps/clusters.ts';
import {
  EXIT_REFUSED,
  FAILOVER,
  fails,
  json,
  run,
  STANDBY_ONLY,
  succeeds,
} from './steps/commands.ts';
import { BACKUP, saveBackup } from './steps/files.ts';
import { wait } from './steps/flow.ts';
import { gatewayReports, gatewaysLeadTo, restartGateways } from './steps/gateways.ts';
import { put } from './steps/keys.ts';
import { addMachine, serviceOf, whileStopped } from './steps/machines.ts';
import { loseMemberDisk } from './steps/members.ts';
import { kill, killActive, startAll } from './steps/power.ts';
import { isActive, statusOf, untilGood, untilStatus } from './steps/status.ts';

/* One of the standby's three members has other data than the rest. */

const THREE = { sizes: [1, 3] } as const;
const WITH_GATEWAYS = { ...THREE, hasGateways: true } as const;
const KEY = `${APP_PREFIX}missed`;
const LATER = `${APP_PREFIX}later`;
const EXIT_DIFFERENT = 1;

function markCorrupt(stage: Stage, position: number): ModelMember {
  const member = memberOf(stage, 'standby', position);
  stage.world.note('member lacks writes');
  stage.world.corrupt.add(member);
  return member;
}

const loseWriteAt = (position: number): Action =>
  inTurn(
    quiet,
    async stage => markCorrupt(stage, position).dropWrites(1),
    put('primary', KEY, 'written'),
    wait(1),
    put('primary', LATER, 'written'),
    wait(1),
  );
const setValueAt =
  (position: number, value: string): Action =>
  async stage => {
    const member = markCorrupt(stage, position);
    const { store } = member.state;
    const rows = store
      .rowsAfter(0)
      .map(row => (row.kv.key === KEY ? { ...row, kv: { ...row.kv, value } } : row));
    member.state = { ...member.state, store: Store.of(rows, store.compacted) };
  };
/** The service samples the newest keys, and so does not notice this by itself. */
const damageValueAt = (position: number): Action =>
  inTurn(
    put('primary', KEY, 'right'),
    put('primary', LATER, 'written'),
    quiet,
    wait(20),
    setValueAt(position, 'wrong'),
    untilGood,
  );
const isNamedNow =
  (name: string): Action =>
  async stage => {
    const { verdict } = await statusOf(stage);
    assert.equal(verdict?.code, 'STANDBY_DIFFERS');
    assert(verdict.text.includes(`member ${name}`), verdict.text);
  };
const untilNamed = (name: string): Action =>
  untilStatus(
    ({ verdict }) => verdict?.code === 'STANDBY_DIFFERS' && verdict.text.includes(`member ${name}`),
  );
const replaceMember: Action = inTurn(({ operator }) => operator.replaceCorruptMembers(), untilGood);
const reseedFirstMember: Action = inTurn(
  async stage => memberOf(stage, 'standby').crash(),
  loseMemberDisk,
  async ({ world }) => world.corrupt.clear(),
  startAll,
  untilGood,
);

const checkFinds =
  (exitCode: number, ...expected: ComparedMember['result'][]): Action =>
  async stage => {
    const { members } = await json(serviceOf(stage), 'check', exitCode);
    const results = Object.fromEntries(
      members.map((each: ComparedMember) => [each.name, each.result]),
    );
    assert.deepEqual([results.b1, results.b2, results.b3], expected);
  };

const gatewaysAvoid =
  (position: number): Action =>
  async stage => {
    const { members } = stage.world.standby;
    const others = members.filter((_, i) => i !== position).map(({ name }) => name);
    await gatewaysLeadTo('b', 'b')(stage);
    for (const { running } of stage.world.gateways)
      assert.deepEqual(running && targetsOf(running).map(({ host }) => host), others);
    await gatewayReports(({ gateway }) => gateway.problems.join().includes('other data'))(stage);
  };

/** Promotes, and expects that only the other members are offered to clients. */
const promotionAvoids =
  (position: number, line: string, machineOf = serviceOf): Action =>
  async stage => {
    const { world } = stage;
    const machine = machineOf(stage);
    stage.judge.rolesMayChange();
    const differing = memberOf(stage, 'standby', position);
    const others = world.standby.members.filter(member => member !== differing);
    const { stdout } = await run(
      machine,
      [line, '--yes'],
      0,
      `member ${differing.name} has other data`,
    );
    // The warning about a member that is down names it by its URL.
    const offered = stdout.replaceAll(`member ${differing.clientUrl}`, '');
    assert(!offered.includes(differing.clientUrl), stdout);
    assert(stdout.includes(others.map(({ clientUrl }) => clientUrl).join()), stdout);
    for (const { state } of others) assert.equal(state.store.get(LATER)?.value, 'written');
    if (world.setup.hasGateways)
      await inTurn(gatewaysAvoid(position), restartGateways, gatewaysAvoid(position))(stage);
    world.healCorruptMembers();
    await inTurn(clientsMoveTo('b'), startAll)(stage);
  };

feature(
  'standby-member-loses-write',
  'the verdict and `check` name a member of the standby that has lost a write, until it is replaced',
  ['mirror', 'watch'],
  [
    loseWriteAt(2),
    untilNamed('b3'),
    checkFinds(EXIT_DIFFERENT, 'same', 'same', 'differs'),
    fails('check --repair', EXIT_DIFFERENT, 'cannot write to a single member'),
    replaceMember,
    succeeds('check', 'No differences.'),
  ],
  THREE,
);
feature(
  'written-member-loses-write',
  'replication stops and names the member that takes the batches if that one has lost a write',
  ['mirror'],
  [
    loseWriteAt(0),
    whileStopped(fails('run', 'DEST_CHECKPOINT_OLDER', 'member b1 has lost writes')),
    checkFinds(EXIT_DIFFERENT, 'differs', 'same', 'same'),
    replaceMember,
  ],
  THREE,
);
feature(
  'unlisted-member-loses-write',
  'a member that --dest-endpoints lacks is compared at the address that it advertises',
  ['mirror'],
  [
    whileStopped(stage => option('dest-endpoints', [memberOf(stage, 'standby').clientUrl])(stage)),
    loseWriteAt(2),
    untilNamed('b3'),
    checkFinds(EXIT_DIFFERENT, 'same', 'same', 'differs'),
    replaceMember,
  ],
  THREE,
);
feature(
  'standby-member-has-damaged-value',
  '`check` and then the verdict name a member that has a wrong value, until it is replaced',
  MODES,
  [
    damageValueAt(0),
    fails('check', EXIT_DIFFERENT, 'member b1 has other data', KEY),
    isNamedNow('b1'),
    stage => (stage.world.setup.mode === 'replica' ? reseedFirstMember : replaceMember)(stage),
  ],
  THREE,
);
feature(
  'snapshot-compared-with-each-member',
  '`check --snapshot` also finds a wrong value at a member that it does not read first',
  ['mirror'],
  [
    damageValueAt(2),
    saveBackup,
    fails(
      `check --snapshot=${BACKUP} --cluster-id=<a>`,
      EXIT_DIFFERENT,
      'member b3 has other data',
    ),
    setValueAt(2, 'right'),
    async ({ world }) => world.corrupt.clear(),
  ],
  THREE,
);
feature(
  'check-finds-member-equal-again',
  'only a complete `check` withdraws what an earlier one has found, and none needs the service',
  MODES,
  [
    damageValueAt(2),
    stage => run(addMachine(stage), 'check', EXIT_DIFFERENT, 'member b3 has other data'),
    untilGood,
    checkFinds(EXIT_DIFFERENT, 'same', 'same', 'differs'),
    setValueAt(2, 'right'),
    succeeds('check --keys-only'),
    wait(20),
    isNamedNow('b3'),
    succeeds('check'),
    untilGood,
    async ({ world }) => world.corrupt.clear(),
  ],
  THREE,
);
feature(
  'failover-avoids-damaged-member',
  'a failover does not offer a member that `check` has found to differ, also after a restart',
  MODES,
  [
    damageValueAt(2),
    checkFinds(EXIT_DIFFERENT, 'same', 'same', 'differs'),
    whileStopped(),
    untilNamed('b3'),
    kill('primary'),
    promotionAvoids(2, FAILOVER),
  ],
  WITH_GATEWAYS,
);
feature(
  'takeover-keeps-damaged-member',
  'the next active instance knows which member `check` has found to differ',
  HA_MODES,
  [
    damageValueAt(2),
    checkFinds(EXIT_DIFFERENT, 'same', 'same', 'differs'),
    wait(5),
    killActive,
    untilStatus(status => isActive(status) && status.verdict?.code === 'STANDBY_DIFFERS'),
    kill('primary'),
    promotionAvoids(2, FAILOVER),
  ],
  THREE,
);
feature(
  'takeover-keeps-member-that-lost-write',
  'the next active instance knows that a member has lost a write, although that member is down',
  ['mirror-ha'],
  [
    loseWriteAt(2),
    untilNamed('b3'),
    wait(5),
    async stage => memberOf(stage, 'standby', 2).crash(),
    killActive,
    untilStatus(
      ({ audit }) => !!audit?.each_member?.members.some(each => each.result === 'differs'),
    ),
    kill('primary'),
    promotionAvoids(2, FAILOVER),
  ],
  THREE,
);
feature(
  'standby-only-avoids-damaged-member',
  'a failover without the service finds the stored result of `check`',
  MODES,
  [
    damageValueAt(2),
    checkFinds(EXIT_DIFFERENT, 'same', 'same', 'differs'),
    kill('primary'),
    whileStopped(promotionAvoids(2, STANDBY_ONLY)),
  ],
  WITH_GATEWAYS,
);
feature(
  'standby-member-is-not-read',
  '`check` does not pass while a member that has an address is down',
  MODES,
  [
    quiet,
    async stage => memberOf(stage, 'standby', 2).crash(),
    wait(5),
    fails('check', EXIT_REFUSED, 'Not confirmed: standby member b3 could not be compared'),
    startAll,
    untilGood,
    checkFinds(0, 'same', 'same', 'same'),
  ],
  THREE,
);
feature(
  'standby-members-without-address',
  'members that no address leads to are noted, and change neither the exit code nor the verdict',
  ['mirror'],
  [
    whileStopped(async stage => {
      await option('dest-endpoints', [memberOf(stage, 'standby').clientUrl])(stage);
      for (const member of stage.world.standby.members.slice(1)) member.isFirewalled = true;
    }),
    quiet,
    wait(60),
    untilGood,
    succeeds('check', 'Note: standby member b2 was not compared', 'No differences.'),
    async ({ world }) => {
      for (const member of world.standby.members) member.isFirewalled = false;
    },
  ],
  THREE,
);
feature(
  'failover-avoids-differing-member',
  'a failover does not offer clients a member that has lost a write',
  ALL,
  [loseWriteAt(2), untilNamed('b3'), kill('primary'), promotionAvoids(2, FAILOVER)],
  WITH_GATEWAYS,
);
feature(
  'standby-only-avoids-differing-member',
  'a failover without the service neither uses nor offers a member that has lost a write',
  MODES,
  [
    // The first endpoint is the one that the command would use, and the service must not.
    whileStopped(async stage => {
      const urls = stage.world.standby.members.map(({ clientUrl }) => clientUrl);
      await option('dest-endpoints', urls.toReversed())(stage);
    }),
    loseWriteAt(0),
    kill('instances'),
    kill('primary'),
    stage =>
      option(
        'dest-endpoints',
        stage.world.standby.members.map(({ clientUrl }) => clientUrl),
      )(stage),
    promotionAvoids(0, STANDBY_ONLY, addMachine),
  ],
  WITH_GATEWAYS,
);

feature(
  'backup-in-member-replacement',
  'no accident rolls a cluster back to disks from the middle of the replacement of a member',
  ['mirror'],
  [
    loseWriteAt(2),
    untilNamed('b3'),
    async stage => {
      // Without a quorum, the replacement lasts for several backups.
      const member = memberOf(stage, 'standby');
      member.crash();
      stage.world.console.after(10_000, () => member.start());
    },
    replaceMember,
    async ({ world, backups }) => {
      for (let picks = 0; picks < 50; picks += 1)
        assert.equal(backups.backupOf(world.standby).image.storages.size, 3);
    },
  ],
  THREE,
);
