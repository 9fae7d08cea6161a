// Demonstrates replica mode, in which the standby has the source's revisions. Kills the source's
// leader, etcd-syncer and each standby member in turn, then moves the clients to the standby and
// promotes it.
import { setTimeout as sleep } from 'node:timers/promises';
import { LOOK_BACK_MS } from '../src/replica/promote/promotion.ts';
import { binariesFor } from '../test/kit/binaries.ts';
import { Load } from '../test/kit/load.ts';
import { Program } from '../test/kit/program.ts';
import { ReplicaPair } from '../test/kit/replica-pair.ts';
import { until } from '../test/kit/until.ts';
import { Writers } from '../test/kit/writers.ts';

type Say = (text: string) => void;

/** Prints each member's hash. Throws if one differs from the source's. */
async function sayHashes(pair: ReplicaPair, say: Say): Promise<void> {
  await pair.equal();
  const members = pair.members.map(({ name, clientUrl }) => [name, clientUrl] as const);
  for (const [name, url] of [['source', pair.source.endpoints[0] ?? ''] as const, ...members]) {
    const { hash, revision } = await pair.hashOf(url);
    say(`        ${name.padEnd(7)} endpoint hashkv ${hash} at revision ${revision}`);
  }
}

/** Returns the exit code: 0 only if all hashes were equal, and no acknowledged write was lost. */
export async function demoReplica(say: Say): Promise<number> {
  const programs = await binariesFor('3.5.30');
  say(`etcd ${programs.version}: starting a source and a standby of three members each`);
  const options = { sourceSize: 3, size: 3, syncerArgs: ['--forward-writes'] };
  await using pair = await ReplicaPair.start({ programs, ...options });
  await pair.source.etcdctl(['put', 'before', '1']);
  pair.syncer.start();
  await pair.syncer.caughtUp();
  say(
    'etcd-syncer run --mode=replica: leading the standby, whose members were seeded with a snapshot of the source',
  );
  say(`status page: http://${pair.syncer.httpAddress}/`);
  await sayHashes(pair, say);

  const load = new Load({ endpoints: pair.source.endpoints, seed: 42, pauseMs: 5 });
  say('starting load on the source: leases, transactions, deletes by prefix');
  await sleep(2_000);
  const leader = await pair.source.leader();
  say(`sending SIGKILL to the source's leader, ${leader.name}`);
  await leader.stop('SIGKILL');
  await sleep(2_000);
  leader.start();
  say('sending SIGKILL to etcd-syncer');
  await pair.syncer.kill();
  await sleep(1_000);
  pair.syncer.start();
  for (const member of pair.members) {
    say(`sending SIGKILL to standby member ${member.name}`);
    await member.stop('SIGKILL');
    await sleep(500);
    member.start();
    await sleep(1_000);
  }
  await pair.syncer.until(({ phase }) => phase === 'replicating');
  await load.stop();
  const sourceIsQuiet = sleep(LOOK_BACK_MS + 2_000);
  say(`load stopped: ${load.done} requests`);
  await sayHashes(pair, say);

  const url = pair.members[0]?.clientUrl ?? '';
  say(`waiting: promotion requires ${LOOK_BACK_MS / 1_000} s without direct writes to the source`);
  await sourceIsQuiet;
  say('moving clients to the standby first: it forwards their writes to the source');
  await using writers = new Writers(url, 4);
  await until(() => writers.acknowledged.length > 200, 'some writes');
  const command = new Program(['promote', ...pair.operatorArgs]);
  if ((await command.exited()) !== 0)
    throw new Error(`promote: ${command.stdout}${command.stderr}`);
  say(`etcd-syncer promote: ${command.stdout.split('\n', 1)[0]}`);
  const before = writers.acknowledged.length;
  await until(() => writers.acknowledged.length > before + 200, 'more writes');
  await writers.stop();
  const lost = await writers.lost();
  const pause = (writers.longestPauseMs / 1_000).toFixed(2);
  say(
    `${writers.acknowledged.length} writes acknowledged, ${lost.length} lost, longest wait ${pause} s`,
  );
  say('standby members after promotion:');
  for (const line of (await pair.ctl(['member', 'list'])).trim().split('\n'))
    say(`        ${line}`);
  return lost.length === 0 ? 0 : 1;
}
