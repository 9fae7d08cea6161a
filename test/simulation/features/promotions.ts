import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import type { PromotionStatus } from '../../../src/contract/promotion/types.ts';
import { EntryType } from '../../../src/etcd/wire/types.ts';
import { SegmentedLog } from '../../../src/storage/log/segmented-log.ts';
import { ModelCluster } from '../etcd/cluster.ts';
import { ClientCall } from '../etcd/rpc/call.ts';
import type { Store } from '../etcd/store/store.ts';
import { WatchRequest, WatchResponse } from '../etcd/wire/kv.ts';
import {
  type Action,
  command,
  inTurn,
  option,
  outdatedBy,
  rebuild,
  recovery,
  restoreAnew,
} from '../world/actions.ts';
import { FAILOVER } from '../world/advice.ts';
import type { Outcome, Process } from '../world/process.ts';
import type { Service } from '../world/service.ts';
import { APP_PREFIX, DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import {
  activeOf,
  dataAt,
  failOver,
  must,
  refuseOnce,
  startAll,
  statusOf,
  stopClients,
  stopPrimary,
  untilReplicating,
  untilStatus,
  WAIT_MS,
  wait,
} from './steps.ts';

/* Promotions and failbacks. grace.ts and standby-only.ts use the exported steps too. */

type Role = 'primary' | 'standby';
type Fields = Partial<PromotionStatus>;

interface Promoting {
  readonly process: Process;
  readonly ended: Promise<Outcome>;
}

export const LOSS = '--accept-loss';
export const ALONE = [LOSS, '--standby-only'];
export const KEY = `${APP_PREFIX}leased/key`;
export const INCOMPLETE = { step: 'done', complete: false } as const;
const COMPLETE = { step: 'done', complete: true } as const;
export const APP_KEYS = { key: APP_PREFIX, rangeEnd: 'app0' };
export const OWN_KEYS = { key: '__', rangeEnd: '_`' };
const MIRRORS = ['mirror', 'watch'] as const;
const HOUR_SECONDS = 3_600;
export const EXIT_REFUSED = 3;

/** Starts `promote`. The clients move once it reports that it has promoted the standby. */
export function startPromote(
  { world, judge, operator }: Stage,
  flags: readonly string[] = [],
  machine = operator.service,
): Promoting {
  const { now } = world;
  const isDryRun = flags.includes('--dry-run');
  judge.rolesMayChange();
  const ended = machine.run(['promote', '--json', ...flags]).then(outcome => {
    world.log(machine, `promote ${flags.join(' ')}: ${outcome.stdout}${outcome.stderr}`);
    const report = outcome.exitCode === 0 && !isDryRun ? reportOf(outcome) : undefined;
    if (report?.destination.includes(`//${world.standby.name}`)) {
      judge.failedOver(report, now);
      judge.moved();
      world.primary = world.standby;
    }
    return outcome;
  });
  return { process: required([...machine.processes].at(-1), 'the command'), ended };
}

function reportOf({ stdout, stderr }: Outcome): PromotionStatus {
  assert.notEqual(stdout, '', `there is no report: ${stderr}`);
  return JSON.parse(stdout);
}

export async function succeeded(
  { ended }: Promoting,
  fields: Fields = {},
): Promise<PromotionStatus> {
  const outcome = await ended;
  assert.equal(outcome.exitCode, 0, outcome.stdout + outcome.stderr);
  const report = reportOf(outcome);
  assert.deepEqual(report, { ...report, ...fields });
  return report;
}

async function refused({ ended }: Promoting, code: string): Promise<PromotionStatus> {
  const outcome = await ended;
  const report = reportOf(outcome);
  const codes = new Set([...report.hindrances, report.error].flatMap(each => each?.code ?? []));
  assert.deepEqual([outcome.exitCode, ...codes], [EXIT_REFUSED, code]);
  return report;
}

export const promotes =
  (flags: readonly string[], fields: Fields = {}): Action =>
  stage =>
    succeeded(startPromote(stage, flags), fields);
export const refuses =
  (flags: readonly string[], code: string): Action =>
  stage =>
    refused(startPromote(stage, flags), code);

/** Resolves when the process logs the step. */
export function untilStep({ world }: Stage, process: Process, step: string): Promise<void> {
  const log = process.onLog.bind(process);
  return new Promise((resolve, reject) => {
    world.console.after(WAIT_MS, () => reject(new Error(`no step is "${step}"`)));
    process.onLog = (level, fields, text) => {
      log(level, fields, text);
      if ((fields as { step?: string }).step === step) world.console.after(0, resolve);
    };
  });
}

export function serviceProcess({ operator }: Stage): Process {
  return required(operator.service.running, "the service's process");
}

/** Kills the service, or the command if it works alone, when the promotion reaches a step. */
export const killedAt =
  (step: string, flags: readonly string[]): Action =>
  async stage => {
    const { process, ended } = startPromote(stage, [...flags, '--log-format=json']);
    const service = serviceProcess(stage);
    await untilStep(stage, service.isUp ? service : process, step);
    for (const each of [service, process]) each.crash();
    await ended;
  };

/** Stops every instance with SIGTERM, until the actions have ended. */
export const whileStopped =
  (...actions: Action[]): Action =>
  stage =>
    stage.world.services.reduce(
      (work, service) => () => service.whileStopped(work),
      () => inTurn(...actions)(stage),
    )();
const killService: Action = async ({ world }) => {
  for (const { running } of world.services) running?.crash();
};
export const whileKilled = (...actions: Action[]): Action =>
  inTurn(killService, whileStopped(...actions));

export const restartWith = (name: string, value: unknown): Action =>
  whileStopped(option(name, value));

/** Makes the only instance an active one. */
export const underHa = inTurn(
  restartWith('ha', true),
  untilStatus(({ phase, ha }) => phase === 'replicating' && ha?.role === 'writer'),
);

/** Expects that a service without --after-promote refuses to run. */
const serviceExitsWith = (code: string): Action =>
  inTurn(
    restartWith('after-promote', false),
    async stage => {
      const outcome = await serviceProcess(stage).ended;
      assert.deepEqual([outcome.exitCode, outcome.code], [EXIT_REFUSED, code]);
    },
    restartWith('after-promote', true),
  );

const stopStandby: Action = async ({ world }) => {
  for (const member of world.standby.members) member.crash();
};
const startMembers =
  (role: Role): Action =>
  async ({ world }) => {
    for (const member of world[role].members) if (!member.isUp) member.start();
  };
const freeze =
  (role: Role): Action =>
  async ({ world }) => {
    for (const member of world[role].members) member.freeze();
  };
const thaw: Action = async ({ world }) => {
  for (const member of world.members) member.thaw();
};

export function storeOf({ world }: Stage, role: Role): Store {
  return world.stateOf(world[role]).store;
}

export const writes =
  (count: number): Action =>
  async ({ clients }) => {
    for (let left = count; left > 0; left -= 1) assert(await clients.write(), 'a write has failed');
  };

const untilEqual: Action = async stage => {
  const { world } = stage;
  const textAt = (role: Role): string => [...dataAt(stage, world[role])].join();
  const isEqual = await world.until(() => textAt('primary') === textAt('standby'), WAIT_MS);
  assert(isEqual, 'the clusters stay different');
};
const areEqual: Action = async stage =>
  assert.deepEqual(dataAt(stage, stage.world.primary), dataAt(stage, stage.world.standby));

/** Stops the clients and revokes their leases, whose expiry would be a write. */
export const idle = inTurn(
  stopClients,
  wait(1),
  async ({ world, clients }) => {
    const { leases, store } = world.stateOf(world.primary);
    for (const id of leases.keys())
      if (store.keysOf(id).some(key => key.startsWith(APP_PREFIX)))
        await clients.clientOf(world.primary).revoke(id);
  },
  writes(1),
  untilEqual,
  wait(2),
);

/** Puts a key on a new lease, which nothing renews. */
export const leased =
  (key: string, id: bigint, ttl: number): Action =>
  async stage => {
    const client = stage.clients.clientOf(stage.world.primary);
    await client.grant(ttl, id);
    assert.equal((await client.put({ key, value: 'v', lease: id })).outcome, 'acknowledged');
    await untilEqual(stage);
  };

/** Includes the revision, so that any write shows. */
export const leavesUnchanged =
  (cluster: Role, ...actions: Action[]): Action =>
  async stage => {
    const { world } = stage;
    const watched = world[cluster];
    const { revision } = world.stateOf(watched).store;
    await inTurn(...actions)(stage);
    assert.equal(world.stateOf(watched).store.revision, revision, 'the cluster was written');
  };

const acceptsWrites = writes(1);

/** No revision that the old primary may have issued is valid at the promoted cluster. */
export const hasSkipped =
  (revisions: number): Action =>
  async stage => {
    const { revision, compacted } = storeOf(stage, 'primary');
    const last = storeOf(stage, 'standby').revision;
    assert(revision > last + revisions, `the revision is ${revision}, after ${last}`);
    assert(compacted > last + 1, `the compacted revision is ${compacted}, after ${last}`);
  };

const hasOnlyRealMembers: Action = async ({ world }) => {
  const { primary } = world;
  const isDone = () => world.stateOf(primary).membership.members.size === primary.members.length;
  assert(await world.until(isDone, WAIT_MS), 'a virtual member is left');
};

/** Makes the stopped service find that it lost a primary with this many writes per second that long ago. */
const backdateOutage =
  (seconds: number, rate: number): Action =>
  async ({ operator }) => {
    const file = operator.service.disk.put(`${DATA_DIR}/source-level`, `${rate}`);
    file.mtimeMs = Date.now() - 1_000 * seconds;
  };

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

/* A mirror's promotion. */

feature(
  'failover-from-directory',
  'a failover from the data directory needs --accept-loss, and has the data of the revision that it reports',
  ['mirror'],
  [
    idle,
    writes(20),
    whileKilled(
      stopPrimary,
      refuses(['--dry-run'], 'PROMOTE_SOURCE_SILENT'),
      async stage => {
        const { revision, seat = '' } = await succeeded(startPromote(stage, [LOSS]), INCOMPLETE);
        assert.match(seat, /etcdctl member remove/);
        const replicated = storeOf(stage, 'standby').range(APP_KEYS, revision);
        const expected = new Map(replicated.map(({ key, value }) => [key, value]));
        assert.deepEqual(dataAt(stage, stage.world.primary), expected);
      },
      startMembers('standby'),
      promotes([], { step: 'done' }),
    ),
    serviceExitsWith('DEST_PROMOTED'),
  ],
);

const failOverWithBacklog = inTurn(
  startMembers('standby'),
  refuses([], 'PROMOTE_SOURCE_SILENT'),
  promotes([LOSS], INCOMPLETE),
  areEqual,
);
for (const [by, failOverBy] of Object.entries({
  service: failOverWithBacklog,
  directory: whileKilled(failOverWithBacklog),
}))
  feature(
    `failover-with-backlog-by-${by}`,
    `a failover by the ${by} applies what was received while the standby was down`,
    ['watch'],
    [idle, stopStandby, writes(20), wait(2), stopPrimary, failOverBy, startAll],
  );

feature(
  'writes-until-learner-removal',
  'a promotion without source endpoints reports the writes until its learner is removed, also when repeated',
  ['mirror'],
  [
    idle,
    option('source-endpoints', undefined),
    restartWith('source-peers', 'http://a1:2380'),
    untilReplicating,
    wait(3),
    async stage => {
      const { world } = stage;
      const promoting = startPromote(stage, ['--bump-revision=1000']);
      await untilStep(stage, serviceProcess(stage), 'measuring');
      await writes(10)(stage);
      const { warnings } = await succeeded(promoting, INCOMPLETE);
      assert(
        warnings.some(({ kind }) => kind === 'known-loss'),
        'the loss is not counted',
      );
      assert.deepEqual(world.stateOf(world.standby).membership.learners, []);
    },
    whileStopped(promotes([], INCOMPLETE)),
    option('source-peers', undefined),
    restartWith('source-endpoints', ['http://a1:2379']),
  ],
);

for (const ha of [false, true])
  feature(
    `failover-without-data${ha ? '-under-ha' : ''}`,
    `a service without data refuses a failover, and keeps running${ha ? ' under --ha' : ''}`,
    ['mirror'],
    [
      idle,
      whileStopped(rebuild('standby', 'new ID'), stopPrimary, option('ha', ha), async stage =>
        stage.operator.service.disk.remove(DATA_DIR),
      ),
      wait(10),
      async stage => {
        const service = serviceProcess(stage);
        const { step, error } = await refused(startPromote(stage, [LOSS]), 'DATA_DIR');
        assert.equal(step, 'refused');
        assert.match(error?.message ?? '', /--standby-only/);
        await inTurn(startMembers('primary'), untilReplicating, untilEqual)(stage);
        assert(service.isUp, 'the service has exited');
      },
    ],
  );

feature(
  'promotion-on-another-host',
  "a promotion on another host does not take over the running instance's learner",
  ['mirror'],
  [
    idle,
    async stage => {
      const { world } = stage;
      const { membership } = world.stateOf(world.primary);
      const kit = world.installKit();
      const { exitCode, stdout, stderr } = await startPromote(stage, [], kit).ended;
      assert.equal(exitCode, EXIT_REFUSED);
      assert.match(stdout + stderr, /DATA_DIR/);
      assert.deepEqual(world.stateOf(world.primary).membership, membership);
    },
    writes(1),
    untilEqual,
    untilReplicating,
  ],
);

function lockHoldersIn({ restarts }: PromotionStatus): string {
  return restarts?.find(({ kind }) => kind === 'locks')?.clients ?? '';
}

feature(
  'failover-from-frozen-source',
  'a failover from a frozen source warns about locks, and leaves the learner to the operator',
  ['mirror'],
  [
    idle,
    leased(`${APP_PREFIX}leased/jobs/abc`, 0xabcn, HOUR_SECONDS),
    async stage =>
      assert.match(lockHoldersIn(await succeeded(startPromote(stage, ['--dry-run']))), /jobs\//),
    freeze('primary'),
    async stage => {
      const fields = { ...INCOMPLETE, source_answers: false };
      const report = await succeeded(startPromote(stage, [LOSS]), fields);
      const { warnings, seat = '' } = report;
      assert.match(lockHoldersIn(report), /jobs\//);
      assert.match(warnings.find(({ kind }) => kind === 'locks')?.text ?? '', /jobs/);
      assert.match(seat, /etcdctl member remove/);
    },
    thaw,
  ],
);

feature(
  'failover-from-recreated-source',
  'a failover from a recreated source is reported as incomplete',
  ['mirror'],
  [idle, whileKilled(rebuild('primary', 'same ID'), promotes([LOSS], INCOMPLETE))],
);

const catchesUpAfter = (delay: Action): Action =>
  whileStopped(writes(1), delay, promotes([LOSS], COMPLETE), areEqual);

feature(
  'promotion-with-slow-directory',
  'a data directory that is slow to open does not make a live source look dead',
  ['mirror'],
  [
    idle,
    catchesUpAfter(async ({ world: { network } }) => {
      network.failureOf = (_, __, path) => {
        if (path !== `${DATA_DIR}/settled-readings.json`) return undefined;
        network.failureOf = undefined;
        return 'timeout';
      };
    }),
    async ({ world }) => assert.equal(world.network.failureOf, undefined, 'nothing was delayed'),
  ],
);
feature(
  'promotion-with-late-standby',
  'under --ha, a promotion from the data directory catches up although the standby is down at first',
  ['mirror'],
  [
    idle,
    underHa,
    catchesUpAfter(async stage => {
      await stopStandby(stage);
      // Longer than a promotion waits to connect to the source.
      stage.world.console.after(8_000, () => void startMembers('standby')(stage));
    }),
  ],
);

feature(
  'slow-promotion-of-idle-source',
  'a slow promotion still sees an idle source as idle',
  ['watch'],
  [
    idle,
    async stage => {
      const promoting = startPromote(stage);
      await untilStep(stage, serviceProcess(stage), 'draining');
      // Longer than a response from the source counts as fresh.
      await inTurn(freeze('standby'), wait(13), thaw)(stage);
      await succeeded(promoting, COMPLETE);
    },
  ],
);

feature(
  'silence-after-dry-run',
  "opening the data directory does not reset the duration of the source's silence",
  ['mirror'],
  [
    idle,
    whileKilled(stopPrimary, async stage => {
      for (const file of stage.operator.service.disk.entries.values())
        if (file !== 'directory') file.mtimeMs = Date.now() - 1_000 * HOUR_SECONDS;
      for (let left = 2; left > 0; left -= 1) {
        const report = await refused(startPromote(stage, ['--dry-run']), 'PROMOTE_SOURCE_SILENT');
        assert((report.source_silent_seconds ?? 0) >= HOUR_SECONDS, 'the silence was reset');
      }
    }),
    startAll,
  ],
);

feature(
  'source-lost-in-drain',
  'a promotion is refused if the source dies during the drain, and --accept-loss promotes what has arrived',
  ['mirror'],
  [
    idle,
    restartWith('log-max-size', '2MiB'),
    untilReplicating,
    stopStandby,
    async ({ world, clients }) => {
      const value = 'v'.repeat(512 * 1024);
      for (let i = 0; i < 9; i += 1)
        await clients.clientOf(world.primary).put({ key: `large/${i}`, value });
    },
    untilStatus(({ last_errors }) => last_errors.some(({ code }) => code === 'LOG_FULL')),
    async stage => {
      const planned = startPromote(stage);
      await untilStatus(({ promotion }) => promotion?.step === 'draining')(stage);
      await inTurn(stopPrimary, startMembers('standby'))(stage);
      assert.equal((await refused(planned, 'PROMOTE_SOURCE_SILENT')).step, 'refused');
    },
    promotes([LOSS], INCOMPLETE),
    async stage => assert(storeOf(stage, 'primary').get('large/0'), 'the backlog is lost'),
    startAll,
  ],
  { logLength: Infinity },
);

feature(
  'cancelled-without-standby',
  'a promotion that is cancelled while the standby is down does not run when it is back',
  ['mirror'],
  [
    idle,
    stopStandby,
    async stage => {
      const first = startPromote(stage, [LOSS]);
      await untilStatus(({ promotion }) => promotion !== undefined)(stage);
      // A later request joins a running promotion only if it has the same options.
      const { code, stderr } = await startPromote(stage).ended;
      assert.equal(code, 'PROMOTE_UNDER_WAY');
      assert.match(stderr, / promote --accept-loss$/m);
      first.process.signal('SIGINT');
      assert.equal((await refused(first, 'PROMOTE_CALLED_OFF')).step, 'refused');
    },
    startAll,
    writes(1),
    untilEqual,
    untilReplicating,
  ],
);

feature(
  'promotion-of-killed-active',
  "a promotion from a killed active instance's directory is not redirected to that instance",
  ['mirror'],
  [idle, option('ha-lease-ttl', '60s'), underHa, whileKilled(promotes([], COMPLETE))],
);

/** Appends entries that cannot be applied, as if from a leader whose entries were never committed. */
async function appendUncommitted({ world, operator }: Stage, count: number): Promise<void> {
  const { disk } = world.console;
  world.console.disk = operator.service.disk;
  const log = await SegmentedLog.open({ dir: `${DATA_DIR}/log`, clusterId: world.primary.id });
  const { lastIndex, lastTerm: term } = log;
  const entry = { term, type: EntryType.Normal, data: Buffer.from([0xff]) };
  log.append(Array.from({ length: count }, (_, i) => ({ ...entry, index: lastIndex + 1 + i })));
  await log.close();
  world.console.disk = disk;
}

for (const uncommitted of [0, 5, 100])
  feature(
    `outdated-log-with-${uncommitted}-uncommitted`,
    `with an outdated log that ends in ${uncommitted} uncommitted entries, a failover starts from the standby's position`,
    ['mirror'],
    [
      idle,
      stopStandby,
      writes(1),
      untilStatus(({ positions }) => positions.durable > positions.confirmed),
      async stage => {
        const { service } = stage.operator;
        const earlier = service.disk.copy();
        // The primary's member elects itself again, in the next term.
        if (uncommitted > 0) await stopPrimary(stage);
        await inTurn(startAll, writes(20), untilEqual, wait(2))(stage);
        const { positions } = required(await statusOf(service), 'a status');
        await whileKilled(stopPrimary, async () => {
          service.replaceDisk(earlier);
          await appendUncommitted(stage, uncommitted);
          const { confirmed } = await succeeded(startPromote(stage, [LOSS]), INCOMPLETE);
          assert(confirmed >= positions.confirmed, `the position went back to ${confirmed}`);
        })(stage);
      },
      areEqual,
      startAll,
    ],
  );

/* A mirror's promotion that is interrupted. */

/** A lease that keeps its raised TTL gets no keepalives for two seconds before clients may switch. */
const killedBeforeOpening = (...flags: string[]): Action =>
  inTurn(
    idle,
    leased(KEY, 7n, 25),
    killedAt('ending our keepalives', ['--lease-limit=0', ...flags]),
  );

feature(
  'dry-run-of-killed-promotion',
  'after a kill, a dry run changes nothing, and the promotion is finished with its first options',
  ['mirror'],
  [
    killedBeforeOpening(),
    whileStopped(
      leavesUnchanged(
        'standby',
        promotes(['--dry-run'], { step: 'done', dry_run: true, ready: true }),
      ),
      promotes([], { ...COMPLETE, options: ['--lease-limit=0'] }),
    ),
  ],
);
feature(
  'writes-after-killed-promotion',
  'a resumed promotion raises the revision above the writes that the source has received since',
  MIRRORS,
  [
    killedBeforeOpening('--bump-revision=10'),
    whileStopped(
      async ({ world, clients }) => {
        const client = clients.clientOf(world.primary);
        for (let left = 100; left > 0; left -= 1) await client.put({ key: KEY, ignoreLease: true });
      },
      async stage => {
        const report = await succeeded(startPromote(stage), INCOMPLETE);
        assert(report.destination_revision > report.revision + 100, 'revisions are reused');
      },
    ),
  ],
);
feature(
  'service-killed-under-command',
  'the command does not continue a promotion whose service was killed',
  ['mirror'],
  [
    idle,
    leased(KEY, 7n, 300),
    async stage => {
      const { ended } = startPromote(stage);
      await untilStatus(({ promotion }) => promotion?.step === 'settling leases')(stage);
      await whileKilled(async () => {
        const { exitCode, code } = await ended;
        assert.deepEqual([exitCode, code], [EXIT_REFUSED, 'STATUS_UNREACHABLE']);
      })(stage);
    },
    wait(3),
    promotes(['--leases-in-background']),
  ],
);

const backdateRecord =
  (seconds: number): Action =>
  async stage => {
    const records = storeOf(stage, 'standby').range(OWN_KEYS);
    const { key, value } = required(
      records.find(({ value }) => value.includes('"caught_up_ms"')),
      'the promotion record',
    );
    assert.doesNotMatch(value, /open_ms/);
    const backdated = value.replace(/(?<="caught_up_ms":)\d+/, `${Date.now() - 1_000 * seconds}`);
    await stage.clients.clientOf(stage.world.standby).put({ key, value: backdated });
  };

for (const [seconds, isCovered] of [
  [2_000, true],
  [10_000_000, false],
] as const)
  feature(
    `failover-resumed-after-${seconds}-s`,
    `a failover that resumes after ${seconds} s ${isCovered ? 'covers that time' : 'warns of low revisions'}`,
    ['mirror'],
    [
      idle,
      whileKilled(
        stopPrimary,
        backdateOutage(100, 1),
        killedAt('raising the revision', [LOSS, '--bump-limit=120']),
        backdateRecord(seconds),
      ),
      untilStatus(({ phase }) => phase === 'promoted'),
      async stage => {
        const { warnings = [] } = (await statusOf(stage.operator.service))?.promotion ?? {};
        const keys = storeOf(stage, 'standby').range(APP_KEYS);
        assert.equal(Math.min(...keys.map(key => key.modRevision)) > seconds, isCovered);
        assert.equal(
          warnings.some(({ code }) => code === 'DEST_REVISION_LOW'),
          !isCovered,
        );
      },
      promotes([LOSS]),
      startAll,
    ],
  );

/* A replica's promotion. */

feature(
  'planned-replica-promotion',
  "a promoted replica leads itself, and has the primary's data, leases and revisions",
  ['replica'],
  [
    idle,
    leased(KEY, 7n, 600),
    promotes([], { complete: true }),
    areEqual,
    async stage => {
      const { world } = stage;
      // The primary record has taken one revision.
      const { modRevision } = required(storeOf(stage, 'standby').get(KEY), 'the last write');
      assert.equal(storeOf(stage, 'primary').revision, modRevision + 1);
      assert(world.stateOf(world.primary).leases.has(7n), 'the lease is lost');
      assert.deepEqual(world.stateOf(world.standby).membership.learners, []);
    },
    acceptsWrites,
    hasOnlyRealMembers,
    serviceExitsWith('STANDBY_REMOVED'),
    untilStatus(({ phase }) => phase === 'promoted'),
  ],
);
feature(
  'replica-with-dead-source',
  'a replica whose primary is dead needs --accept-loss, and reuses none of its revisions',
  ['replica'],
  [
    idle,
    promotes(['--dry-run'], { ready: true }),
    async stage =>
      assert.equal(
        (await startPromote(stage, [LOSS, '--bump-revision']).ended).code,
        'CONFIG_INVALID',
      ),
    stopPrimary,
    async stage => {
      const { hindrances } = await refused(startPromote(stage), 'PROMOTE_SOURCE_SILENT');
      assert.match(hindrances[0]?.text ?? '', /--accept-loss/);
    },
    async ({ operator }) => {
      const { stdout, stderr } = await operator.service.run(FAILOVER.args);
      assert.match(stdout, /may be missing.*Switch clients[^\n]*\n$/s);
      assert.doesNotMatch(stderr, / \w+=/);
    },
    promotes([LOSS], INCOMPLETE),
    areEqual,
    hasSkipped(1_000),
    async stage => {
      const own = storeOf(stage, 'primary').range(OWN_KEYS);
      assert.match(own.map(({ key }) => key).join(), /^__etcd_syncer__\/primary\/[^,]*$/);
    },
    acceptsWrites,
    startAll,
  ],
);
feature(
  'replica-with-written-source',
  "a client at the primary blocks a replica's planned promotion, and a failover reuses none of its revisions",
  ['replica'],
  [
    restartWith('forward-writes', true),
    untilReplicating,
    async stage => {
      const { world, clients } = stage;
      const { primary } = world;
      world.console.every(100, () => {
        if (world.primary === primary) void clients.write();
      });
      await wait(2)(stage);
    },
    refuses([], 'PROMOTE_SOURCE_WRITTEN'),
    promotes([LOSS], INCOMPLETE),
    stopClients,
    hasSkipped(0),
    acceptsWrites,
  ],
);
feature(
  'failover-right-after-restart',
  'a promotion right after a restart does not mistake a live source for a dead one',
  ['replica'],
  [
    idle,
    // Start-up waits for this member's version.
    whileKilled(writes(1), async ({ world }) => world.standby.members[2]?.freeze()),
    untilStatus(() => true),
    promotes([LOSS], { complete: true }),
    areEqual,
    thaw,
  ],
  { sizes: [1, 3] },
);

/** Watches an idle key at the cluster's first member, without requiring a leader. */
function watchAt({ members }: ModelCluster, startRevision: number): { isCompacted: boolean } {
  const watch = { isCompacted: false };
  const onMessage = (message: Buffer): void => {
    watch.isCompacted ||= WatchResponse.decode(message).compactRevision > 0;
  };
  const url = `${members[0]?.clientUrl}/etcdserverpb.Watch/Watch`;
  const call = new ClientCall(url, {}, { onMessage, onEnd: () => undefined });
  call.write(WatchRequest.encode({ create: { key: KEY, startRevision } }));
  return watch;
}

/** Opens a current watch at the standby, and one from a revision that will be lost. */
const cancelsWatches =
  (...actions: Action[]): Action =>
  async stage => {
    const { world } = stage;
    const starts = [0, storeOf(stage, 'standby').revision + 10];
    const watches = starts.map(start => watchAt(world.standby, start));
    await inTurn(wait(1), ...actions)(stage);
    const areCancelled = () => watches.every(({ isCompacted }) => isCompacted);
    assert(await world.until(areCancelled, WAIT_MS), 'a watch is still open');
  };

const savesNoSnapshot =
  (...actions: Action[]): Action =>
  async stage => {
    const { network } = stage.world;
    let snapshots = 0;
    network.failureOf = (_, __, target) => {
      snapshots += Number(target.endsWith('Maintenance/Snapshot'));
      return undefined;
    };
    await inTurn(...actions)(stage);
    network.failureOf = undefined;
    assert.equal(snapshots, 0, 'a snapshot was saved');
  };

feature(
  'failover-without-watches',
  'a standby without watches gets no snapshot',
  ['replica'],
  [
    idle,
    stopPrimary,
    savesNoSnapshot(promotes([LOSS])),
    acceptsWrites,
    hasOnlyRealMembers,
    startAll,
  ],
);
feature(
  'killed-before-watch-reset',
  'watches are cancelled although the service is killed before their reset',
  ['replica'],
  [
    idle,
    cancelsWatches(stopPrimary, async stage => {
      const { disk } = stage.operator.service;
      const { ended } = startPromote(stage, [LOSS]);
      const isDue = () => disk.text(`${DATA_DIR}/standby.json`)?.includes('isResetDue') === true;
      assert(await stage.world.until(isDue, WAIT_MS, 1), 'no reset is due');
      await killService(stage);
      await ended;
    }),
    hasOnlyRealMembers,
    promotes([LOSS]),
    areEqual,
    acceptsWrites,
    startAll,
  ],
);
feature(
  'watch-reset-covers-its-time',
  'the snapshot that cancels watches also covers the time that it may take',
  ['replica'],
  [
    idle,
    cancelsWatches(
      whileKilled(stopPrimary, backdateOutage(1, 1_000)),
      untilStatus(({ replica }) => replica !== undefined),
      promotes([LOSS], { warnings: [] }),
    ),
    async stage => assert(storeOf(stage, 'primary').compacted > 1_000 * HOUR_SECONDS),
    areEqual,
    acceptsWrites,
    hasOnlyRealMembers,
    startAll,
  ],
);
feature(
  'mirror-of-kept-watches',
  'a watch mirror of the standby survives a failover with --keep-watches',
  ['replica'],
  [
    idle,
    async stage => {
      const { world } = stage;
      const copy = new ModelCluster(world, { name: 'c', id: world.newClusterId() });
      copy.found(1);
      const mirror = world.installKit();
      Object.assign(mirror.options, {
        mode: 'mirror',
        source: 'watch',
        join: undefined,
        'listen-peer-urls': undefined,
        'source-endpoints': world.standby.members[0]?.clientUrl,
        'dest-endpoints': copy.members[0]?.clientUrl,
      });
      const untilCopied = async (from: ModelCluster): Promise<void> => {
        const isCopied = () => [...dataAt(stage, copy)].join() === [...dataAt(stage, from)].join();
        assert(await world.until(isCopied, WAIT_MS), 'the mirror does not follow');
      };
      mirror.start();
      await untilCopied(world.standby);
      await savesNoSnapshot(stopPrimary, async () => {
        const { warnings } = await succeeded(startPromote(stage, [LOSS, '--keep-watches']));
        assert.deepEqual(
          warnings.map(({ text }) => text.includes('--keep-watches')),
          [true],
        );
      })(stage);
      await acceptsWrites(stage);
      await untilCopied(world.primary);
      mirror.crash();
    },
    startAll,
  ],
);

/* "Can fail over", the dry run and the failover must agree. */

async function answerOf(service: Service): Promise<string | undefined> {
  return required(await statusOf(service), 'a status').failover?.answer;
}

async function untilYes(stage: Stage, service: Service): Promise<void> {
  for (let left = 30; (await answerOf(service)) !== 'yes'; left -= 1) {
    assert(left > 0, 'the answer is not "Yes"');
    await wait(1)(stage);
  }
  await succeeded(startPromote(stage, [LOSS, '--dry-run'], service));
}

async function noYesWhileFrozen(stage: Stage, service: Service): Promise<void> {
  // A check is reused for a second, at each of up to two instances.
  await inTurn(freeze('standby'), wait(2.1))(stage);
  assert.notEqual(await answerOf(service), 'yes');
  await thaw(stage);
  await untilYes(stage, service);
}

feature(
  'answer-with-frozen-standby',
  'the first status after an idle standby has frozen is not "Yes"',
  ['mirror'],
  [idle, stage => noYesWhileFrozen(stage, stage.operator.service)],
);
feature(
  'answer-with-one-member',
  'a mirror can fail over although it reaches only one of three healthy members',
  ['mirror'],
  [
    idle,
    async ({ world }) =>
      world.network.partition(world.services, world.standby.members.slice(1), 90_000),
    untilStatus(
      ({ overview }) =>
        overview?.destination.members.filter(({ state }) => state === 'down').length === 2,
    ),
    stage => untilYes(stage, stage.operator.service),
    promotes([LOSS]),
    async ({ world }) => {
      for (const host of [...world.services, ...world.members]) host.cutUntil.clear();
    },
  ],
  { sizes: [1, 3] },
);
feature(
  'answer-of-passive-instance',
  'a passive instance says that it can fail over, also when it is left alone',
  ['replica-ha'],
  [
    idle,
    async stage => {
      const active = await activeOf(stage);
      const passive = required(
        stage.world.services.find(each => each !== active),
        'a passive instance',
      );
      await untilYes(stage, passive);
      await noYesWhileFrozen(stage, passive);
      await stopPrimary(stage);
      active.crash();
      await inTurn(killService, wait(4))(stage);
      await untilYes(stage, passive);
      await succeeded(startPromote(stage, [LOSS], passive));
    },
    startAll,
  ],
);
feature(
  'differences-after-restart',
  'the verdict keeps differences across a restart, and recovers after a repair',
  ['mirror'],
  [
    idle,
    restartWith('check-interval', '10s'),
    ({ world, clients }) => clients.strayWrite(world.standby),
    untilStatus(({ check }) => check?.differences === 1),
    whileKilled(option('check-interval', '24h')),
    untilStatus(
      ({ verdict, check, conditions }) =>
        check?.differences === 1 &&
        verdict?.state === 'warning' &&
        conditions?.find(({ name }) => name === 'keys')?.state === 'unmet',
    ),
    must('check', '--repair'),
    untilStatus(({ verdict }) => verdict?.state === 'good'),
  ],
);
