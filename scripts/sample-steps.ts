// The steps that the recipes of record-samples.ts have in common.
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { freePort } from '../test/kit/ports.ts';
import type { Syncer } from '../test/kit/syncer.ts';
import { until } from '../test/kit/until.ts';
import { BULK, DATA, INIT_FILE, LEASE_TTL, LEASED, type Sample } from '../test/upgrade/sample.ts';
import type { SampleServer } from '../test/upgrade/sample-server.ts';

export const BULK_KEYS = Array.from({ length: BULK.keys }, (_, i) => `${BULK.prefix}${1_000 + i}`);
export const BULK_VALUE = 'x'.repeat(BULK.valueBytes);
/** A grace is counted from the recording, and must still last when a test restores the sample. */
export const LASTING_GRACE = ['--lease-grace=2000000000', `--lease-grace-prefix=${DATA}`];

export async function fillSource({ source }: Sample): Promise<void> {
  for (const key of BULK_KEYS) await source.put(key, BULK_VALUE);
  const { ID } = await source.call<{ ID: string }>('lease/grant', { TTL: LEASE_TTL });
  await source.put(LEASED, 'leased', ID);
  await source.put(`${DATA}deleted`, 'soon');
}

/** Fills the source, and replicates that and one later write. */
export async function replicate(
  sample: Sample,
  overrides: readonly string[] = [],
): Promise<Syncer> {
  await fillSource(sample);
  await sample.source.call('auth/user/add', { name: 'alice', password: 'a-password-of-the-tests' });
  const syncer = await sample.run(0, overrides);
  await syncer.caughtUp();
  await sample.source.put(`${DATA}followed`, 'yes');
  await sample.destination.untilValue(`${DATA}followed`, 'yes');
  return syncer;
}

export async function stop(syncer: Syncer): Promise<void> {
  assert.equal(await syncer.kill('SIGTERM'), 0, syncer.output);
}

/** Leaves changes in the local log that the destination lacks, and that the source has compacted. */
export async function leaveBacklog(
  syncer: Syncer,
  source: SampleServer,
  destination: SampleServer,
): Promise<void> {
  await syncer.caughtUp();
  await destination.stop();
  const before = (await syncer.status()).positions.durable ?? 0;
  await source.put(`${DATA}backlog`, 'first');
  await source.delete(`${DATA}deleted`);
  const revision = await source.put(`${DATA}backlog`, 'second');
  await syncer.until(({ positions }) => (positions.durable ?? 0) >= before + 3);
  await source.call('kv/compaction', { revision, physical: true });
  await syncer.kill('SIGKILL');
}

export async function withBacklog(sample: Sample): Promise<void> {
  await stop(await replicate(sample));
  await leaveBacklog(await sample.run(), sample.source, sample.destination);
}

/** Starts a rehearsal, and gives each cluster a write that the other one lacks. */
export async function rehearse(sample: Sample, running?: Syncer): Promise<Syncer> {
  const syncer = running ?? (await replicate(sample));
  await sample.operate(['rehearse', '--yes', ...sample.promotionFlags]);
  await sample.destination.put(`${DATA}rehearsed`, 'yes');
  await syncer.until(({ source }) => source.caught_up_seconds !== undefined);
  await sample.source.put(`${DATA}backlog`, 'second');
  const { raftIndex } = await sample.source.call<{ raftIndex: string }>('maintenance/status', {});
  await syncer.until(({ positions }) => (positions.durable ?? 0) >= Number(raftIndex));
  return syncer;
}

export async function rehearsing(sample: Sample): Promise<void> {
  await stop(await rehearse(sample));
}

/** Replicates with the file that `init` writes. */
export async function initialized(sample: Sample): Promise<void> {
  const { source, destination } = sample;
  await fillSource(sample);
  // A replica's own --mode comes later, and wins.
  await sample.output(['init', '--mode=mirror', ...sample.runFlags()]);
  const interrupt = new AbortController();
  const service = sample.command(['run', `--config=${INIT_FILE}`], interrupt.signal);
  await sample.untilReplicating(sample.operatorFlags());
  await source.put(`${DATA}followed`, 'yes');
  await destination.untilValue(`${DATA}followed`, 'yes');
  await until(async () => {
    const { history } = JSON.parse(await sample.operate(['status', '--json']));
    return history.windows.length === 1;
  }, 'the first snapshot of the history');
  interrupt.abort();
  const { exitCode, stderr } = await service;
  assert.equal(exitCode, 0, stderr);
}

/** Waits for a mirror's TTL page, and for the files from which restarts are predicted. */
export async function withClientFacts(sample: Sample): Promise<void> {
  const syncer = await replicate(sample);
  await until(async () => {
    const keys = await sample.destination.keys('__etcd_syncer__/');
    return [...keys.keys()].some(key => key.includes('/ttls/'));
  }, 'the stored TTLs');
  for (const name of ['clients.json', 'token-issuers.json'])
    await until(() => existsSync(join(sample.dataDir(), name)), name);
  await stop(syncer);
}

/** Kills the service during the grace of a failover that has skipped the compaction. */
export async function interruptedGrace(sample: Sample): Promise<void> {
  const syncer = await replicate(sample, ['--skip-compaction', ...LASTING_GRACE]);
  await sample.source.stop();
  await sample.operate(['promote', '--accept-loss', '--leases-in-background']);
  await syncer.kill('SIGKILL');
}

/** Leaves the state of a gateway that has read a promotion's record. */
export async function withGateway(sample: Sample): Promise<void> {
  const syncer = await replicate(sample);
  await sample.operate(['promote', ...sample.promotionFlags]);
  const flags = [`--data-dir=${sample.dataDir()}`, `--listen-addr=127.0.0.1:${await freePort()}`];
  const interrupt = new AbortController();
  const gateway = sample.command(['gateway', ...sample.clusterFlags, ...flags], interrupt.signal);
  const file = join(sample.dataDir(), 'gateway/state.json');
  await until(() => JSON.parse(readFileSync(file, 'utf8')).claim?.record.open, 'the stored record');
  interrupt.abort();
  const { exitCode, stderr } = await gateway;
  assert.equal(exitCode, 0, stderr);
  await syncer.kill('SIGTERM');
}

/** Returns once `readStep` returns the step, or after a minute. */
export async function waitForStep(readStep: () => string | undefined, step: string): Promise<void> {
  // A step may last only milliseconds, which is less than `until` waits between polls.
  const timeout = AbortSignal.timeout(60_000);
  while (readStep() !== step && !timeout.aborted) await nextTurn();
}
