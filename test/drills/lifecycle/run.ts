import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { throwIfCrashed } from '../../kit/crashes.ts';
import type { Action } from './action.ts';
import { checkRecovered, checkStep } from './checks.ts';
import { DESTRUCTIVE_REHEARSAL } from './destructive-rehearsal.ts';
import { checkFailoverAnswer } from './failover-answer.ts';
import { FAULTS, WAIT } from './faults.ts';
import { GATEWAY_FAULT, Gateway } from './gateway.ts';
import { type Conditions, type Life, printLife, printStep, type Step } from './life.ts';
import { LoopbackNetwork } from './loopback-network.ts';
import { MIRROR_EVENTS } from './mirror-events.ts';
import type { Network } from './network.ts';
import { NETWORK_FAULTS } from './network-faults.ts';
import { OPERATIONS } from './operations.ts';
import { install, startInstances } from './procedures.ts';
import { RECOVER } from './recover.ts';
import { RECOVERY_ACTIONS } from './recovery.ts';
import { REHEARSALS } from './rehearsal.ts';
import { SitesNetwork } from './sites-network.ts';
import { SLEEPING_INSTANCES } from './sleeper.ts';
import { addTenants } from './tenants.ts';
import { World, type WorldOptions } from './world.ts';

const ALL_FAULTS = [...FAULTS, ...NETWORK_FAULTS];
const ACTIONS: readonly Action[] = [
  ...OPERATIONS,
  ...REHEARSALS,
  DESTRUCTIVE_REHEARSAL,
  ...SLEEPING_INSTANCES,
  ...ALL_FAULTS,
  ...MIRROR_EVENTS,
  GATEWAY_FAULT,
  WAIT,
  RECOVER,
  ...RECOVERY_ACTIONS,
];
/** Read at import, before the drill moves its temporary files to a folder that it removes. */
const LOGS = join(tmpdir(), 'etcd-syncer-failed-life-');

export interface LifeResult {
  /** The steps that were not skipped, up to any that failed. */
  readonly steps: readonly Step[];
  readonly writes: number;
  readonly failure?: { readonly reason: string; readonly replay: string; readonly logs: string };
}

/** Sets up a new pair, and takes it through the steps until a check fails. */
export async function runLife(
  { conditions, steps }: Life,
  options: WorldOptions,
): Promise<LifeResult> {
  const planned = steps.map(step => ({ step, action: actionOf(step) }));
  await using world = new World(conditions, await createNetwork(conditions), options);
  const { ledger } = world.clients;
  const taken: Step[] = [];
  try {
    await install(world);
    if (!world.isReplica) await addTenants(world);
    if (conditions.gateway) world.gateway = await Gateway.start(world);
    startInstances(world);
    await checkRecovered(world);
    await world.gateway?.checkRecovered();
    world.clients.start();
    for (const { step, action } of planned) {
      throwIfCrashed();
      if (action.needsHealthyPair && !world.isHealthy) continue;
      if (action.isPossible?.(world, step) === false) continue;
      world.log(printStep(step));
      taken.push(step);
      if (ALL_FAULTS.includes(action)) world.episode.hasFaults = true;
      await world.gateway?.beforeStep(action);
      await action.run(world, step);
      if (action === GATEWAY_FAULT || RECOVERY_ACTIONS.includes(action)) continue;
      // A phase can end within milliseconds, so nothing may delay the step that interrupts it.
      // The checks follow that step.
      if (step.phase !== undefined && (world.isMidOperation || world.episode.isAdopting)) continue;
      await world.observe();
      if (step.phase === undefined && action !== RECOVER) await checkStep(world);
      await checkFailoverAnswer(world);
    }
    throwIfCrashed();
    return { steps: taken, writes: ledger.acknowledged };
  } catch (error) {
    const reason = error instanceof Error ? error.message : String(error);
    const life = printLife({ conditions, steps: taken });
    const replay = `npm run drills -- --only lifecycle --releases ${options.programs.version} --life '${life}'`;
    const logs = mkdtempSync(LOGS);
    await world.saveLogs(logs);
    return { steps: taken, writes: ledger.acknowledged, failure: { reason, replay, logs } };
  }
}

async function createNetwork(conditions: Conditions): Promise<Network> {
  const { network, tls, names, paths } = conditions;
  if (network === 'sites') return await SitesNetwork.create(conditions);
  if (tls || names || paths > 1) throw new Error('tls, names and paths need network=sites');
  return new LoopbackNetwork();
}

/** Throws unless a row of the tables allows the step. */
export function actionOf(step: Step): Action {
  const action = ACTIONS.find(
    ({ name, args = [], phases = [] }) =>
      name === step.name &&
      args.length === step.args.length &&
      step.args.every((arg, i) => args[i]?.includes(arg)) &&
      (step.phase === undefined || phases.includes(step.phase)),
  );
  if (action === undefined) throw new Error(`unknown step ${printStep(step)}`);
  return action;
}
