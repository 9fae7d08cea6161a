import { inspect } from 'node:util';
import { SyncerError, toSyncerError } from '../../../src/base/errors/errors.ts';
import type { Context } from '../../../src/config/context.ts';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import { FINISH_REQUEST } from '../../../src/server/operations/promotion-queue.ts';
import { MIN_SKIPPED_REVISIONS } from '../../../src/promotion/skip-plan.ts';
import { releaseSource } from '../../../src/replica/standby-only/release.ts';
import { ReplicaStandbyPromotion } from '../../../src/replica/standby-only/standby-promotion.ts';
import { createLogger } from '../edge/unused.ts';
import { Host } from '../machine/host.ts';
import type { Cluster, World } from './world.ts';

/* The commands that need no instance. Each run gets a new host, as if it had no disk. */

const REQUEST = { ...FINISH_REQUEST, acceptLoss: true, bumpMargin: MIN_SKIPPED_REVISIONS };
const REFUSALS: readonly string[] = [
  'PROMOTE_STANDBY_SERVED',
  'RELEASE_REFUSED',
  'STANDBY_MEMBERS',
];
const MAX_RUNS = 30;

export interface RecoveryCommand {
  readonly name: string;
  readonly option: 'standbyPeers' | 'sourcePeers';
  run(context: Context): Promise<unknown>;
}

export const STANDBY_ONLY: RecoveryCommand = {
  name: 'standby-only',
  option: 'standbyPeers',
  async run(context) {
    const promotion = new ReplicaStandbyPromotion(context, REQUEST);
    await promotion.run(new AbortController().signal);
    const [blocker] = promotion.status.hindrances;
    if (blocker !== undefined) throw new SyncerError(blocker.code ?? 'INTERNAL', blocker.text);
  },
};

export const RELEASE: RecoveryCommand = {
  name: 'release',
  option: 'sourcePeers',
  run: context => releaseSource(context, async () => true, new AbortController().signal),
};

interface Run {
  readonly host: Host;
  /** `done` or the error code, once it has ended by itself. */
  outcome?: string;
}

/** Starts a command with the address of one of these members. */
export function launch(world: World, command: RecoveryCommand, members: Cluster['members']): Run {
  const host = new Host(world.network, `command${world.network.hosts.length}`);
  const run: Run = { host };
  const flags = { mode: 'replica', [command.option]: [world.dice.pick(members).peerUrl] };
  host.start();
  host.after(0, async () => {
    const error = await command
      .run(contextOn(world, host, flags))
      .then(() => undefined, toSyncerError);
    if (error?.code === 'INTERNAL') throw error;
    run.outcome = error?.code ?? 'done';
    world.note(`${command.name} ${run.outcome}`, host, error?.message);
    host.after(0, () => host.crash());
  });
  return run;
}

/**
 * Repeats a command until it succeeds or refuses. Returns `done` or the error code.
 *
 * @param disturb called with each run's host, to kill or freeze it
 */
export async function insist(
  world: World,
  command: RecoveryCommand,
  { members }: Cluster,
  disturb: (host: Host) => void = () => undefined,
): Promise<string> {
  for (let runs = 0; runs < MAX_RUNS; runs += 1) {
    const run = launch(world, command, members);
    const { host } = run;
    disturb(host);
    if (!(await world.until(() => !host.isUp, 200_000))) throw new Error(`${command.name} hangs`);
    const { outcome } = run;
    if (outcome === 'done' || (outcome && REFUSALS.includes(outcome))) return outcome;
    await world.sleep(world.dice.roll(2_000));
  }
  throw new Error(`${command.name} keeps failing`);
}

/** Runs a command once or twice at the same time, and kills or freezes some of its runs. */
export async function runDisturbed(
  world: World,
  command: RecoveryCommand,
  cluster: Cluster,
): Promise<string[]> {
  const { dice, console } = world;
  let faults = dice.pick([0, 1, 2, 3]);
  const disturb = (host: Host): void => {
    if (faults-- <= 0) return;
    const strike = (): void => {
      if (!host.isUp) return;
      const isKill = dice.chance(0.7);
      world.note(`${command.name} ${isKill ? 'killed' : 'frozen'}`, host);
      if (isKill) host.crash();
      else host.freeze();
      console.after(dice.roll(8_000), () => host.thaw());
    };
    console.after(dice.roll(command === RELEASE ? 5_000 : 2_500), strike);
  };
  const delays = dice.pick([[0], [0, dice.roll(dice.pick([5, 100, 2_000]))]]);
  if (delays.length > 1) world.note(`${command.name} twice`);
  return await Promise.all(
    delays.map(delayMs =>
      world.sleep(delayMs).then(() => insist(world, command, cluster, disturb)),
    ),
  );
}

function contextOn(world: World, host: Host, flags: GivenFlags): Context {
  host.onLog = (_level, fields, text) => {
    if (text.startsWith('recording'))
      world.note(`marks ${(fields as { step: string }).step}`, host);
    else if (world.isTraced)
      world.log(host, `| ${text} ${inspect(fields, { breakLength: Infinity })}`);
  };
  return { config: loadConfig(flags, {}), environment: {}, logger: createLogger() };
}
