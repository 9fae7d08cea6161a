// @module-tag ci

import { expect, test } from 'vitest';
import { inParallel } from '../../src/base/util/in-parallel.ts';
import { GatewayProcess } from '../kit/gateway.ts';
import { outputOf, Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';
import { startPair } from '../replication/rehearsal-kit.ts';
import { between, holdConnection } from './kit.ts';

test('a gateway beside the service follows a failover, and never returns to the old primary', async () => {
  await using pair = await startPair();
  const { source, standby, syncer } = pair;
  const dataDir = `--data-dir=${syncer.dataDir}`;
  syncer.start();
  await using gateway = await GatewayProcess.start([...between(source, standby), dataDir]);
  await syncer.caughtUp();
  await gateway.untilServing('source');
  expect(await gateway.reaches(source)).toBe(true);
  const client = await holdConnection(gateway);

  const search = { ETCD_SYNCER_SEARCH_ROOT: syncer.dataDir };
  await using promote = new Program(['promote', '--accept-loss'], search);
  expect(await promote.exited(), promote.stderr).toBe(0);
  await until(() => client.isClosed, "the old primary's connection to be closed");
  expect(await gateway.reaches(standby)).toBe(true);
  expect(await gateway.get('/readyz')).toBe('ok\n');
  expect(await gateway.get('/metrics')).toContain('gateway_serving{cluster="destination"} 1');
  expect(await outputOf(['status', '--gateway', dataDir])).toContain(
    'forwards to the primary (destination',
  );

  await standby.members[0]?.stop('SIGKILL');
  await gateway.restart();
  await gateway.untilServing(undefined);
  expect(await gateway.get('/readyz')).toContain('no member of the primary (destination)');
  expect(await gateway.program.kill('SIGTERM')).toBe(0);
});

test("a gateway holds its clients until a kit's failover below its last revision is confirmed", async () => {
  await using pair = await startPair();
  const { source, standby, syncer } = pair;
  syncer.start();
  await using gateway = await GatewayProcess.start(between(source, standby));
  await syncer.caughtUp();
  await syncer.kill('SIGKILL');
  const put = { method: 'POST', body: '{"key":"YQ=="}' };
  await inParallel(Array.from({ length: 1_200 }), 32, async () => {
    await (await fetch(`${source.endpoints[0]}/v3/kv/put`, put)).text();
  });
  await gateway.until(({ gateway }) => (gateway.clusters.source.last_revision ?? 0) > 1_200);
  await source.members[0]?.stop('SIGKILL');

  const clusters = between(source, standby);
  await outputOf(['promote', '--accept-loss', '--standby-only', ...clusters]);
  await gateway.untilStatusHas('holds its clients');
  await gateway.restart();
  await gateway.untilStatusHas('is only at 1,0');
  const [, command = ''] = /`etcd-syncer (promote [^`]*)`/.exec(await gateway.get('/readyz')) ?? [];
  await outputOf([...command.split(' '), ...clusters]);
  await gateway.untilServing('destination');
  expect(await gateway.reaches(standby)).toBe(true);
});
