import { dirname } from 'node:path';
import { required } from '../../../src/base/util/required.ts';
import { nextDay } from '../archive/accidents.ts';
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
import { adviceIn } from './advice.ts';
import { EVENTS, type Event } from './faults.ts';
import { OPERATIONS } from './operations.ts';
import { DATA_DIR, type Setup } from './setup.ts';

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

const ALONE = { hasStandby: false, retentionSeconds: 40, isLocked: false };
const BESIDE = { ...ALONE, hasStandby: true };

export const WITH_ARCHIVES = {
  archive: { ...PAIRS.mirror, archive: ALONE },
  'archive-watch': { ...PAIRS.watch, archive: ALONE },
  'mirror-archive': { ...PAIRS.mirror, archive: BESIDE },
  'replica-archive': { ...PAIRS.replica, archive: BESIDE },
} satisfies Record<string, Setup>;

/** The sweep also has pairs with two instances and two gateways, and services with an archive. */
export const SWEPT_PAIRS = {
  ...PAIRS,
  'mirror-ha': { ...PAIRS.mirror, instances: 2, hasGateways: true },
  'replica-ha': { ...PAIRS.replica, instances: 2, hasGateways: true },
  ...WITH_ARCHIVES,
} satisfies Record<string, Setup>;

export type SweptPair = keyof typeof SWEPT_PAIRS;

const SINGLE: readonly SweptPair[] = ['mirror', 'watch', 'replica'];
const WITH_HA: readonly SweptPair[] = ['mirror-ha', 'replica-ha'];
const ONLY_ARCHIVES: readonly SweptPair[] = ['archive', 'archive-watch'];
const BOTH: readonly SweptPair[] = ['mirror-archive', 'replica-archive'];

/** The passive instance has become active by then. */
const TAKEOVER_MS = 20_000;
/** The service has restarted and replaced the standby's data by then. */
const RESYNC_MS = 8_000;
/** A new timeline has its base and a few slices by then. */
const SHIPPING_MS = 15_000;
/** A proof has passed by then, and retention has deleted what it allows. */
const UPKEEP_MS = 100_000;

interface Situation {
  readonly pairs: readonly SweptPair[];
  readonly prepare: Action;
  /** The faults are injected at its requests and file operations. */
  readonly act: Action;
  /** What may happen at a call, apart from its failure. */
  readonly events: readonly Event[];
}

/** Clients write at the primary throughout a start, and a site's loss leaves what it did before. */
const start = (state: Action, ...meanwhile: Action[]): Situation => ({
  pairs: SINGLE,
  prepare: inTurn(replicating, writing, state, writing, powerOff, ...meanwhile),
  act: powerOn,
  events: ['write-at-standby'],
});
/** Only the clusters then show what has happened, and an option in the file allows the worst. */
const startAnew = (state: Action, ...meanwhile: Action[]): Situation =>
  start(state, ...meanwhile, loseDirectory, async stage => {
    if (stage.world.setup.mode === 'mirror') await option('on-nonempty', 'prune')(stage);
  });
const operation = (act: Action, ...before: Action[]): Situation => ({
  pairs: [...SINGLE, ...WITH_HA],
  prepare: inTurn(replicating, ...before, writing),
  act,
  events: EVENTS,
});

/** Its revisions then repeat, with other writes. */
const restoreWithoutBump: Action = async ({ world, judge, backups }) => {
  const { primary } = world;
  const { state } = backups.oldestBackupOf(primary);
  judge.destroy(primary, () => primary.restore(state, {}));
};
const setting: Action = ({ clients }) => clients.writeSetting();
const varied: Action = async ({ clients }) => clients.vary();
const divergence = inTurn(
  ...[varied, writing, setting, writing],
  ...[powerOff, restoreWithoutBump, writing, powerOn],
);
const resync: Action = async ({ world, operator }) => {
  const args = world.setup.mode === 'mirror' ? ['resync', '--force'] : ['adopt', '--overwrite'];
  await operator.take(operator.service, { args }, 1);
  await world.sleep(RESYNC_MS);
};

/** The standby misses the last writes, which the failback then saves. */
const lossyFailover: Action = async stage => {
  const { world } = stage;
  const cutMs = 10_000;
  world.network.partition(world.primary.members, world.machines, cutMs);
  await Promise.all([inTurn(setting, writing, failover)(stage), world.sleep(cutMs)]);
};

const undoSaved: Action = async ({ operator }) => {
  const { service } = operator;
  const summary = service.disk.below(DATA_DIR).find(path => path.endsWith('/summary.json'));
  const folder = dirname(required(summary, 'a save'));
  await operator.take(service, { args: ['undo', `--saved=${folder}`] }, 0);
};

const takeover: Action = async ({ world }) => {
  for (const service of world.services) {
    const { status } = adviceIn(await service.run(['status', '--json']));
    if (status?.phase !== 'passive') return await service.outage(TAKEOVER_MS);
  }
  throw new Error('no instance is active');
};

/** Keeps injecting while the archive reacts to a situation. */
const archived = (
  pairs: readonly SweptPair[],
  situation: Situation,
  ms = SHIPPING_MS,
): Situation => ({
  ...situation,
  pairs,
  act: inTurn(situation.act, ({ world }) => world.sleep(ms)),
});

export const SITUATIONS = {
  'first-start': { ...start(writing), prepare: writing },
  restart: start(writing),
  'start-behind-the-log': { ...start(writing, outrunLog), events: EVENTS },
  'start-without-directory': startAnew(writing),
  'start-after-restore': start(writing, restorePrimary),
  'start-after-restore-without-directory': startAnew(writing, restorePrimary),
  'start-in-rehearsal': start(rehearsal),
  'start-in-rehearsal-without-directory': startAnew(rehearsal),
  'start-after-failover': start(failover),
  'start-after-failover-without-directory': startAnew(failover),
  'start-after-failover-and-rebuild': startAnew(failover, rebuild('standby', 'new ID')),
  takeover: { ...operation(takeover), pairs: WITH_HA },
  failover: operation(failover),
  failback: operation(command('failback'), failover),
  switchover: operation(OPERATIONS.switchover),
  rehearsal: operation(rehearsal),
  'end-of-rehearsal': operation(command('rehearse', '--end'), rehearsal),
  'failover-in-rehearsal': operation(failover, rehearsal),
  resync: { ...operation(resync, divergence), pairs: SINGLE },
  'undo-after-resync': { ...operation(undoSaved, divergence, resync), pairs: SINGLE },
  'undo-after-failback': {
    ...operation(undoSaved, varied, writing, lossyFailover, writing, command('failback')),
    pairs: SINGLE,
  },
  'archive-first-start': archived(ONLY_ARCHIVES, { ...start(writing), prepare: writing }),
  'archive-restart': archived(ONLY_ARCHIVES, start(writing)),
  'archive-gap': archived(ONLY_ARCHIVES, start(writing, outrunLog)),
  'archive-without-directory': archived(ONLY_ARCHIVES, start(writing, loseDirectory)),
  'archive-resync': archived(ONLY_ARCHIVES, operation(command('resync'), divergence)),
  'archive-next-day': archived(['archive'], operation(nextDay), UPKEEP_MS),
  'archive-failover': archived(BOTH, operation(failover)),
  'archive-failback': archived(BOTH, operation(command('failback'), failover, writing)),
  'archive-switchover': archived(BOTH, operation(OPERATIONS.switchover)),
} satisfies Record<string, Situation>;

export type SituationName = keyof typeof SITUATIONS;

export function* sweptSituations(): Generator<[SweptPair, SituationName]> {
  for (const pair of Object.keys(SWEPT_PAIRS) as SweptPair[])
    for (const name of Object.keys(SITUATIONS) as SituationName[])
      if (SITUATIONS[name].pairs.includes(pair)) yield [pair, name];
}
