// Makes a release write each of its stored formats, and saves them with the servers' data in
// testdata/releases/COMMIT/. The tests in test/upgrade/ resume from these samples. They are
// recorded once per release, and kept as long as upgrades from it are supported. Usage:
// `git worktree add ../released COMMIT && (cd ../released && npm ci && npm run build)`
// `npx tsx scripts/record-samples.ts ../released [SAMPLE...]`
import { mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { runCommand } from '../test/kit/run-command.ts';
import { DATA, type Manifest, SAMPLES, Sample } from '../test/upgrade/sample.ts';
import { interruptedAdoption, interruptedOverwrite, overwritten } from './adoption-recipes.ts';
import { interruptedSuccession, withCopier } from './copier-recipes.ts';
import {
  fromZooKeeper,
  interruptedCheck,
  interruptedPromotion,
  interruptedStandbyOnly,
  interruptedUndoComparison,
  preparedFailback,
  promoted,
  requestedUndo,
  reversedInPlace,
  reversedMirror,
  twoInstances,
  withDoubt,
  withHeldGrant,
  withHistory,
  withPendingSnapshot,
  withSave,
  withSavedWrites,
} from './mirror-recipes.ts';
import {
  failedBackInGrace,
  failedOver,
  failedOverWithPassive,
  failingBackWithWatches,
  interruptedFailback,
  interruptedSkip,
  interruptedStandbyPromotion,
  interruptedSwitchover,
  interruptedUndo,
  promotedStandby,
  rehearsingAgain,
  reversed,
  takenOver,
  undoingFailover,
  withOmittedEntries,
  withPassive,
  withTwoTimelines,
} from './replica-recipes.ts';
import {
  initialized,
  interruptedGrace,
  rehearsing,
  withBacklog,
  withClientFacts,
  withGateway,
} from './sample-steps.ts';
import { programOf } from './surface.ts';

interface Recipe extends Partial<Pick<Manifest, 'flags'>>, Pick<Manifest, 'configuration'> {
  readonly record: (sample: Sample) => Promise<void>;
}

/** Add new recipes at the end, because a recipe's position determines its ports. */
const RECIPES: Readonly<Record<string, Recipe>> = {
  raft: { configuration: 'raft', record: withHeldGrant },
  'raft-ha': { configuration: 'raft', record: twoInstances },
  watch: { configuration: 'watch', record: withBacklog },
  // Without a prefix, the initial copy would be etcd's database file instead of a file in
  // etcd-syncer's own format.
  'watch-snapshot': {
    configuration: 'watch',
    flags: [`--prefix=${DATA}`],
    record: withPendingSnapshot,
  },
  zookeeper: { configuration: 'zookeeper', record: fromZooKeeper },
  'zookeeper-client': { configuration: 'zookeeper-client', record: fromZooKeeper },
  replica: { configuration: 'replica', record: withBacklog },
  check: { configuration: 'raft', record: interruptedCheck },
  promoted: { configuration: 'raft', record: promoted },
  promoting: { configuration: 'raft', record: interruptedPromotion },
  reversed: { configuration: 'replica-switchover', record: reversed },
  'switchover-fencing': {
    configuration: 'replica-switchover',
    record: interruptedSwitchover('fencing'),
  },
  'switchover-claiming': {
    configuration: 'replica-switchover',
    record: interruptedSwitchover('claiming'),
  },
  'switchover-promoting': {
    configuration: 'replica-switchover',
    record: interruptedSwitchover('promoting'),
  },
  'failed-over': { configuration: 'replica-switchover', record: failedOver },
  'failback-saving': { configuration: 'replica-switchover', record: interruptedFailback('saving') },
  'failback-seeding': {
    configuration: 'replica-switchover',
    record: interruptedFailback('seeding'),
  },
  'replica-ha': { configuration: 'replica-ha', record: withPassive },
  'replica-ha-taken-over': { configuration: 'replica-ha', record: takenOver },
  'replica-ha-failed-over': { configuration: 'replica-ha', record: failedOverWithPassive },
  'mirror-failback': { configuration: 'raft', record: preparedFailback },
  'promoting-standby-only': { configuration: 'raft', record: interruptedStandbyOnly },
  history: { configuration: 'raft', flags: ['--history-retention=24h'], record: withHistory },
  'history-two-timelines': {
    configuration: 'replica-switchover',
    flags: ['--history-retention=24h'],
    record: withTwoTimelines,
  },
  'old-source-writes': { configuration: 'raft', record: withSavedWrites },
  'mirror-reversed': { configuration: 'raft', record: reversedMirror },
  adopted: { configuration: 'replica-adoption', record: withBacklog },
  adopting: { configuration: 'replica-adoption', record: interruptedAdoption },
  'adopting-overwrite': { configuration: 'replica-adoption', record: interruptedOverwrite },
  'replica-omitted-entries': {
    configuration: 'replica',
    flags: ['--forward-writes'],
    record: withOmittedEntries,
  },
  'replica-promoting-standby-only': {
    configuration: 'replica-switchover',
    record: interruptedStandbyPromotion,
  },
  'replica-promoted-standby-only': { configuration: 'replica-switchover', record: promotedStandby },
  'mirror-reversed-in-place': { configuration: 'raft', record: reversedInPlace },
  rehearsing: { configuration: 'raft', record: rehearsing },
  'replica-rehearsing': { configuration: 'replica-switchover', record: rehearsing },
  'undo-requested': { configuration: 'raft', record: requestedUndo },
  'undo-comparing': { configuration: 'raft', record: interruptedUndoComparison },
  'replica-undo-saving': { configuration: 'replica-switchover', record: interruptedUndo('saving') },
  'replica-undo-seeding': {
    configuration: 'replica-switchover',
    record: interruptedUndo('seeding'),
  },
  init: { configuration: 'raft', record: initialized },
  'replica-init': { configuration: 'replica-adoption', record: initialized },
  'client-facts': { configuration: 'raft', record: withClientFacts },
  gateway: { configuration: 'raft', record: withGateway },
  grace: { configuration: 'raft', record: interruptedGrace },
  'replica-grace': { configuration: 'replica-switchover', record: interruptedGrace },
  'replica-rehearsing-uncompacted': {
    configuration: 'replica-switchover',
    flags: ['--skip-compaction'],
    record: rehearsing,
  },
  'failback-uncompacted': { configuration: 'replica-switchover', record: failingBackWithWatches },
  'skipping-by-snapshot': {
    configuration: 'replica-switchover',
    record: interruptedSkip('jump', 3_600),
  },
  'skipping-in-rounds': {
    configuration: 'replica-switchover',
    flags: ['--skip-compaction'],
    record: interruptedSkip('isSkipping', 110),
  },
  'replica-rehearsing-again': { configuration: 'replica-switchover', record: rehearsingAgain },
  'replica-undo-failover': { configuration: 'replica-switchover', record: undoingFailover },
  'failback-grace': { configuration: 'replica-switchover', record: failedBackInGrace },
  doubt: { configuration: 'raft', flags: ['--history-retention=24h'], record: withDoubt },
  copier: { configuration: 'zookeeper-client', record: withCopier },
  'copier-succession': { configuration: 'zookeeper-client', record: interruptedSuccession },
  'skipping-with-watches': {
    configuration: 'replica-switchover',
    flags: ['--keep-watches'],
    record: interruptedSkip('isSkipping', 110),
  },
  saved: { configuration: 'raft', record: withSave },
  'replica-saved': { configuration: 'replica-adoption', record: overwritten },
};
const FIRST_PORT = 31_000;
const PORTS_APART = 20;

const [given, ...selected] = process.argv.slice(2);
if (given === undefined) throw new Error('usage: record-samples.ts BUILT_CHECKOUT [SAMPLE...]');
const checkout = resolve(given);
const commit = await runCommand('git', ['rev-parse', '--short=7', 'HEAD'], { cwd: checkout });
const folder = join(SAMPLES, commit.trim());
mkdirSync(folder, { recursive: true });
for (const name of selected.length > 0 ? selected : Object.keys(RECIPES)) {
  const recipe = RECIPES[name];
  if (recipe === undefined)
    throw new Error(`unknown sample ${name}; available samples: ${Object.keys(RECIPES).join()}`);
  const { configuration, flags = [], record } = recipe;
  const firstPort = FIRST_PORT + PORTS_APART * Object.keys(RECIPES).indexOf(name);
  await using sample = await Sample.create(
    { configuration, firstPort, flags },
    programOf(checkout),
  );
  await record(sample);
  await sample.save(join(folder, `${name}.tar.gz`));
  console.log(`recorded ${name}`);
}
