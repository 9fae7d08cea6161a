import {
  type Action,
  failover,
  inTurn,
  loseDirectory,
  option,
  powerOff,
  powerOn,
  rebuild,
  recovery,
  replicating,
  reversal,
  writing,
} from './actions.ts';
import { REPLICA_REGRESSIONS } from './replica-regressions.ts';
import type { Setup } from './setup.ts';
import { PAIRS } from './situations.ts';
import { openStage } from './stage.ts';
import type { World } from './world.ts';

/* Faults that random seeds have found. Any change of timing gives a seed another course, so each has a script. */

export interface Regression {
  readonly title: string;
  readonly setup: Setup;
  /** Runs once the pair replicates. Afterwards, the operator has to recover it. */
  readonly script: Action;
}

export const REGRESSIONS = {
  ...REPLICA_REGRESSIONS,
  'second-failback-to-new-id': {
    title: 'a reversed mirror fails back to a primary that was rebuilt after the failover',
    setup: PAIRS.mirror,
    script: inTurn(reversal, failover, rebuild('standby', 'new ID')),
  },
  'reversed-primary-rebuilt': {
    title: "a leftover option does not overwrite a reversed mirror's rebuilt primary",
    setup: PAIRS.watch,
    script: inTurn(
      reversal,
      powerOff,
      loseDirectory,
      option('on-nonempty', 'prune'),
      rebuild('primary', 'new ID'),
      writing,
      powerOn,
    ),
  },
  'reversed-primary-emptied': {
    title: 'an empty directory learns of a reversal from the standby alone',
    setup: PAIRS.mirror,
    script: inTurn(reversal, powerOff, loseDirectory, rebuild('primary', 'same ID'), powerOn),
  },
  'both-rebuilt': {
    title: 'a mirror starts over once both clusters have been rebuilt',
    setup: PAIRS.watch,
    script: inTurn(powerOff, rebuild('primary', 'new ID'), rebuild('standby', 'new ID'), powerOn),
  },
} satisfies Record<string, Regression>;

export type RegressionName = keyof typeof REGRESSIONS;

export async function replay(world: World, { script }: Regression): Promise<void> {
  await inTurn(replicating, script, recovery)(await openStage(world));
}
