import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { semanticsOf } from '../../../src/apply/semantics.ts';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import type { EtcdMember } from '../../kit/cluster.ts';
import { hashOf } from '../../kit/peer-port.ts';
import { ReplicaPair } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';
import type { Fields } from '../../oracle/client.ts';
import { Dice } from '../../oracle/dice.ts';
import { differences } from '../../oracle/differences.ts';
import { leaderOf, moveLeader } from '../../oracle/disturbances.ts';
import { Generator } from '../../oracle/generate.ts';
import { OracleLoad } from '../../oracle/load.ts';
import type { Operation } from '../../oracle/operations.ts';
import { plainJson } from '../../oracle/regression.ts';
import { readAll } from '../../storage/snapshot/file.ts';
import { compareCompactions } from './compaction-hashes.ts';

const WORKERS = 8;
/** The number of kills between two hash comparisons. The load pauses for each comparison. */
const KILLS_BETWEEN_HASHES = 5;
const SYNCER_USER = { name: 'syncer', password: 'a-password-of-the-tests' };

export interface HostileOptions {
  readonly programs: EtcdBinaries;
  readonly seed: number;
  readonly operations: number;
  /** Real members of the standby. */
  readonly size?: number;
  readonly sourceSize?: number;
  /**
   * The number of SIGKILLs. They go in turn to etcd-syncer, a standby member and the source's
   * leader.
   */
  readonly kills: number;
  /** Called after each successful hash comparison during the run. */
  readonly onProgress?: (requests: number) => void;
}

export interface HostileResult {
  readonly requests: number;
  /** Kills of etcd-syncer, of standby members and of source leaders. */
  readonly killed: readonly [number, number, number];
  /** The number of hash comparisons during the run. */
  readonly compared: number;
  /** Compactions whose hashes were compared. */
  readonly compactions: number;
  readonly rows: number;
  /** Differences between a member of the standby and the source: in a compaction's hash, or in the final database. */
  readonly differences: readonly string[];
}

/**
 * Reads a stopped member's database, without what is specific to its cluster: members, versions and
 * raft indexes.
 */
async function contentsOf({ dataDir }: EtcdMember) {
  const { meta, rows, leases } = await readAll(join(dataDir, 'member', 'snap', 'db'));
  const { revision, compactRevision, auth, alarms } = meta;
  const contents = plainJson({ revision, compactRevision, auth, alarms, rows, leases });
  return { contents, rows: rows.length };
}

/** Polls both members, because leases keep expiring and compactions take time. */
async function untilSameHash(source: EtcdMember, member: EtcdMember): Promise<void> {
  await until(async () => {
    const [sourceHash, memberHash] = [await hashOf(source), await hashOf(member)];
    if (sourceHash === memberHash) return true;
    throw new Error(`${memberHash}, but the source has ${sourceHash}`);
  }, `${member.name} to match the source's hash`);
}

/**
 * Clears alarms that the load left raised because their disarm request overtook them or was
 * rejected. CORRUPT would make all later requests fail and keepalives hang.
 */
async function clearAlarms(load: OracleLoad): Promise<void> {
  const ask = (request: Fields) => load.callAsRoot(0, 'clear alarms', 'Maintenance/Alarm', request);
  const { alarms } = await ask({ action: 'Get' });
  for (const alarm of alarms as Fields[]) await ask({ ...alarm, action: 'Deactivate' });
}

/** Reads the index from /metrics, which needs no login. */
async function appliedIndexOf({ clientUrl }: EtcdMember): Promise<number> {
  const metrics = await (await fetch(`${clientUrl}/metrics`)).text();
  return Number(/^etcd_server_proposals_applied_total (\S+)$/m.exec(metrics)?.[1]);
}

/**
 * Sends hostile requests to the source while killing each component in turn, then compares both
 * databases row by row. All requests go to one source member, which is never killed: up to etcd
 * 3.6, the other members may apply a request that it rejected.
 */
export async function runHostile(options: HostileOptions): Promise<HostileResult> {
  const { programs, seed, operations, kills, size = 1, sourceSize = 1 } = options;
  const env = { ETCD_SYNCER_SOURCE_PASSWORD: SYNCER_USER.password };
  await using pair = await ReplicaPair.start({
    programs,
    size,
    sourceSize,
    sourceFlags: ['--snapshot-count=10000000', '--bcrypt-cost=4', '--unsafe-no-fsync'],
    standbyFlags: ['--unsafe-no-fsync'],
    syncerOptions: { env },
  });
  const { source, syncer, members } = pair;
  const [target] = source.members;
  if (target === undefined) throw new Error('the source has no members');
  syncer.start();
  await syncer.caughtUp();
  const listed = await source.etcdctl(['member', 'list', '-w', 'fields']);
  const voters = source.members.map(({ name }) => {
    const id = new RegExp(`"ID" : (\\d+)\\n"Name" : "${name}"`).exec(listed)?.[1] ?? '';
    return BigInt(id);
  });
  const memberIds = [...listed.matchAll(/"ID" : (\d+)/g)].map(([, id]) => id ?? '');
  const generator = new Generator({ seed, line: programs.line, memberIds });
  // A 3.5 member that restarts under an alarm rejects other requests from then on: see
  // hashes.etcd.test.ts.
  let mayRaiseAlarms = !semanticsOf(programs.version).alarmReplacesApplier;
  const next = (): Operation => {
    const operation = generator.next();
    return operation.method === 'Maintenance/Alarm' && !mayRaiseAlarms ? next() : operation;
  };
  const load = new OracleLoad({ next }, [target.clientUrl], seed, WORKERS);
  const admin = new OracleLoad(generator, source.endpoints, seed, 1);
  const dice = new Dice(seed);
  const killed: [number, number, number] = [0, 0, 0];
  let compared = 0;

  const killSyncer = async (): Promise<void> => {
    await syncer.kill();
    // The load changes the passwords of its own users, including the administrator's.
    syncer.start([`--source-user=${SYNCER_USER.name}`]);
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
    await load.callAsRoot(0, 'our user', 'Auth/UserAdd', SYNCER_USER);
    await load.callAsRoot(0, 'our role', 'Auth/UserGrantRole', {
      user: SYNCER_USER.name,
      role: 'root',
    });
    const killers = [killSyncer, killMember, ...(sourceSize > 1 ? [killLeader] : [])];
    for (let part = 0; part <= kills; part += 1) {
      const running = load.run(Math.ceil(operations / (kills + 1)));
      if (part > 0) await killers[(part - 1) % killers.length]?.();
      mayRaiseAlarms ||= part === kills;
      await running;
      // Nothing is replayed from these lists, and a long run would fill the memory with them.
      load.sent.length = 0;
      load.recent.length = 0;
      if (part < kills) await clearAlarms(load);
      if (part % KILLS_BETWEEN_HASHES !== 0) continue;
      for (const member of members) await untilSameHash(target, member);
      compared += 1;
      options.onProgress?.(load.answers.total());
    }
    await syncer.until(({ phase, lag }) => phase === 'replicating' && lag.entries === 0);
    if (sourceSize > 1) {
      // A leader has applied everything that is committed.
      await until(async () => {
        const { leader } = await leaderOf(admin, 0);
        if (leader === voters[0]) return true;
        const request = { targetID: String(voters[0]) };
        const at = voters.indexOf(leader);
        await admin.callAsRoot(
          at,
          'move leader (not in the log)',
          'Maintenance/MoveLeader',
          request,
        );
        return false;
      }, 'the member under load to become leader');
      for (const member of source.members.slice(1)) await member.stop('SIGTERM');
    }
  } finally {
    load.close();
    admin.close();
  }
  // Leases expire until the last moment, so entries that the source has committed may still be in
  // flight.
  if (sourceSize === 1) await target.stop('SIGTERM');
  let last = -1;
  await syncer.until(({ positions, replica }) => {
    const isStable = positions.committed === last;
    last = positions.committed;
    return isStable && positions.confirmed === last && replica?.leading === true;
  });
  const { replica } = await syncer.status();
  for (const member of members) {
    const hasApplied = async () => (await appliedIndexOf(member)) >= (replica?.committed ?? 0);
    await until(hasApplied, `${member.name} to apply its log`);
  }
  await syncer.kill('SIGTERM');
  await target.stop('SIGTERM');
  const sourceContents = await contentsOf(target);
  const found: string[] = [];
  for (const member of members) {
    await member.stop('SIGTERM');
    found.push(...differences(sourceContents.contents, (await contentsOf(member)).contents));
  }
  const hashes = compareCompactions(target, members);
  return {
    requests: load.answers.total(),
    killed,
    compared,
    compactions: hashes.compared,
    rows: sourceContents.rows,
    differences: [...hashes.differences, ...found],
  };
}
