// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { longTest } from '../../kit/long.ts';
import { until } from '../../kit/until.ts';
import { REHEARSE, revisionOf, run, startPair, UNDO } from '../../replication/rehearsal-kit.ts';

const COMPACT = '--compact-standby';
const COMPACTED = 'compacted the standby';
const PUT = `put /app/big ${'x'.repeat(100_000)}`;

async function replicating(...flags: string[]) {
  const pair = await startPair(['--source=watch', '--join=false', ...flags], 1, {
    flags: ['--quota-backend-bytes=12000000'],
  });
  await run(pair.source, 'put /app/a 1');
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const writeUntil = (text: string) =>
    until(async () => {
      await run(pair.source, PUT);
      await run(pair.source, `compact ${await revisionOf(pair.source)}`);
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
  await using pair = await replicating(COMPACT, '--prefix=/app/');
  await run(pair.standby, 'put /tenant/a 1');
  await pair.writeUntil('keys that are not replicated');
  expect(await readAt(pair.standby, 1)).toBe('');

  await run(pair.standby, 'del /tenant/a');
  await pair.writeUntil(COMPACTED);
  await expect(readAt(pair.standby, 1)).rejects.toThrow('has been compacted');
});

longTest.each([[[]], [[COMPACT, '--on-nonempty=merge']]])(
  'the history stays with the options %j',
  async flags => {
    await using pair = await replicating(...flags);
    await churn(pair.source);
    expect(await readAt(pair.standby, 1)).toBe('');
  },
);

longTest('a rehearsal keeps its history, and compactions resume after it', async () => {
  await using pair = await replicating(COMPACT);
  await pair.command(REHEARSE);
  const opened = await revisionOf(pair.standby);
  await churn(pair.standby);
  expect(await readAt(pair.standby, opened)).toBe('');
  expect(pair.syncer.output).not.toContain(COMPACTED);

  await pair.command(UNDO);
  await pair.writeUntil(COMPACTED);
});
