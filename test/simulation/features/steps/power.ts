import type { Host } from '../../machine/host.ts';
import { type Action, inTurn, powerOff, powerOn } from '../../world/actions.ts';
import type { Stage } from '../../world/stage.ts';
import { type ClusterName, clusterOf } from './clusters.ts';
import { given, wait } from './flow.ts';
import { isMachineName, type Machine, machineOf } from './machines.ts';
import { activeOf } from './status.ts';

/* Crashing, starting and freezing hosts. */

/** A cluster stands for all its members. */
type Target = ClusterName | Machine | 'instances' | Host;

function hostsOf(stage: Stage, target: Target): readonly Host[] {
  if (typeof target !== 'string') return [target];
  if (target === 'instances') return stage.world.services;
  return isMachineName(target) ? [machineOf(stage, target)] : clusterOf(stage, target).members;
}

const atEachHost =
  (act: (host: Host) => unknown) =>
  (target: Target): Action =>
  async stage =>
    hostsOf(stage, target).forEach(act);

/** Like a power failure. */
export const kill = atEachHost(host => host.crash());
/** Does not wait until the hosts are ready. */
export const start = atEachHost(host => host.isUp || host.start());
export const freeze = atEachHost(host => host.freeze());
export const thaw = atEachHost(host => host.thaw());

export const killActive = given(activeOf, active => [kill(active)]);

/** Starts both clusters and the instances, and gives them time to connect. */
export const startAll = inTurn(start('a'), start('b'), start('instances'), wait(10));

export const reboot = inTurn(powerOff, powerOn);
