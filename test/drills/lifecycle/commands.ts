import { ok } from 'node:assert/strict';
import { setTimeout as sleep } from 'node:timers/promises';
import { membersListedBy } from '../../kit/peer-port.ts';
import type { Program } from '../../kit/program.ts';
import type { Member } from './member.ts';
import type { World } from './world.ts';

/** A fault can hold up a command until it is repaired, so the operator stops watching. */
export const WATCH_MS = 15_000;
const POLL_MS = 15;
const KILL_POLL_MS = 5;
const REPEAT_MS = 1_000;
const KILL_DELAYS_MS = [0, 25, 100, 400];

export interface Attempt {
  readonly outcome: 'done' | 'at the phase' | 'refused' | 'waiting';
  readonly command: Program;
  /** Continues to watch a command that is waiting. */
  watch(): Promise<Attempt>;
}

/** Runs a command at the active instance, until it exits or the service reaches the phase. */
export async function attempt(
  world: World,
  args: readonly string[],
  phase?: string,
): Promise<Attempt> {
  const { instance } = await world.eventually('an instance to respond', async () => {
    const views = await world.observe();
    // An instance that lost its disk, or missed the promotion, refuses a failback, and points to the others.
    const { stdout = '', stderr = '' } = world.episode.operation?.command ?? {};
    const wasRefused = (stdout + stderr).includes('on another instance');
    const active = views.at(wasRefused ? -1 : 0);
    ok(active, 'none does');
    return active;
  });
  const [name = ''] = args;
  const logStart = instance.syncer.output.length;
  const command = instance.command([...args, '--json']);
  const operation = { name, command, isDone: false };
  world.episode.operation = operation;
  const isAtPhase = async (): Promise<boolean> => {
    if (phase === undefined) return false;
    // The log shows even the shortest phase, but has none of a promotion in replica mode.
    if (instance.syncer.output.includes(`"step":"${phase}`, logStart)) return true;
    return (
      name === 'promote' && (await instance.status())?.promotion?.step.startsWith(phase) === true
    );
  };
  const watch = async (): Promise<Attempt> => {
    const deadline = Date.now() + WATCH_MS;
    for (; command.isRunning; await sleep(POLL_MS)) {
      if (await isAtPhase()) return { outcome: 'at the phase', command, watch };
      if (Date.now() > deadline) return { outcome: 'waiting', command, watch };
    }
    operation.isDone = (await command.exited()) === 0;
    if (!operation.isDone) world.log(`  ${name}: ${reasonOf(command)}`);
    ok(
      operation.isDone || !reasonOf(command).includes('INTERNAL'),
      `${name} has an internal error`,
    );
    return { outcome: operation.isDone ? 'done' : 'refused', command, watch };
  };
  return await watch();
}

interface Insistence {
  readonly phase?: string | undefined;
  /** True once the command is no longer needed. */
  readonly isMoot?: () => Promise<boolean>;
  readonly mayRefuse?: boolean;
}

/**
 * Repeats a command until it succeeds or reaches the phase. Even a healthy pair may refuse once, or
 * roll back, on a busy machine.
 */
export async function insist(
  world: World,
  args: readonly string[],
  { phase, isMoot, mayRefuse }: Insistence = {},
): Promise<Attempt | undefined> {
  let last: Attempt | undefined;
  return await world.eventually(`${args[0]} to succeed`, async () => {
    if (last?.outcome === 'refused') await sleep(REPEAT_MS);
    if (await isMoot?.()) return undefined;
    last = await (last?.outcome === 'waiting' ? last.watch() : attempt(world, args, phase));
    const { outcome, command } = last;
    ok(outcome === 'refused' ? mayRefuse : outcome !== 'waiting', reasonOf(command));
    return last;
  });
}

/** Returns false if the command has ended first. */
async function killWhen(
  command: Program,
  isDue: (command: Program) => Promise<boolean>,
): Promise<boolean> {
  while (command.isRunning && !(await isDue(command))) await sleep(KILL_POLL_MS);
  return (await command.kill()) === null;
}

/** Kills a command at its first step, repeats it up to the second, and so on. */
export async function killAtEachStep(
  start: () => Program,
  steps: readonly string[],
): Promise<void> {
  for (const i of steps.keys()) {
    await killWhen(start(), async ({ stderr }) =>
      steps.slice(i).some(name => new RegExp(`"step":"${name}| step=${name}`).test(stderr)),
    );
  }
}

/** Kills a command that has no steps in its log, each time longer after it has begun its work. */
export async function killLaterEachTime(
  start: () => Program,
  hasBegun: (command: Program) => boolean,
): Promise<void> {
  const endMs = Date.now() + WATCH_MS;
  for (const delayMs of KILL_DELAYS_MS) {
    const isDue = async (command: Program): Promise<boolean> =>
      hasBegun(command) ? await sleep(delayMs, true) : Date.now() > endMs;
    if (!(await killWhen(start(), isDue)) || Date.now() > endMs) return;
  }
}

/** Kills and repeats a command whenever it has added or removed a member, until it ends. */
export async function killAtEachChange(start: () => Program, { server }: Member): Promise<void> {
  const countMembers = async (): Promise<number> => (await membersListedBy(server)).length;
  for (let isKilled = true; isKilled;) {
    const before = await countMembers();
    isKilled = await killWhen(start(), async () => (await countMembers()) !== before);
  }
}

function reasonOf({ stdout, stderr }: Program): string {
  const reported = /"(?:error|blockers|hindrances)":\s*[[{]\s*([^\]}\s][^\]}]*)/.exec(stdout)?.[1];
  return (reported ?? stderr.trim().slice(-400)).replaceAll(/\s+/g, ' ');
}
