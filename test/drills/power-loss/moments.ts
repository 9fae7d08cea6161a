import { ok } from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { existsSync, statSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { WRITE_FENCE_ID } from '../../../src/etcd/client/write-fence.ts';
import { killOnExit } from '../../kit/at-end.ts';
import type { Program } from '../../kit/program.ts';
import { checkRecovered, describe } from '../lifecycle/checks.ts';
import { insist } from '../lifecycle/commands.ts';
import { failOver } from '../lifecycle/failover.ts';
import type { Instance } from '../lifecycle/instance.ts';
import { finishTrial, REHEARSE, writeUntilReceived } from '../lifecycle/rehearsal.ts';
import { succeed } from '../lifecycle/reverse.ts';
import type { World } from '../lifecycle/world.ts';
import { checkSaved } from './checks.ts';
import type { MomentName } from './plan.ts';
import { BURST_WRITES, type Round } from './round.ts';

const SEGMENT = /\/log\/\d+\.log$/;
/** More than an empty state, and less than the first copy. */
const FIRST_ROWS_BYTES = 256 * 1024;
const FAILBACK = ['failback', '--yes', '--json'];

/** Takes the pair to a moment, cuts the power, and does what an operator would do afterwards. */
export interface Moment {
  /** During `replication`, a cut must cost neither the learner nor a snapshot. */
  readonly during: 'setup' | 'replication' | 'operation';
  /** The next moment follows before the pair has settled. */
  readonly continues?: true;
  run(round: Round): Promise<void>;
}

export const MOMENTS: Readonly<Record<MomentName, Moment>> = {
  'first-start': { during: 'setup', continues: true, run: firstStart },
  'first-copy': { during: 'setup', run: firstCopy },
  load: { during: 'replication', run: load },
  start: { during: 'replication', run: start },
  trimming: { during: 'replication', run: trimming },
  'stalled-sync': { during: 'replication', run: stalledSync },
  'failed-sync': { during: 'replication', run: failedSync },
  'rehearsal-start': { during: 'operation', run: rehearsalStart },
  rehearsal: { during: 'operation', continues: true, run: rehearsal },
  undo: { during: 'operation', run: undo },
  promotion: { during: 'operation', run: promotion },
  failback: { during: 'operation', run: failback },
};

/** Among the first files, and at the latest when the learner has been added. */
async function firstStart(round: Round): Promise<void> {
  await round.until(
    'the first files',
    () => round.host.paths().length > 2 + round.upTo(12) || hasFile(round, /identity\.json$/),
  );
  await round.cut();
}

/** While mirror mode loads the state without syncing, or replica mode has a snapshot to send. */
async function firstCopy(round: Round): Promise<void> {
  const { world } = round;
  if (world.isReplica) {
    await round.until('a snapshot', () => hasFile(round, /\/snapshot\/\d+-\d+\.json$/));
    await sleep(round.upTo(400));
    return await round.cut();
  }
  await round.until('the first rows', () => hasFile(round, /\/data\.mdb$/, FIRST_ROWS_BYTES));
  await round.cut(() =>
    world.log(`  the state was ${hasFile(round, /\/UNSYNCED$/) ? 'unsynced' : 'already synced'}`),
  );
}

async function load(round: Round): Promise<void> {
  await round.load();
  await round.cut();
}

/** While the process recovers from a kill, which has left unsynced pages in the cache. */
async function start(round: Round): Promise<void> {
  await round.load();
  await Promise.all([round.instance.kill(), round.writer.stop()]);
  const logged = round.followLog();
  round.instance.start();
  await round.until('the start', () => logged().length > 0);
  await sleep(round.upTo(600));
  await round.cut();
}

/** As soon as a segment of the log has been deleted. */
async function trimming(round: Round): Promise<void> {
  const segments = round.host.paths().filter(path => SEGMENT.test(path));
  round.writer.start(Number.POSITIVE_INFINITY);
  await round.until('the log to be trimmed', () => !segments.every(existsSync));
  await round.cut();
}

/** Between writes and their syncs, which a random moment seldom hits on a fast disk. */
async function stalledSync(round: Round): Promise<void> {
  const calls = 'fsync,fdatasync';
  const strace = spawn('strace', [
    ...['-f', '-p', String(round.instance.syncer.pid)],
    ...['-e', `trace=${calls}`, '-e', `inject=${calls}:delay_enter=2s`],
  ]);
  killOnExit(strace);
  let trace = '';
  strace.stderr.on('data', (chunk: Buffer) => {
    trace += chunk;
  });
  await round.until('strace to attach', () => trace.includes('attached'));
  await round.load();
  await round.until('a sync', () => trace.includes('sync('));
  const cutting = round.cut();
  // The process has its signal by now, but cannot end while strace holds it.
  strace.kill('SIGKILL');
  await cutting;
}

/** After the service has continued from a failed sync, whose data is then only in the cache. */
async function failedSync(round: Round): Promise<void> {
  const { world, instance, host, writer } = round;
  {
    using _supervisor = restartOnExit(world, instance);
    {
      const logged = round.followLog();
      await using _failure = await host.failSyncs();
      writer.start(BURST_WRITES);
      await round.until('a sync to fail', () => /(LOG|STATE)_WRITE/.test(logged().join()));
      await writer.stop();
    }
    await writer.write();
    await checkRecovered(world);
  }
  await load(round);
}

async function rehearsalStart(round: Round): Promise<void> {
  await REHEARSE.run(round.world, { name: REHEARSE.name, args: ['once'], phase: 'ending' });
  await sleep(round.upTo(200));
  await round.cut();
  await untilStarted(round.world);
  await finishTrial(round.world);
}

/** While the log has the only copy of the primary's writes at the standby's site. */
async function rehearsal(round: Round): Promise<void> {
  const { world } = round;
  await REHEARSE.run(world, { name: REHEARSE.name, args: ['once'] });
  await world.clients.stopTrial();
  await load(round);
  await untilPhase(world, 'rehearsing');
  await writeUntilReceived(world);
}

async function undo(round: Round): Promise<void> {
  const { world, instance } = round;
  const key = await writeAtStandby(world);
  const command = (): Program => instance.commandWithOptions(['promote', '--undo', '--yes']);
  if (await round.cutDuring('undo', command, 10)) world.episode.trial = undefined;
  await untilStarted(world);
  await finishTrial(world);
  checkSaved(round, key);
}

async function promotion(round: Round): Promise<void> {
  const { world, instance, network } = round;
  const lost = world.primary;
  await lost.kill();
  world.episode.abandoned = lost;
  const command = (): Program => instance.command(['promote', '--accept-loss']);
  if (await round.cutDuring('promote', command, 8)) await untilPhase(world, 'promoted');
  await failOver(world);
  network.forgetAcknowledgements();
  lost.start();
}

async function failback(round: Round): Promise<void> {
  const { world, instance } = round;
  const key = await writeAtStandby(world);
  await world.eventually('a later write', () => world.clients.write(world.primary.any));
  const isDone = await round.cutDuring('failback', () => instance.commandWithOptions(FAILBACK), 16);
  await untilStarted(world);
  const isMoot = (): Promise<boolean> => world.observe().then(() => !world.isPromoted);
  if (!isDone)
    await (world.isReplica ? insist(world, FAILBACK, { isMoot }) : succeed(world, FAILBACK));
  world.isPromoted = false;
  checkSaved(round, key);
}

function hasFile({ victims, network }: Round, pattern: RegExp, minBytes = 0): boolean {
  return victims
    .flatMap(each => network.hostOf(each).paths())
    .filter(path => pattern.test(path))
    .some(path => (statSync(path, { throwIfNoEntry: false })?.size ?? 0) >= minBytes);
}

/** Returns a new key that only the cluster which is about to be overwritten has. */
async function writeAtStandby(world: World): Promise<string> {
  const key = `/overwritten/${world.clients.ledger.acknowledged}`;
  await world.eventually('a write at the standby', async () => {
    const member = world.standby.any;
    // The service stops the writes of an old primary.
    const fence = { action: 'Deactivate', memberID: `${WRITE_FENCE_ID}`, alarm: 'Nospace' };
    if (world.isPromoted) await member.call('Maintenance/Alarm', fence);
    await member.put(key, '');
  });
  return key;
}

async function untilStarted(world: World): Promise<void> {
  for (const { name, syncer } of world.instances)
    await world.eventually(`${name} to start`, () => syncer.status());
}

async function untilPhase(world: World, phase: string): Promise<void> {
  await world.eventually(`the phase ${phase} to survive the cut`, async () => {
    const statuses = (await world.observe()).map(({ status }) => status);
    ok(
      statuses.some(status => status.phase === phase),
      describe(statuses[0]),
    );
  });
}

/** Does what systemd would, until the result is disposed of. */
function restartOnExit(world: World, instance: Instance): Disposable {
  let isWatching = true;
  const restart = (code: number | null): void => {
    if (!isWatching) return;
    world.log(`  ${instance.name} exited with ${code}, and is restarted`);
    instance.start();
    void instance.syncer.exited().then(restart);
  };
  void instance.syncer.exited().then(restart);
  return {
    [Symbol.dispose]: () => {
      isWatching = false;
    },
  };
}
