import useMemory from '../../kit/in-memory.ts';
import { type Drill, releaseFor } from '../findings.ts';
import { log } from '../lifecycle/drill.ts';
import { planCuts } from './plan.ts';
import { type Deployment, runCuts } from './run.ts';
import { canCutPower, POWER_LOSS_REQUIREMENT } from './supported.ts';

const PARTS: Readonly<Record<string, Deployment>> = {
  'mirror-single': { mode: 'mirror', instances: 1 },
  'mirror-ha': { mode: 'mirror', instances: 2 },
  'replica-single': { mode: 'replica', instances: 1 },
  'replica-ha': { mode: 'replica', instances: 2 },
};

export const powerLoss: Drill = {
  name: 'power-loss',
  about: "etcd-syncer's disk loses what was not synced, in both modes, with and without --ha",
  missingTools: () => (canCutPower() ? [] : [POWER_LOSS_REQUIREMENT]),
  async run(options, findings) {
    const timeoutMs = 1_000 * options.timeout;
    const leaveMemory = useMemory();
    try {
      for (const [i, [part, deployment]] of Object.entries(PARTS).entries()) {
        const programs = releaseFor(options, options.seed + i);
        const name = `${part}, etcd ${programs.version}`;
        await findings.part(name, async () => {
          const cuts = planCuts(options.seed + i, options.cuts);
          const logs = await runCuts(deployment, cuts, { programs, timeoutMs, log });
          findings.figure(`${name}: cuts survived`, cuts.length);
          findings.figure(`${name}: logs that had every acknowledged entry`, logs);
        });
      }
    } finally {
      leaveMemory?.();
    }
  },
};
