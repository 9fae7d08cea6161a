// The recipes of record-samples.ts for adoptions.
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { DATA, type Sample } from '../test/upgrade/sample.ts';
import { fillSource, stop, waitForStep } from './sample-steps.ts';

/** Kills `run` after it has fenced the empty destination. */
export async function interruptedAdoption(sample: Sample): Promise<void> {
  await killDuring(sample, ['run'], 'checking');
}

/** Kills `adopt --overwrite` after it has fenced a destination that has a key of its own. */
export async function interruptedOverwrite(sample: Sample): Promise<void> {
  await killDuring(sample, await prepareOverwrite(sample), 'saving');
}

/** Leaves the save of a destination that had a key of its own. */
export async function overwritten(sample: Sample): Promise<void> {
  await fillSource(sample);
  await sample.output([...(await prepareOverwrite(sample)), ...sample.runFlags()]);
  const syncer = await sample.run();
  await syncer.caughtUp();
  await syncer.until(({ saves }) => saves?.length === 1);
  await stop(syncer);
}

/** Gives the destination a key, and returns the command that overwrites it. */
async function prepareOverwrite({ destination }: Sample): Promise<string[]> {
  await destination.put(`${DATA}own`, 'yes');
  return ['adopt', `--overwrite=${await destination.clusterId()}`, '--force', '--yes'];
}

async function killDuring(sample: Sample, args: readonly string[], step: string): Promise<void> {
  await fillSource(sample);
  await sample.source.put(`${DATA}followed`, 'yes');
  const interrupt = new AbortController();
  const command = sample.command([...args, ...sample.runFlags()], interrupt.signal, 'SIGKILL');
  await waitForStep(() => recordedStep(sample), step);
  interrupt.abort();
  const { stderr } = await command;
  assert.equal(
    recordedStep(sample),
    step,
    `the kill missed ${step}; record the sample again\n${stderr}`,
  );
}

function recordedStep(sample: Sample): string | undefined {
  const path = join(sample.dataDir(), 'adoption.json');
  return existsSync(path) ? JSON.parse(readFileSync(path, 'utf8')).step : undefined;
}
