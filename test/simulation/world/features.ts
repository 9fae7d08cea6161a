import type { Status } from '../../../src/server/status/status.ts';
import { targetsOf } from '../edge/forwarder.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import {
  type Action,
  command,
  inTurn,
  loseDirectory,
  option,
  outdatedBy,
  outrunLog,
  powerOff,
  powerOn,
  rebuild,
  recovery,
  rehearsal,
  restoreAnew,
  restorePrimary,
  reversal,
  writing,
} from './actions.ts';
import { adviceIn, FAILOVER } from './advice.ts';
import type { Regression } from './regressions.ts';
import type { Service } from './service.ts';
import { APP_PREFIX, DATA_DIR, type Setup } from './setup.ts';
import { PAIRS } from './situations.ts';
import type { Stage } from './stage.ts';

/* Scripts for behavior that `Judge` does not check, and whose tests would mostly wait on real servers. */

const SETUPS = {
  ...PAIRS,
  'mirror-ha': { ...PAIRS.mirror, instances: 2 },
  'watch-ha': { ...PAIRS.watch, instances: 2 },
  'replica-ha': { ...PAIRS.replica, instances: 2 },
} satisfies Record<string, Setup>;
type SetupName = keyof typeof SETUPS;

const MODES = ['mirror', 'replica'] as const;
const HA_MODES = ['mirror-ha', 'replica-ha'] as const;
const ALL = ['mirror', 'watch', 'replica'] as const;

const REGISTRATION = `${APP_PREFIX}leased/registration`;
const TTL_SECONDS = 10;
const GRACE = ['--lease-grace=600', `--lease-grace-prefix=${REGISTRATION}`];
const WAIT_MS = 60_000;

/** Each runs with --regression NAME/SETUP. */
export const FEATURES: Record<string, Regression> = {};

function feature(
  name: string,
  title: string,
  setups: readonly SetupName[],
  script: readonly Action[],
  changes: Partial<Setup> = {},
): void {
  for (const each of setups)
    FEATURES[`${name}/${each}`] = {
      title: `${title} (${each})`,
      setup: { ...SETUPS[each], ...changes },
      script: inTurn(...script),
    };
}

const must =
  (...args: string[]): Action =>
  async stage => {
    if (!(await command(...args)(stage))) throw new Error(`${args.join(' ')} has failed`);
  };
const wait =
  (seconds: number): Action =>
  ({ world }) =>
    world.sleep(1_000 * seconds);
const stopClients: Action = ({ clients }) => clients.drain();
const restart = inTurn(powerOff, powerOn);
const failOver = must(...FAILOVER.args);
const failOverWithGrace = must(...FAILOVER.args, ...GRACE, '--leases-in-background');

const stopAll: Action = async ({ world }) => {
  for (const service of world.services) service.crash();
};
const startAll: Action = async ({ world }) => {
  for (const host of [...world.members, ...world.services]) if (!host.isUp) host.start();
  await world.sleep(10_000);
};
const stopPrimary: Action = async ({ world }) => {
  for (const member of world.primary.members) member.crash();
};
const stopActive: Action = async stage => (await activeOf(stage)).crash();

async function statusOf(service: Service): Promise<Status | undefined> {
  return adviceIn(await service.run(['status', '--json'])).status;
}

async function activeOf({ world }: Stage): Promise<Service> {
  for (const service of world.services)
    if ((await statusOf(service))?.ha?.role === 'writer') return service;
  throw new Error('no instance is active');
}

/** Waits, without an operator, for an instance whose status meets the condition. */
const untilStatus =
  (condition: (status: Status) => boolean): Action =>
  async ({ world }) => {
    for (const endMs = world.now + WAIT_MS; world.now < endMs; await world.sleep(1_000))
      for (const service of world.services) {
        const status = await statusOf(service);
        if (status !== undefined && condition(status)) return;
      }
    throw new Error(`no status meets ${condition}`);
  };
const untilReplicating = untilStatus(({ phase }) => phase === 'replicating');

function dataAt({ world }: Stage, cluster: ModelCluster): Map<string, string> {
  return world.dataOf(world.stateOf(cluster));
}

/** Its owner renews it at the present primary, and never moves. */
const register: Action = async stage => {
  const { world, clients } = stage;
  const { primary } = world;
  const granted = await clients.clientOf(primary).grant(TTL_SECONDS);
  if (granted.outcome !== 'acknowledged') throw granted.error;
  const lease = granted.response.id;
  await clients.clientOf(primary).put({ key: REGISTRATION, value: 'address', lease });
  world.console.every(2_000, () => {
    if (world.primary === primary) void clients.clientOf(primary).keepAlive(lease);
  });
  await writing(stage);
};

/** Expects that the registration stays for several times its TTL. */
const staysAt =
  (role: 'primary' | 'standby'): Action =>
  async stage => {
    const isGone = () => !dataAt(stage, stage.world[role]).has(REGISTRATION);
    if (await stage.world.until(isGone, 4_000 * TTL_SECONDS))
      throw new Error(`the ${role} has lost the registration`);
  };

/** Runs `start`, and kills the service once it has made this many durable writes. */
const killedAfter =
  (writes: number, start: readonly string[]): Action =>
  async ({ world, operator }) => {
    const { service } = operator;
    let left = writes;
    const listener = (event: string): void => {
      if (event === 'after a durable write' && --left === 0) service.crash();
    };
    world.listeners.add(listener);
    await service.run(start);
    world.listeners.delete(listener);
    if (service.isUp) service.crash();
  };

/** Fails the next such operation on a file in the data directory. */
const refuseOnce =
  (operation: string, path: string): Action =>
  async ({ world: { network } }) => {
    network.failureOf = (_, name, target) => {
      if (name !== operation || !target.startsWith(`${DATA_DIR}/${path}`)) return undefined;
      network.failureOf = undefined;
      return 'refusal';
    };
  };

// Promotions and failbacks

feature(
  'idle-writers',
  'a promotion is not called lossless if the primary was written while it ran',
  ['mirror', 'watch'],
  [
    stopClients,
    async stage => {
      stage.world.console.after(600, () => void stage.clients.write());
      await failOver(stage);
    },
    untilStatus(({ promotion }) => promotion?.complete === false),
  ],
);
feature(
  'write-after-save',
  'after a late write at the old primary, the next step is the failback, and a failover is refused',
  ['mirror', 'watch'],
  [
    failOver,
    async ({ world, clients, operator }) => {
      const strayWrites = async (): Promise<void> => {
        for (let left = 100; left > 0; left -= 1) await clients.strayWrite(world.standby);
      };
      const isSaved = (): boolean =>
        [...operator.service.disk.entries.keys()].some(path => path.includes('/config-from-'));
      await Promise.all([
        operator.service.run(['failback', '--yes']),
        world.until(isSaved, WAIT_MS, 1).then(strayWrites),
      ]);
    },
    untilStatus(
      ({ verdict: { code, next_step } = {} }) =>
        code === 'FAILBACK_UNSAVED_WRITES' &&
        next_step?.action === 'run' &&
        next_step.args[0] === 'failback',
    ),
    async ({ operator }) => {
      const { exitCode } = await operator.service.run(FAILOVER.args);
      if (exitCode !== 3) throw new Error(`the failover has ended with ${exitCode}`);
    },
  ],
);

feature(
  'undo-after-forced-switchover',
  'undo finds the primary although the standby has a copy of its promotion key',
  ['replica'],
  [
    async ({ world, operator }) => {
      const { service } = operator;
      const isPromoting = (): boolean => {
        const file = service.disk.entries.get(`${DATA_DIR}/switchover.json`);
        return typeof file === 'object' && file.contents.includes('"step": "promoting"');
      };
      void service.run(['switchover', '--yes']);
      await world.until(isPromoting, WAIT_MS, 1);
      service.running?.crash();
      await operator.take(service, {
        args: [...FAILOVER.args, '--standby-only'],
        whileStopped: true,
      });
    },
    recovery,
    async ({ world, operator }) => {
      const args = ['undo', '--from-cluster', '--deletes', `--prefix=${APP_PREFIX}`, '--json'];
      const { stdout, stderr } = await operator.service.run(args);
      if (!stdout.includes(`"cluster_id":"${world.primary.id.toString(16)}"`))
        throw new Error(`undo has not chosen the primary: ${stdout}${stderr}`);
    },
  ],
);

feature(
  'restored-promotion',
  'an outdated directory offers to confirm a promoted cluster that has a new ID',
  ['replica'],
  [
    outdatedBy(failOver, restoreAnew),
    untilStatus(({ verdict }) => verdict?.action?.includes('--confirm-primary') === true),
  ],
);
feature(
  'failed-marker',
  'a failover outlasts an I/O error on its last file',
  ['replica'],
  [refuseOnce('open', 'standby-promoted'), failOver],
);
feature(
  'failed-rehearsal-start',
  'a rehearsal that an I/O error has interrupted continues by itself',
  ['replica'],
  [refuseOnce('read', 'standby-promoted'), command('rehearse')],
);

// A mirror's catch-up

const needsNoOperator = untilStatus(
  ({ verdict, saves }) =>
    verdict?.state === 'good' && saves?.every(({ kind }) => kind === 'catch-up') === true,
);
feature(
  'catch-up',
  'a long outage needs no operator',
  ['mirror', 'watch', 'mirror-ha'],
  [writing, stopAll, outrunLog, outrunLog, startAll, needsNoOperator],
);
feature(
  'catch-up-without-directory',
  'a lost directory needs no operator',
  ['mirror', 'watch'],
  [writing, powerOff, loseDirectory, outrunLog, outrunLog, powerOn, needsNoOperator],
);
feature(
  'stall',
  'a frozen standby is reported as a stall',
  ['mirror', 'watch'],
  [
    async ({ world }) => world.standby.leader?.freeze(),
    untilStatus(
      ({ phase, verdict }) => phase === 'stalled' && verdict?.code === 'DEST_UNREACHABLE',
    ),
    async ({ world }) => world.standby.members[0]?.thaw(),
    untilReplicating,
  ],
);

// A primary that loses data

const ACCIDENTS = { restored: restorePrimary, rebuilt: rebuild('primary', 'new ID') };

for (const [how, accident] of Object.entries(ACCIDENTS)) {
  feature(
    `failover-from-${how}`,
    `a failover keeps what a ${how} primary has lost`,
    ['mirror', 'watch'],
    [writing, writing, powerOff, accident, powerOn, failOver],
  );
  feature(
    `rehearsal-of-${how}`,
    `a rehearsal ends with all that it has received from a ${how} primary`,
    [...ALL, 'replica-ha'],
    [stage => endRehearsalAfter(stage, accident)],
  );
}

/** Checks for lost writes itself: only the data directory has them, and `Judge` does not read it. */
async function endRehearsalAfter(stage: Stage, accident: Action): Promise<void> {
  const { world, clients } = stage;
  await inTurn(writing, rehearsal, writing, stopClients, wait(20))(stage);
  const received = [...dataAt(stage, world.primary)].filter(([key]) => !key.includes('/leased/'));
  await inTurn(accident, wait(20), command('rehearse', '--end'))(stage);
  const findLost = () =>
    received.find(([key, value]) => dataAt(stage, world.standby).get(key) !== value);
  if (!(await world.until(() => findLost() === undefined, WAIT_MS)))
    throw new Error(`the standby lacks ${findLost()}`);
  clients.isFenced = false;
}

feature('reversed-restored', 'a reversed pair survives a restore of its primary', MODES, [
  reversal,
  writing,
  writing,
  powerOff,
  restorePrimary,
  powerOn,
]);
feature(
  'reversed-restored-without-directory',
  'a reversed pair survives a restore, and the loss of its directory',
  MODES,
  [reversal, writing, writing, powerOff, loseDirectory, restorePrimary, powerOn],
);

// Leases at a standby

const shortLeases = inTurn(option('lease-ttl-floor', `${2 * TTL_SECONDS}s`), stopAll, startAll);

feature(
  'leases-without-primary',
  'leases stay after a restart without the primary',
  ['mirror', 'mirror-ha', 'watch-ha'],
  [
    shortLeases,
    register,
    stopPrimary,
    stopAll,
    async ({ world }) => world.services[0]?.start(),
    staysAt('standby'),
    startAll,
  ],
);
feature(
  'leases-while-halted',
  'a halted instance keeps the leases alive',
  ['mirror-ha', 'watch-ha'],
  [
    shortLeases,
    register,
    rebuild('primary', 'same ID'),
    untilStatus(({ ha }) => ha?.halted !== undefined),
    staysAt('standby'),
  ],
);
feature(
  'leases-through-elections',
  "leases stay while the standby's leaders fail",
  ['mirror'],
  [
    shortLeases,
    register,
    async stage => {
      const { standby } = stage.world;
      standby.leader?.crash();
      await inTurn(staysAt('standby'), startAll)(stage);
      const frozen = standby.leader;
      frozen?.freeze();
      await staysAt('standby')(stage);
      frozen?.thaw();
    },
  ],
  { sizes: [1, 3] },
);
feature('leases-in-rehearsal', 'a rebuilt primary ends no lease of a rehearsal', ALL, [
  shortLeases,
  register,
  rehearsal,
  staysAt('standby'),
  rebuild('primary', 'same ID'),
  staysAt('standby'),
]);

// The grace after a failover

const inGrace = inTurn(register, stopPrimary, failOverWithGrace);
const failBack = inTurn(startAll, must('failback'));

feature('grace-in-rehearsal', 'a failover during a rehearsal gives the grace', ALL, [
  register,
  rehearsal,
  stopPrimary,
  failOverWithGrace,
  staysAt('primary'),
  startAll,
]);
feature('grace-after-restart', 'the grace outlasts a restart', ALL, [
  inGrace,
  restart,
  staysAt('primary'),
  startAll,
]);
feature(
  'grace-after-takeover',
  'the grace outlasts a takeover',
  ['mirror-ha'],
  [inGrace, stopActive, staysAt('primary'), startAll],
);
feature(
  'grace-after-failback',
  'the grace outlasts a failback and a restart',
  [...MODES, 'replica-ha'],
  [
    inGrace,
    failBack,
    staysAt('primary'),
    stopAll,
    startAll,
    staysAt('primary'),
    staysAt('standby'),
  ],
);
feature(
  'promotion-after-takeover',
  'a passive instance finishes a promotion',
  ['mirror-ha'],
  [
    register,
    stopClients,
    must('promote', '--leases-in-background'),
    stopActive,
    untilStatus(({ promotion }) => promotion?.step === 'done' && promotion.complete === true),
    async stage => {
      if (dataAt(stage, stage.world.primary).has(REGISTRATION)) throw new Error('a lease is left');
    },
    startAll,
  ],
);

// Instances

feature('step-down', 'an instance that is cut off from the primary makes way', HA_MODES, [
  wait(15),
  async stage => {
    const { world } = stage;
    const active = await activeOf(stage);
    world.network.partition([active], world.primary.members, WAIT_MS);
    await world.sleep(WAIT_MS - 10_000);
    if ((await activeOf(stage)) === active) throw new Error('the instance is still active');
  },
]);
feature(
  'flashes',
  'short cuts between the sites cause no takeover',
  [...HA_MODES, 'watch-ha'],
  [
    wait(15),
    async stage => {
      const { world } = stage;
      const active = await activeOf(stage);
      for (const cutMs of [2_400, 3_000, 4_000, 6_000]) {
        world.network.partition(
          world.primary.members,
          [...world.standby.members, ...world.services],
          cutMs,
        );
        await world.sleep(cutMs + 10_000);
        if ((await activeOf(stage)) !== active) throw new Error(`a takeover after ${cutMs} ms`);
      }
    },
  ],
);
feature(
  'takeover-with-frozen-member',
  'a takeover does not need every member of the standby',
  ['replica-ha'],
  [
    async ({ world }) => world.standby.members[2]?.freeze(),
    stopActive,
    untilReplicating,
    async ({ world }) => world.standby.members[2]?.thaw(),
    startAll,
  ],
  { sizes: [1, 3] },
);
feature('reversed-without-directories', 'new directories find the reversed direction', HA_MODES, [
  reversal,
  stopAll,
  async ({ world, judge }) =>
    judge.destroy(undefined, () => {
      for (const service of world.services) service.replaceDisk();
    }),
  startAll,
  untilReplicating,
]);

// Rehearsals

feature(
  'takeover-in-rehearsal',
  'another instance continues a rehearsal, and fails over',
  HA_MODES,
  [rehearsal, wait(10), stopActive, wait(30), stopPrimary, failOver, startAll],
);
feature('failed-write-in-rehearsal', 'receiving resumes after a failed write to the log', MODES, [
  rehearsal,
  refuseOnce('write', 'log/'),
  wait(20),
  untilStatus(({ verdict }) => verdict?.state !== 'bad'),
]);
feature(
  'rehearsal-without-directory',
  'a new directory continues a rehearsal',
  ['replica'],
  [
    rehearsal,
    powerOff,
    loseDirectory,
    powerOn,
    untilStatus(({ phase }) => phase === 'rehearsing'),
    wait(10),
    must('rehearse', '--end'),
  ],
);

const END = ['rehearse', '--end', '--yes'];

for (const writes of [2, 6, 12]) {
  feature(
    `failover-in-undo-${writes}`,
    `a failover follows an undo that was killed at write ${writes}`,
    MODES,
    [
      rehearsal,
      writing,
      stopClients,
      killedAfter(writes, END),
      stopPrimary,
      powerOn,
      failOver,
      startAll,
    ],
  );
  feature(
    `site-lost-in-undo-${writes}`,
    `--standby-only follows an undo that was killed at write ${writes}`,
    MODES,
    [
      rehearsal,
      writing,
      stopClients,
      killedAfter(writes, END),
      stopPrimary,
      async ({ world, operator }) => {
        const args = [...FAILOVER.args, '--standby-only', '--accept-incomplete'];
        if (!(await operator.take(world.installKit(), { args }, 0)))
          throw new Error('it has failed');
      },
      startAll,
    ],
  );
}

// Gateways

/** Takes the cluster to which the gateway at each site must lead. */
const gatewaysLeadTo =
  (...expected: string[]): Action =>
  async ({ world }) => {
    await world.sleep(15_000);
    // A member's name begins with its cluster's.
    const found = world.gateways.map(
      ({ running }) => (running && targetsOf(running)[0]?.host[0]) ?? '',
    );
    if (found.join() !== expected.join())
      throw new Error(`the gateways lead to ${found}, not ${expected}`);
  };
const cutSites =
  (seconds: number): Action =>
  async ({ world }) =>
    world.network.partition(
      world.siteOf(world.primary),
      world.siteOf(world.standby),
      1_000 * seconds,
    );
const restartGateways: Action = ({ world }) =>
  Promise.all(world.gateways.map(each => each.restart()));

feature(
  'gateways',
  'gateways follow the primary through a rehearsal and a cut line',
  MODES,
  [
    rehearsal,
    gatewaysLeadTo('a', 'a'),
    stopPrimary,
    gatewaysLeadTo('', ''),
    startAll,
    must('rehearse', '--end'),
    powerOff,
    restartGateways,
    gatewaysLeadTo('a', 'a'),
    powerOn,
    untilReplicating,
    cutSites(90),
    gatewaysLeadTo('a', ''),
    failOver,
    gatewaysLeadTo('a', 'b'),
    wait(60),
    gatewaysLeadTo('b', 'b'),
    cutSites(30),
    restartGateways,
    gatewaysLeadTo('', 'b'),
  ],
  { hasGateways: true },
);
