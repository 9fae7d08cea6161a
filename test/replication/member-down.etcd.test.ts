// @module-tag ci

import { pino } from 'pino';
import { expect, test } from 'vitest';
import { loadConfig } from '../../src/config/load.ts';
import { openRunning } from '../../src/server/admin-client.ts';
import { binariesFor } from '../kit/binaries.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { freePort } from '../kit/ports.ts';
import { Program } from '../kit/program.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import type { Syncer } from '../kit/syncer.ts';

/* Every new client starts at the first endpoint. Here, that one is down in both clusters. */

const programs = await binariesFor('3.6');

async function endpointFlags(source: readonly string[], destination: readonly string[]) {
  return [
    `--source-endpoints=http://127.0.0.1:${await freePort()},${source}`,
    `--dest-endpoints=http://127.0.0.1:${await freePort()},${destination}`,
  ];
}

async function succeed({ dataDir }: Syncer, line: string): Promise<void> {
  await using program = new Program([...line.split(' '), `--data-dir=${dataDir}`]);
  expect(await program.exited(), `${line}\n${program.stdout}${program.stderr}`).toBe(0);
}

async function expectNoRehearsalToEnd(syncer: Syncer, standbyId?: string): Promise<void> {
  const flags = ['--yes', `--cluster-id=${standbyId}`, `--data-dir=${syncer.dataDir}`];
  await using program = new Program(['rehearse', '--end', ...flags]);
  expect([await program.exited(), program.stderr]).toEqual([
    3,
    expect.stringContaining('DEST_PROMOTED'),
  ]);
  if ((await syncer.status()).mode !== 'replica') return;
  // The request of a command that made its plan before the failover.
  const config = loadConfig({ dataDir: syncer.dataDir }, {});
  using running = await openRunning(config, pino({ enabled: false }));
  const path = '/v1/promote/undo?rehearsal';
  const request = {
    method: 'POST',
    path,
    body: { overwrite: standbyId },
    asOperator: true,
  } as const;
  await expect(running.call(request)).rejects.toThrow('promoted for real');
}

async function operate(syncer: Syncer, source: EtcdCluster, put: () => Promise<unknown>) {
  for (const line of ['check', 'undo --revisions=2 --apply', 'rehearse --yes'])
    await succeed(syncer, line);
  await succeed(syncer, 'rehearse --end --yes');
  await syncer.caughtUp();
  const { cluster_id } = (await syncer.status()).destination;
  await succeed(syncer, 'promote --accept-loss');
  await expectNoRehearsalToEnd(syncer, cluster_id);
  await succeed(syncer, `promote --undo --yes --cluster-id=${cluster_id}`);
  await syncer.caughtUp();
  await succeed(syncer, 'promote --accept-loss');
  await syncer.until(({ old_source }) => old_source !== undefined);
  await put();
  await syncer.until(({ old_source }) => old_source?.promoted_last_client_write_at !== undefined);
  await succeed(syncer, 'failback --yes');
  await syncer.caughtUp();
  expect(await source.etcdctl(['get', 'later'])).toBe('later\n1\n');
}

nightlyTest('further-case').each([
  ['raft', ['--join']],
  ['watch', ['--source=watch', '--prefix=auto']],
])('mirror mode with the %s source does without the first endpoints', async (_, flags) => {
  await using pair = await Pair.start({ source: programs, destination: programs });
  const { source, destination, syncer } = pair;
  await source.etcdctl(['put', 'first', '1']);
  const endpoints = await endpointFlags(source.endpoints, destination.endpoints);
  syncer.start([...flags, ...endpoints, '--after-promote']);
  await syncer.caughtUp();
  await succeed(syncer, 'lift');
  await operate(syncer, source, () => destination.etcdctl(['put', 'later', '1']));
});

test('replica mode does without the first endpoints', async () => {
  await using pair = await ReplicaPair.start({ programs });
  const { source, members, syncer } = pair;
  await source.etcdctl(['put', 'first', '1']);
  const standby = members.map(({ clientUrl }) => clientUrl);
  syncer.start([...(await endpointFlags(source.endpoints, standby)), '--after-promote']);
  await syncer.caughtUp();
  await pair.untilEqual();
  await operate(syncer, source, () => pair.ctl(['put', 'later', '1']));
});
