import { ok } from 'node:assert/strict';
import { cpSync, lstatSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NextStep } from '../../../src/base/model/next-step.ts';
import type { Status } from '../../../src/server/status/status.ts';
import type { Dice } from '../../oracle/dice.ts';
import { type Action, isReplica } from './action.ts';
import { describe } from './checks.ts';
import type { Instance } from './instance.ts';
import type { Conditions, Step } from './life.ts';
import { assertPrimaryRecord } from './primary-record.ts';
import { hostOf, outputOf, succeed } from './reverse.ts';
import type { World } from './world.ts';

/*
 * `mix=recovery`: an operation leaves the pair in some state, etcd-syncer loses what it has stored, and
 * an operator who knows nothing else does what `status --json` gives as the next step.
 */

const MAX_STEPS = 5;
/** The operator acts on a step once it has been shown for this long. */
const STEADY_MS = 3_000;
const POLL_MS = 250;
const WAIT: NextStep = { action: 'wait' };
const WITH_TIMES = { recursive: true, preserveTimestamps: true };

/** After an interrupted operation, either cluster may end as the primary. No write is lost then. */
const undecided = new WeakSet<World>();

/** These leave the checks to `follow`. The others would rely on what the instances remember. */
const OPERATIONS: readonly Action[] = [
  {
    name: 'disaster',
    weight: 5,
    args: [['service', 'service', 'standby-only']],
    async run(world, { args: [by] }) {
      const { primary, standby, clients, instances } = world;
      await Promise.all(instances.map(instance => instance.kill()));
      await world.eventually('a write that will be lost', () => clients.write(primary.any));
      await primary.kill();
      const peers = world.isReplica ? [`--standby-peers=${standby.peerUrls}`] : [];
      const alone = ['--standby-only', `--dest-endpoints=${standby.clientUrls}`, ...peers];
      if (by === 'service') await startAll(world);
      const flags = by === 'service' ? ['--leases-in-background'] : alone;
      const { stdout } = await succeed(world, ['promote', '--accept-loss', '--json', ...flags]);
      clients.ledger.failOver(JSON.parse(stdout).revision);
      await moveClients(world);
    },
  },
  {
    name: 'planned-promotion',
    weight: 1,
    async run(world) {
      await succeed(world, ['promote', '--leases-in-background']);
      await moveClients(world);
    },
  },
  {
    name: 'swap',
    weight: 2,
    appliesTo: isReplica,
    isPossible: ({ instances, conditions }) => instances.length === conditions.instances,
    async run(world) {
      await succeed(world, ['switchover', '--yes']);
      await moveClients(world);
    },
  },
  {
    name: 'interrupted',
    weight: 4,
    args: [
      ['failover', 'failover', 'planned'],
      ['0', '100', '300', '800'],
    ],
    isPossible: ({ instances, conditions }) => instances.length === conditions.instances,
    async run(world, { args: [what, delayMs] }) {
      const { primary, instances, isReplica } = world;
      if (what === 'failover') await primary.kill();
      const planned = isReplica ? ['switchover', '--yes'] : ['promote'];
      const command = hostOf(world).command(
        what === 'failover' ? ['promote', '--accept-loss'] : planned,
      );
      const hasBegun = async (instance: Instance): Promise<boolean> => {
        const { promotion, switchover } = (await instance.status()) ?? {};
        return promotion !== undefined || switchover?.attempt?.step.endsWith('ing') === true;
      };
      await world.until('the operation to begin', async () => {
        const begun = await Promise.all(instances.map(hasBegun));
        return begun.includes(true) || !command.isRunning;
      });
      await sleep(Number(delayMs));
      await Promise.all(instances.map(instance => instance.kill()));
      undecided.add(world);
    },
  },
  {
    name: 'open-rehearsal',
    weight: 2,
    run: async world => void (await succeed(world, ['rehearse', '--yes'])),
  },
  { name: 'nothing', weight: 1, run: async () => undefined },
];

const BACK_UP: Action = {
  name: 'back-up',
  weight: 0,
  async run(world) {
    for (const instance of world.instances) {
      await instance.kill();
      const backup = backupOf(world, instance);
      rmSync(backup, { recursive: true, force: true });
      cpSync(instance.syncer.dataDir, backup, { ...WITH_TIMES, filter: isNoSocket });
    }
    await startAll(world);
    await world.eventually('replication', () => assertReplicates(world));
  },
};

const LOSE: Action = {
  name: 'lose',
  weight: 0,
  args: [['directory', 'directory', 'newer-state', 'newer-state', 'instance']],
  async run(world, { args: [what] }) {
    const { instances } = world;
    if (what === 'instance' && instances.length > 1) {
      await instances.pop()?.[Symbol.asyncDispose]();
      return;
    }
    await Promise.all(instances.map(instance => instance.loseDisk()));
    if (what === 'newer-state')
      for (const each of instances) cpSync(backupOf(world, each), each.syncer.dataDir, WITH_TIMES);
  },
};

const FOLLOW: Action = {
  name: 'follow',
  weight: 0,
  args: [['once', 'once', 'again']],
  async run(world, { args: [again] }) {
    await startAll(world);
    for (let taken = 0; ; taken += 1) {
      const step = await nextStep(world);
      if (step === undefined) break;
      ok(taken < MAX_STEPS, `no pair after ${MAX_STEPS} steps: ${JSON.stringify(step)}`);
      world.log(`  next step: ${step.action === 'run' ? step.args.slice(0, 2) : step.needs}`);
      await take(world, step);
      // The list of lost writes does not exist yet.
      if (step.action === 'supply' && taken === 0 && again === 'again') await loseAgain(world);
    }
    if (undecided.delete(world)) await followService(world);
    await world.eventually('a write to arrive', () => assertReplicates(world));
    await world.eventually('the record to name the primary', () => assertPrimaryRecord(world));
    await checkWrites(world);
  },
};

export const RECOVERY_ACTIONS: readonly Action[] = [...OPERATIONS, BACK_UP, LOSE, FOLLOW];

/** Each backup is restored after a random number of later operations. */
export function recoverySteps(dice: Dice, episodes: number, conditions: Conditions): Step[] {
  const stepOf = ({ name, args = [] }: Action): Step => ({
    name,
    args: args.map(values => dice.pick(values)),
  });
  const possible = OPERATIONS.filter(({ appliesTo }) => appliesTo?.(conditions) !== false);
  return Array.from({ length: episodes }, (_, episode) => [
    ...(episode === 0 || dice.chance(0.3) ? [BACK_UP] : []),
    dice.weighted(possible.map(row => [row.weight, row] as const)),
    ...(dice.chance(0.85) ? [LOSE] : []),
    FOLLOW,
  ])
    .flat()
    .map(stepOf);
}

type Task = Exclude<NextStep, { action: 'wait' }>;

/** Returns undefined once an instance replicates. */
async function nextStep(world: World): Promise<Task | undefined> {
  let [shown, sinceMs] = ['', 0];
  return await world.eventually('a next step, or replication', async () => {
    await sleep(POLL_MS);
    const statuses = await Promise.all(world.instances.map(instance => instance.status()));
    const status = statuses.find(each => each?.ha?.role === 'writer') ?? statuses[0];
    const step = isReplicating(status) ? undefined : (status?.verdict?.next_step ?? WAIT);
    const text = JSON.stringify([step?.action, step?.action === 'run' && step.args]);
    if (text !== shown) [shown, sinceMs] = [text, Date.now()];
    // Nothing can be supplied while every cluster runs, and this operator can repair nothing.
    const isDown = world.sites.some(site => !site.isComplete);
    const isTask = step?.action === 'run' || (step?.action === 'supply' && isDown);
    ok(step === undefined || isTask, `${describe(status)}: ${status?.verdict?.action}`);
    ok(Date.now() - sinceMs >= STEADY_MS, `${describe(status)}, but not for long`);
    return step as Task | undefined;
  });
}

function isReplicating(status: Status | undefined): boolean {
  return status?.phase === 'replicating' && status.verdict?.state !== 'bad';
}

async function take(world: World, step: Task): Promise<void> {
  if (step.action === 'supply') {
    for (const site of world.sites) site.start();
    return;
  }
  const instance = hostOf(world);
  if (step.while_stopped) await instance.kill('SIGTERM');
  const command = instance.commandAsPrinted([...step.args, '--yes']);
  await world.until(`${step.args[0]} to end`, () => !command.isRunning);
  if ((await command.exited()) !== 0)
    world.log(`  it failed: ${command.stdout.slice(-600)} ${outputOf(command)}`);
  await startAll(world);
}

async function loseAgain(world: World): Promise<void> {
  await Promise.all(world.instances.map(instance => instance.loseDisk()));
  await startAll(world);
}

async function startAll(world: World): Promise<void> {
  for (const instance of world.instances) instance.start();
  for (const { name, syncer } of world.instances)
    await world.eventually(`${name} to start`, () => syncer.status());
}

async function followService(world: World): Promise<void> {
  const statuses = await Promise.all(world.instances.map(instance => instance.status()));
  const sourceId = statuses.find(isReplicating)?.source.cluster_id;
  const oldId = await world.eventually('its ID', () => world.primary.any.clusterId());
  if (sourceId !== oldId) await moveClients(world);
}

async function moveClients(world: World): Promise<void> {
  if (!world.isReplica) world.clients.ledger.renumber();
  world.primary = world.standby;
  await world.eventually('a write at the new primary', () =>
    world.clients.write(world.primary.any),
  );
}

/** It fails if the pair replicates in the other direction. */
async function assertReplicates({ primary, standby, clients }: World): Promise<void> {
  const key = await clients.write(primary.any);
  await sleep(2 * POLL_MS);
  const keys = (await standby.any.keys()).map(each => String(each.key));
  ok(keys.includes(key), `${standby.name} lacks a write at ${primary.name}`);
}

/** Every acknowledged write is at the primary, or listed as lost. */
async function checkWrites(world: World): Promise<void> {
  const { ledger } = world.clients;
  const problems = ledger.audit(await world.eventually('the keys', () => world.primary.any.keys()));
  ok(problems.length === 0, problems.slice(0, 3).join('; '));
  const lists = world.instances.flatMap(({ syncer: { dataDir } }) =>
    readdirSync(dataDir, { recursive: true, encoding: 'utf8' })
      .filter(name => name.endsWith('changes.jsonl'))
      .map(name => readFileSync(join(dataDir, name), 'utf8')),
  );
  const unlisted = [...ledger.lost].filter(key => !lists.join().includes(`"key":"${key}"`));
  ok(unlisted.length === 0, `${unlisted} is lost, and not listed`);
  ledger.lost.clear();
}

function backupOf(world: World, { name }: Instance): string {
  return join(world.dir, `backup-${name}`);
}

function isNoSocket(path: string): boolean {
  return !lstatSync(path).isSocket();
}
