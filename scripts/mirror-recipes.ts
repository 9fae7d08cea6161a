// The recipes of record-samples.ts for mirror mode.
import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { FaultLink } from '../test/kit/fault-link.ts';
import { until } from '../test/kit/until.ts';
import { Shell } from '../test/mirror/sources/zookeeper/kit/java-client.ts';
import { BULK, DATA, LEASE_TTL, LEASED, type Sample } from '../test/upgrade/sample.ts';
import {
  BULK_KEYS,
  BULK_VALUE,
  fillSource,
  leaveBacklog,
  rehearsing,
  replicate,
  stop,
} from './sample-steps.ts';

/** One-way delay to the destination, long enough to kill the process between two of its requests. */
const SLOW = { delayMs: 250 };

/**
 * Leaves instance 0 as the former active instance that has handed over its learner, and instance 1
 * as a warm passive one.
 */
export async function twoInstances(sample: Sample): Promise<void> {
  await stop(await replicate(sample, ['--ha', '--instance-name=a']));
  // A resync leads to checkpoint format 3. The first release did not have the command.
  if (/ resync |--help-all/.test((await sample.command(['--help'])).stdout)) {
    const resync = await sample.command(['resync', '--force', ...sample.runFlags()]);
    assert.equal(resync.exitCode, 0, resync.stderr);
  }
  const active = await sample.run(0, ['--ha', '--instance-name=a']);
  await active.caughtUp();
  const passive = await sample.run(1, ['--ha', '--instance-name=b']);
  await sample.source.put(`${DATA}followed`, 'again');
  await sample.destination.untilValue(`${DATA}followed`, 'again');
  const { confirmed } = (await active.status()).positions;
  await passive.until(({ ha }) => ha?.passive?.warm === true && ha.passive.confirmed >= confirmed);
  await stop(passive);
  await stop(active);
  const records = [...(await sample.destination.keys('__etcd_syncer__/')).values()];
  assert(records.some(({ value }) => value.includes('"hand_over"')));
}

/**
 * Leaves a complete initial snapshot on disk, none of which has reached the destination. The source
 * has no users, because the watch source would otherwise download its database afterwards to get
 * the password hashes.
 */
export async function withPendingSnapshot(sample: Sample): Promise<void> {
  await fillSource(sample);
  await using link = await slowLinkTo(sample);
  const syncer = await sample.run(0, [`--dest-endpoints=${link.url}`]);
  const dir = join(sample.dataDir(), 'picture');
  const record = (): string | undefined => readdirSync(dir).find(name => name.endsWith('.json'));
  const watchStateFile = join(sample.dataDir(), 'watch/standing.json');
  await until(
    () => record() !== undefined && !JSON.parse(readFileSync(watchStateFile, 'utf8')).broken,
    'the snapshot file',
  );
  await syncer.kill('SIGKILL');
  const file = readFileSync(join(dir, `${record()?.replace('.json', '.db')}`), 'latin1');
  assert(file.startsWith('ESPICT\x01'));
  assert.equal((await sample.destination.keys(DATA)).size, 0);
}

export async function fromZooKeeper(sample: Sample): Promise<void> {
  await using shell = new Shell(sample.ensemble);
  await shell.run(`open a ${LEASE_TTL * 1_000}`);
  for (const parent of [DATA, BULK.prefix]) {
    await shell.run(`create a PERSISTENT ${parent.slice(0, -1)}`);
  }
  for (const key of BULK_KEYS) await shell.run(`create a PERSISTENT ${key} ${BULK_VALUE}`);
  await shell.run(`create a EPHEMERAL ${LEASED} leased`);
  await shell.run(`create a PERSISTENT ${DATA}deleted soon`);
  const syncer = await sample.run();
  await syncer.caughtUp();
  await shell.run(`create a PERSISTENT ${DATA}followed yes`);
  await sample.destination.untilValue(`${DATA}followed`, 'yes');
  await stop(syncer);
  await shell.run(`create a PERSISTENT ${DATA}backlog second`);
  await shell.run(`delete a ${DATA}deleted`);
}

/** The resume file of `check` holds a difference that the destination no longer has. */
export async function interruptedCheck(sample: Sample): Promise<void> {
  await stop(await replicate(sample));
  const [first = ''] = BULK_KEYS;
  await sample.destination.put(first, 'changed');
  const interrupt = new AbortController();
  const args = ['check', ...sample.checkFlags, '--max-rate=15'];
  const check = sample.command([...args, '--resume=check.json'], interrupt.signal);
  const file = join(sample.dir, 'check.json');
  await until(() => readFileSync(file, 'utf8').includes(first), 'the difference in the file');
  interrupt.abort();
  const { stderr } = await check;
  assert(existsSync(file), stderr);
  await sample.destination.put(first, BULK_VALUE);
}

export async function promoted(sample: Sample): Promise<void> {
  const syncer = await replicate(sample);
  const args = ['promote', '--leases-in-background', ...sample.runFlags()];
  const { exitCode, stderr } = await sample.command(args);
  assert.equal(exitCode, 0, stderr);
  await syncer.kill('SIGTERM');
}

/**
 * Kills a promotion while a key is detached from its lease, so that only the record at the
 * destination names that lease.
 */
export async function interruptedPromotion(sample: Sample): Promise<void> {
  const { destination } = sample;
  await using link = await slowLinkTo(sample);
  const syncer = await replicate(sample, [`--dest-endpoints=${link.url}`]);
  const interrupt = new AbortController();
  const promotion = sample.command(['promote', ...sample.runFlags()], interrupt.signal);
  const isDetached = async (): Promise<boolean> => (await destination.get(LEASED))?.lease === '0';
  await until(isDetached, 'the key to be detached', 180_000);
  await syncer.kill('SIGKILL');
  interrupt.abort();
  await promotion;
  assert(await isDetached());
}

/** Leaves the journal of the old source's changes, and checkpoint format 5 at the old source. */
export async function preparedFailback(sample: Sample): Promise<void> {
  const syncer = await replicate(sample);
  await sample.operate(['promote', '--leases-in-background']);
  await sample.source.put(`${DATA}lost`, 'yes');
  await syncer.until(({ old_source }) => old_source?.saved?.changes === 1);
  // A running service would overwrite the old source at once.
  await syncer.kill('SIGTERM');
  await sample.output(['failback', '--yes', ...sample.runFlags()]);
}

/** Leaves checkpoint format 6. */
export async function interruptedStandbyOnly(sample: Sample): Promise<void> {
  await stop(await replicate(sample));
  await using link = await slowLinkTo(sample);
  const interrupt = new AbortController();
  const args = ['promote', '--standby-only', '--accept-loss', '--bump-limit=0'];
  const promotion = sample.command([...args, `--dest-endpoints=${link.url}`], interrupt.signal);
  const isUnfinished = async (): Promise<boolean> => (await sample.checkpointFormat()) === 6;
  await until(isUnfinished, 'the promotion record', 180_000);
  interrupt.abort();
  await promotion;
  assert(await isUnfinished());
}

/** Leaves a timeline of format 1, which ends with a write to undo. */
export async function withHistory(sample: Sample): Promise<void> {
  const syncer = await replicate(sample);
  await syncer.until(({ history }) => history?.windows.length === 1);
  await sample.source.put(`${DATA}followed`, 'by mistake');
  await sample.destination.untilValue(`${DATA}followed`, 'by mistake');
  await stop(syncer);
}

/** Leaves two writes to the old source that it has compacted, so that only the journal has both. */
export async function withSavedWrites(sample: Sample): Promise<void> {
  const syncer = await replicate(sample);
  await sample.operate(['promote', '--leases-in-background']);
  await sample.source.put(`${DATA}lost`, 'first');
  const revision = await sample.source.put(`${DATA}lost`, 'second');
  await syncer.until(({ old_source }) => old_source?.saved?.changes === 2);
  await syncer.kill('SIGTERM');
  await sample.source.call('kv/compaction', { revision, physical: true });
}

/** Completes a failback by starting `run` with the configuration that it wrote. */
export async function reversedMirror(sample: Sample): Promise<void> {
  await preparedFailback(sample);
  const interrupt = new AbortController();
  const service = sample.command(['run', ...sample.reverseConfigFlags()], interrupt.signal);
  await until(async () => (await sample.checkpointFormat(sample.source)) !== 5, 'the first copy');
  await sample.destination.put(`${DATA}reversed`, 'yes');
  await sample.source.untilValue(`${DATA}reversed`, 'yes');
  interrupt.abort();
  const { exitCode, stderr } = await service;
  assert.equal(exitCode, 0, stderr);
}

/** Leaves direction 1: the running service has reversed, and its options still name the old direction. */
export async function reversedInPlace(sample: Sample): Promise<void> {
  const syncer = await replicate(sample);
  await sample.operate(['promote', ...sample.promotionFlags]);
  await sample.output(['failback', '--yes', ...sample.runFlags()]);
  await sample.destination.put(`${DATA}reversed`, 'yes');
  await sample.source.untilValue(`${DATA}reversed`, 'yes');
  await stop(syncer);
}

/** Leaves an undo that the checkpoint records, and that the service has not seen. */
export async function requestedUndo(sample: Sample): Promise<void> {
  await rehearsing(sample);
  await sample.output(['promote', '--undo', '--yes', ...sample.runFlags()]);
}

/** Kills an undo after the service has acquired the checkpoint, and before it has repaired a key. */
export async function interruptedUndoComparison(sample: Sample): Promise<void> {
  await requestedUndo(sample);
  await using link = await slowLinkTo(sample);
  const syncer = await sample.run(0, [`--dest-endpoints=${link.url}`]);
  await until(async () => (await sample.checkpoint())?.writer !== 'undo', 'the claim', 180_000);
  await syncer.kill('SIGKILL');
  assert(
    await sample.destination.get(`${DATA}rehearsed`),
    'the kill missed the comparison; record the sample again',
  );
}

/** Leaves a backlog, and a held grant of a role that was deleted at the destination. */
export async function withHeldGrant(sample: Sample): Promise<void> {
  const { source, destination } = sample;
  await source.call('auth/role/add', { name: 'reader' });
  await stop(await replicate(sample));
  const syncer = await sample.run();
  await syncer.caughtUp();
  await destination.call('auth/role/delete', { role: 'reader' });
  await source.call('auth/user/grant', { user: 'alice', role: 'reader' });
  await until(() => syncer.output.includes('AUTH_HELD'), 'the held grant');
  await leaveBacklog(syncer, source, destination);
}

/**
 * Leaves a difference that the self-check has found and not yet repaired, in the checkpoint and in the
 * history. The release computes no wrong result, so a key is renamed in the source's database file.
 */
export async function withDoubt(sample: Sample): Promise<void> {
  const { source, destination } = sample;
  const first = await replicate(sample);
  await first.until(({ history }) => history?.windows.length === 1);
  await stop(first);
  await source.stop();
  const database = join(source.dataDir, 'member/snap/db');
  const contents = readFileSync(database, 'latin1');
  writeFileSync(database, contents.replaceAll(`${DATA}deleted`, `${DATA}renamed`), 'latin1');
  await source.startAndWait();

  const syncer = await sample.run(0, ['--snapshot-rate-limit=100KB']);
  await syncer.caughtUp();
  await source.put(`${DATA}deleted`, 'again');
  await until(async () => (await sample.checkpoint())?.doubt !== undefined, 'the doubt');
  const timelines = join(sample.dataDir(), 'timelines');
  const facts = join(
    timelines,
    readdirSync(timelines).find(name => /^\d/.test(name)) ?? '',
    'timeline.json',
  );
  await until(() => JSON.parse(readFileSync(facts, 'utf8')).mistakes, 'the range in the history');
  await syncer.kill('SIGKILL');
  assert.equal(await destination.get(`${DATA}renamed`), undefined);
}

/** Leaves the service's save of a key that only the destination had, and that `prune` has deleted. */
export async function withSave(sample: Sample): Promise<void> {
  await sample.destination.put(`${DATA}own`, 'yes');
  const syncer = await replicate(sample, ['--on-nonempty=prune']);
  await syncer.until(({ saves }) => saves?.length === 1);
  await stop(syncer);
}

export async function slowLinkTo({ destination }: Sample): Promise<FaultLink> {
  const link = await FaultLink.start(destination.clientUrl);
  link.set(SLOW);
  return link;
}
