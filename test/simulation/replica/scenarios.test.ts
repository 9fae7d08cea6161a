// @module-tag ci

import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { skipIfLate } from '../../kit/deadline.ts';
import { atNight } from '../../kit/nightly.ts';
import { Simulation } from '../launch.ts';
import { COPIES, FAULTS, OPERATIONS } from './plan.ts';
import type { ScenarioName } from './scenarios.ts';

/** The 18 plans from here have every operation and fault. More run if one does not occur. */
const FIRST_SEED = 229_816;
const MAX_SEEDS = 60;
/** A scenario's races do not occur with every seed. */
const seedsOf = (scenario: string) =>
  atNight('more-seeds', [1, 2, 3]) ?? (scenario.startsWith('slow-') ? [1] : [1, 2]);

/** test/clusters/overwrite runs the others. */
type Name = Exclude<ScenarioName, `asleep-${string}`>;

const TITLES: Readonly<Record<Name, string>> = {
  'no-faults': 'without faults, every operation succeeds and a switchover needs no snapshot',
  'write-at-lone-leader': 'a write that only the leader has is neither committed nor fenced in',
  'stop-while-planning': 'a stop during the plan refuses the switchover, without an internal error',
  'forgotten-changes': 'operations survive members that forget a membership change in a crash',
  'skipped-compaction': 'no process that resumes a failover with --skip-compaction compacts',
  'lost-member': 'an operation ends without a member that is lost during it',
  'slow-applying': 'a failover skips from the end of a long backlog',
  'slow-applying-firewalled': 'a failover waits for a backlog without the client ports too',
  'slow-loading': 'a failover in a rehearsal, and its failback, wait for members that load slowly',
  'slow-undo': 'an undo waits for a backlog, and completes only when the members serve',
  'slow-standby-only': 'a standby-only promotion waits for a snapshot that loads for minutes',
  'reset-after-restart': 'members that restart get the saved snapshot that cancels their watches',
  'reset-after-takeover': 'a successor saves the snapshot that cancels watches again',
  'reset-after-takeover-and-restart':
    'a successor that cannot save the snapshot again names a command that finishes the failover',
  'forgotten-removals': 'a failover with one member down survives a crash of the other two',
  'early-rollback': 'a rollback rules out the virtual members that were not added yet',
  'stale-rollback': 'a rollback from an old data directory cannot revive a claimed source',
  'thaw-after-switchover': 'a thawed instance follows the switchover that the other has completed',
  'stall-after-switchover':
    'a stalled instance keeps running when the switchover has ended without it',
  'two-instances-switch-over': 'a switchover completes when two instances run it at once',
  'claim-beside-rollback': 'a claim completes while the other instance tries to roll back',
  'deposed-while-promoting': 'a deposed instance finishes the switchover if its successor dies',
  'outdated-claim': 'an instance that resumes a claim does not replace a newer record of it',
  'failback-after-partial-adoption': 'a failback works if a fenced member has missed an addition',
  'failback-after-partial-release': 'a failback works if a fenced member has missed a removal',
  'failback-after-forgotten-removal':
    "a failback can be repeated if a fenced member has forgotten the learner's removal",
  'overtaken-promotion': 'a promotion is dropped once another instance has continued to replicate',
  'restart-during-failover':
    'a failover completes when its first instance returns as a passive one',
  'two-instances-fail-over': 'a failover completes when two instances resume it',
  'newer-promotion-record': 'a stalled promotion is left to the instance with the newer record',
  'newer-promotion-record-lost': 'a promotion that no instance can finish says how to finish it',
  'thaw-after-failover': 'a thawed instance keeps running when the other has finished its failover',
  'stale-common-revision':
    'a failback saves every lost write after two instances have run the failover',
  'stop-after-stepping-down': 'an instance that is stepping down stops without an error',
  'two-failbacks-at-once': 'two instances never both begin a failback',
  'failback-without-instance':
    'an instance that has missed a failback gets a virtual member when it returns',
  'second-failback': 'a plan is refused if the direction changes meanwhile',
  'crash-before-rehearsal-record': 'an interrupted rehearsal is never reported as a promotion',
  'missed-rehearsal-failover': 'an instance that has missed the start of a rehearsal can fail over',
  'missed-rehearsal-learner': "a rehearsal's returning owner replaces its successor's learner",
  'missed-undo-completed': 'an undo stands although its instance has missed an earlier one',
  'missed-undo-saving': 'an undo continues although its instance has missed an earlier one',
  'undo-seeding-unknown-to-one':
    "an undo saves the writes that a successor's second attempt has let through",
  'rival-undos-of-failover': "a failover's undo survives the rollback of another instance's",
  'rival-undos-of-rehearsal': "a rehearsal's undo survives the rollback of another instance's",
  'takeover-after-failback': 'a takeover right after a failback replaces the learner',
  'growth-and-shrinking': 'both clusters go from 1 to 5 members and back, and switch over',
  'failover-with-unstarted-member':
    'a failover removes an unstarted member, even if the other one forgets the last removals',
  'missed-shrinking-and-failover': 'an instance recognizes a promoted standby that has shrunk',
  'only-member-replaced':
    'the standby is found after its only member was replaced between two polls',
  'takeover-after-growth': 'an instance that has missed an addition does not undo it by reseeding',
  'removal-known-to-one': 'a reseed keeps a removal that only one remaining member has received',
  'removal-decides-quorum': 'a removed member does not count because a lagging one lists it',
  'standby-only-after-removal': 'a standby-only promotion does not wait for a removed member',
  'first-leader-lost': 'a promotion is resumed if its first leader has reached one member and died',
  'takeover-on-new-disk': "an instance that cannot recognize the other's learner waits for it",
  'stream-at-old-url':
    'a restarted member reaches a virtual member that has moved to another instance',
  'missed-move': 'a member catches up after missing the move of the virtual member that now leads',
  'overwrite-without-source':
    "another instance's learner is replaced if `adopt` could not remove it",
  'crash-during-adoption': 'one of two instances adopts a cluster, despite a crash at each step',
  'rollback-unknown-to-one':
    'a member that has missed a rollback does not make its cluster look adopted',
  'member-crash-before-adoption': 'an adoption waits for a member that crashes during its checks',
  'own-learner-at-standby': "the standby refuses to add etcd-syncer's own learner",
  'write-during-adoption': 'a write rolls an adoption back, even if the data directory is lost',
  'standby-only-killed': 'a standby-only promotion survives a kill at each step, and its instance',
  'standby-only-while-seeding': 'a learner gets no snapshot that a promotion could contradict',
  'standby-only-twice': 'of two standby-only promotions at once, one gives way',
  'standby-only-while-growing':
    'a standby-only promotion can be repeated if a member was added during its removals',
  'standby-only-unknown-to-one':
    'instances wait for a standby-only promotion that one member has missed',
  'standby-only-beside-failover':
    'a failover helps no member to lead while a standby-only promotion is unfinished',
  'release-before-claim':
    'two releases at once free a fenced source, and the switchover rolls back',
  'stall-during-release': 'a claim that begins after a release is refused',
  'release-after-claim':
    'a claimed source is not released, and stays the primary if it is promoted',
  'late-switchover': 'a switchover that finishes late does not outrank the promotion of its source',
  'late-switchover-failback': 'the promoted source can be kept after a switchover finishes late',
  'late-switchover-undo': 'the target can be kept after a switchover finishes late',
  'crash-at-every-write': 'every operation survives a crash before and after each of its writes',
};

let simulation: Simulation;

beforeAll(async () => {
  simulation = await Simulation.launch();
});

beforeEach(({ skip }) => skipIfLate({ skip }));

afterAll(() => simulation[Symbol.asyncDispose]());

for (const scenario of Object.keys(TITLES) as Name[]) {
  test(TITLES[scenario], { timeout: 240_000 }, async () => {
    for (const seed of seedsOf(scenario)) {
      const { failure } = await simulation.run({ seed, scenario });
      expect(failure, `--scenario ${scenario} --seed ${seed}`).toBeUndefined();
    }
  });
}

test('a sample of schedules with every operation and fault keeps the invariants', async () => {
  const missing = new Set([
    ...OPERATIONS.map(([, operation]) => `operation: ${operation}`),
    ...FAULTS.map(([, fault]) => fault),
    ...COPIES,
    ...[1, 2, 3, 5].map(size => `cluster of ${size}`),
    ...[1, 2].map(count => `instances: ${count}`),
    'lossy network',
    'after switchover completed',
    'after switchover rolled-back',
    'after failback completed',
    'writes saved',
  ]);
  for (let seed = FIRST_SEED; seed < FIRST_SEED + MAX_SEEDS && missing.size > 0; seed += 1) {
    const { failure, counts } = await simulation.run({ seed, operation: 'any' });
    expect(failure, `--operation any --seed ${seed}`).toBeUndefined();
    for (const [event, count] of counts) if (count > 0) missing.delete(event);
  }
  expect([...missing]).toEqual([]);
}, 240_000);

test('a seed always gives the same schedule, with or without a trace', async () => {
  const run = (isTraced: boolean) =>
    simulation.run({ seed: FIRST_SEED, operation: 'any', isTraced });
  const first = await run(true);
  expect(first.trace).not.toEqual([]);
  expect((await run(false)).counts).toEqual(first.counts);
  expect(await run(true)).toEqual(first);
});
