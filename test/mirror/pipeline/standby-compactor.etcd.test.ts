// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { until } from '../../kit/until.ts';
import { REHEARSE, revisionOf, run, startPair, UNDO } from '../../replication/rehearsal-kit.ts';

const COMPACT = '--compact-standby';
const COMPACTED = 'compacted the standby';
const WATCH = ['--source=watch', '--join=false'];
const RAFT = ['--source=raft'];
const SMALL_QUOTA = { flags: ['--quota-backend-bytes=12000000'] };
const PUT = `put /app/big ${'x'.repeat(100_000)}`;

async function replicating(...flags: string[]) {
  const pair = await startPair(flags, 1, {}, SMALL_QUOTA);
  await run(pair.source, 'put /app/a 1');
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const writeUntil = (text: string) =>
    until(async () => {
      await run(pair.source, PUT);
      await pair.syncer.caughtUp();
      return pair.syncer.output.includes(text);
    }, text);
  return { ...pair, writeUntil };
}

const readAt = (cluster: EtcdCluster, revision: number) =>
  cluster.etcdctl(['get', 'absent', `--rev=${revision}`]);

/** Writes more than one period's budget, and leaves time for a compaction. */
async function churn(cluster: EtcdCluster): Promise<void> {
  for (let round = 0; round < 2; round += 1) {
    await run(cluster, ...Array<string>(15).fill(PUT));
    await sleep(1_500);
  }
}

test('a standby is compacted only while no other tenant has keys there', async () => {
  await using pair = await replicating(COMPACT, ...WATCH, '--prefix=/app/');
  await run(pair.standby, 'put /tenant/a 1');
  await pair.writeUntil('keys that are not replicated');
  expect(await readAt(pair.standby, 1)).toBe('');

  await run(pair.standby, 'del /tenant/a');
  await pair.writeUntil(COMPACTED);
  await expect(readAt(pair.standby, 1)).rejects.toThrow('has been compacted');
});

test.each([[[COMPACT, '--on-nonempty=merge']]])(
  'the history stays with the options %j',
  async flags => {
    await using pair = await replicating(...WATCH, ...flags);
    await churn(pair.source);
    expect(await readAt(pair.standby, 1)).toBe('');
  },
);

nightlyTest('drill')(
  "a learner's standby stays within its quota, and still follows the primary's compactions",
  async () => {
    await using pair = await replicating(COMPACT, ...RAFT);
    const { source, standby, syncer } = pair;
    await pair.writeUntil(COMPACTED);
    await syncer.kill();
    syncer.start();
    await syncer.caughtUp();
    for (let round = 0; round < 4; round += 1) await churn(source);
    await syncer.caughtUp();
    expect(await standby.etcdctl(['alarm', 'list'])).toBe('');
    expect(await readAt(source, 1)).toBe('');

    const revision = await revisionOf(standby);
    // The standby has already been compacted beyond this.
    await run(source, 'compact 3', 'put /app/a 2');
    await syncer.caughtUp();
    await run(source, `compact ${await revisionOf(source)}`);
    await until(
      async () => (await readAt(standby, revision).catch(String)).includes('has been compacted'),
      "the primary's compaction",
    );
    expect(syncer.output).not.toContain('DEST_NOT_COMPACTED');
  },
);

nightlyTest('variant')('after a failback, the old primary is compacted as a standby', async () => {
  await using pair = await startPair([], 1, SMALL_QUOTA, {});
  const { source, standby, syncer } = pair;
  await run(source, 'put /app/a 1');
  syncer.start([COMPACT, '--after-promote']);
  await syncer.caughtUp();
  await pair.command(['promote', '--yes']);
  await pair.command(['failback', '--yes']);
  const [old, promoted] = [await revisionOf(source), await revisionOf(standby)];
  for (let round = 0; round < 3; round += 1) await churn(standby);
  expect(syncer.output).not.toContain('DEST_NOT_COMPACTED');
  await expect(readAt(source, old)).rejects.toThrow('has been compacted');
  expect(await readAt(standby, promoted)).toBe('');
});

test('a promoted cluster is compacted only near its quota, also after a failback', async () => {
  await using pair = await replicating(COMPACT, ...RAFT);
  const { standby, syncer } = pair;
  const compactions = () => syncer.output.split('compacted the promoted cluster').length - 1;
  const writeUntilCompacted = (before = compactions()) =>
    until(async () => {
      await run(standby, PUT);
      await sleep(100);
      return compactions() > before;
    }, 'a compaction');
  await pair.command(['promote', '--yes']);
  const opened = await revisionOf(standby);
  await churn(standby);
  expect(await readAt(standby, opened)).toBe('');

  await writeUntilCompacted();
  await expect(readAt(standby, opened)).rejects.toThrow('has been compacted');
  await pair.command(['failback', '--yes']);
  await writeUntilCompacted();
  expect(await standby.etcdctl(['alarm', 'list'])).toBe('');
});

test('a rehearsal keeps its history, and compactions resume after it', async () => {
  await using pair = await replicating(COMPACT, ...RAFT);
  await pair.command(REHEARSE);
  const opened = await revisionOf(pair.standby);
  await churn(pair.standby);
  expect(await readAt(pair.standby, opened)).toBe('');
  expect(pair.syncer.output).not.toContain(COMPACTED);

  await pair.command(UNDO);
  await pair.writeUntil(COMPACTED);
});
