import { deepStrictEqual, strictEqual } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { untilAllEqual } from '../../kit/switchover.ts';
import { HaInstances } from '../kit/ha-instances.ts';
import { ClientsOnBothSides } from './clients.ts';
import { recordedStep, runUntilStep, untilRecorded, untilRoles } from './fixture.ts';
import type { Interruption } from './kills.ts';

interface TakeoverOptions extends Interruption {
  /** False to strike before the other instance has the step's record, if possible. */
  readonly isShared?: boolean;
}

/**
 * Kills or freezes the active instance during a switchover under load. Asserts that the other one
 * ends the switchover alone, that the first then follows it, and that the clients saw one history.
 * Returns a summary.
 */
export async function runTakeover(
  signal: 'SIGKILL' | 'SIGSTOP',
  { step, delayMs = 0, isShared = true, ...clusters }: TakeoverOptions,
): Promise<string> {
  await using ha = await HaInstances.create(clusters);
  const { pair } = ha;
  const [first, second] = ha.instances;
  ha.start(first);
  await first.caughtUp();
  await ha.settle();
  const members = [pair.source.members, pair.members];
  using clients = await ClientsOnBothSides.start(members.flatMap(each => each.at(-1) ?? []));
  const seeded = ha.snapshotsSent;
  try {
    await runUntilStep(pair, step);
    await untilRecorded(pair, step);
    if (isShared) await untilRecorded({ syncer: second }, step);
    await sleep(delayMs);
    if (signal === 'SIGKILL') await first.kill();
    else first.signal(signal);
    const [recorded, startedMs] = [recordedStep(pair), performance.now()];
    await second.until(({ phase, switchover }) => {
      const attempt = switchover?.attempt?.step ?? 'completed';
      return phase === 'replicating' && ['completed', 'rolled-back'].includes(attempt);
    });
    await clients.untilWriting();
    const seconds = (performance.now() - startedMs) / 1_000;
    const roles = (await second.status()).switchover?.reversed ? 'reversed' : 'configured';
    if (recorded === 'promoting' || (isShared && step === 'claiming'))
      strictEqual(roles, 'reversed');
    await untilRoles(pair, roles, second);

    if (signal === 'SIGSTOP') first.signal('SIGCONT');
    else ha.start(first);
    const pids = [first.pid, second.pid];
    const { active } = await ha.settle();
    deepStrictEqual([first.pid, second.pid], pids, 'an instance has exited');
    await untilRoles(pair, roles, active);
    strictEqual((await first.status()).switchover?.reversed, roles === 'reversed');
    await clients.untilWriting();
    await clients.assertOneHistory(members.flat());
    await untilAllEqual(pair);
    const snapshots = ha.snapshotsSent - seeded;
    return `${roles} roles after ${seconds.toFixed(1)} s (record: ${recorded}; snapshots: ${snapshots})`;
  } catch (cause) {
    throw new Error(`${cause}\n${ha.logs}`, { cause });
  } finally {
    if (first.isRunning) first.signal('SIGCONT');
  }
}
