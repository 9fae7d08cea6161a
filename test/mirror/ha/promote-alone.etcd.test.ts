import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { Program } from '../../kit/program.ts';
import { reportOf } from '../../kit/promote-pair.ts';
import { Replicas } from '../../kit/replicas.ts';
import type { Syncer } from '../../kit/syncer.ts';

const [release] = await availableReleases();
if (release === undefined) throw new Error('no etcd could be had: see `npm run etcd`');
const both = { source: release, destination: release };

/** `promote` with the data directory of a replica that has ended. */
function promote(replicas: Replicas, syncer: Syncer, args: readonly string[]): Program {
  return new Program([
    'promote',
    '--json',
    `--source-endpoints=${replicas.source.endpoints.join(',')}`,
    `--dest-endpoints=${replicas.destination.endpoints.join(',')}`,
    `--data-dir=${syncer.dataDir}`,
    `--listen-peer-urls=${syncer.peerUrl}`,
    `--http-listen=${syncer.httpAddress}`,
    `--http-token-file=${replicas.tokenFile}`,
    '--join',
    '--ha',
    ...args,
  ]);
}

test('the writer was killed: whoever promotes with its data directory is not sent to it', async () => {
  await using replicas = await Replicas.start({ ...both, syncerArgs: ['--ha-lease-ttl=60s'] });
  const writer = await replicas.startWriter();
  await writer.kill('SIGKILL');
  const program = promote(replicas, writer, []);
  const status = reportOf(program, await program.exited());
  expect(status).toMatchObject({ step: 'done', complete: true });
});

test('the destination is away at first: the source is asked all the same when it is back', async () => {
  await using replicas = await Replicas.start(both);
  const { source, destination } = replicas;
  const writer = await replicas.startWriter();
  expect(await writer.kill('SIGTERM')).toBe(0);
  await source.etcdctl(['put', 'late', 'v']);
  await destination.members[0]?.stop();
  const program = promote(replicas, writer, ['--accept-loss']);
  // Longer than a promotion looks for a seat.
  await sleep(8_000);
  destination.members[0]?.start();
  const status = reportOf(program, await program.exited());
  expect(status).toMatchObject({ step: 'done', complete: true });
  expect(await destination.etcdctl(['get', 'late', '--print-value-only'])).toBe('v\n');
});
