import type { GatewayStatus } from '../../../../src/gateway/status.ts';
import { targetsOf } from '../../edge/forwarder.ts';
import type { Action } from '../../world/actions.ts';
import type { Service } from '../../world/service.ts';
import type { Stage } from '../../world/stage.ts';
import { spawn } from './commands.ts';
import { WAIT_MS } from './flow.ts';
import { machineOf } from './machines.ts';

/* Where the gateways lead, and what they report. */

/** The gateway at the first primary's site. */
export const GATEWAY = 'ga';

/** Returns '' for a gateway that forwards nothing. A member's name begins with its cluster's. */
export const clusterBehind = ({ running }: Service): string =>
  (running && targetsOf(running)[0]?.host[0]) ?? '';

/** Takes the cluster to which the gateway at each site must lead. */
export const gatewaysLeadTo =
  (...expected: string[]): Action =>
  async ({ world }) => {
    await world.sleep(15_000);
    const found = world.gateways.map(clusterBehind);
    if (found.join() !== expected.join())
      throw new Error(`the gateways lead to ${found}, not ${expected}`);
  };

export const cutSites =
  (seconds: number): Action =>
  async ({ world }) =>
    world.network.partition(
      world.siteOf(world.primary),
      world.siteOf(world.standby),
      1_000 * seconds,
    );

export const restartGateways: Action = ({ world }) =>
  Promise.all(world.gateways.map(each => each.restart()));

/** Waits for a status of `GATEWAY` that meets the condition, and returns it. */
export const gatewayReports =
  (condition: (status: GatewayStatus) => unknown) =>
  async (stage: Stage): Promise<GatewayStatus> => {
    const { world } = stage;
    let text = '';
    for (const endMs = world.now + WAIT_MS; world.now < endMs; await world.sleep(1_000)) {
      const { exitCode, stdout } = await spawn(machineOf(stage, GATEWAY), 'status --json').ended;
      text = stdout;
      if (exitCode === 0 && condition(JSON.parse(text))) return JSON.parse(text);
    }
    throw new Error(`the gateway does not report ${condition}, but ${text}`);
  };
