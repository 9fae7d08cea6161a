import { required } from '../../../../src/base/util/required.ts';
import { type Action, inTurn, option } from '../../world/actions.ts';
import type { Process } from '../../world/process.ts';
import type { Options, Service } from '../../world/service.ts';
import type { Stage } from '../../world/stage.ts';

/* The machines that run etcd-syncer: their services, options and files. */

/** The instances, the gateways at the sites of a and b, and the machines that a script has added. */
const MACHINE_NAMES = ['s0', 's1', 'ga', 'gb', 'kit1', 'kit2'] as const;
export type MachineName = (typeof MACHINE_NAMES)[number];
export type Machine = MachineName | Service;

export const isMachineName = (name: string): name is MachineName =>
  MACHINE_NAMES.some(each => each === name);

/** The first instance whose machine is up, if there is one. Steps use it unless they are given another. */
export const serviceOf = ({ world: { services } }: Stage): Service =>
  required(services.find(({ isUp }) => isUp) ?? services[0], 'a service');

export function machineOf(stage: Stage, machine: Machine = serviceOf(stage)): Service {
  if (typeof machine !== 'string') return machine;
  const named = stage.world.machines.find(({ name }) => name === machine);
  return required(named, machine);
}

export const processOf = (stage: Stage, machine?: Machine): Process =>
  required(machineOf(stage, machine).running, "the service's process");

/** Returns a further machine with the service's options and these changes. It runs no service yet. */
export function addMachine(stage: Stage, changes: Options = {}): Service {
  const machine = stage.world.installKit();
  const own = Object.entries(machine.options).filter(([name]) => name.includes('listen'));
  Object.assign(machine.options, serviceOf(stage).options, Object.fromEntries(own), changes);
  return machine;
}

/** Like `addMachine`, with no other options than these. */
export function addBareMachine({ world }: Stage, options: Options): Service {
  const machine = world.installKit();
  for (const name of Object.keys(machine.options))
    if (name !== 'data-dir') delete machine.options[name];
  Object.assign(machine.options, options);
  return machine;
}

/** Like `option`, for one machine. It takes effect at the next start or command. */
export const configure =
  (machine: Machine, changes: Options): Action =>
  async stage =>
    Object.assign(machineOf(stage, machine).options, changes);

/** Stops one machine's service with SIGTERM, until the actions have ended. */
export const whileStoppedAt =
  (machine: Machine, ...actions: Action[]): Action =>
  stage =>
    machineOf(stage, machine).whileStopped(() => inTurn(...actions)(stage));

/** Stops every instance. If all their machines are down, it boots one for the actions' commands. */
export const whileStopped =
  (...actions: Action[]): Action =>
  stage => {
    const service = serviceOf(stage);
    const boot: Action = async () => service.isUp || service.start();
    const stop = (work: Action, each: Service): Action => whileStoppedAt(each, work);
    return stage.world.services.reduce(stop, inTurn(boot, ...actions))(stage);
  };

/** Sends SIGKILL to every instance. Its service starts it again after a few seconds. */
export const killProcesses: Action = async ({ world }) => {
  for (const { running } of world.services) running?.crash();
};
export const whileKilled = (...actions: Action[]): Action =>
  inTurn(killProcesses, whileStopped(...actions));

export const restart = (machine: Machine): Action => whileStoppedAt(machine);
export const restartWith = (name: string, value: unknown): Action =>
  whileStopped(option(name, value));
