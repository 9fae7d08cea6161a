// The recipes of record-samples.ts for switchover, failover, failback and --ha in replica mode.
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Syncer } from '../test/kit/syncer.ts';
import { until } from '../test/kit/until.ts';
import { DATA, type Operation, type Sample } from '../test/upgrade/sample.ts';
import { leaveBacklog, replicate, stop } from './sample-steps.ts';

type Recorder = (sample: Sample) => Promise<void>;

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

export function interruptedFailback(step: string): Recorder {
  return async sample => {
    const syncer = await replicate(sample);
    await failOver(sample);
    await killDuring(sample, syncer, 'failback', step);
  };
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

async function startInstances(sample: Sample): Promise<{ active: Syncer; passive: Syncer }> {
  const active = await replicate(sample);
  const passive = await sample.run(1);
  await passive.until(({ ha }) => ha?.standby?.warm === true);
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
  const { source, destination } = sample;
  await source.stop();
  await sample.operate(['promote', '--accept-loss']);
  await source.startAndWait();
  await source.put(`${DATA}diverged`, 'old source');
  await destination.put(`${DATA}diverged`, 'promoted');
}

/** Starts an operation, and kills the process as soon as it has recorded the step. */
async function killDuring(
  sample: Sample,
  syncer: Syncer,
  operation: Operation,
  step: string,
): Promise<void> {
  await sample.untilReadyFor(operation);
  const interrupt = new AbortController();
  const command = sample.command([operation, '--yes', ...sample.operatorFlags()], interrupt.signal);
  // A step may last only milliseconds, which is less than `until` waits between polls.
  const timeout = AbortSignal.timeout(60_000);
  while (recordedStep(sample) !== step && !timeout.aborted) await nextTurn();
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
  const { pending, failback } = JSON.parse(readFileSync(path, 'utf8'));
  return (pending?.progress ?? failback)?.step;
}
