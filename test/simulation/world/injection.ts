import type { Host } from '../machine/host.ts';
import { FAILURES, type Failure } from '../machine/network.ts';
import type { Action } from './actions.ts';
import { type Call, type Event, type Fault, nameOf, type Role } from './faults.ts';
import { loseSite } from './operations.ts';
import type { Process } from './process.ts';
import type { Stage } from './stage.ts';
import type { World } from './world.ts';

/** A cluster without a leader never answers a write, and a longer pause would be a fault of its own. */
const MAX_PAUSE_MS = 100;

/** Runs an action, and injects the first fault that `faultAt` returns for a call. Returns false if there was none. */
export async function withInjection(
  stage: Stage,
  act: Action,
  faultAt: (call: Call) => Fault | undefined,
): Promise<boolean> {
  const { world } = stage;
  const { network } = world;
  const acted = Promise.withResolvers<void>();
  let aftermath: Promise<void> | undefined;
  network.failureOf = (host, name, target) => {
    if (!isProcess(host) || host.args[0] === 'status') return undefined;
    const call = { process: host.name, name, target, cluster: roleAt(world, target) };
    const fault = faultAt(call);
    if (fault === undefined) return undefined;
    network.failureOf = undefined;
    world.note(fault, world.console, `at ${nameOf(call)}`);
    if (isFailure(fault)) return fault;
    host.freeze();
    world.console.after(0, () => {
      aftermath = happen(stage, fault, host, acted.promise);
    });
    return undefined;
  };
  await act(stage);
  const isInjected = network.failureOf === undefined;
  network.failureOf = undefined;
  acted.resolve();
  await aftermath;
  return isInjected;
}

/** Makes a script of a case of the sweep, whose number would change with the program. */
export const injecting =
  (fault: Fault, at: RegExp, act: Action): Action =>
  async stage => {
    if (!(await withInjection(stage, act, call => (at.test(nameOf(call)) ? fault : undefined))))
      throw new Error(`no call matches ${at}`);
  };

/** Only the bundle can load process.ts, and the tests load the scripts themselves to list them. */
function isProcess(host: Host): host is Process {
  return 'args' in host;
}

function isFailure(fault: Fault): fault is Failure {
  return FAILURES.some(each => each === fault);
}

function roleAt(world: World, target: string): Role | undefined {
  return (['primary', 'standby'] as const).find(role =>
    world[role].members.some(({ address }) => target.startsWith(`${address}:`)),
  );
}

/** The caller is frozen, so that its call comes after the event. */
async function happen(
  stage: Stage,
  event: Event,
  caller: Host,
  operation: Promise<void>,
): Promise<void> {
  const { world, clients } = stage;
  const cluster = event.includes('primary') ? world.primary : world.standby;
  if (event.endsWith('-lost')) {
    caller.thaw();
    return await loseSite(stage, cluster, operation);
  }
  // The situations that lose writes lose one to the setting, so `undo --saved` competes for that key.
  const write = cluster === world.primary ? clients.writeSetting() : clients.strayWrite(cluster);
  await Promise.race([write, world.sleep(MAX_PAUSE_MS)]);
  caller.thaw();
}
