// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { HaPair } from '../../kit/ha-pair.ts';
import { Program } from '../../kit/program.ts';
import { reportOf } from '../../kit/promote-pair.ts';
import type { Syncer } from '../../kit/syncer.ts';

const [release] = await availableReleases();
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const both = { source: release, destination: release };

/** Runs `promote` on the data directory of an instance that has exited. */
function promote(instances: HaPair, syncer: Syncer, args: readonly string[]): Program {
  return new Program([
    'promote',
    '--json',
    `--source-endpoints=${instances.source.endpoints.join(',')}`,
    `--dest-endpoints=${instances.destination.endpoints.join(',')}`,
    `--data-dir=${syncer.dataDir}`,
    `--listen-peer-urls=${syncer.peerUrl}`,
    `--http-listen=${syncer.httpAddress}`,
    `--http-token-file=${instances.tokenFile}`,
    '--join',
    '--ha',
    ...args,
  ]);
}

test("promotes from a killed active instance's data directory without being redirected to it", async () => {
  await using instances = await HaPair.start({ ...both, syncerArgs: ['--ha-lease-ttl=60s'] });
  const active = await instances.startActive();
  await active.kill('SIGKILL');
  const program = promote(instances, active, []);
  const status = reportOf(program, await program.exited());
  expect(status).toMatchObject({ step: 'done', complete: true });
});

test('still catches up with the source when the destination is down at first', async () => {
  await using instances = await HaPair.start(both);
  const { source, destination } = instances;
  const active = await instances.startActive();
  expect(await active.kill('SIGTERM')).toBe(0);
  await source.etcdctl(['put', 'late', 'v']);
  await destination.members[0]?.stop();
  const program = promote(instances, active, ['--accept-loss']);
  // Longer than a promotion waits to connect to the source.
  await sleep(8_000);
  destination.members[0]?.start();
  const status = reportOf(program, await program.exited());
  expect(status).toMatchObject({ step: 'done', complete: true });
  expect(await destination.etcdctl(['get', 'late', '--print-value-only'])).toBe('v\n');
});
