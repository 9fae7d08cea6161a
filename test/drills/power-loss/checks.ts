import { ok } from 'node:assert/strict';
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { listTimelines, type TimelineFolder } from '../../../src/history/store/layout.ts';
import { readLogCluster } from '../../../src/storage/log/recover.ts';
import { SegmentedLog } from '../../../src/storage/log/segmented-log.ts';
import { differences, readContents } from '../../kit/compare.ts';
import { RestoredMember } from '../../storage/snapshot/restored.ts';
import type { Instance } from '../lifecycle/instance.ts';
import { outputOf } from '../lifecycle/reverse.ts';
import type { World } from '../lifecycle/world.ts';
import type { Host } from './host.ts';
import type { Acknowledgement, TappedNetwork } from './network.ts';
import type { Write } from './writer.ts';

/* What a power loss must not cost. The lifecycle drill's checks apply as well. */

const DAMAGE = /^.*\b(LOG_LOST|(LOG|STATE|HISTORY)_DAMAGED|\w+_DIVERGED|INTERNAL)\b.*$/m;
/** In etcd's log. */
const SNAPSHOT_TRANSFER = /"(sending database snapshot|applying snapshot)"/g;
const STATE_COPY = /installed a copy of the active instance's state/g;
/** Earlier writes may have left the history, whose size limit is that of the log. */
const COMPARED_WRITES = 30;

interface TappedWorld {
  readonly world: World;
  readonly network: TappedNetwork;
}

/** Invariant 1. Opening a log repairs it, so this opens a copy. */
export async function checkLogHolds(host: Host, acknowledged: Acknowledgement): Promise<void> {
  const { clusterId, index, term } = acknowledged;
  let stored = { index: 0, term: 0 };
  for (const dir of host.paths().filter(path => path.endsWith('/log'))) {
    if ((await readLogCluster(dir)) !== clusterId) continue;
    using copy = temporaryFolder();
    for (const name of readdirSync(dir)) copyFileSync(join(dir, name), join(copy.path, name));
    const log = await SegmentedLog.open({ dir: copy.path, clusterId });
    if (log.lastIndex > stored.index) stored = { index: log.lastIndex, term: log.hardState.term };
    await log.close();
  }
  ok(
    stored.index >= index && stored.term >= term,
    `entry ${index} was acknowledged in term ${term}, but the log ends at ${stored.index} in term ${stored.term}`,
  );
}

/** The service recovers from some damage by itself, which equal data would then hide. */
export function checkNoDamage({ instances }: World): void {
  for (const { name, syncer } of instances) {
    const line = DAMAGE.exec(syncer.output)?.[0];
    ok(line === undefined, `${name} has logged ${line}`);
  }
}

/** Returns a check that replication has since continued with the same learner, and no snapshot. */
export async function continuityCheck({
  world,
  network,
}: TappedWorld): Promise<() => Promise<void>> {
  const observe = async () => ({
    learners: (await world.primary.others()).map(({ id }) => id).join(),
    snapshots: world.sites.flatMap(({ any }) => any.server.log().match(SNAPSHOT_TRANSFER) ?? []),
    indexes: world.instances.map(instance => network.acknowledgedBy(instance)?.index ?? 0),
  });
  const before = await observe();
  const active = before.indexes.indexOf(Math.max(...before.indexes));
  return async () => {
    const { learners, snapshots, indexes } = await observe();
    ok(Math.max(...indexes) > Math.max(...before.indexes), 'no acknowledgement was recorded');
    // A takeover replaces the learner by design.
    const isTakeover = indexes.some((index, i) => i !== active && index !== before.indexes[i]);
    ok(isTakeover || learners === before.learners, 'the learner was replaced');
    ok(snapshots.length === before.snapshots.length, 'a snapshot was needed');
  };
}

/** A new timeline begins at its first base, which an instance may have to download. */
export async function untilRecording(world: World): Promise<void> {
  for (const instance of world.instances)
    await world.until(`${instance.name} to keep a history`, async () => {
      const timeline = await newestTimeline(instance);
      const isCurrent = timeline?.clusterId.toString(16) === (await world.primary.any.clusterId());
      return isCurrent && timeline.bases.length > 0;
    });
}

/**
 * Returns a check that each instance's history has the writes since. A mirror's active instance
 * retains no entries for an absent one, which may then copy its state, and begin a new timeline.
 */
export function historyCheck(world: World): (writes: readonly Write[]) => Promise<void> {
  const countCopies = ({ syncer }: Instance): number =>
    syncer.output.match(STATE_COPY)?.length ?? 0;
  const copiesBefore = world.instances.map(countCopies);
  return async writes => {
    for (const [i, instance] of world.instances.entries()) {
      const count = countCopies(instance) === copiesBefore[i] ? COMPARED_WRITES : 1;
      await checkListed(world, instance, writes.slice(-count));
    }
  };
}

/** The newest timeline must have each write once, with its value. */
async function checkListed(
  world: World,
  instance: Instance,
  expected: readonly Write[],
): Promise<void> {
  const range = `--revisions=${expected[0]?.revision}..${expected.at(-1)?.revision}`;
  await world.eventually(`the history of ${instance.name} to have the writes`, async () => {
    const output = await readHistory(instance, ['history', range, '--values', '--json']);
    const listed = output
      .trim()
      .split('\n')
      .map(line => JSON.parse(line));
    for (const { key, value, revision } of expected) {
      const [found, twin] = listed.filter(
        each => each.type === 'put' && each.revision === revision,
      );
      ok(found?.key === key && found.value === value && !twin, `revision ${revision} differs`);
    }
  });
}

/** Compares all of the primary's data with the standby, and with a restore of each history. */
export async function checkAllCopies(world: World): Promise<void> {
  const { primary, standby, instances, programs } = world;
  const expected = await readContents(primary.clientUrls);
  const checkEqual = async (name: string, endpoints: readonly string[]): Promise<void> => {
    const actual = await world.eventually(`${name} to be read`, () => readContents(endpoints));
    const [first] = differences(expected, actual);
    ok(first === undefined, `${name} differs from the primary: ${first?.slice(0, 200)}`);
  };
  await checkEqual('the standby', standby.clientUrls);
  for (const instance of instances) {
    using folder = temporaryFolder();
    const file = join(folder.path, 'restored.db');
    const args = ['restore', `--revision=${await primary.any.revision()}`, `--out=${file}`];
    await world.eventually(`a restore at ${instance.name}`, () => readHistory(instance, args));
    await using restored = await RestoredMember.start(programs, file);
    await checkEqual(`the history of ${instance.name}`, [restored.member.clientUrl]);
  }
}

/** An undo or failback saves the writes that it overwrites. */
export function checkSaved({ world, network }: TappedWorld, key: string): void {
  const isSaved = world.instances
    .flatMap(instance => network.hostOf(instance).paths())
    .filter(path => path.endsWith('/changes.jsonl'))
    .some(path => readFileSync(path, 'utf8').includes(`"key":"${key}"`));
  ok(isSaved, `${key} was overwritten, and is not among the saved writes`);
}

async function newestTimeline({ syncer }: Instance): Promise<TimelineFolder | undefined> {
  return (await listTimelines(join(syncer.dataDir, 'timelines'))).at(-1);
}

/** Returns a command's output. With --timeline, it cannot fall back on the cluster's revisions. */
async function readHistory(instance: Instance, args: readonly string[]): Promise<string> {
  const timeline = await newestTimeline(instance);
  const command = instance.command([...args, `--timeline=${timeline?.id}`]);
  ok((await command.exited()) === 0, outputOf(command));
  return command.stdout;
}

function temporaryFolder(): Disposable & { readonly path: string } {
  const path = mkdtempSync(join(tmpdir(), 'etcd-syncer-copy-'));
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true }) };
}
