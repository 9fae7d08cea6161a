// @module-tag nightly
// @module-tag variant

import { expect, test } from 'vitest';
import type { EtcdCluster } from '../../kit/cluster.ts';
import { until } from '../../kit/until.ts';
import { run, startPair } from '../../replication/rehearsal-kit.ts';

async function countDownloads({ endpoints }: EtcdCluster): Promise<number> {
  const metrics = await (await fetch(`${endpoints[0]}/metrics`)).text();
  return Number(/^grpc_server_started_total\{grpc_method="Snapshot".* (\d+)$/m.exec(metrics)?.[1]);
}

test("a failback under writes seeds from the leader's snapshot, and downloads no other", async () => {
  await using pair = await startPair(['--mode=replica', '--after-promote']);
  const { source, standby, syncer, command } = pair;
  await run(source, 'put a 1');
  syncer.start();
  await syncer.caughtUp();
  await command(['promote']);
  await run(source, 'put lost 1');
  await until(async () => !!(await command(['failback', '--dry-run'])), 'the plan');

  const before = await countDownloads(standby);
  let isDone = false;
  const failback = command(['failback', '--yes']).finally(() => {
    isDone = true;
  });
  const body = JSON.stringify({ key: btoa('busy') });
  while (!isDone)
    await (await fetch(`${standby.endpoints[0]}/v3/kv/put`, { method: 'POST', body })).text();

  expect(await failback).toContain('Saved 1 change');
  expect((await countDownloads(standby)) - before).toBe(0);
  await syncer.caughtUp();
  await command(['check']);
});
