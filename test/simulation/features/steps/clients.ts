import assert from 'node:assert/strict';
import { type Action, inTurn } from '../../world/actions.ts';
import type { Stage } from '../../world/stage.ts';
import { clusterOf, type Role, type Side, stateAt } from './clusters.ts';
import { times, until, wait } from './flow.ts';
import { serviceOf } from './machines.ts';
import { untilEqual } from './replication.ts';

/* The applications, which write to the primary from the start, and tell `Judge`. */

export const stopClients: Action = ({ clients }) => clients.drain();

/** Each of these writes must be acknowledged. */
export const clientsWrite = (count: number): Action =>
  times(count, async ({ clients }) => assert(await clients.write(), 'a write has failed'));

/** Tells the operator and the judge of a change of roles that the script has made itself. */
export const clientsMoveTo =
  (side: Side): Action =>
  async stage => {
    stage.judge.forgetPrimary();
    stage.judge.moved();
    stage.world.primary = clusterOf(stage, side);
  };

/** `LeaseSweep` needs two passes to claim a lease that a killed process has granted. */
const SWEEP_MS = 100_000;

function haveLeasesEnded(stage: Stage): boolean {
  const { mode, ha } = serviceOf(stage).options;
  const ofActiveInstance = mode === 'mirror' && ha ? 1 : 0;
  const countAt = (role: Role): number => stateAt(stage, role).leases.size;
  return countAt('primary') === 0 && countAt('standby') <= ofActiveInstance;
}

/** Stops the clients, and waits for their leases and the checkpoint. Only the script then changes a cluster. */
export const quiet = inTurn(stopClients, until(haveLeasesEnded, SWEEP_MS), untilEqual, wait(2));
