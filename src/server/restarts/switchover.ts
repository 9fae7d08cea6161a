import { failoverWith } from '../../promotion/options.ts';
import type { Restart } from '../../promotion/restarts.ts';
import { type Clients, findRestarts } from './restarts.ts';

/**
 * A switchover costs a client what a replica's planned promotion does, except that it may stay at
 * the old source. Pure.
 */
export function findSwitchoverRestarts(clients: Clients): readonly Restart[] {
  const planned = { request: failoverWith(), isFailover: false, isDone: true, mirror: undefined };
  return findRestarts({ ...planned, clients }).filter(({ kind }) => kind !== 'discovery');
}
