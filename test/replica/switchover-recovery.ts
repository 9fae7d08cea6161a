import { deepStrictEqual, ok, strictEqual } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdMember } from '../kit/cluster.ts';
import type { ReplicaPair } from '../kit/replica-pair.ts';
import { until } from '../kit/until.ts';
import { ClientsOnBothSides } from './switchover-clients.ts';
import {
  extraMembers,
  recordedStep,
  runUntilStep,
  startSwitchable,
  untilRecorded,
  writableClusters,
} from './switchover-fixture.ts';
import type { Interruption } from './switchover-kills.ts';

/* Follows the procedure in docs/switchover.md for when etcd-syncer is lost during a switchover. */

export interface Loss extends Interruption {
  /** Delays the kill until the cluster that the step changes has got to this many virtual members. */
  readonly virtual?: number;
}

/**
 * Kills etcd-syncer for good during a switchover under load, and recovers by hand. Asserts that the
 * recovered cluster accepts writes and has every acknowledged one. Returns a summary.
 */
export async function runRecovery(loss: Loss): Promise<string> {
  await using pair = await startSwitchable(loss);
  const firstMembers = [pair.source.members, pair.members].flatMap(members => members.slice(0, 1));
  using clients = await ClientsOnBothSides.start(firstMembers);
  await runUntilStep(pair, loss.step);
  await untilRecorded(pair, loss.step);
  await untilVirtual(pair, loss);
  await sleep(loss.delayMs ?? 0);
  await pair.syncer.kill();

  const [writable] = await Promise.all([writableClusters(pair), clients.stopWriting()]);
  ok(writable.length < 2, 'both clusters accept writes');
  const left = await Promise.all(firstMembers.map(extraMembers));
  const primary = await (writable[0] === undefined ? revive(pair) : keep(pair, writable[0]));

  await until(async () => (await pair.ctl(['put', 'a', '1'], primary)) === 'OK\n', 'a write');
  deepStrictEqual(await extraMembers(primary), { virtual: 0, learners: 0 });
  await clients.assertKeptAt(primary);
  const action = writable.length > 0 ? 'kept' : 'revived';
  const side = pair.members.includes(primary) ? 'standby' : 'source';
  const virtual = left.map(members => members.virtual).join(' and ');
  return `${action} the old ${side} (record: ${recordedStep(pair)}; virtual members: ${virtual})`;
}

async function untilVirtual(pair: ReplicaPair, { step, virtual }: Loss): Promise<void> {
  const [member] = step === 'promoting' ? pair.members : pair.source.members;
  if (virtual === undefined || member === undefined) return;
  // Polls without a pause, because a membership change takes a few milliseconds.
  while (recordedStep(pair) === step) {
    const listed = (await extraMembers(member)).virtual;
    if (step === 'adopting' ? listed >= virtual : listed <= virtual) return;
  }
}

/** A cluster that accepts writes is the primary, even if it still lists virtual members. */
async function keep(pair: ReplicaPair, members: readonly EtcdMember[]): Promise<EtcdMember> {
  const [member] = members;
  ok(member !== undefined);
  const rows = (await pair.ctl(['member', 'list'], member)).trim().split('\n');
  for (const [id = '', , name] of rows.map(row => row.split(', '))) {
    if (members.some(real => real.name === name)) continue;
    // etcd refuses a removal for five seconds after its members have connected.
    const remove = () => pair.ctl(['member', 'remove', id], member);
    await until(async () => (await remove()).includes('removed'), `the removal of ${id}`);
  }
  return member;
}

/** Restarts the member with the highest revision as a new cluster. The old source wins a tie. */
async function revive(pair: ReplicaPair): Promise<EtcdMember> {
  const members = [...pair.source.members, ...pair.members];
  const revisions = await Promise.all(members.map(revisionOf));
  const member = members[revisions.indexOf(Math.max(...revisions))];
  ok(member !== undefined, `no highest revision among ${revisions}`);
  // A clean stop writes out the commit index, beyond which --force-new-cluster discards the log.
  await Promise.all(members.map(other => other.stop(other === member ? 'SIGTERM' : 'SIGKILL')));
  member.start(['--force-new-cluster']);
  return member;
}

/** Reads a metric, because a cluster without a leader accepts no login. */
async function revisionOf({ clientUrl }: EtcdMember): Promise<number> {
  const response = await fetch(`${clientUrl}/metrics`);
  strictEqual(response.status, 200);
  return Number(/^etcd_debugging_mvcc_current_revision (\S+)/m.exec(await response.text())?.[1]);
}
