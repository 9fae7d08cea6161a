import { ok, strictEqual } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdBinaries } from '../../kit/binaries-types.ts';
import type { EtcdMember } from '../../kit/cluster.ts';
import type { ReplicaPair } from '../../kit/replica-pair.ts';
import { leaderOf, snapshotsSent, untilAllEqual, untilOutcome } from '../../kit/switchover.ts';
import { ClientsOnBothSides } from './clients.ts';
import {
  recordedStep,
  runUntilStep,
  type Step,
  startSwitchable,
  untilRecorded,
  untilRoles,
  writableClusters,
} from './fixture.ts';

export interface Interruption {
  readonly programs: EtcdBinaries;
  readonly sourceSize: number;
  readonly size: number;
  readonly step: Step;
  /** How long after the start of the step the process is killed. */
  readonly delayMs?: number;
}

/** A cluster whose leader is killed needs three members. */
export type Victim = 'etcd-syncer' | "the source's leader" | "the standby's next leader";

/**
 * Kills a process during a switchover under load. Asserts that the switchover completes or rolls
 * back without repair, and that the clients saw one history. Returns a summary.
 */
export async function runKill(victim: Victim, interruption: Interruption): Promise<string> {
  await using pair = await startSwitchable(interruption);
  const clusters = [pair.source.members, pair.members];
  const member = await memberFor(pair, victim);
  const survivors = clusters.flatMap(members => members.findLast(other => other !== member) ?? []);
  using clients = await ClientsOnBothSides.start(survivors);
  const seeded = snapshotsSent(pair);
  try {
    await runUntilStep(pair, interruption.step);
    const { recorded, isCompleted } = await (member === undefined
      ? killSyncer(pair, interruption)
      : killMember(pair, member, interruption));
    await untilRoles(pair, isCompleted ? 'reversed' : 'configured');
    await clients.untilWriting();
    await clients.assertOneHistory(clusters.flat());
    await untilAllEqual(pair);
    const outcome = isCompleted ? 'completed' : 'rolled back';
    return `${outcome} (record at the kill: ${recorded}; snapshots: ${snapshotsSent(pair) - seeded})`;
  } catch (cause) {
    throw new Error(`${cause}\n${pair.syncer.output.slice(-6_000)}`, { cause });
  }
}

async function memberFor(pair: ReplicaPair, victim: Victim): Promise<EtcdMember | undefined> {
  if (victim === 'etcd-syncer') return undefined;
  if (victim === "the source's leader") return await leaderOf(pair, pair.source.members);
  // A promotion prefers the first member in the list, which is sorted by ID.
  const listed = await pair.ctl(['member', 'list']);
  return pair.members.find(({ name }) => name === /, (s\d),/.exec(listed)?.[1]);
}

async function killSyncer(pair: ReplicaPair, { step, delayMs = 0 }: Interruption) {
  await untilRecorded(pair, step);
  await sleep(delayMs);
  await pair.syncer.kill();
  const recorded = recordedStep(pair);
  ok((await writableClusters(pair)).length < 2, 'both clusters accept writes');
  pair.syncer.start();
  const isCompleted = ['claiming', 'promoting', 'completed'].includes(recorded);
  if (recorded !== 'completed' && recorded !== 'none')
    strictEqual((await untilOutcome(pair)).step, isCompleted ? 'completed' : 'rolled-back');
  return { recorded, isCompleted };
}

/** The member stays down until the switchover has an outcome. */
async function killMember(pair: ReplicaPair, member: EtcdMember, { delayMs = 0 }: Interruption) {
  await sleep(delayMs);
  const recorded = recordedStep(pair);
  await member.stop('SIGKILL');
  const { step } = await untilOutcome(pair);
  member.start();
  return { recorded, isCompleted: step === 'completed' };
}
