import { ok } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Program } from '../../kit/program.ts';
import type { Action } from './action.ts';
import { describe } from './checks.ts';
import { TRIAL_LEASE } from './clients.ts';
import { insist, killLaterEachTime, WATCH_MS } from './commands.ts';
import { ensure } from './procedures.ts';
import { hostOf, outputOf, succeed } from './reverse.ts';
import { addUser, setPassword, writeForeignKeys } from './tenants.ts';
import { cleanUpAfterTest } from './test-cleanup.ts';
import type { Trial, World } from './world.ts';

/* rehearsal.md. Clients stay at the primary, while others write to the promoted standby. */

const UNDO = ['promote', '--undo', '--yes', '--json'];
const PLAN_PRINTED = 'will be saved and discarded';
const TRIAL_PASSWORD = 'only-in-the-trial';

export const REHEARSE: Action = {
  name: 'rehearse',
  weight: 12,
  args: [['once', 'once', 'once', 'command-killed']],
  phases: ['ending', 'giving'],
  endings: ['undo', 'undo', 'failover', 'failover', 'recover'],
  from: 'replicating',
  needsHealthyPair: true,
  isPossible: world => !world.isPromoted,
  async run(world, { args: [style], phase = style === 'once' ? undefined : 'ending' }) {
    const trial = await begin(world, undefined);
    world.clients.start();
    // In replica mode, it refuses for 30 s after the clients' last write through the standby.
    const result = await insist(world, ['rehearse', '--yes'], { phase });
    if (style === 'command-killed') await result?.command.kill();
    if (result?.outcome !== 'done') return;
    await world.eventually('the rehearsal to be reported', async () => {
      const [active] = await world.observe();
      ok(active?.status.phase === 'rehearsing', describe(active?.status));
    });
    trial.isRehearsing = true;
    await useStandby(world);
    trial.receivedRevision = await writeUntilReceived(world);
  },
};

const MISTAKEN_PROMOTION: Action = {
  name: 'mistaken-promotion',
  weight: 4,
  movesRecord: true,
  endings: ['undo', 'undo', 'recover'],
  from: 'replicating',
  needsHealthyPair: true,
  isPossible: world => !world.isPromoted,
  async run(world) {
    await begin(world, await world.eventually('a cluster ID', () => world.standby.any.clusterId()));
    await insist(world, ['promote']);
    world.clients.start();
    await useStandby(world);
    await world.eventually('a write', () => world.clients.write(world.primary.any));
  },
};

/** Faults may make it refuse or wait. `recover` then repeats it. */
const TAKE_BACK: Action = {
  name: 'undo',
  weight: 0,
  args: [['once', 'command-killed', 'instance-killed']],
  isPossible: ({ episode }) => episode.trial !== undefined && episode.abandoned === undefined,
  async run(world, { args: [style] }) {
    const { episode } = world;
    const args = await prepareUndo(world);
    const start = (): Program => hostOf(world).commandWithOptions(args);
    if (style === 'command-killed')
      await killLaterEachTime(start, ({ stderr }) => stderr.includes(PLAN_PRINTED));
    const command = start();
    for (const endMs = Date.now() + WATCH_MS; command.isRunning && Date.now() < endMs;) {
      if (style === 'instance-killed' && (await killIfResuming(world))) break;
      await sleep(10);
    }
    const code = await command.kill();
    if (code !== 0) world.log(`  undo: ${code === null ? 'killed' : outputOf(command)}`);
    ok(!command.stderr.includes('INTERNAL'), 'promote --undo has an internal error');
    // An interrupted rehearsal may still begin.
    if (code === 0 && !world.isMidOperation) episode.trial = undefined;
  },
};

export const REHEARSALS: readonly Action[] = [REHEARSE, MISTAKEN_PROMOTION, TAKE_BACK];

/** Takes back whatever is left of a trial, once the faults have ended. */
export async function finishTrial(world: World): Promise<void> {
  const { episode } = world;
  if (episode.trial !== undefined) {
    await world.until('the promotion to end', () => !episode.operation?.command.isRunning);
    await succeed(world, await prepareUndo(world));
    episode.trial = undefined;
  }
  await cleanUpAfterTest(world);
}

/** Stops the clients first, because a standby in replica mode must not commit their writes itself. */
async function begin(world: World, clusterId: string | undefined): Promise<Trial> {
  await world.clients.stop();
  world.episode.trial = { clusterId };
  world.episode.test = { site: world.standby, damage: new Set() };
  return world.episode.trial;
}

/** Returns the command's arguments. */
async function prepareUndo(world: World): Promise<string[]> {
  const { trial, test } = world.episode;
  ok(trial);
  // A mirror's undo refuses while clients write, so there the client only returns afterwards.
  if (!(world.isReplica && test?.outlastsUndo)) await world.clients.stopTrial();
  trial.isRehearsing = false;
  const { clusterId, confirmation = [] } = trial;
  return [...UNDO, ...(clusterId === undefined ? confirmation : [`--cluster-id=${clusterId}`])];
}

/** Everything that the pair's tenant does there must be discarded, and nothing that another does. */
async function useStandby(world: World): Promise<void> {
  const { standby, tenants, conditions, clients } = world;
  await ensure(world, standby, 'Lease/LeaseGrant', TRIAL_LEASE);
  await world.eventually('the standby to accept writes', () => clients.startTrial(standby));
  for (const tenant of tenants.filter(({ home }) => home === standby)) {
    if (conditions.auth) await addUser(world, tenant);
    await writeForeignKeys(world, tenant, standby);
  }
  const user = tenants[0]?.users.find(({ password }) => password !== undefined);
  if (user === undefined) return;
  await setPassword(world, standby, user.name, TRIAL_PASSWORD);
  user.withdrawn.push(TRIAL_PASSWORD);
}

/** Returns the revision of a new write at the primary. */
export async function writeUntilReceived(world: World): Promise<number> {
  const member = world.primary.any;
  const { revision, index } = await world.eventually('a write', async () => {
    const key = await world.clients.write(member);
    const revision = Number((await member.get(world.primary.keyRoot + key))?.mod_revision);
    const { raftIndex } = await member.call<{ raftIndex: string }>('Maintenance/Status');
    return { revision, index: world.conditions.source === 'watch' ? revision : Number(raftIndex) };
  });
  await world.eventually('the write to be received during the rehearsal', async () => {
    const [active] = await world.observe();
    ok((active?.status.positions.committed ?? 0) >= index, describe(active?.status));
  });
  return revision;
}

/** Restarts the active instance as soon as it has noticed the undo, or has added virtual members. */
async function killIfResuming(world: World): Promise<boolean> {
  const [active] = await world.observe();
  if (active === undefined) return false;
  const { phase, undo } = active.status;
  const isWaiting = ['rehearsing', 'promoting', 'promoted'].includes(phase);
  if (isWaiting && undo?.step !== 'fencing' && undo?.step !== 'saving') return false;
  world.episode.hasFaults = true;
  world.episode.instanceLosses += 1;
  await active.instance.kill();
  active.instance.start();
  return true;
}
