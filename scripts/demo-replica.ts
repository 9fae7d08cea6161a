// Demonstrates replica mode, in which the standby has the source's revisions. Adopts an ordinary
// cluster, and kills the source's leader, etcd-syncer and each standby member in turn. Then switches
// over and back, with clients writing to both clusters, undoes a delete, and fails over.
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdBinaries } from '../test/kit/binaries-types.ts';
import { EtcdCluster } from '../test/kit/cluster.ts';
import { Load } from '../test/kit/load.ts';
import { freePortRange } from '../test/kit/ports.ts';
import { Program } from '../test/kit/program.ts';
import { Syncer } from '../test/kit/syncer.ts';
import { until } from '../test/kit/until.ts';
import { Writers } from '../test/kit/writers.ts';
import { demoFailover, FAILOVER_OPTIONS } from './demo-failover.ts';
import { demoUndo, KEEP_HISTORY } from './demo-undo.ts';

type Print = (text: string) => void;

interface EndpointHash {
  readonly HashKV: { readonly hash: number; readonly header: { readonly revision: number } };
}

/** The learner's port, and the default range of the virtual members after it. */
const PEER_PORTS = 13;

async function readHashes(cluster: EtcdCluster): Promise<string[]> {
  const rows: EndpointHash[] = JSON.parse(
    await cluster.etcdctl(['endpoint', 'hashkv', '-w', 'json']),
  );
  return rows.map(({ HashKV }) => `${HashKV.hash} at revision ${HashKV.header.revision}`);
}

/** Throws unless all members of both clusters arrive at the same hash. */
async function printHashes(source: EtcdCluster, standby: EtcdCluster, print: Print): Promise<void> {
  let hashes: string[] = [];
  await until(async () => {
    hashes = [...(await readHashes(source)), ...(await readHashes(standby))];
    return new Set(hashes).size === 1;
  }, 'equal hashes');
  print(`        endpoint hashkv: all ${hashes.length} members have ${hashes[0]}`);
}

/** Returns the exit code: 0 only if all hashes were equal, and no acknowledged write was lost. */
export async function demoReplica(programs: EtcdBinaries, print: Print): Promise<number> {
  print(`etcd ${programs.version}: starting two ordinary clusters of three members each`);
  await using source = await EtcdCluster.start({ programs, size: 3 });
  await using standby = await EtcdCluster.start({ programs, size: 3 });
  await source.etcdctl(['put', 'before', '1']);

  const options = [
    KEEP_HISTORY,
    ...FAILOVER_OPTIONS,
    `--source-endpoints=${source.endpoints}`,
    `--dest-endpoints=${standby.endpoints}`,
  ];
  const peerUrl = `http://127.0.0.1:${await freePortRange(PEER_PORTS)}`;
  await using syncer = await Syncer.create(['--mode=replica', '--join', ...options], { peerUrl });
  print(`etcd-syncer run --mode=replica --join --data-dir=${syncer.dataDir}`);
  for (const option of [...options, `--listen-peer-urls=${peerUrl}`]) print(`        ${option}`);
  syncer.start();
  await syncer.until(({ adoption }) => adoption !== undefined);
  print('adopting the second cluster as the standby');
  await syncer.caughtUp();
  print('seeded its members with a snapshot of the source');
  print(`status page: http://${syncer.httpAddress}/`);
  await printHashes(source, standby, print);

  const load = new Load({
    endpoints: source.endpoints,
    seed: 42,
    updateFolder: 'config',
    pauseMs: 5,
  });
  print('starting load on the source: leases, transactions, deletes by prefix');
  await sleep(2_000);
  const leader = await source.leader();
  print(`sending SIGKILL to the source's leader, ${leader.name}`);
  await leader.stop('SIGKILL');
  await sleep(2_000);
  leader.start();
  print('sending SIGKILL to etcd-syncer');
  await syncer.kill();
  await sleep(1_000);
  syncer.start();
  for (const member of standby.members) {
    print(`sending SIGKILL to standby member ${member.name}`);
    await member.stop('SIGKILL');
    await sleep(500);
    member.start();
    await sleep(1_000);
  }
  await load.stop();
  print(`load stopped: ${load.done} requests`);
  await syncer.caughtUp();
  await printHashes(source, standby, print);

  print('starting clients at the source');
  await using atSource = new Writers(source.endpoints[0] ?? '', 2);
  await untilWritten([atSource]);
  await switchOver(syncer, 'over', print);
  print('starting clients at the new source too; the old one forwards its writes');
  await using atStandby = new Writers(standby.endpoints[0] ?? '', 2);
  const clients = [atSource, atStandby];
  await untilWritten(clients);
  await switchOver(syncer, 'back', print);
  await untilWritten(clients);
  await Promise.all(clients.map(writers => writers.stop()));
  await printHashes(source, standby, print);
  const lost = (await Promise.all(clients.map(writers => writers.lost()))).flat();
  const written = clients.flatMap(({ acknowledged }) => acknowledged).length;
  const pause = Math.max(...clients.map(({ longestPauseMs }) => longestPauseMs)) / 1_000;
  print(`${written} writes acknowledged, ${lost.length} lost, longest wait ${pause.toFixed(2)} s`);
  const sites = { source, destination: standby, syncer };
  await demoUndo(sites, print);
  await demoFailover(sites, print);
  return lost.length === 0 ? 0 : 1;
}

async function untilWritten(clients: readonly Writers[]): Promise<void> {
  for (const writers of clients) {
    const before = writers.acknowledged.length;
    await until(() => writers.acknowledged.length > before + 100, 'some writes');
  }
}

async function switchOver(syncer: Syncer, direction: 'over' | 'back', print: Print): Promise<void> {
  const args = ['switchover', `--to=${direction === 'over' ? 'destination' : 'source'}`, '--yes'];
  print(`switching ${direction}: etcd-syncer ${args.join(' ')}`);
  await syncer.until(({ verdict }) => verdict?.state === 'good');
  await using command = new Program([...args, `--data-dir=${syncer.dataDir}`]);
  if ((await command.exited()) !== 0)
    throw new Error(`switchover: ${command.stdout}${command.stderr}`);
  print(`        ${/^Switchover complete.*/m.exec(command.stdout)?.[0]}`);
}
