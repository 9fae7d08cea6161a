// Replicates a mixed load between two real clusters, injects three failures, and compares the
// clusters with an independent client. Then undoes a delete, and fails over under a running client.
// Exits with 0 only if the clusters are equal, the keys are back and the client has survived. With
// --keep, replication continues until Ctrl-C instead of the failover. With --mode=replica, runs
// demo-replica.ts instead.
import { setTimeout as sleep } from 'node:timers/promises';
import { anyBinaries, HOW_TO_PROVIDE_ETCD } from '../test/kit/binaries.ts';
import type { EtcdBinaries } from '../test/kit/binaries-types.ts';
import { readContents } from '../test/kit/compare.ts';
import { Load } from '../test/kit/load.ts';
import { Pair } from '../test/kit/pair.ts';
import { demoFailover, FAILOVER_OPTIONS } from './demo-failover.ts';
import { demoReplica } from './demo-replica.ts';
import { demoUndo, KEEP_HISTORY } from './demo-undo.ts';

/** A watch continues only above the primary's revision, which takes a busy machine longer to reach. */
const BUMP_LIMIT = '--bump-limit=5m';
const OPTIONS = [KEEP_HISTORY, ...FAILOVER_OPTIONS, BUMP_LIMIT];
const started = Date.now();

function print(text: string): void {
  console.log(`${((Date.now() - started) / 1000).toFixed(1).padStart(6)} s  ${text}`);
}

async function printLag(pair: Pair): Promise<void> {
  const { lag, positions, phase } = await pair.syncer.status();
  print(
    `        ${phase}: confirmed entry ${positions.confirmed} of ${positions.committed}, lag ${lag.entries} entries, ${(lag.seconds * 1000).toFixed(0)} ms`,
  );
}

async function demoMirror(release: EtcdBinaries): Promise<number> {
  print(`etcd ${release.version}: starting a source of three members and a destination`);
  await using pair = await Pair.start({
    source: release,
    destination: release,
    sourceSize: 3,
    syncerArgs: OPTIONS,
  });
  print(
    `added the learner: etcdctl member add etcd-syncer --learner --peer-urls=${pair.syncer.peerUrl}`,
  );
  pair.syncer.start();
  await pair.syncer.caughtUp();
  print(`etcd-syncer run ${OPTIONS.join(' ')}: caught up`);
  print(`status page: http://${pair.syncer.httpAddress}/`);

  const load = new Load({ endpoints: pair.source.endpoints, seed: 42, updateFolder: 'config' });
  print(
    'load: registrations with leases, updates on mod revisions, deletes by prefix, transactions',
  );
  print('      and nested transactions, all through the etcd3 client');
  await sleep(4_000);
  await printLag(pair);

  const leader = await pair.source.leader();
  print(`sending SIGKILL to the source's leader, ${leader.name}`);
  await leader.stop('SIGKILL');
  await sleep(4_000);
  await printLag(pair);
  leader.start();
  print(`restarted ${leader.name}`);

  print('sending SIGKILL to etcd-syncer');
  await pair.syncer.kill('SIGKILL');
  await sleep(2_000);
  pair.syncer.start();
  // Under load some entries are always in flight, so do not wait for zero lag.
  await pair.syncer.until(({ phase }) => phase === 'replicating');
  print('restarted etcd-syncer: resumed from its checkpoint');
  await printLag(pair);

  print('stopping the destination');
  await pair.destination.members[0]?.stop('SIGKILL');
  await sleep(4_000);
  await printLag(pair);
  pair.destination.members[0]?.start();
  await pair.destination.ready();
  print('restarted the destination');
  await sleep(3_000);
  await printLag(pair);

  await load.stop();
  print(`load stopped: ${load.done} requests, ${load.failed} failed while members were down`);
  for (const [kind, count] of load.doneByKind) print(`        ${kind}: ${count}`);
  const found = await pair.settledDifferences();
  const { keys, leases } = await readContents(pair.destination.endpoints);
  for (const line of found.slice(0, 20)) print(`        ${line}`);
  if (found.length > 0) {
    print(`NOT equal: ${found.length} differences`);
    return 1;
  }
  print(
    `equal: ${keys.size} keys with their values and leases, ${leases.size} leases, compared with the etcd3 client`,
  );
  await demoUndo(pair, print);
  if (process.argv.includes('--keep')) await keepRunning(pair, release.etcdctl);
  else await demoFailover(pair, print);
  return 0;
}

/** Keeps both clusters and etcd-syncer running under a light load until Ctrl-C. */
async function keepRunning(pair: Pair, etcdctl: string): Promise<void> {
  const stopped = new Promise<void>(resolve => process.on('SIGINT', resolve));
  await using _ = new Load({
    endpoints: pair.source.endpoints,
    seed: 43,
    updateFolder: 'config',
    workers: 1,
    pauseMs: 200,
  });
  print('--keep: still running, under a light load. Press Ctrl-C to stop');
  print(`        page         http://${pair.syncer.httpAddress}/`);
  print(`        source       ${etcdctl} --endpoints=${pair.source.endpoints.join(',')}`);
  print(`        destination  ${etcdctl} --endpoints=${pair.destination.endpoints.join(',')}`);
  await stopped;
}

async function main(): Promise<number> {
  const isReplica = process.argv.includes('--mode=replica');
  const release = await anyBinaries(isReplica ? '3.5' : '3.4').catch((error: Error) => {
    console.error(`${error.message}\n${HOW_TO_PROVIDE_ETCD}`);
  });
  if (release === undefined) return 3;
  return isReplica ? demoReplica(release, print) : demoMirror(release);
}

process.exitCode = await main();
