// The recipes of record-samples.ts for a seeded standby in replica mode.
import assert from 'node:assert/strict';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { backdateOutage } from '../test/kit/outage.ts';
import type { Syncer } from '../test/kit/syncer.ts';
import { until } from '../test/kit/until.ts';
import { DATA, type Operation, type Sample } from '../test/upgrade/sample.ts';
import {
  LASTING_GRACE,
  leaveBacklog,
  rehearse,
  replicate,
  stop,
  waitForStep,
} from './sample-steps.ts';

type Recorder = (sample: Sample) => Promise<void>;

const ROOT = { name: 'root', password: 'a-password-of-the-tests' };

/** Completes a switchover, and leaves a backlog in the new direction. */
export async function reversed(sample: Sample): Promise<void> {
  const syncer = await replicate(sample);
  await sample.perform('switchover');
  await leaveBacklog(syncer, sample.destination, sample.source);
}

export function interruptedSwitchover(step: string): Recorder {
  return async sample => await killDuring(sample, await replicate(sample), 'switchover', step);
}

export async function failedOver(sample: Sample): Promise<void> {
  const syncer = await replicate(sample);
  await failOver(sample);
  await stop(syncer);
}

/** Kills the failover after a busy source's outage, as soon as its record has the field. */
export function interruptedSkip(field: 'jump' | 'isSkipping', outageSeconds: number): Recorder {
  return async sample => {
    await stop(await replicate(sample));
    await sample.source.stop();
    backdateOutage(sample.dataDir(), outageSeconds);
    const syncer = await sample.run();
    await syncer.until(({ replica }) => replica !== undefined);
    const interrupt = new AbortController();
    const args = ['promote', '--accept-loss', ...sample.operatorFlags()];
    const command = sample.command(args, interrupt.signal);
    const findField = (): string | undefined =>
      readFileSync(join(sample.dataDir(), 'standby.json'), 'utf8').match(field)?.[0];
    await waitForStep(findField, field);
    await syncer.kill('SIGKILL');
    interrupt.abort();
    const { stderr } = await command;
    assert(findField(), `the kill missed ${field}; record the sample again\n${stderr}`);
  };
}

export function interruptedFailback(step: string): Recorder {
  return async sample => {
    const syncer = await replicate(sample);
    await failOver(sample);
    await killDuring(sample, syncer, 'failback', step);
  };
}

/** Leaves a failback's report that says whether watches continue. */
export async function failingBackWithWatches(sample: Sample): Promise<void> {
  const syncer = await replicate(sample, ['--skip-compaction']);
  await failOver(sample);
  await killDuring(sample, syncer, 'failback', 'seeding');
}

export function interruptedUndo(step: string): Recorder {
  return async sample => await killDuring(sample, await rehearse(sample), 'promote --undo', step);
}

/** Leaves the mark of a second rehearsal, which counts the undo of the first. */
export async function rehearsingAgain(sample: Sample): Promise<void> {
  const syncer = await replicate(sample);
  await sample.operate(['rehearse', '--yes']);
  await sample.perform('promote --undo');
  await sample.untilReadyFor('switchover');
  await stop(await rehearse(sample, syncer));
}

/** Leaves the undo of a real promotion, which has chosen its epoch. */
export async function undoingFailover(sample: Sample): Promise<void> {
  const syncer = await replicate(sample);
  await failOver(sample);
  const flags = [`--cluster-id=${await sample.destination.clusterId()}`];
  await killDuring(sample, syncer, 'promote --undo', 'seeding', flags);
}

/** Fails back during the grace of a failover, which moves that grace to the switchover record. */
export async function failedBackInGrace(sample: Sample): Promise<void> {
  const syncer = await replicate(sample, LASTING_GRACE);
  await failOver(sample);
  await sample.perform('failback');
  await stop(syncer);
}

/** Leaves instance 0 as the former active instance, and instance 1 as a warm passive one. */
export async function withPassive(sample: Sample): Promise<void> {
  const { active, passive } = await startInstances(sample);
  await stop(passive);
  await stop(active);
}

/** Leaves the source with a learner that instance 1 added while instance 0 was down. */
export async function takenOver(sample: Sample): Promise<void> {
  const { active, passive } = await startInstances(sample);
  await active.kill('SIGKILL');
  await passive.caughtUp();
  await stop(passive);
  assert.deepEqual((await sample.source.membership()).learnerUrls, [sample.learnerUrl(1)]);
}

/** Leaves two instances without the virtual members at which they found each other. */
export async function failedOverWithPassive(sample: Sample): Promise<void> {
  const { active, passive } = await startInstances(sample);
  await failOver(sample);
  await stop(passive);
  await stop(active);
}

/** Leaves a timeline of each cluster. Each ends with a write to undo. */
export async function withTwoTimelines(sample: Sample): Promise<void> {
  const { source, destination } = sample;
  const syncer = await replicate(sample);
  await syncer.until(({ history }) => history?.windows.length === 1);
  await source.delete(`${DATA}deleted`);
  await sample.perform('switchover');
  await syncer.until(({ history }) => history?.windows.length === 2);
  await destination.put(`${DATA}followed`, 'by mistake');
  await source.untilValue(`${DATA}followed`, 'by mistake');
  await stop(syncer);
}

/**
 * Leaves replica record 2. Logins at the standby raise its raft index, so etcd-syncer pads the
 * source's log, and omits that padding from the standby's. The standby is down by then, so its
 * backlog spans the omitted entries. The backlog also disables auth, so that tests need no login.
 */
export async function withOmittedEntries(sample: Sample): Promise<void> {
  const { source, destination } = sample;
  await stop(await replicate(sample));
  await source.call('auth/user/add', ROOT);
  await source.call('auth/user/grant', { user: ROOT.name, role: 'root' });
  await source.call('auth/enable', {});
  const syncer = await sample.run(0, [`--source-user=${ROOT.name}:${ROOT.password}`]);
  await syncer.caughtUp();
  await until(() => destination.call('auth/authenticate', ROOT), 'a login at the standby');
  for (let i = 0; i < 20; i += 1) await destination.call('auth/authenticate', ROOT);
  await destination.stop('SIGKILL');
  assert(
    (await syncer.status()).replica?.tokens_ahead,
    'padded too early; record the sample again',
  );
  await syncer.until(({ replica }) => replica?.tokens_ahead === 0);
  const { token } = await source.call<{ token: string }>('auth/authenticate', ROOT);
  await source.call('auth/disable', {}, token);
  const revision = await source.put(`${DATA}backlog`, 'second');
  const { raftIndex } = await source.call<{ raftIndex: string }>('maintenance/status', {});
  await syncer.until(({ positions }) => (positions.durable ?? 0) >= Number(raftIndex));
  await source.call('kv/compaction', { revision, physical: true });
  await syncer.kill('SIGKILL');
  assert.equal(JSON.parse(readFileSync(join(sample.dataDir(), 'standby.json'), 'utf8')).format, 2);
}

/** Kills `promote --standby-only` after it has raised the revision, so that only the mark has the old one. */
export async function interruptedStandbyPromotion(sample: Sample): Promise<void> {
  const { destination } = sample;
  await stop(await replicate(sample));
  const common = await destination.revision();
  const interrupt = new AbortController();
  const promotion = sample.command(standbyOnlyArgs(sample), interrupt.signal, 'SIGKILL');
  await until(async () => (await destination.revision()) > common, 'the revision to rise');
  interrupt.abort();
  const { stderr } = await promotion;
  assert(
    (await destination.memberNames()).some(name => name.endsWith(`-1${common}-promoting`)),
    `the kill missed the first step; record the sample again\n${stderr}`,
  );
}

/** Leaves a promoted standby and no data directory, so that only the promotion key has the common revision. */
export async function promotedStandby(sample: Sample): Promise<void> {
  await stop(await replicate(sample));
  rmSync(sample.dataDir(), { recursive: true });
  // The default would make the archive thirty times as large.
  await sample.output([...standbyOnlyArgs(sample), '--bump-revision=1000']);
  await diverge(sample);
}

function standbyOnlyArgs({ destination }: Sample): string[] {
  const flags = ['--mode=replica', `--standby-peers=${destination.peerUrl}`];
  return ['promote', '--standby-only', '--accept-loss', ...flags];
}

async function startInstances(sample: Sample): Promise<{ active: Syncer; passive: Syncer }> {
  const active = await replicate(sample);
  const passive = await sample.run(1);
  await passive.until(({ ha }) => ha?.passive?.warm === true);
  const hasStoredOther = (instance: number): boolean => {
    const stored = readFileSync(join(sample.dataDir(instance), 'learner-urls.json'), 'utf8');
    return (
      stored.includes(sample.learnerUrl(1 - instance)) &&
      existsSync(join(sample.dataDir(instance), 'instances.json'))
    );
  };
  await until(() => [0, 1].every(hasStoredOther), 'the instances to find each other');
  return { active, passive };
}

/** Promotes the standby while the source is down. Then the source returns, and each gets a write. */
async function failOver(sample: Sample): Promise<void> {
  await sample.source.stop();
  await sample.operate(['promote', '--accept-loss', '--leases-in-background']);
  await sample.source.startAndWait();
  await diverge(sample);
}

async function diverge({ source, destination }: Sample): Promise<void> {
  await source.put(`${DATA}diverged`, 'old source');
  await destination.put(`${DATA}diverged`, 'promoted');
}

/** Starts an operation, and kills the process as soon as it has recorded the step. */
async function killDuring(
  sample: Sample,
  syncer: Syncer,
  operation: Operation,
  step: string,
  flags: readonly string[] = [],
): Promise<void> {
  await sample.untilReadyFor(operation);
  const interrupt = new AbortController();
  const args = [...operation.split(' '), '--yes', ...flags, ...sample.operatorFlags()];
  const command = sample.command(args, interrupt.signal);
  await waitForStep(() => recordedStep(sample), step);
  await syncer.kill('SIGKILL');
  interrupt.abort();
  const { stderr } = await command;
  assert.equal(
    recordedStep(sample),
    step,
    `the kill missed ${step}; record the sample again\n${stderr}`,
  );
}

function recordedStep(sample: Sample): string | undefined {
  const path = join(sample.dataDir(), 'switchover.json');
  if (!existsSync(path)) return undefined;
  const { pending, failback, undo } = JSON.parse(readFileSync(path, 'utf8'));
  return (pending?.progress ?? failback ?? undo?.pending)?.step;
}
