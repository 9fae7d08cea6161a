import {
  type Action,
  command,
  failover,
  inTurn,
  loseDirectory,
  option,
  outrunLog,
  powerOff,
  powerOn,
  rebuild,
  rehearsal,
  replicating,
  restorePrimary,
  writing,
} from './actions.ts';
import { OPERATIONS } from './operations.ts';
import type { Setup } from './setup.ts';

/* What the sweep covers: a start in each state, and each operation, for each kind of pair. */

const SMALL = {
  sizes: [1, 1],
  instances: 1,
  hasPrefix: false,
  hasOneEndpoint: false,
  logLength: 8,
  hasGateways: false,
  copier: undefined,
} as const;

export const PAIRS = {
  mirror: { ...SMALL, mode: 'mirror', source: 'raft' },
  watch: { ...SMALL, mode: 'mirror', source: 'watch' },
  replica: { ...SMALL, mode: 'replica', source: 'raft' },
} satisfies Record<string, Setup>;

export type PairName = keyof typeof PAIRS;

interface Situation {
  readonly prepare: Action;
  /** Its requests and file operations are the ones that fail. */
  readonly act: Action;
}

const start = (state: Action, ...meanwhile: Action[]): Situation => ({
  prepare: inTurn(replicating, writing, state, writing, powerOff, ...meanwhile),
  act: powerOn,
});
/** Only the clusters then show what has happened, and an option in the file allows the worst. */
const startAnew = (state: Action, ...meanwhile: Action[]): Situation =>
  start(state, ...meanwhile, loseDirectory, async stage => {
    if (stage.world.setup.mode === 'mirror') await option('on-nonempty', 'prune')(stage);
  });
const operation = (act: Action, ...before: Action[]): Situation => ({
  prepare: inTurn(replicating, ...before, writing),
  act,
});

export const SITUATIONS = {
  'first-start': { prepare: writing, act: powerOn },
  restart: start(writing),
  'start-behind-the-log': start(writing, outrunLog),
  'start-without-directory': startAnew(writing),
  'start-after-restore': start(writing, restorePrimary),
  'start-after-restore-without-directory': startAnew(writing, restorePrimary),
  'start-in-rehearsal': start(rehearsal),
  'start-in-rehearsal-without-directory': startAnew(rehearsal),
  'start-after-failover': start(failover),
  'start-after-failover-without-directory': startAnew(failover),
  'start-after-failover-and-rebuild': startAnew(failover, rebuild('standby', 'new ID')),
  failover: operation(failover),
  failback: operation(command('failback'), failover),
  switchover: operation(OPERATIONS.switchover),
  rehearsal: operation(rehearsal),
  'end-of-rehearsal': operation(command('rehearse', '--end'), rehearsal),
  'failover-in-rehearsal': operation(failover, rehearsal),
} satisfies Record<string, Situation>;

export type SituationName = keyof typeof SITUATIONS;
