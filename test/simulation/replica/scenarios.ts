import assert from 'node:assert';
import { encodeAddition } from '../../../src/etcd/wire/conf-change.ts';
import { EntryType } from '../../../src/etcd/wire/types.ts';
import {
  hasPromotionMark,
  standbyOnlyMarkIn,
} from '../../../src/replica/member-lists/promotion-mark.ts';
import { adoptDestination } from '../../../src/replica/adopt/adopt.ts';
import { Disk } from '../machine/disk.ts';
import { overwriteStandby, STEPS, untilAdopted, writeAtSource, writeDuring } from './adoption.ts';
import { Faults } from './faults.ts';
import { type Instance, recordOn } from './instance.ts';
import { PROMOTION_KEY } from './invariants.ts';
import { LATE_SWITCHOVER } from './late-switchover.ts';
import { loseMemberForGood } from './lost-member.ts';
import { missMoveOfLeader } from './missed-move.ts';
import { MISSED_REHEARSAL } from './missed-rehearsal.ts';
import { Operator } from './operator.ts';
import { crashPointsOf, OPERATIONS } from './plan.ts';
import { insist, launch, RELEASE, STANDBY_ONLY } from './recovery.ts';
import { QUIET_MS } from './rehearsal.ts';
import { Resizer } from './resize.ts';
import { RESIZED_RECOVERY } from './resized-recovery.ts';
import { RIVAL_UNDOS } from './rival-undos.ts';
import { BEGIN, randomSchedule } from './schedule.ts';
import {
  type SleepPoint,
  setAbsent,
  sleepThroughOperations,
  sleepWithOnlyCopy,
} from './sleeper.ts';
import { SLOW_MEMBERS } from './slow-members.ts';
import { WATCH_RESET } from './watch-reset.ts';
import type { World } from './world.ts';

/** Scripts for orders of events that random schedules rarely produce, or cannot judge. */
export const SCENARIOS = {
  'no-faults': async (world: World): Promise<void> => {
    const { operator } = await setUp(world, 2);
    const { invariants } = world;
    invariants.allowsSnapshots = false;
    assert((await operator.switchOver()) && (await operator.abort(operator.active)), 'no abort');
    await operator.converge();
    assert(invariants.primary === world.clusters[0], 'the aborted switchover has completed');
    for (const request of ['switchOver', 'switchOver', 'failOver'] as const) {
      const { primary } = invariants;
      assert(await operator[request](), `${request} was refused`);
      await waitFor(world, 'the other cluster to lead', () => invariants.primary !== primary);
      await operator.converge();
    }
  },

  'crash-at-every-write': async (world: World): Promise<void> => {
    const { operator } = await setUp(world, 1);
    const faults = new Faults(world, operator, []);
    for (const [, operation] of OPERATIONS) {
      for (const point of crashPointsOf(operation)) faults.crashPoints.add(point);
      for (let attempt = 0; faults.crashPoints.size > 0; attempt += 1) {
        assert(attempt < 15, `never reached: ${[...faults.crashPoints]}`);
        await BEGIN[operation]({ world, operator, faults });
        await operator.converge();
      }
    }
  },

  'forgotten-changes': async (world: World): Promise<void> => {
    const { dice, console, listeners } = world;
    const faults = new Faults(world, new Operator(world), []);
    let remaining = 3;
    listeners.add((event, host) => {
      if (event !== 'unsynced membership change' || remaining === 0) return;
      const members = world.members.find(member => member === host)?.cluster.members ?? [];
      // Larger clusters have more changes, and more members that apply each.
      if (!dice.chance(0.4 / members.length ** 2)) return;
      remaining -= 1;
      const victims = dice.chance(0.3) ? members : [host];
      console.after(dice.roll(dice.pick([5, 30, 120])), () => {
        for (const victim of victims) faults.crashMember(victim, dice.roll(dice.pick([50, 2_000])));
      });
    });
    await randomSchedule(world);
  },

  'skipped-compaction': async (world: World): Promise<void> => {
    const operator = new Operator(world);
    operator.skipsCompaction = true;
    world.listeners.add(event => {
      if (event.startsWith('operation: '))
        for (const each of world.clusters) each.hasWatches = true;
      // An undo compacts the rehearsal's data, which has that key, before it replaces it.
      for (const { name, state } of world.members)
        assert(
          state.store.compacted < 0 || state.store.get(PROMOTION_KEY)?.value,
          `${name} was compacted`,
        );
    });
    const operations = [
      'failover',
      'undone failover',
      'rehearsal',
      'failover during a rehearsal',
    ] as const;
    await randomSchedule(world, world.dice.pick(operations), operator);
  },

  'lost-member': loseMemberForGood,

  ...SLOW_MEMBERS,
  ...RESIZED_RECOVERY,
  ...LATE_SWITCHOVER,
  ...WATCH_RESET,

  'forgotten-removals': async (world: World): Promise<void> => {
    const { operator } = await setUp(world, 1, 1, 3);
    const faults = new Faults(world, operator, []);
    const [, standby] = world.clusters;
    const [absent, watched] = standby.members;
    assert(absent !== undefined && watched !== undefined);
    absent.crash();
    world.once('unsynced membership change', watched, () =>
      world.console.after(0, () => {
        for (const member of standby.members) faults.crashMember(member, 100);
      }),
    );
    assert(await operator.failOver(), 'the failover was refused');
    await waitFor(world, 'a leader', () => world.invariants.primary === standby);
    absent.start();
    await operator.converge();
  },

  'growth-and-shrinking': async (world: World): Promise<void> => {
    const operator = new Operator(world);
    const { clusters, invariants } = world;
    world.populate({ sourceSize: 1, standbySize: 1, instances: 2, mayGrow: true });
    await operator.converge();
    for (const size of [5, 1]) {
      const { primary } = invariants;
      for (const cluster of clusters) await new Resizer(world, cluster).resize(size);
      const { members } = world.otherThan(primary);
      await waitFor(world, 'the spare virtual members to leave', () =>
        members.every(({ membership }) => membership.voters.length === 2 * size + 1),
      );
      await operator.converge();
      assert(await operator.switchOver(), 'the switchover was refused');
      await waitFor(world, 'the other cluster to lead', () => invariants.primary !== primary);
      await operator.converge();
    }
  },

  'failover-with-unstarted-member': async (world: World): Promise<void> => {
    const { operator } = await setUpWith(world, { mayGrow: true });
    const [, standby] = world.clusters;
    await new Resizer(world, standby).mistype();
    const member = world.dice.pick(standby.members);
    void operator.failOver();
    assert(
      await world.until(() => member.membership.voters.length === 2, 30_000, 1),
      'no removals',
    );
    member.crash();
    member.start();
    await waitFor(world, 'the member to lead', () => member.leading !== undefined);
    await operator.converge();
  },

  'missed-shrinking-and-failover': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2, 1, 3);
    passive.crash();
    await new Resizer(world, world.clusters[1]).resize(1);
    await operator.failOver(active);
    await waitFor(world, 'the promotion', () => active.status?.promotion?.step === 'done');
    passive.start();
    await waitFor(world, 'the other instance', () => passive.status?.phase === 'promoted');
    await operator.converge();
  },

  'only-member-replaced': async (world: World): Promise<void> => {
    const { operator } = await setUpWith(world, { mayGrow: true });
    const [, standby] = world.clusters;
    const { active } = operator;
    const resizer = new Resizer(world, standby);
    for (let round = 0; round < 3; round += 1) {
      await resizer.grow(false);
      await resizer.shrink(standby.members[0]);
      await world.sleep(3_000);
      active.restartOn(active.disk);
      await operator.converge();
    }
  },

  'failback-without-instance': async (world: World): Promise<void> => {
    // With spare ports, one instance can have all virtual members.
    const { operator, active, passive } = await setUpWith(world, { instances: 2, mayGrow: true });
    await operator.failOver(active);
    await waitFor(world, 'the promotion', () => passive.status?.phase === 'promoted');
    await waitFor(world, 'its end', () => active.status?.promotion?.step === 'done');
    setAbsent(passive, true);
    await world.sleep(15_000);
    assert(await operator.failBack(active), 'the failback was refused');
    await operator.converge();
    setAbsent(passive, false);
    await operator.converge();
  },

  'takeover-after-growth': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUpWith(world, { instances: 2, mayGrow: true });
    world.network.partition([passive], [active], 60_000);
    passive.freeze();
    await new Resizer(world, world.clusters[1]).grow(false);
    active.crash();
    passive.thaw();
    await waitFor(world, 'a takeover', () => isReplicating(passive));
    for (const { cutUntil } of world.instances) cutUntil.clear();
    active.start();
    await operator.converge();
  },

  'removal-known-to-one': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, world.dice.pick([1, 2] as const), 1, 3);
    const [, standby] = world.clusters;
    const lagging = world.dice.pick(standby.members.slice(0, 2));
    const disks = world.instances.map(({ disk }) => disk.copy());
    world.once('before standby.json', active, () => lagging.crash());
    await new Resizer(world, standby).shrink(standby.members[2]);
    await world.sleep(100);
    for (const instance of world.instances) instance.crash();
    lagging.start();
    for (const [i, disk] of disks.entries()) world.instances[i]?.restartOn(disk);
    await operator.converge();
  },

  'removal-decides-quorum': async (world: World): Promise<void> => {
    const { operator, active, current, lost } = await shrinkUnknownToOne(world);
    // The session begins with the old list, and a restart has to choose between the two.
    active.start();
    await world.sleep(2_000);
    current.start();
    if (world.dice.chance(0.5)) active.restartOn(active.disk);
    await waitFor(world, 'replication', () => isReplicating(active));
    lost.start();
    await operator.converge();
  },

  'standby-only-after-removal': async (world: World): Promise<void> => {
    const { operator, active, current, lost } = await shrinkUnknownToOne(world);
    current.start();
    world.invariants.promotionRequested(world.console, world.clusters[0]);
    assert.equal(await insist(world, STANDBY_ONLY, world.clusters[1]), 'done');
    for (const host of [active, lost]) host.start();
    await operator.converge();
  },

  'first-leader-lost': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, 1, 1, 3);
    const { members } = world.clusters[1];
    assert(await operator.failOver(), 'the failover was refused');
    await world.until(() => members.some(({ leading }) => leading), 30_000, 1);
    const leader = members.find(({ leading }) => leading);
    const lagging = members.find(member => member !== leader);
    assert(leader !== undefined && lagging !== undefined);
    for (const host of [active, lagging]) host.crash();
    await world.sleep(100);
    leader.crash();
    for (const host of [active, lagging]) host.start();
    await waitFor(world, 'the promotion', () => active.status?.phase === 'promoted');
    leader.start();
    await operator.converge();
  },

  'takeover-on-new-disk': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    active.crash();
    passive.restartOn(new Disk());
    await world.sleep(10_000);
    assert.match(JSON.stringify(passive.status), /SEAT_SLOT_TAKEN/);
    assert.equal(passive.status?.verdict?.state, 'bad');
    active.start();
    await operator.converge();
  },

  'stream-at-old-url': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUpWith(world, { instances: 2, adopts: true });
    const member = world.dice.pick(world.clusters[1].members);
    // Later, no instance closes its idle streams by itself.
    await world.sleep(10_000);
    member.dialsBeforeReplay = true;
    member.crash();
    member.start();
    await world.sleep(3_000);
    for (const { status } of [active, passive]) assert.equal(status?.ha?.blocker, undefined);
    await operator.converge();
  },

  'missed-move': missMoveOfLeader,

  'overwrite-without-source': async (world: World): Promise<void> => {
    const { operator, passive } = await setUpWith(world, { instances: 2, adopts: true });
    const faults = new Faults(world, operator, []);
    world.once('after adoption saving', passive, () => {
      for (const member of world.clusters[0].members) faults.crashMember(member, 5_000);
    });
    await overwriteStandby(world, false, passive);
    await operator.converge();
  },

  'crash-during-adoption': async (world: World): Promise<void> => {
    const operator = new Operator(world);
    world.populate({ sourceSize: 1, standbySize: 3, instances: 2, adopts: true });
    const { crashPoints } = new Faults(world, operator, []);
    for (const step of STEPS.slice(0, -1))
      crashPoints.add(`before adoption ${step}`).add(`after adoption ${step}`);
    assert(await untilAdopted(world), 'the adoption was refused');
    await operator.converge();
    assert.equal(crashPoints.size, 0);
  },

  'rollback-unknown-to-one': async (world: World): Promise<void> => {
    world.populate({ sourceSize: 1, standbySize: 3, instances: 1, adopts: true });
    const [instance] = world.instances as [Instance];
    const { members } = world.clusters[1];
    await writeAtSource(world);
    const findReserved = () =>
      members.find(each => !each.leading && each.membership.voters.length > 3);
    assert(await world.until(() => findReserved() !== undefined, 30_000, 1), 'no reservation');
    const lagging = members.filter(member => member === findReserved());
    world.network.partition(lagging, members, 300_000);
    instance.isDisabled = true;
    instance.crash();
    const request = { confirm: async () => undefined, signal: new AbortController().signal };
    const outcome = await instance.runCommand(context => adoptDestination(context, request));
    assert(
      members.some(({ membership }) => membership.removed.size > 0),
      'no rollback',
    );
    assert.doesNotMatch(outcome, /has its virtual members/);
  },

  'member-crash-before-adoption': async (world: World): Promise<void> => {
    const operator = new Operator(world);
    world.populate({ sourceSize: 1, standbySize: 1, instances: 1, adopts: true });
    const member = world.dice.pick(world.clusters[1].members);
    const faults = new Faults(world, operator, []);
    world.once('before listing v2 keys', member, () => faults.crashMember(member, 500));
    assert(await untilAdopted(world), 'the adoption was refused');
    await operator.converge();
  },

  'own-learner-at-standby': async (world: World): Promise<void> => {
    const operator = new Operator(world);
    world.populate({ sourceSize: 1, standbySize: 1, instances: 1, mayGrow: true });
    await operator.converge();
    const member = world.dice.pick(world.clusters[1].members);
    const { members } = world.dice.pick(world.clusters[0].members).membership;
    const learner = world.dice.pick([...members.values()].filter(({ isLearner }) => isLearner));
    const encode = (id: bigint): Uint8Array => encodeAddition({ ...learner, id: 0x1234n }, id);
    member.after(0, () => void member.requests.submit(EntryType.ConfChange, encode));
    await world.sleep(3_000);
    assert.equal(member.membership.members.size, 3);
  },

  'write-during-adoption': async (world: World): Promise<void> => {
    world.populate({ sourceSize: 1, standbySize: 3, instances: 1, adopts: true });
    const [instance] = world.instances as [Instance];
    new Faults(world, new Operator(world), []).crashPoints.add('after adoption rolling-back');
    writeDuring(world, 'adopting');
    world.once('after adoption fencing', instance, () => instance.restartOn(new Disk()));
    assert(!(await untilAdopted(world)), 'the write was not noticed');
  },

  'standby-only-killed': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, 1, 1, 3);
    const [source, standby] = world.clusters;
    Object.assign(standby, { hasWatches: true });
    world.console.every(100, () => void world.write(world.dice.pick(standby.members)));
    world.invariants.promotionRequested(world.console, source);
    active.crash();
    // A run dies before each mark, and the next one just after it. The instance returns in between.
    world.listeners.add((event, host) => {
      const delayMs = event.startsWith('marks') ? [0, 40][world.countOf(event) - 1] : undefined;
      if (delayMs !== undefined) world.console.after(delayMs, () => host.crash());
      if (event === 'marks resetting' && !active.isUp) active.start();
    });
    assert.equal(await insist(world, STANDBY_ONLY, standby), 'done');
    await operator.converge();
    assert(world.invariants.primary === standby, 'the instance has undone the promotion');
  },

  'standby-only-while-seeding': async (world: World): Promise<void> => {
    const { operator, active } = await setUpWith(world, { mayGrow: true });
    const [source, standby] = world.clusters;
    const voter = world.dice.pick(standby.members);
    const growing = new Resizer(world, standby).grow(true);
    await world.until(() => standby.members.length === 2, 30_000, 1);
    const [, learner] = standby.members;
    assert(learner !== undefined);
    learner.crash();
    await world.sleep(3_000);
    voter.crash();
    world.write(world.dice.pick(source.members));
    learner.start();
    await world.sleep(3_000);
    active.crash();
    voter.start();
    world.invariants.promotionRequested(world.console, source);
    await insist(world, STANDBY_ONLY, standby);
    await growing;
    active.start();
    await operator.converge();
  },

  'standby-only-twice': async (world: World): Promise<void> => {
    const { active } = await setUp(world, 1);
    const [source, standby] = world.clusters;
    world.invariants.promotionRequested(world.console, source);
    active.crash();
    await world.sleep(3_000);
    const outcomes = await Promise.all([0, 1].map(() => insist(world, STANDBY_ONLY, standby)));
    assert.deepEqual(outcomes, ['done', 'done']);
    for (const { transport } of standby.members)
      assert(transport.replacedStreams < 6, 'the runs kept taking the stream from each other');
  },

  'standby-only-unknown-to-one': async (world: World): Promise<void> => {
    const { operator } = await setUp(world, 2, 1, 3);
    const [, standby] = world.clusters;
    const absent = [...world.instances, ...standby.members.slice(0, 1)];
    for (const host of absent) host.crash();
    await interruptStandbyOnly(world);
    for (const host of absent) host.start();
    const hasTakenOver = (): boolean => world.instances.some(each => each.status?.ha?.takeovers);
    assert(!(await world.until(hasTakenOver, 10_000)), 'an instance competes with the command');
    assert.equal(await insist(world, STANDBY_ONLY, standby), 'done');
    await operator.converge();
  },

  'standby-only-beside-failover': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, 1);
    const [, standby] = world.clusters;
    world.once('after an ended standby.json', active, () =>
      world.network.partition([active], standby.members, 60_000),
    );
    await operator.failOver();
    await waitFor(world, 'the partition', () => active.cutUntil.size > 0);
    active.freeze();
    await interruptStandbyOnly(world);
    for (const { cutUntil } of world.network.hosts) cutUntil.clear();
    active.thaw();
    const isWritable = (): boolean => standby.members.some(({ leading }) => leading);
    assert(
      !(await world.until(isWritable, 10_000)),
      'a member leads before the revisions are skipped',
    );
    assert.equal(await insist(world, STANDBY_ONLY, standby), 'done');
    await operator.converge();
  },

  'release-before-claim': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, 1, 3);
    const [source] = world.clusters;
    world.once('after switchover claiming', active, () => active.crash());
    await operator.switchOver();
    await waitFor(world, 'the fence', () => !active.isUp);
    const outcomes = await Promise.all([0, 1].map(() => insist(world, RELEASE, source)));
    assert.deepEqual(outcomes, ['done', 'done']);
    active.start();
    await operator.converge();
    assert(world.invariants.primary === source, 'the switchover has undone the release');
  },

  'stall-during-release': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, 1);
    world.once('before switchover claiming', active, () => {
      active.disk.stallMs = 20_000;
      world.network.partition([active], world.clusters[0].members, 10_000);
    });
    await operator.switchOver();
    await waitFor(world, 'the fence', () => world.countOf('before switchover claiming') > 0);
    assert.equal(await insist(world, RELEASE, world.clusters[0]), 'done');
    await operator.converge();
  },

  'release-after-claim': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, 1, 3);
    const [source, standby] = world.clusters;
    world.once('after switchover promoting', active, () => active.crash());
    await operator.switchOver();
    await waitFor(world, 'the claim', () => !active.isUp);
    assert.equal(await insist(world, RELEASE, source), 'RELEASE_REFUSED');
    Object.assign(source, { hasWatches: true });
    assert.equal(await insist(world, STANDBY_ONLY, source), 'done');
    active.start();
    await operator.converge();
    assert(world.invariants.primary !== standby, 'the switchover has undone the promotion');
  },

  'thaw-after-switchover': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    world.once('after switchover claiming', passive, () => active.freeze());
    await operator.switchOver(active);
    await waitFor(world, 'the new direction', () => recordOn(passive.disk).count === 1);
    active.thaw();
    await operator.converge();
  },

  'stall-after-switchover': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    passive.afterPromote = false;
    world.once('after switchover fencing', passive, () => passive.crash());
    await operator.switchOver(active);
    await waitFor(world, 'the new direction', () => recordOn(active.disk).count === 1);
    // It finds the old standby promoted, and gets the new record before it has acted on that.
    world.network.partition([passive], [active], 60_000);
    world.once('before standby-promoted', passive, () => {
      passive.disk.stallMs = 3_000;
      for (const { cutUntil } of world.instances) cutUntil.clear();
    });
    passive.start();
    await operator.converge();
  },

  'two-instances-switch-over': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    world.once('before an ended standby.json', active, () => {
      world.network.partition([active], [passive], 8_000);
      active.freeze();
    });
    await operator.switchOver(active);
    await waitFor(world, 'the new direction', () => recordOn(passive.disk).count === 1);
    active.thaw();
    await operator.converge();
  },

  'deposed-while-promoting': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    const [, { members }] = world.clusters;
    const termOf = (): number => Math.max(...members.map(({ log }) => log.last.term));
    world.once('before an ended standby.json', active, () => {
      world.network.partition([active], [passive], 8_000);
      active.freeze();
    });
    await operator.switchOver(active);
    await waitFor(world, 'the partition', () => active.cutUntil.size > 0);
    const term = termOf();
    assert(await world.until(() => termOf() > term, 30_000, 1), 'no takeover');
    passive.crash();
    active.thaw();
    await waitFor(world, 'the new direction', () => recordOn(active.disk).count === 1);
    passive.start();
    await operator.converge();
  },

  'outdated-claim': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    world.once('after switchover claiming', passive, () => passive.crash());
    world.once('before switchover promoting', active, () => active.crash());
    await operator.switchOver(active);
    await waitFor(world, 'the claim', () => !active.isUp);
    // The instance that has missed the claim's entries resumes first, and shares its record.
    world.network.partition([passive], world.clusters[0].members, 3_000);
    world.once('after switchover claiming', passive, () => active.start());
    passive.start();
    await operator.converge();
  },

  'claim-beside-rollback': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2, 3);
    world.once('after switchover claiming', passive, () => active.crash());
    world.once('before switchover promoting', passive, () => {
      passive.crash();
      active.start();
    });
    // The rollback plays a neutral member, under the ID with which the other instance claims.
    world.once('after switchover rolling-back', active, () => passive.start());
    await operator.switchOver(active);
    await operator.converge();
    for (const { transport } of world.clusters[0].members)
      assert(transport.replacedStreams < 6, 'the instances kept taking the stream from each other');
  },

  'failback-after-partial-adoption': (world: World) => failOverWithUnequalLists(world, 'adopting'),
  'failback-after-partial-release': (world: World) =>
    failOverWithUnequalLists(world, 'rolling-back'),

  'failback-after-forgotten-removal': async (world: World): Promise<void> => {
    let hasCrashed = false;
    world.listeners.add(event => {
      if (event !== 'after failback saving' || hasCrashed) return;
      hasCrashed = true;
      const member = world.dice.pick(world.clusters[0].members);
      member.crash();
      world.console.after(400, () => member.start());
    });
    await failOverWithUnequalLists(world, 'adopting');
  },

  'overtaken-promotion': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    world.once('after an ended standby.json', active, () => active.crash());
    await operator.failOver(active);
    await waitFor(world, 'a takeover', () => isReplicating(passive));
    passive.crash();
    active.start();
    const isPromoted = (): boolean => world.invariants.primary !== world.clusters[0];
    await waitFor(world, 'a decision', () => isReplicating(active) || isPromoted());
    assert(!isPromoted(), 'the standby was promoted after replication had continued');
    passive.start();
    await operator.converge();
  },

  'restart-during-failover': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    world.once('after an ended standby.json', passive, () => active.crash());
    await operator.failOver(active);
    await waitFor(world, 'a takeover', () => passive.status?.ha?.role === 'writer');
    active.start();
    await operator.converge();
  },

  'two-instances-fail-over': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    world.once('after an ended standby.json', passive, () => active.crash());
    await operator.failOver(active);
    const { members } = world.clusters[1];
    await waitFor(world, 'skipped revisions', () =>
      members.every(({ state }) => state.store.revision > 1_000),
    );
    passive.freeze();
    active.start();
    await waitFor(world, 'a second takeover', () => active.status?.ha?.role === 'writer');
    passive.thaw();
    await operator.converge();
    for (const { transport } of members)
      assert(
        transport.replacedStreams < 10,
        'the instances kept taking the stream from each other',
      );
  },

  'newer-promotion-record': async (world: World): Promise<void> => {
    const { operator, passive, absent } = await outdateFailover(world);
    passive.start();
    await waitFor(world, 'a leader', () => world.invariants.primary === world.clusters[1]);
    absent.start();
    await operator.converge();
  },

  'newer-promotion-record-lost': async (world: World): Promise<void> => {
    const { operator, active, passive, absent } = await outdateFailover(world);
    await waitFor(world, 'advice', () => /--standby-only/.test(active.status?.verdict?.text ?? ''));
    active.crash();
    assert.equal(await insist(world, STANDBY_ONLY, world.clusters[1]), 'done');
    for (const host of [active, passive, absent]) host.start();
    await operator.converge();
  },

  'thaw-after-failover': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    world.once('after an ended standby.json', passive, () => active.freeze());
    await operator.failOver(active);
    await waitFor(world, 'the promotion', () => passive.status?.promotion?.step === 'done');
    world.network.partition([active], world.clusters[1].members, 500);
    active.thaw();
    await operator.converge();
  },

  'stale-common-revision': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    const [source, standby] = world.clusters;
    const hasSkipped = (): boolean =>
      standby.members.every(({ state }) => state.store.revision > 1_000);
    const hasMark = (): boolean =>
      standby.members.every(({ log }) =>
        log.slice(log.commit).some(({ data }) => Buffer.from(data).includes('-promoting')),
      );
    await operator.failOver(active);
    // The first instance reads the standby's revision only after the other has raised it.
    assert(await world.until(hasMark, 10_000, 1), 'the promotion was not marked');
    active.freeze();
    await waitFor(world, 'skipped revisions', hasSkipped);
    passive.crash();
    for (const member of source.members) world.write(member);
    active.thaw();
    await waitFor(world, 'the promotion', () => active.status?.promotion?.step === 'done');
    passive.start();
    await waitFor(world, 'the other instance', () => passive.status?.phase === 'promoted');
    assert(await operator.failBack(active), 'the failback was refused');
    await operator.converge();
  },

  'stop-after-stepping-down': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    world.once('after an ended standby.json', passive, () => {
      world.network.partition([passive], [active, ...world.members], 60_000);
    });
    await operator.failOver(active);
    await waitFor(world, 'a takeover', () => passive.status?.ha?.role === 'writer');
    // It sees the other instance again while it is still waiting for the standby's list.
    active.cutUntil.delete(passive);
    passive.cutUntil.delete(active);
    await world.sleep(2_000);
    passive.stop();
    await waitFor(world, 'the exit', () => !passive.isUp);
  },

  'second-failback': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    // Only a later direction has a folder of its own, which the failback then deletes.
    await operator.switchOver(active);
    await waitFor(world, 'the new direction', () => recordOn(passive.disk).count === 1);
    await operator.converge();
    await operator.failOver(active);
    await waitFor(world, 'the promotion', () => passive.status?.phase === 'promoted');
    await waitFor(world, 'its end', () => active.status?.promotion?.step === 'done');
    world.once('after failback completed', active, () => active.crash());
    await operator.failBack(active);
    await waitFor(world, 'the failback', () => !active.isUp);
    // The new direction arrives while the other instance plans a failback for the old one.
    world.console.after(300, () => active.start());
    assert(!(await operator.failBack(passive)), 'a second failback was accepted');
    await operator.converge();
  },

  'two-failbacks-at-once': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    await operator.failOver(active);
    await waitFor(world, 'the promotion', () => passive.status?.phase === 'promoted');
    await waitFor(world, 'its last step', () => active.status?.promotion?.step === 'done');
    const accepted = await Promise.all([operator.failBack(active), operator.failBack(passive)]);
    assert(accepted.includes(false), 'both failbacks were accepted');
    await operator.converge();
  },

  'crash-before-rehearsal-record': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, 2);
    world.unused = world.clusters[1];
    await world.sleep(QUIET_MS);
    world.once('before undo rehearsing', active, () => active.crash());
    await operator.rehearse(active);
    await waitFor(world, 'the crash', () => !active.isUp);
    active.start();
    const isIn = (phase: string): boolean =>
      operator.instances.some(({ status }) => status?.phase === phase);
    const hasSettled = (): boolean => isIn('promoted') || isIn('rehearsing');
    await world.until(hasSettled, 20_000, 5);
    assert(isIn('rehearsing') && !isIn('promoted'), 'the rehearsal was not recognized');
    world.unused = undefined;
    await operator.converge();
  },

  'asleep-until-failover': (world: World) => sleepThrough(world, 'rehearsal', 'failover'),
  'asleep-in-undo': (world: World) => sleepThrough(world, 'own undo', 'failover'),
  'asleep-until-rehearsal': (world: World) => sleepThrough(world, 'rehearsal', 'rehearsal'),
  'asleep-with-only-copy': async (world: World): Promise<void> => {
    const { operator } = await setUp(world, 2);
    await sleepWithOnlyCopy({ world, operator, faults: new Faults(world, operator, []) });
  },
  ...MISSED_REHEARSAL,
  ...RIVAL_UNDOS,

  'undo-seeding-unknown-to-one': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2, 1, 3);
    const [, standby] = world.clusters;
    await operator.failOver(active);
    await waitFor(world, 'the promotion', () => passive.status?.phase === 'promoted');
    await waitFor(world, 'its end', () => active.status?.promotion?.step === 'done');
    operator.undoesPromotions = true;
    world.once('after undo announcing', active, () => active.crash());
    await operator.undo(active);
    await waitFor(world, 'the crash', () => !active.isUp);
    // The successor starts again, which lets the standby elect a leader and accept a write.
    while (!(await operator.undo(passive))) await world.sleep(500);
    await waitFor(world, 'a leader', () => standby.members.some(({ leading }) => leading));
    for (const member of standby.members) world.write(member);
    active.start();
    await operator.converge();
  },

  'takeover-after-failback': async (world: World): Promise<void> => {
    const { operator, active, passive } = await setUp(world, 2);
    await operator.failOver(active);
    await waitFor(world, 'the promotion', () => active.status?.promotion?.step === 'done');
    // The passive instance sees a failback only as a change of direction.
    world.once('after switchover completed', passive, () => active.crash());
    await operator.failBack(active);
    await waitFor(world, 'a takeover', () => isReplicating(passive));
    active.start();
    await operator.converge();
  },

  'write-at-lone-leader': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, 1, 3);
    const { members } = world.clusters[0];
    world.invariants.allowsSnapshots = false;
    world.once('before switchover fencing', active, () => {
      const leaders = members.filter(({ leading }) => leading);
      world.network.partition(leaders, members, 3_000);
      for (const leader of leaders) world.write(leader);
      // The entry reaches the learner and the neutral members just before the fence.
      active.freeze();
      world.console.after(20, () => active.thaw());
    });
    await operator.switchOver();
    await waitFor(world, 'a rollback', () => world.countOf('after switchover rolled-back') > 0);
    await operator.converge();
  },

  'stop-while-planning': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, 1);
    for (let delayMs = 20; world.countOf('switchover accepted') === 0; delayMs += 30) {
      assert(delayMs < 1_000, 'no switchover was accepted');
      world.console.after(delayMs, () => active.stop());
      await operator.switchOver();
      await waitFor(world, 'the exit', () => !active.isUp);
      active.start();
      await operator.converge();
    }
  },

  'early-rollback': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, 1);
    world.once('after switchover adopting', active, () => active.restartOn(active.disk));
    await operator.switchOver();
    await waitFor(world, 'a rollback', () => world.countOf('after switchover rolled-back') > 0);
    await operator.converge();
    for (const { membership } of world.clusters[0].members)
      assert(membership.removed.size === 2, 'a late proposal could still add a virtual member');
  },

  'stale-rollback': async (world: World): Promise<void> => {
    const { operator, active } = await setUp(world, 1);
    let stale = active.disk;
    world.once('after switchover fencing', active, () => {
      stale = active.disk.copy();
    });
    await operator.switchOver();
    await waitFor(world, 'the new direction', () => recordOn(active.disk).count === 1);
    const newest = active.disk;
    // The rollback would be suspended if it could see the promotion.
    world.network.partition([active], world.clusters[1].members, 6_000);
    active.restartOn(stale);
    await world.sleep(5_000);
    assert(world.countOf('after switchover rolling-back') > 0, 'no rollback was attempted');
    active.restartOn(newest);
    await operator.converge();
  },
};

export type ScenarioName = keyof typeof SCENARIOS;

interface Pair {
  readonly operator: Operator;
  readonly active: Instance;
  /** Without --ha, the same as `active`. */
  readonly passive: Instance;
}

function setUp(world: World, instances: 1 | 2, sourceSize = 1, standbySize = 1): Promise<Pair> {
  return setUpWith(world, { sourceSize, standbySize, instances });
}

async function setUpWith(
  world: World,
  layout: Partial<Parameters<World['populate']>[0]>,
): Promise<Pair> {
  const operator = new Operator(world);
  world.populate({ sourceSize: 1, standbySize: 1, instances: 1, ...layout });
  if (layout.adopts) assert(await untilAdopted(world), 'the adoption was refused');
  await operator.converge();
  const { active } = operator;
  return { operator, active, passive: world.instances.find(each => each !== active) ?? active };
}

async function sleepThrough(world: World, from: SleepPoint, to: SleepPoint): Promise<void> {
  const { operator } = await setUp(world, 2);
  await sleepThroughOperations(
    { world, operator, faults: new Faults(world, operator, []) },
    from,
    to,
  );
  await operator.converge();
}

/** Loses the source while one of its members lags behind the changes of a switchover's step. */
async function failOverWithUnequalLists(
  world: World,
  step: 'adopting' | 'rolling-back',
): Promise<void> {
  const { operator, active } = await setUp(world, 1, 3);
  const { members } = world.clusters[0];
  const lagging = world.dice.pick(members.filter(({ leading }) => !leading));
  if (step === 'rolling-back')
    world.once('after switchover fencing', active, () => active.restartOn(active.disk));
  world.once(`after switchover ${step}`, active, () =>
    world.network.partition([lagging], members, 4_000),
  );
  assert(await operator.switchOver(), 'the switchover was refused');
  // The response can arrive before the first record is on the disk.
  assert(await world.until(() => operator.isBusy, 1_000, 1), 'the switchover was not recorded');
  const hasSixVoters = (): boolean =>
    members.some(({ membership }) => membership.voters.length === 6);
  while (!(world.countOf(`after switchover ${step}`) > 0 && hasSixVoters())) {
    assert(operator.isBusy, 'the switchover has ended');
    await world.sleep(1);
  }
  world.network.partition([active], members, 15_000);
  active.restartOn(active.disk);
  await waitFor(
    world,
    'a rollback',
    () => active.status?.switchover?.attempt?.step === 'rolling-back',
  );
  assert(await operator.failOver(), 'the failover was refused');
  await operator.converge();
  assert(world.countOf('after failback completed') > 0, 'no failback was needed');
}

/** Removes one of four members. Only the member that has missed that is left running. */
async function shrinkUnknownToOne(world: World) {
  const pair = await setUp(world, 1, 1, 4);
  const [, standby] = world.clusters;
  const [lagging, current, lost, removed] = standby.members;
  assert(lagging !== undefined && current !== undefined && lost !== undefined);
  lagging.crash();
  await new Resizer(world, standby).shrink(removed);
  await world.sleep(200);
  current.sync();
  for (const host of [pair.active, current, lost]) host.crash();
  lagging.start();
  return { ...pair, current, lost };
}

/** With one member down, the other instance continues a frozen instance's failover, and dies. */
async function outdateFailover(world: World) {
  const pair = await setUp(world, 2, 1, 3);
  const { operator, active, passive } = pair;
  const [source, { members }] = world.clusters;
  const [absent, watched] = members;
  assert(absent !== undefined && watched !== undefined);
  absent.crash();
  world.network.partition(source.members, world.instances, 20_000);
  assert(await operator.failOver(active), 'the failover was refused');
  const isMarked = (): boolean => hasPromotionMark([...watched.membership.members.values()]);
  assert(await world.until(isMarked, 30_000, 1), 'the promotion was not marked');
  await world.sleep(30);
  active.freeze();
  const { term } = watched;
  assert(await world.until(() => watched.appliedPosition.term > term, 30_000, 1), 'no successor');
  passive.crash();
  active.thaw();
  return { ...pair, absent };
}

/** Runs `promote --standby-only`, and kills it once most members list its first mark. */
async function interruptStandbyOnly(world: World): Promise<void> {
  const [source, { members }] = world.clusters;
  const running = members.filter(({ isUp }) => isUp);
  const isMarked = (): boolean =>
    running.every(({ membership }) => standbyOnlyMarkIn([...membership.members.values()]));
  world.invariants.promotionRequested(world.console, source);
  const { host } = launch(world, STANDBY_ONLY, running);
  assert(await world.until(isMarked, 30_000, 1), 'the promotion was not marked');
  host.crash();
}

function isReplicating({ status }: Instance): boolean {
  return status?.phase === 'replicating';
}

async function waitFor(world: World, what: string, isDone: () => boolean): Promise<void> {
  assert(await world.until(isDone, 30_000), `timed out waiting for ${what}`);
}
