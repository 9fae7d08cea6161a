import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { TestArchive, untilArchived } from '../../test/kit/archive.ts';
import { Program } from '../../test/kit/program.ts';
import { Seaweed } from '../../test/kit/seaweed.ts';
import { Syncer } from '../../test/kit/syncer.ts';
import { encodeBulkTxn } from '../bulk-load.ts';
import { startSource } from '../clusters.ts';
import { keyAt } from '../life/clusters.ts';
import { measureStep } from '../life/step-meter.ts';
import { nowMs, sampleUntilExit } from '../measure.ts';
import { benchKey, benchValue, forEachNumber, RawClient } from '../raw-client.ts';
import type { RecordStep } from '../rounds.ts';
import type { Figures, ScenarioOptions } from '../types.ts';
import { copyAsSlices } from './day-of-slices.ts';

/** With its key, such a value takes half a page of etcd's database. */
const VALUE_BYTES = 1_800;
const KEY_BYTES = 2_048;
const KEYS_PER_TXN = 250;
const SLICES_PER_DAY = 17_280;
/** A fresh etcd is sent this many of the revisions, and its time is scaled up. */
const SAMPLED_REVISIONS = 10_000;
const PATIENCE_MS = 30 * 60_000;

export interface RestoreCase {
  readonly databaseBytes: number;
  readonly revisions: number;
  /** `text` compresses to about a quarter. `random` stands for Kubernetes' encryption at rest. */
  readonly values: 'text' | 'random';
  readonly hasDayOfSlices?: boolean;
}

/** Restores the same moment from the local history and from the archive of one service. */
export async function measureRestores(
  options: ScenarioOptions,
  { databaseBytes, revisions, values, hasDayOfSlices }: RestoreCase,
  record: RecordStep,
): Promise<Figures> {
  await using server = await Seaweed.start();
  using archive = await TestArchive.create(server);
  await using source = await startSource(options, ['--unsafe-no-fsync']);
  using client = new RawClient(source);
  const keys = Math.round(databaseBytes / KEY_BYTES);
  await fill(client, keys, values);
  // Only then does the leader send a snapshot, and not its whole log.
  await forEachNumber(0, 11_000, 32, () => client.put(benchKey(0), benchValue(0)));

  const from = ['--join', `--source-endpoints=${source.endpoints}`];
  const settings = { ...options.build, env: archive.env };
  await using syncer = await Syncer.create([...from, ...archive.writerFlags], settings);
  const step = async (name: string, work: () => Promise<unknown>): Promise<void> =>
    record(name, await measureStep(() => ({ syncer: [syncer.pid] }), syncer.dataDir, work), []);
  syncer.start();
  await step('first base', () => untilArchived(syncer, PATIENCE_MS));
  await step('proof', () =>
    syncer.until(status => status.archive?.proven_at !== undefined, PATIENCE_MS),
  );
  await forEachNumber(0, revisions, 32, number => client.put(benchKey(number), benchValue(number)));
  await untilArchived(syncer, PATIENCE_MS);
  await syncer.kill('SIGTERM');
  const revision = await client.revision();
  for (const member of source.members) await member.stop();

  const restore = (input: readonly string[]) => timeRestore(options, archive, input, revision);
  record('local', await restore([`--data-dir=${syncer.dataDir}`]), []);
  record('sent to etcd', await timeResending(options, revisions), []);
  record('archive', await restore(archive.readerFlags), ['local', 'sent to etcd']);
  if (hasDayOfSlices) {
    const url = `${archive.url}-day`;
    await copyAsSlices(archive, url, SLICES_PER_DAY);
    const input = [`--archive=${url}`, `--archive-identity=${archive.identityFile}`];
    record('archive with a day of slices', await restore(input), ['local']);
  }
  return {};
}

async function fill(client: RawClient, keys: number, values: RestoreCase['values']): Promise<void> {
  const value = (): Buffer =>
    values === 'random'
      ? randomBytes(VALUE_BYTES)
      : Buffer.from(
          randomBytes(VALUE_BYTES / 4)
            .toString('base64')
            .padEnd(VALUE_BYTES, 'kind: Pod\n'),
        );
  const put = (number: number) => ({ key: keyAt(number), value: value() });
  await forEachNumber(0, Math.ceil(keys / KEYS_PER_TXN), 2, txn =>
    client.txn(encodeBulkTxn(put, txn * KEYS_PER_TXN, Math.min(keys, (txn + 1) * KEYS_PER_TXN))),
  );
}

async function timeRestore(
  { build }: ScenarioOptions,
  { dir, env }: TestArchive,
  input: readonly string[],
  revision: number,
): Promise<Figures> {
  const out = join(dir, 'restored.db');
  const startedMs = nowMs();
  await using program = new Program(['restore', '--json', `--out=${out}`, ...input], env, build);
  const { cpu_s, anonymous_mb } = await sampleUntilExit(program.pid);
  const whole_s = (nowMs() - startedMs) / 1_000;
  const report = (await program.exited()) === 0 ? JSON.parse(program.stdout) : undefined;
  if (report?.revision !== revision)
    throw new Error(`the restore is incomplete:\n${program.stdout}${program.stderr}`);
  rmSync(out);
  return {
    whole_s,
    syncer_cpu_s: cpu_s,
    syncer_mb: anonymous_mb,
    database_mb: report.bytes / 1024 ** 2,
  };
}

/** What a restore takes that replays through a running etcd, without its snapshot. */
async function timeResending(options: ScenarioOptions, revisions: number): Promise<Figures> {
  await using etcd = await startSource(options);
  using client = new RawClient(etcd);
  const count = Math.min(revisions, SAMPLED_REVISIONS);
  const put = (number: number) => ({ key: benchKey(number), value: benchValue(number) });
  const startedMs = nowMs();
  await forEachNumber(0, count, 1, number => client.txn(encodeBulkTxn(put, number, number + 1)));
  return { whole_s: ((nowMs() - startedMs) / 1_000) * (revisions / count) };
}
