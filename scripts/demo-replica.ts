// Demonstrates replica mode, in which the standby has the source's revisions. Kills the source's
// leader, etcd-syncer and each standby member in turn, then switches over and back with clients
// writing to both clusters.
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdBinaries } from '../test/kit/binaries-types.ts';
import { Load } from '../test/kit/load.ts';
import { Program } from '../test/kit/program.ts';
import { ReplicaPair } from '../test/kit/replica-pair.ts';
import { until } from '../test/kit/until.ts';
import { Writers } from '../test/kit/writers.ts';

type Print = (text: string) => void;

/** Prints each member's hash. Throws if one differs from the source's. */
async function printHashes(pair: ReplicaPair, print: Print): Promise<void> {
  await pair.untilEqual();
  const members = pair.members.map(({ name, clientUrl }) => [name, clientUrl] as const);
  for (const [name, url] of [['source', pair.source.endpoints[0] ?? ''] as const, ...members]) {
    const { hash, revision } = await pair.hashOf(url);
    print(`        ${name.padEnd(7)} endpoint hashkv ${hash} at revision ${revision}`);
  }
}

/** Returns the exit code: 0 only if all hashes were equal, and no acknowledged write was lost. */
export async function demoReplica(programs: EtcdBinaries, print: Print): Promise<number> {
  print(`etcd ${programs.version}: starting a source and a standby of three members each`);
  const options = { sourceSize: 3, size: 3, syncerArgs: ['--forward-writes'] };
  await using pair = await ReplicaPair.start({ programs, ...options });
  await pair.source.etcdctl(['put', 'before', '1']);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  print(
    'etcd-syncer run --mode=replica: leading the standby, whose members were seeded with a snapshot of the source',
  );
  print(`status page: http://${pair.syncer.httpAddress}/`);
  await printHashes(pair, print);

  const load = new Load({ endpoints: pair.source.endpoints, seed: 42, pauseMs: 5 });
  print('starting load on the source: leases, transactions, deletes by prefix');
  await sleep(2_000);
  const leader = await pair.source.leader();
  print(`sending SIGKILL to the source's leader, ${leader.name}`);
  await leader.stop('SIGKILL');
  await sleep(2_000);
  leader.start();
  print('sending SIGKILL to etcd-syncer');
  await pair.syncer.kill();
  await sleep(1_000);
  pair.syncer.start();
  for (const member of pair.members) {
    print(`sending SIGKILL to standby member ${member.name}`);
    await member.stop('SIGKILL');
    await sleep(500);
    member.start();
    await sleep(1_000);
  }
  await pair.syncer.until(({ phase }) => phase === 'replicating');
  await load.stop();
  print(`load stopped: ${load.done} requests`);
  await printHashes(pair, print);

  print('starting clients at both clusters: the standby forwards its writes to the source');
  await using atSource = new Writers(pair.source.endpoints[0] ?? '', 2);
  await using atStandby = new Writers(pair.members[0]?.clientUrl ?? '', 2);
  const clients = [atSource, atStandby];
  for (const direction of ['over', 'back']) {
    await untilWritten(clients);
    print(`switching ${direction}: etcd-syncer switchover --yes`);
    await switchOver(pair, print);
  }
  await untilWritten(clients);
  await Promise.all(clients.map(writers => writers.stop()));
  await printHashes(pair, print);
  const lost = (await Promise.all(clients.map(writers => writers.lost()))).flat();
  const written = clients.flatMap(({ acknowledged }) => acknowledged).length;
  const pause = Math.max(...clients.map(({ longestPauseMs }) => longestPauseMs)) / 1_000;
  print(`${written} writes acknowledged, ${lost.length} lost, longest wait ${pause.toFixed(2)} s`);
  return lost.length === 0 ? 0 : 1;
}

async function untilWritten(clients: readonly Writers[]): Promise<void> {
  for (const writers of clients) {
    const before = writers.acknowledged.length;
    await until(() => writers.acknowledged.length > before + 100, 'some writes');
  }
}

async function switchOver({ syncer, operatorArgs }: ReplicaPair, print: Print): Promise<void> {
  await syncer.until(({ verdict }) => verdict?.state === 'good');
  await using command = new Program(['switchover', '--yes', ...operatorArgs]);
  if ((await command.exited()) !== 0)
    throw new Error(`switchover: ${command.stdout}${command.stderr}`);
  print(`        ${/^Switchover complete.*/m.exec(command.stdout)?.[0]}`);
}
