import { once } from 'node:events';
import { request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { semanticsOf } from '../../src/apply/semantics.ts';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import type { EtcdMember } from '../kit/cluster.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { until } from '../kit/until.ts';
import type { Fields } from '../oracle/client.ts';
import { Dice } from '../oracle/dice.ts';
import { differences } from '../oracle/differences.ts';
import { leaderOf, moveLeader } from '../oracle/disturbances.ts';
import { Generator } from '../oracle/generate.ts';
import { OracleLoad } from '../oracle/load.ts';
import type { Operation } from '../oracle/operations.ts';
import { plainJson } from '../oracle/regression.ts';
import { readAll } from '../storage/snapshot/file.ts';
import { compareCompactions } from './compaction-hashes.ts';

const WORKERS = 8;
/** Kills between two comparisons of the hashes, for which the load rests. */
const KILLS_BETWEEN_HASHES = 5;
const OUR = { name: 'syncer', password: 'a-password-of-the-tests' };

export interface HostileOptions {
  readonly programs: EtcdBinaries;
  readonly seed: number;
  readonly operations: number;
  /** Real members of the standby. */
  readonly size?: number;
  readonly sourceSize?: number;
  /** SIGKILLs on the way, of us, of a member of the standby and of the source's leader in turn. */
  readonly kills: number;
  /** Called each time that the hashes were equal on the way. */
  readonly onProgress?: (requests: number) => void;
}

export interface HostileResult {
  readonly requests: number;
  /** Of each kind: us, members of the standby, leaders of the source. */
  readonly killed: readonly [number, number, number];
  /** Times that the hashes of both sides were compared on the way. */
  readonly compared: number;
  /** Compactions whose hashes were compared. */
  readonly compactions: number;
  readonly rows: number;
  /** Differences between a member of the standby and the source: in a compaction's hash, or in the final database. */
  readonly differences: readonly string[];
}

/** All that a stopped member holds, but what is its cluster's own affair: members, versions and places. */
async function contentsOf({ dataDir }: EtcdMember) {
  const { meta, rows, leases } = await readAll(join(dataDir, 'member', 'snap', 'db'));
  const { revision, compactRevision, auth, alarms } = meta;
  const contents = plainJson({ revision, compactRevision, auth, alarms, rows, leases });
  return { contents, rows: rows.length };
}

/** Asks the peer port, which needs no login, for the hash of all keys and their history. */
async function hashOf({ peerUrl }: EtcdMember): Promise<string> {
  const body = '{"revision":0}';
  const asking = request(`${peerUrl}/members/hashkv`, {
    headers: { 'Content-Length': body.length },
  });
  const [answer] = await once(asking.end(body), 'response');
  const { hash, compact_revision, header } = JSON.parse(await text(answer));
  return `${hash} at revision ${header.revision}, compacted at ${compact_revision}`;
}

/** Both are asked again and again: leases run out, and a compaction takes its time. */
async function untilSameHash(source: EtcdMember, member: EtcdMember): Promise<void> {
  await until(async () => {
    const [theirs, ours] = [await hashOf(source), await hashOf(member)];
    if (theirs === ours) return true;
    throw new Error(`${ours}, and the source ${theirs}`);
  }, `${member.name} to have the hash of the source`);
}

/**
 * Clears the alarms that the load has left raised, when the request that was to clear one overtook it or was refused.
 * CORRUPT would refuse all requests from then on, and let keepalives hang.
 */
async function clearAlarms(load: OracleLoad): Promise<void> {
  const ask = (request: Fields) => load.ask(0, 'clear alarms', 'Maintenance/Alarm', request);
  const { alarms } = await ask({ action: 'Get' });
  for (const alarm of alarms as Fields[]) await ask({ ...alarm, action: 'Deactivate' });
}

/** Asks the metrics, which need no login. */
async function appliedIndexOf({ clientUrl }: EtcdMember): Promise<number> {
  const metrics = await (await fetch(`${clientUrl}/metrics`)).text();
  return Number(/^etcd_server_proposals_applied_total (\S+)$/m.exec(metrics)?.[1]);
}

/**
 * Hostile requests to the source while everybody is killed in turn, and then the databases of both sides row by row. All requests go to one
 * member of the source, which is never killed: up to 3.6 others may apply what that one has refused.
 */
export async function runHostile(options: HostileOptions): Promise<HostileResult> {
  const { programs, seed, operations, kills, size = 1, sourceSize = 1 } = options;
  const env = { ETCD_SYNCER_SOURCE_PASSWORD: OUR.password };
  await using pair = await ReplicaPair.start({
    programs,
    size,
    sourceSize,
    sourceFlags: ['--snapshot-count=10000000', '--bcrypt-cost=4', '--unsafe-no-fsync'],
    standbyFlags: ['--unsafe-no-fsync'],
    syncerOptions: { env },
  });
  const { source, syncer, members } = pair;
  const [asked] = source.members;
  if (asked === undefined) throw new Error('a source without members');
  syncer.start();
  await syncer.caughtUp();
  const listed = await source.etcdctl(['member', 'list', '-w', 'fields']);
  const voters = source.members.map(({ name }) => {
    const id = new RegExp(`"ID" : (\\d+)\\n"Name" : "${name}"`).exec(listed)?.[1] ?? '';
    return BigInt(id);
  });
  const memberIds = [...listed.matchAll(/"ID" : (\d+)/g)].map(([, id]) => id ?? '');
  const generator = new Generator({ seed, line: programs.line, memberIds });
  // A member of 3.5 that restarts under an alarm judges requests differently from then on: see hashes.etcd.test.ts.
  let mayRaiseAlarms = !semanticsOf(programs.version).alarmDropsAuth;
  const next = (): Operation => {
    const operation = generator.next();
    return operation.method === 'Maintenance/Alarm' && !mayRaiseAlarms ? next() : operation;
  };
  const load = new OracleLoad({ next }, [asked.clientUrl], seed, WORKERS);
  const admin = new OracleLoad(generator, source.endpoints, seed, 1);
  const dice = new Dice(seed);
  const killed: [number, number, number] = [0, 0, 0];
  let compared = 0;

  const killSyncer = async (): Promise<void> => {
    await syncer.kill();
    // The load changes the passwords of its own users, the administrator's among them.
    syncer.start([`--source-user=${OUR.name}`]);
    killed[0] += 1;
  };
  const killMember = async (): Promise<void> => {
    const member = dice.pick(members);
    await member.stop('SIGKILL');
    await sleep(dice.roll(1_000));
    member.start();
    killed[1] += 1;
  };
  const killLeader = async (): Promise<void> => {
    const { leader } = await leaderOf(admin, 0);
    if (leader === voters[0] && !(await moveLeader(admin, voters, dice))) return;
    const at = voters.indexOf((await leaderOf(admin, 0)).leader);
    const member = source.members[at];
    if (at <= 0 || member === undefined) return;
    await member.stop('SIGKILL');
    await sleep(dice.roll(1_000));
    member.start();
    killed[2] += 1;
  };

  try {
    await load.run(generator.preparations, 1);
    await load.ask(0, 'our user', 'Auth/UserAdd', OUR);
    await load.ask(0, 'our role', 'Auth/UserGrantRole', { user: OUR.name, role: 'root' });
    const ways = [killSyncer, killMember, ...(sourceSize > 1 ? [killLeader] : [])];
    for (let part = 0; part <= kills; part += 1) {
      const running = load.run(Math.ceil(operations / (kills + 1)));
      if (part > 0) await ways[(part - 1) % ways.length]?.();
      mayRaiseAlarms ||= part === kills;
      await running;
      // Nothing is replayed from these lists, and a long run would fill the memory with them.
      load.sent.length = 0;
      load.recent.length = 0;
      if (part < kills) await clearAlarms(load);
      if (part % KILLS_BETWEEN_HASHES !== 0) continue;
      for (const member of members) await untilSameHash(asked, member);
      compared += 1;
      options.onProgress?.(load.answers.total());
    }
    await syncer.until(({ phase, lag }) => phase === 'replicating' && lag.entries === 0);
    if (sourceSize > 1) {
      // Who leads has applied all that is committed.
      await until(async () => {
        const { leader } = await leaderOf(admin, 0);
        if (leader === voters[0]) return true;
        const request = { targetID: String(voters[0]) };
        const at = voters.indexOf(leader);
        await admin.ask(at, 'move leader (not in the log)', 'Maintenance/MoveLeader', request);
        return false;
      }, 'the asked member to lead');
      for (const member of source.members.slice(1)) await member.stop('SIGTERM');
    }
  } finally {
    load.close();
    admin.close();
  }
  // Leases run out until the last moment: what the source has committed by then arrives behind it.
  if (sourceSize === 1) await asked.stop('SIGTERM');
  let last = -1;
  await syncer.until(({ positions, replica }) => {
    const isStill = positions.committed === last;
    last = positions.committed;
    return isStill && positions.confirmed === last && replica?.leading === true;
  });
  const { replica } = await syncer.status();
  for (const member of members) {
    const hasApplied = async () => (await appliedIndexOf(member)) >= (replica?.committed ?? 0);
    await until(hasApplied, `${member.name} to apply what it has`);
  }
  await syncer.kill('SIGTERM');
  await asked.stop('SIGTERM');
  const theirs = await contentsOf(asked);
  const found: string[] = [];
  for (const member of members) {
    await member.stop('SIGTERM');
    found.push(...differences(theirs.contents, (await contentsOf(member)).contents));
  }
  const hashes = compareCompactions(asked, members);
  return {
    requests: load.answers.total(),
    killed,
    compared,
    compactions: hashes.compared,
    rows: theirs.rows,
    differences: [...hashes.differences, ...found],
  };
}
