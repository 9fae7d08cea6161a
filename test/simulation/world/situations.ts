import { FAILOVER } from './advice.ts';
import { OPERATIONS } from './operations.ts';
import type { Setup } from './setup.ts';
import type { Stage } from './stage.ts';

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

type Action = (stage: Stage) => Promise<unknown>;

interface Situation {
  readonly prepare: Action;
  /** Its requests and file operations are the ones that fail. */
  readonly act: Action;
}

/** A start has made its decisions by then. */
const START_MS = 6_000;

const inTurn =
  (...actions: Action[]): Action =>
  async stage => {
    for (const action of actions) await action(stage);
  };
const command =
  (...args: string[]): Action =>
  ({ operator }) =>
    operator.take(operator.service, { args }, 0);

const replicating: Action = stage => stage.launch();
const writing: Action = ({ world }) => world.sleep(3_000);
const failover = command(...FAILOVER.args);
const rehearsal: Action = async stage => {
  if (await command('rehearse')(stage)) await stage.clients.testWrite(stage.world.standby);
};
const powerOff: Action = async ({ operator }) => operator.service.crash();
const powerOn: Action = async ({ world, operator }) => {
  operator.service.start();
  await world.sleep(START_MS);
};
const loseDirectory: Action = async ({ judge, operator }) =>
  judge.destroy(undefined, () => operator.service.replaceDisk());
const outrunLog: Action = async ({ world, clients }) => {
  for (let left = 20; left > 0; left -= 1) await clients.write();
  await clients.clientOf(world.primary).compact(world.stateOf(world.primary).store.revision);
};
const restorePrimary: Action = async ({ world, judge, archive }) => {
  const { primary } = world;
  const { state } = archive.oldestBackupOf(primary);
  judge.destroy(primary, () => primary.restore(state, { bumpRevision: 1_000 }));
};

const start = (state: Action, ...meanwhile: Action[]): Situation => ({
  prepare: inTurn(replicating, writing, state, writing, powerOff, ...meanwhile),
  act: powerOn,
});
const operation = (act: Action, ...before: Action[]): Situation => ({
  prepare: inTurn(replicating, ...before, writing),
  act,
});

export const SITUATIONS = {
  'first-start': { prepare: writing, act: powerOn },
  restart: start(writing),
  'start-behind-the-log': start(writing, outrunLog),
  'start-without-directory': start(writing, loseDirectory),
  'start-after-restore': start(writing, restorePrimary),
  'start-after-restore-without-directory': start(writing, restorePrimary, loseDirectory),
  'start-in-rehearsal': start(rehearsal),
  'start-after-failover': start(failover),
  'start-after-failover-without-directory': start(failover, loseDirectory),
  failover: operation(failover),
  failback: operation(command('failback'), failover),
  switchover: operation(OPERATIONS.switchover),
  rehearsal: operation(rehearsal),
  'end-of-rehearsal': operation(command('rehearse', '--end'), rehearsal),
  'failover-in-rehearsal': operation(failover, rehearsal),
} satisfies Record<string, Situation>;

export type SituationName = keyof typeof SITUATIONS;
