import { match, ok, strictEqual } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdMember } from '../../kit/cluster.ts';
import { Program } from '../../kit/program.ts';
import type { ReplicaPair } from '../../kit/replica-pair.ts';
import { until } from '../../kit/until.ts';
import { ClientsOnBothSides } from './clients.ts';
import {
  extraMembers,
  recordedStep,
  runUntilStep,
  startSwitchable,
  untilRecorded,
  writableClusters,
} from './fixture.ts';
import type { Interruption } from './kills.ts';

/* Follows "Most members are lost" in troubleshooting.md, for when etcd-syncer is lost during a switchover. */

export interface Loss extends Interruption {
  /** Delays the kill until the cluster that the step changes has got to this many virtual members. */
  readonly virtual?: number;
}

/**
 * Kills etcd-syncer for good during a switchover under load, and recovers without it. Asserts that the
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
  const primary = await recover(...(firstMembers as [EtcdMember, EtcdMember]));

  await until(async () => (await pair.ctl(['put', 'a', '1'], primary)) === 'OK\n', 'a write');
  strictEqual((await extraMembers(primary)).virtual, 0);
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

/** Releases the source or, once that is refused, promotes the standby. Returns the primary. */
async function recover(source: EtcdMember, standby: EtcdMember): Promise<EtcdMember> {
  await using release = new Program(['release', '--yes', `--source-peers=${source.peerUrl}`]);
  if ((await release.exited()) === 0) return source;
  match(release.stderr, /RELEASE_REFUSED/);
  if ((await extraMembers(standby)).virtual === 0) return standby;
  await using promote = new Program([
    ...['promote', '--accept-loss', '--standby-only', '--bump-revision=1000', '--keep-watches'],
    ...['--mode=replica', `--standby-peers=${standby.peerUrl}`],
  ]);
  strictEqual(await promote.exited(), 0, promote.stdout + promote.stderr);
  return standby;
}
