// A standby with the revisions of its source: everybody is killed in turn, clients move first, and the standby is handed over to them.
import { setTimeout as sleep } from 'node:timers/promises';
import { LOOK_BACK_MS } from '../src/replica/promote/promotion.ts';
import { binariesFor } from '../test/kit/binaries.ts';
import { Load } from '../test/kit/load.ts';
import { Program } from '../test/kit/program.ts';
import { ReplicaPair } from '../test/kit/replica-pair.ts';
import { until } from '../test/kit/until.ts';
import { Writers } from '../test/kit/writers.ts';

type Say = (text: string) => void;

/** Throws when a member has another hash than the source. */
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
    'etcd-syncer run --mode=replica: leads the standby, whose members got the database of the source',
  );
  say(`look at it while it works: http://${pair.syncer.httpAddress}/`);
  await sayHashes(pair, say);

  const load = new Load({ endpoints: pair.source.endpoints, seed: 42, pauseMs: 5 });
  say('load at the source: leases, transactions, deletes by prefix');
  await sleep(2_000);
  const leader = await pair.source.leader();
  say(`SIGKILL of the leader of the source, ${leader.name}`);
  await leader.stop('SIGKILL');
  await sleep(2_000);
  leader.start();
  say('SIGKILL of etcd-syncer');
  await pair.syncer.kill();
  await sleep(1_000);
  pair.syncer.start();
  for (const member of pair.members) {
    say(`SIGKILL of ${member.name}, a member of the standby`);
    await member.stop('SIGKILL');
    await sleep(500);
    member.start();
    await sleep(1_000);
  }
  await pair.syncer.until(({ phase }) => phase === 'replicating');
  await load.stop();
  const sourceIsQuiet = sleep(LOOK_BACK_MS + 2_000);
  say(`load ended: ${load.done} requests`);
  await sayHashes(pair, say);

  const url = pair.members[0]?.clientUrl ?? '';
  say(`a promotion needs ${LOOK_BACK_MS / 1_000} s without a direct write at the source: waiting`);
  await sourceIsQuiet;
  say('clients move first: they write to the source, through the standby');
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
  say('members of the standby now:');
  for (const line of (await pair.ctl(['member', 'list'])).trim().split('\n'))
    say(`        ${line}`);
  return lost.length === 0 ? 0 : 1;
}
