import { required } from '../../../../src/base/util/required.ts';
import type { Status } from '../../../../src/server/status/status.ts';
import { type Action, inTurn } from '../../world/actions.ts';
import { adviceIn } from '../../world/advice.ts';
import type { Service } from '../../world/service.ts';
import type { Stage } from '../../world/stage.ts';
import { leaderOf, revisionAt } from './clusters.ts';
import { WAIT_MS } from './flow.ts';
import { type Machine, machineOf, restartWith } from './machines.ts';

/* What `status` reports. These steps wait without an operator. */

type Condition = (status: Status) => unknown;

export const DIVERGED = 'SOURCE_HISTORY_DIVERGED';

/** Returns undefined if the service does not respond. */
export async function pollStatus(service: Service): Promise<Status | undefined> {
  return adviceIn(await service.run(['status', '--json'])).status;
}

export async function statusOf(stage: Stage, machine?: Machine): Promise<Status> {
  return required(await pollStatus(machineOf(stage, machine)), 'a status');
}

/** Waits for a status that meets the condition, and returns it. By default, any instance may report it. */
export const untilStatus =
  (condition: Condition, machine?: Machine, pollMs = 1_000) =>
  async (stage: Stage): Promise<Status> => {
    const { world } = stage;
    const services = machine === undefined ? world.services : [machineOf(stage, machine)];
    let last: string | undefined;
    for (const endMs = world.now + WAIT_MS; world.now < endMs; await world.sleep(pollMs))
      for (const service of services) {
        const status = await pollStatus(service);
        if (status !== undefined && condition(status)) return status;
        last = JSON.stringify(status?.verdict) ?? service.lastExit?.stderr ?? last;
      }
    throw new Error(`no status meets ${condition}; the last was ${last}`);
  };

export const untilEachStatus =
  (condition: Condition): Action =>
  async stage => {
    for (const service of stage.world.services) await untilStatus(condition, service)(stage);
  };

export const isReplicating: Condition = ({ phase, verdict }) =>
  phase === 'replicating' && verdict?.state !== 'bad';
export const isRehearsing: Condition = ({ phase }) => phase === 'rehearsing';
export const isGood: Condition = ({ verdict }) => verdict?.state === 'good';
export const isActive: Condition = ({ ha }) => ha?.role === 'writer';
export const isWarm: Condition = ({ ha }) => ha?.passive?.warm === true;

export const untilReplicating = untilStatus(isReplicating);
export const untilRehearsing = untilStatus(isRehearsing);
export const untilPromoted = untilStatus(({ phase }) => phase === 'promoted');
export const untilGood = untilStatus(isGood);
export const untilWarm = untilStatus(isWarm);
export const untilActive = untilStatus(status => isActive(status) && isReplicating(status));

export const untilVerdict = (code: string): Action =>
  untilStatus(({ verdict }) => verdict?.code === code);
export const untilError = (code: string, machine?: Machine): Action =>
  untilStatus(({ last_errors }) => last_errors.some(error => error.code === code), machine);
export const untilCanFailOver = (answer: 'yes' | 'no'): Action =>
  untilStatus(({ failover }) => failover?.answer === answer);

/** Waits until an instance has stored everything that the primary has committed so far. */
export const untilReceived: Action = stage => {
  const isWatch = stage.world.setup.source === 'watch';
  const last = isWatch ? revisionAt(stage, 'primary') : leaderOf(stage, 'primary').log.commit;
  return untilStatus(
    ({ positions }) => Math.min(positions.committed, positions.durable ?? 0) >= last,
  )(stage);
};

export async function activeOf({ world }: Stage): Promise<Service> {
  for (const service of world.services) {
    const status = await pollStatus(service);
    if (status !== undefined && isActive(status)) return service;
  }
  throw new Error('no instance is active');
}

export async function instancesOf(stage: Stage): Promise<[active: Service, passive: Service]> {
  const active = await activeOf(stage);
  const passive = stage.world.services.find(each => each !== active);
  return [active, required(passive, 'a passive instance')];
}

/** Makes the only instance an active one. */
export const turnOnHa = inTurn(restartWith('ha', true), untilActive);
