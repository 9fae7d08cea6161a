import { deepStrictEqual } from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SwitchoverProgress } from '../../../src/replica/core/switchover.ts';
import type { EtcdMember } from '../../kit/cluster.ts';
import { ReplicaPair, type ReplicaPairOptions } from '../../kit/replica-pair.ts';
import { beginSwitchover, post, untilSwitchable } from '../../kit/switchover.ts';
import { until } from '../../kit/until.ts';

export type Step = SwitchoverProgress['step'];

/** Starts a pair that forwards writes, and waits until it could switch over. */
export async function startSwitchable(options: ReplicaPairOptions): Promise<ReplicaPair> {
  const syncerArgs = ['--forward-writes', ...(options.syncerArgs ?? [])];
  const pair = await ReplicaPair.start({ ...options, syncerArgs });
  try {
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await untilSwitchable(pair);
  } catch (error) {
    await pair[Symbol.asyncDispose]();
    throw error;
  }
  return pair;
}

/** Begins a switchover, and resolves when it logs the step. For `rolling-back`, it aborts it. */
export async function runUntilStep(pair: ReplicaPair, step: Step): Promise<void> {
  const logged = pair.syncer.untilLogged(`"step":"${step}"`);
  const requested =
    step === 'rolling-back'
      ? whileAdopted(pair, () => post(pair, '/v1/switchover/abort'))
      : beginSwitchover(pair);
  // The first step is logged before the response is sent, which the caller's kill could cut off.
  await (step === 'adopting' || step === 'rolling-back'
    ? Promise.all([requested, logged])
    : Promise.race([requested.then(() => logged), logged]));
}

/**
 * Begins a switchover, and runs `act` once the source has all its virtual members. The standby is
 * frozen meanwhile, which keeps the switchover in `adopting` for up to 15 s.
 */
export async function whileAdopted(pair: ReplicaPair, act: () => Promise<unknown>): Promise<void> {
  const { members } = pair.source;
  await beginSwitchover(pair);
  for (const member of pair.members) member.signal('SIGSTOP');
  for (const member of members)
    await until(async () => (await extraMembers(member)).virtual > members.length, 'the adoption');
  await act();
  for (const member of pair.members) member.signal('SIGCONT');
}

/** What the data directory says about the first switchover. */
export function recordedStep({ syncer }: Pick<ReplicaPair, 'syncer'>): Step | 'completed' | 'none' {
  const path = join(syncer.dataDir, 'switchover.json');
  if (!existsSync(path)) return 'none';
  const { count, pending } = JSON.parse(readFileSync(path, 'utf8'));
  return pending?.progress.step ?? (count > 0 ? 'completed' : 'none');
}

/** A step is logged before it is recorded. Waits until the record has left the step before it. */
export async function untilRecorded(pair: Pick<ReplicaPair, 'syncer'>, step: Step): Promise<void> {
  const previous = {
    adopting: 'none',
    fencing: 'adopting',
    claiming: 'fencing',
    promoting: 'claiming',
    'rolling-back': 'adopting',
  }[step];
  while (pair.syncer.isRunning && recordedStep(pair) === previous) await sleep(1);
}

/** Counts the members that a member lists besides the real ones. Needs no leader. */
export async function extraMembers({ peerUrl }: EtcdMember) {
  const response = await fetch(`${peerUrl}/members`, { headers: { connection: 'close' } });
  const members = (await response.json()) as { name?: string; isLearner?: boolean }[];
  const extra = members.filter(({ name = '' }) => !/^[ms]\d$/.test(name));
  const learners = extra.filter(({ isLearner }) => isLearner).length;
  return { virtual: extra.length - learners, learners };
}

/** Waits until only the source has the learner, and only the standby has virtual members. */
export async function untilRoles(
  pair: ReplicaPair,
  roles: 'configured' | 'reversed',
  syncer = pair.syncer,
) {
  const clusters = [pair.source.members, pair.members] as const;
  const source = clusters[roles === 'configured' ? 0 : 1];
  await until(async () => {
    for (const members of clusters) {
      const expected =
        members === source
          ? { virtual: 0, learners: 1 }
          : { virtual: members.length + 1, learners: 0 };
      for (const member of members) deepStrictEqual(await extraMembers(member), expected);
    }
    return true;
  }, `the ${roles} roles`);
  await syncer.until(
    ({ phase, switchover }) =>
      phase === 'replicating' && switchover?.reversed === (roles === 'reversed'),
  );
}

/** Returns the clusters that commit a write within the time that an election may take. */
export async function writableClusters(pair: ReplicaPair): Promise<(readonly EtcdMember[])[]> {
  const clusters = [pair.source.members, pair.members];
  const accepts = async (member: EtcdMember | undefined): Promise<boolean> => {
    const put = pair.ctl(['put', 'probe', 'x', '--command-timeout=3s'], member);
    return await put.then(
      () => true,
      () => false,
    );
  };
  // A write that reaches a member before an election is dropped, so each cluster gets two.
  const results = await Promise.all(
    clusters.map(async ([member]) => (await accepts(member)) || (await accepts(member))),
  );
  return clusters.filter((_, i) => results[i]);
}
