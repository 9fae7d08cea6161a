import assert from 'node:assert/strict';
import { status } from '@grpc/grpc-js';
import { required } from '../../../src/base/util/required.ts';
import type { PromotionStatus } from '../../../src/contract/promotion/types.ts';
import { ConfChangeType, encodeConfChange } from '../../../src/etcd/wire/conf-change.ts';
import { EntryType } from '../../../src/etcd/wire/types.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import type { ModelMember } from '../etcd/member.ts';
import { ClientCall } from '../etcd/rpc/call.ts';
import { AlarmAction, AlarmType } from '../etcd/wire/admin.ts';
import { EventType, WatchRequest, WatchResponse } from '../etcd/wire/kv.ts';
import { Host } from '../machine/host.ts';
import type { Failure } from '../machine/network.ts';
import { type Action, inTurn, option, powerOff, powerOn, rebuild } from '../world/actions.ts';
import { FAILOVER } from '../world/advice.ts';
import type { Outcome } from '../world/process.ts';
import type { Service } from '../world/service.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import {
  addLearner,
  addLearnerAt,
  beforeFirstStart,
  catchesUp,
  churn,
  differOnlyIn,
  eventually,
  exitsWith,
  firewall,
  httpStatusOf,
  json,
  put,
  putLeased,
  quiet,
  type Role,
  remove,
  removeLearner,
  reports,
  run,
  send,
  serviceOf,
  start,
  stateAt,
  stopStandby,
  TO_LEARNER,
  TO_PEER_PORT,
  WHOLE_LOG,
  withoutService,
} from './catch-up.ts';
import { ALL, feature } from './feature.ts';
import {
  activeOf,
  failOver,
  must,
  restart,
  startAll,
  statusOf,
  stopActive,
  stopClients,
  stopPrimary,
  untilReplicating,
  untilStatus,
  WAIT_MS,
  wait,
} from './steps.ts';

/* Faults during replication, and the failovers that follow them. */

const THREE_AT_PRIMARY = { sizes: [3, 1] } as const;
const STANDBY_ONLY = '--standby-only';

const isReplica = ({ world }: Stage): boolean => world.setup.mode === 'replica';
const revisionAt = (stage: Stage, role: Role): number => stateAt(stage, role).store.revision;
const lastMemberOf = ({ members }: ModelCluster): ModelMember =>
  required(members.at(-1), 'a member');
const outputOf = ({ stdout, stderr }: Outcome): string => stdout + stderr;

/** Fails over and moves the clients, as the operator does, but returns the report. */
async function promote(stage: Stage, ...flags: string[]): Promise<PromotionStatus> {
  const { world, judge } = stage;
  const startMs = world.now;
  const attempt = () => json<PromotionStatus>(stage, [...FAILOVER.args, ...flags]);
  judge.rolesMayChange();
  const report = await (flags.includes(STANDBY_ONLY)
    ? serviceOf(stage).whileStopped(attempt)
    : attempt());
  judge.failedOver(report, startMs);
  judge.moved();
  world.primary = world.standby;
  return report;
}

/* The learner's membership. */

/** Returns the members of the primary that etcd-syncer plays. */
function learnersOf(stage: Stage) {
  const { members } = stateAt(stage, 'primary').membership;
  return [...members.values()].filter(({ peerUrls }) => peerUrls.some(url => url.includes('//s')));
}
const hasNoLearner: Action = async stage => assert.deepEqual(learnersOf(stage), []);
const primaryIsUnharmed = inTurn(put('primary', 'after'), hasNoLearner);

/** Like `etcdctl member promote`. */
const promoteLearner: Action = async stage => {
  const leader = required(stage.world.primary.leader, 'a leader');
  const { id: nodeId } = required(learnersOf(stage)[0], 'a learner');
  const context = Buffer.from(`{"id":${nodeId},"isPromote":true}`);
  const change = { type: ConfChangeType.AddNode, nodeId, context };
  leader.after(
    0,
    () =>
      void leader.requests.submit(EntryType.ConfChange, id => encodeConfChange({ id, ...change })),
  );
  assert(await stage.world.until(() => leader.membership.voters.includes(nodeId), WAIT_MS, 1));
};

const withoutJoin = inTurn(stopClients, option('join', false), restart, untilReplicating);
const rejoin = inTurn(option('join', true), startAll);

feature(
  'learner-removed',
  'a learner that is removed from three members exits',
  ['mirror'],
  [withoutJoin, removeLearner, exitsWith('SEAT_REMOVED'), rejoin],
  THREE_AT_PRIMARY,
);
feature(
  'learner-promoted',
  'a learner that is promoted among three members removes itself',
  ['mirror'],
  [withoutJoin, promoteLearner, exitsWith('SEAT_PROMOTED'), primaryIsUnharmed, addLearner],
  THREE_AT_PRIMARY,
);
feature(
  'learner-promoted-while-draining',
  'a learner that is promoted while it shuts down removes itself',
  ['mirror'],
  [
    withoutJoin,
    stopStandby,
    put('primary', 'unconfirmed'),
    untilStatus(({ lag }) => lag.entries > 0),
    async stage => {
      const running = required(serviceOf(stage).running, 'a process');
      running.signal('SIGTERM');
      await inTurn(wait(0.1), promoteLearner)(stage);
      assert.equal((await running.ended).exitCode, 0);
    },
    primaryIsUnharmed,
    addLearner,
    startAll,
  ],
);
feature(
  'learner-promoted-with-full-log',
  'a learner that is promoted while its log is full removes itself',
  ['mirror'],
  [
    option('log-max-size', '2MiB'),
    withoutJoin,
    stopStandby,
    ...Array<Action>(9).fill(put('primary', 'large', 'x'.repeat(2 ** 20))),
    reports('LOG_FULL'),
    promoteLearner,
    exitsWith('SEAT_PROMOTED'),
    primaryIsUnharmed,
    remove('primary', 'large'),
    option('log-max-size', undefined),
    addLearner,
    startAll,
  ],
  WHOLE_LOG,
);

async function instancesOf(stage: Stage): Promise<Record<'active' | 'passive', Service>> {
  const active = await activeOf(stage);
  const passive = stage.world.services.find(each => each !== active);
  return { active, passive: required(passive, 'another instance') };
}

feature(
  'no-learner-after-voter',
  'after a learner was promoted, no instance adds one until the operator does',
  ['mirror-ha'],
  [
    stopClients,
    async stage => {
      const { active, passive } = await instancesOf(stage);
      passive.crash();
      await inTurn(promoteLearner, exitsWith('SEAT_PROMOTED', active))(stage);
      active.crash();
      passive.start();
      await inTurn(exitsWith('SEAT_PROMOTED', passive), hasNoLearner)(stage);
      const [, url = ''] =
        /run: etcdctl .*--peer-urls=(\S+)/.exec(passive.lastExit?.stderr ?? '') ?? [];
      passive.crash();
      await addLearnerAt(url)(stage);
      active.start();
    },
    put('primary', 'after'),
    catchesUp,
    startAll,
  ],
);

/** Another program listens at the learner's port during the actions. */
const withPortTaken =
  (service: Service, ...actions: Action[]): Action =>
  async stage => {
    const occupant = new Host(stage.world.network, 'occupant', service.address);
    occupant.machine = service;
    occupant.start();
    occupant.listeners.set(2390, socket => socket.destroy());
    await inTurn(...actions)(stage);
    occupant.crash();
  };
const refusedStart =
  (code: string, ...args: string[]): Action =>
  async stage => {
    assert.equal((await serviceOf(stage).run(args)).code, code);
    await hasNoLearner(stage);
  };

feature(
  'join-when-ready',
  '--join adds no learner until replication can start',
  ['mirror'],
  [
    beforeFirstStart,
    put('standby', 'foreign'),
    withoutService(
      stage => withPortTaken(serviceOf(stage), refusedStart('LISTEN_FAILED', 'run'))(stage),
      refusedStart('DEST_NOT_EMPTY', 'run'),
      refusedStart('SAME_CLUSTER', 'run', '--dest-endpoints=http://a1:2379'),
      refusedStart('DEST_LIMITS', 'run', '--on-nonempty=merge', '--max-txn-ops=500'),
      refusedStart(
        'SNAPSHOT_WRITE',
        'bootstrap',
        '--from-source',
        '--snapshot-out=/nowhere/backup.db',
      ),
      stopStandby,
      option('on-nonempty', 'merge'),
    ),
    reports('DEST_UNREACHABLE'),
    hasNoLearner,
    startAll,
    untilReplicating,
    differOnlyIn('foreign'),
  ],
);
feature(
  'takeover-without-port',
  "an instance that cannot open the learner's port leaves the other's learner",
  ['replica-ha'],
  [
    async stage => {
      const { passive } = await instancesOf(stage);
      const before = learnersOf(stage);
      await withPortTaken(passive, stopActive, exitsWith('LISTEN_FAILED', passive))(stage);
      assert.deepEqual(learnersOf(stage), before);
    },
    startAll,
  ],
);

const NAME = 'mirror-1';
const isNamed =
  (name: string): Action =>
  async stage => {
    const listed = learnersOf(stage).map(each => [each.name, each.clientUrls, each.isLearner]);
    assert.deepEqual(listed, [[name, [], true]]);
  };
const untilPublished = inTurn(
  untilStatus(({ publish }) => publish?.state === 'published'),
  isNamed(NAME),
);

feature(
  'publish-name',
  "the learner's name is published once, and only while all members are up",
  ['mirror'],
  [
    quiet,
    async ({ world }) => lastMemberOf(world.primary).crash(),
    option('publish-name', true),
    option('name', NAME),
    restart,
    untilStatus(({ publish }) => publish?.state === 'refused'),
    reports('PUBLISH_REFUSED'),
    isNamed(''),
    startAll,
    untilPublished,
    stopPrimary,
    startAll,
    isNamed(NAME),
    async stage => {
      const { log } = lastMemberOf(stage.world.primary);
      await inTurn(restart, untilPublished, wait(10))(stage);
      assert.equal(log.slice(0).filter(({ data }) => Buffer.from(data).includes(NAME)).length, 1);
    },
  ],
  { ...THREE_AT_PRIMARY, ...WHOLE_LOG },
);

/* Lost checkpoints and histories. */

feature(
  'checkpoint-deleted',
  'a start is refused if the checkpoint was deleted',
  ['mirror'],
  [
    quiet,
    withoutService(remove('standby', '__etcd_syncer__/', '__etcd_syncer__0')),
    exitsWith('DEST_CHECKPOINT_LOST'),
  ],
);

const restorePrimary: Action = async ({ world, judge }) => {
  const { primary } = world;
  judge.destroy(primary, () => primary.restore(primary.backup()));
  await world.sleep(3_000);
};

feature(
  'preflight-after-restore',
  'preflight warns of a restored primary',
  ['mirror'],
  [
    quiet,
    withoutService(restorePrimary, async stage =>
      assert.match(
        (await run(stage, ['preflight'])).stdout,
        /data directory +SOURCE_HISTORY_DIVERGED/,
      ),
    ),
  ],
  WHOLE_LOG,
);
feature(
  'resync-after-forced-cluster',
  '`resync --force` follows a primary that was started with --force-new-cluster',
  ['mirror-ha'],
  [
    quiet,
    putLeased('before', 1n),
    differOnlyIn(),
    async ({ world: { primary }, judge }) =>
      judge.destroy(primary, () => primary.forceNewCluster(lastMemberOf(primary))),
    wait(3),
    stage => run(stage, ['resync', '--force']),
    putLeased('after', 2n),
    catchesUp,
    stage => run(stage, ['check']),
  ],
);

const renewsBeforeExit: Action = async stage => {
  const remainingMs = () => stage.world.standby.leader?.leading?.lessor?.remainingMs(1n) ?? 0;
  await stage.world.sleep(10_000);
  const [beforeMs, logged] = [remainingMs(), new Set<unknown>()];
  serviceOf(stage).start();
  required(serviceOf(stage).running, 'a process').onLog = (_, fields) =>
    logged.add((fields as { seconds?: number }).seconds);
  await inTurn(exitsWith('SOURCE_HISTORY_DIVERGED'), powerOff)(stage);
  assert(remainingMs() > beforeMs, 'the lease was not renewed');
  assert(logged.has(600), 'the log does not say when the leased keys expire');
};

feature(
  'leases-at-diverged-exit',
  'each exit for a diverged primary renews the leases first',
  ['mirror', 'watch'],
  [
    quiet,
    putLeased('leased', 1n, 600),
    differOnlyIn(),
    wait(2),
    powerOff,
    rebuild('primary', 'same ID'),
    // The first start finds the divergence, and the second is refused by its record.
    renewsBeforeExit,
    renewsBeforeExit,
    powerOn,
  ],
);

/* A firewall blocks only the primary's peer ports, so its clients keep writing. */

/** More than the margin that a promotion adds to the last revision that it has replicated. */
const MISSED = 1_500;
const cutPeerPorts = (failure: Failure): Action =>
  inTurn(firewall([TO_LEARNER, 'refusal'], [TO_PEER_PORT, failure]), churn('primary', MISSED));

/** @param wrongAdvice what the overview says only about a primary that is lost */
const showsServingPrimary =
  (wrongAdvice = /--accept-loss|not responding/): Action =>
  async stage => {
    const revision = revisionAt(stage, 'primary');
    await untilStatus(
      ({ source_serving, verdict }) =>
        source_serving?.revision === revision && /serves clients/.test(JSON.stringify(verdict)),
    )(stage);
    const overview = (await statusOf(serviceOf(stage)))?.overview;
    assert.deepEqual(
      overview?.source.members.map(({ state }) => state),
      ['up'],
    );
    assert.doesNotMatch(JSON.stringify(overview), wrongAdvice);
  };
const planNamesPrimary: Action = async stage => {
  const { warnings } = await json<PromotionStatus>(stage, [...FAILOVER.args, '--dry-run']);
  assert.match(
    JSON.stringify(warnings),
    new RegExp(`1,500 revisions ahead|at revision ${revisionAt(stage, 'primary')}`),
  );
};
const failoverCountsMissedWrites: Action = async stage => {
  const highest = revisionAt(stage, 'primary');
  const { complete, revision, highest_revision, destination_revision, warnings } =
    await promote(stage);
  assert.deepEqual([complete, revision, highest_revision], [false, highest - MISSED, highest]);
  assert(Math.min(destination_revision, revisionAt(stage, 'primary')) > highest);
  assert.match(warnings.find(({ kind }) => kind === 'known-loss')?.text ?? '', /\b1,?500\b/);
};
const noticesOldPrimaryPassing = inTurn(
  untilStatus(
    ({ old_source }) =>
      old_source?.revision !== undefined && old_source.passed_revision === undefined,
  ),
  stage =>
    churn('standby', revisionAt(stage, 'primary') - revisionAt(stage, 'standby') + 100)(stage),
  untilStatus(
    ({ old_source, verdict }) =>
      old_source?.passed_revision !== undefined &&
      `${verdict?.text} ${verdict?.detail}`.includes(`${old_source.passed_revision}`),
  ),
);

feature(
  'peer-ports-cut',
  'the status and a failover use the revision at the client port',
  ['replica'],
  [
    quiet,
    cutPeerPorts('timeout'),
    showsServingPrimary(),
    planNamesPrimary,
    failoverCountsMissedWrites,
    noticesOldPrimaryPassing,
    async stage =>
      assert.match(
        (await run(stage, ['failback', '--dry-run'], 3)).stderr,
        /REFUSED: .* at its peer/,
      ),
    firewall(),
  ],
);
feature(
  'peer-ports-cut-in-rehearsal',
  'the revision at the client port also counts during a rehearsal',
  ['mirror'],
  [
    quiet,
    must('rehearse'),
    cutPeerPorts('timeout'),
    showsServingPrimary(),
    planNamesPrimary,
    failoverCountsMissedWrites,
    noticesOldPrimaryPassing,
    firewall(),
  ],
);
feature(
  'restart-with-peer-ports-cut',
  'a failover passes the primary after a restart during the cut',
  ['replica'],
  [
    quiet,
    withoutService(cutPeerPorts('refusal')),
    showsServingPrimary(/If the primary is lost/),
    async stage => {
      const { running } = serviceOf(stage);
      const { stdout } = await serviceOf(stage).run(['preflight']);
      assert.match(stdout, /SOURCE_UNREACHABLE/);
      assert.doesNotMatch(stdout, /DEST_NOT_EMPTY/);
      // It must not take the ports on which the service is about to listen.
      assert.match(stdout, /`run` is running: check the streams/);
      assert(running?.isUp);
      assert((await promote(stage)).destination_revision > revisionAt(stage, 'standby'));
    },
    firewall(),
  ],
);

const untilRevisionIsStored = eventually(stage =>
  stage.world.services.every(
    ({ disk }) =>
      JSON.parse(disk.text(`${DATA_DIR}/seen-revision.json`) ?? '{}').revision ===
      revisionAt(stage, 'primary'),
  ),
);
const losePrimaryInCut = inTurn(quiet, cutPeerPorts('timeout'), untilRevisionIsStored, stopPrimary);

feature(
  'primary-lost-with-peer-ports-cut',
  'the revision at the client port counts after the primary has died',
  ['replica'],
  [losePrimaryInCut, planNamesPrimary, failoverCountsMissedWrites, firewall(), startAll],
);
feature(
  'takeover-with-peer-ports-cut',
  'the revision at the client port also counts after a takeover',
  ['mirror-ha'],
  [
    losePrimaryInCut,
    stopActive,
    untilStatus(({ overview }) => overview?.standby_data.as_of !== undefined),
    failoverCountsMissedWrites,
    firewall(),
    startAll,
  ],
);

/* Members that are down or full. */

const deadFirstEndpoints: Action = async stage => {
  const { options } = serviceOf(stage);
  for (const [name, host] of [
    ['source-endpoints', 'a1'],
    ['dest-endpoints', 'b1'],
  ] as const)
    options[name] = [`http://${host}:1`, `http://${host}:2379`];
};

const promotesAndUndoes: Action = async stage => {
  const id = stage.world.standby.id.toString(16);
  await run(stage, FAILOVER.args);
  const { code } = await run(stage, ['rehearse', '--end', '--yes', `--cluster-id=${id}`], 3);
  assert.equal(code, 'DEST_PROMOTED');
  // The request of a command that made its plan before the failover.
  if (isReplica(stage))
    assert.equal(await httpStatusOf(stage, '/v1/promote/undo?rehearsal', { overwrite: id }), 409);
  await run(stage, ['promote', '--undo', '--yes', `--cluster-id=${id}`]);
};

feature(
  'first-endpoints-down',
  'every operation does without the first endpoint of each cluster',
  ALL,
  [
    quiet,
    deadFirstEndpoints,
    restart,
    put('primary', 'undone'),
    catchesUp,
    async stage => {
      if (!isReplica(stage)) await run(stage, ['lift']);
      await run(stage, ['check']);
      await run(stage, ['undo', `--revisions=${revisionAt(stage, 'primary')}`, '--apply']);
    },
    must('rehearse'),
    must('rehearse', '--end'),
    catchesUp,
    promotesAndUndoes,
    catchesUp,
    failOver,
    untilStatus(({ old_source }) => old_source !== undefined),
    put('primary', 'later'),
    must('failback'),
    catchesUp,
  ],
);

for (const [mode, fault, flags] of [
  ['replica', 'freeze', []],
  ['mirror', 'crash', [STANDBY_ONLY]],
] as const)
  feature(
    'failover-without-member',
    'a failover names the member that does not serve, and the URLs that do',
    [mode],
    [
      quiet,
      stopPrimary,
      async stage => {
        const { standby } = stage.world;
        const lost = lastMemberOf(standby);
        lost[fault]();
        const {
          not_serving = [],
          destination,
          client_urls = destination.split(','),
        } = await promote(stage, ...flags);
        assert.deepEqual(
          not_serving.map(each => each.client_urls),
          [[lost.clientUrl]],
        );
        assert([lost.name, lost.clientUrl].includes(not_serving[0]?.name ?? ''));
        assert.deepEqual(
          client_urls.filter(url => url !== lost.clientUrl).sort(),
          standby.members.slice(0, 2).map(({ clientUrl }) => clientUrl),
        );
        lost.thaw();
      },
      startAll,
    ],
    { sizes: [1, 3] },
  );

const noSpaceAlarm =
  (role: Role, action: number): Action =>
  async ({ world }) => {
    const member = lastMemberOf(world[role]);
    const alarm = { action, memberId: member.id, type: AlarmType.NoSpace };
    member.after(0, () => void member.requests.submitRequest({ alarm }));
    await world.sleep(1_000);
  };
const runOutOfSpace = inTurn(
  quiet,
  noSpaceAlarm('standby', AlarmAction.Activate),
  noSpaceAlarm('primary', AlarmAction.Activate),
  untilStatus(({ conditions }) => /primary has a NOSPACE/.test(JSON.stringify(conditions))),
  stopPrimary,
);
const REMEDY = /higher --quota-backend-bytes.*`etcdctl --endpoints=http:\/\/b1:2379 alarm disarm`/;
const repairOldPrimary = inTurn(startAll, noSpaceAlarm('standby', AlarmAction.Deactivate));

const failoverWaitsForSpace =
  (...flags: string[]): Action =>
  async stage => {
    const { ended, output } = start(stage, [...FAILOVER.args, ...flags]);
    const followRemedy = inTurn(
      eventually(() => REMEDY.test(output())),
      noSpaceAlarm('standby', AlarmAction.Deactivate),
    );
    await Promise.all([ended, followRemedy(stage)]);
    await put('standby', 'after')(stage);
  };

feature(
  'full-standby',
  'a failover to a full standby names the remedy, and waits for it',
  ['mirror'],
  [runOutOfSpace, failoverWaitsForSpace(), failOver, repairOldPrimary],
);
feature(
  'full-standby-only',
  '--standby-only at a full standby names the remedy, and waits for it',
  ['mirror'],
  [
    runOutOfSpace,
    withoutService(failoverWaitsForSpace(STANDBY_ONLY)),
    wait(6),
    failOver,
    repairOldPrimary,
  ],
);

feature(
  'saved-rehearsal-named',
  "a failover names the file that has a rehearsal's writes",
  ['mirror'],
  [
    quiet,
    must('rehearse'),
    put('standby', 'tested'),
    async stage => {
      const { warnings } = await promote(stage);
      const [, file = ''] = /saving 1 change in ([^\s"]+)/.exec(JSON.stringify(warnings)) ?? [];
      assert.match(serviceOf(stage).disk.text(file) ?? '', /tested/);
    },
  ],
);
feature(
  'failback-interrupted',
  'a failback continues in the service after SIGINT',
  ['mirror'],
  [
    failOver,
    async stage => {
      const { process, ended, output } = start(stage, ['failback', '--yes'], 3);
      await stage.world.until(() => /data is in|see --abort\.\n./.test(output()), WAIT_MS, 1);
      process.signal('SIGINT');
      assert.match((await ended).stderr, /INTERRUPTED: the failback continues/);
    },
    untilReplicating,
  ],
);

/* Promotions with --skip-compaction. */

const SKIP = '--skip-compaction';

/** Follows a prefix as the resolver of etcd's Go client does: it resumes, but never lists again. */
class Watcher {
  readonly #stage: Stage;
  readonly #prefix: string;
  readonly #keys = new Set<string>();
  #member: ModelMember;
  #next: number;
  #call: ClientCall | undefined;
  #isCancelled = false;

  constructor(stage: Stage, role: Role, prefix = 'svc/') {
    this.#stage = stage;
    this.#prefix = prefix;
    this.#member = lastMemberOf(stage.world[role]);
    this.#next = revisionAt(stage, role) + 1;
    this.#connect();
  }

  /** Waits until it has these keys, which are given without the prefix. */
  async sees(expected: string): Promise<void> {
    const view = (): string => (this.#isCancelled ? 'cancelled' : [...this.#keys].sort().join());
    await this.#stage.world.until(() => view() === expected, WAIT_MS);
    assert.equal(view(), expected);
  }

  moveToPrimary(): void {
    this.#member = lastMemberOf(this.#stage.world.primary);
    this.#call?.cancel(status.CANCELLED, 'the address has changed');
  }

  #connect(): void {
    this.#call = new ClientCall(
      `${this.#member.clientUrl}/etcdserverpb.Watch/Watch`,
      {},
      {
        onMessage: message => this.#receive(message),
        onEnd: () => this.#stage.world.console.after(500, () => this.#connect()),
      },
    );
    const create = {
      key: this.#prefix,
      rangeEnd: this.#prefix.replace(/\/$/, '0'),
      startRevision: this.#next,
    };
    this.#call.write(WatchRequest.encode({ create }));
  }

  #receive(message: Buffer): void {
    const { events, canceled } = WatchResponse.decode(message);
    this.#isCancelled ||= canceled;
    for (const event of events) {
      const { key, modRevision } = required(event.kv, 'a key');
      this.#keys[event.type === EventType.Delete ? 'delete' : 'add'](
        key.slice(this.#prefix.length),
      );
      this.#next = modRevision + 1;
    }
  }
}

/** Gives the script a watcher at each cluster, which has seen the key `svc/a`. */
const withWatchers =
  (script: (stage: Stage, moving: Watcher, nearby: Watcher) => Promise<void>): Action =>
  async stage => {
    await quiet(stage);
    const [moving, nearby] = [new Watcher(stage, 'primary'), new Watcher(stage, 'standby')];
    await put('primary', 'svc/a')(stage);
    for (const watcher of [moving, nearby]) await watcher.sees('a');
    await script(stage, moving, nearby);
    await startAll(stage);
  };

feature(
  'watch-of-lost-write',
  'a watcher that saw a lost write continues after a failover without the service',
  ['mirror'],
  [
    withWatchers(async (stage, moving, nearby) => {
      await inTurn(powerOff, put('primary', 'x'), put('primary', 'svc/lost'))(stage);
      await moving.sees('a,lost');
      await inTurn(
        stopPrimary,
        withoutService(() => promote(stage, STANDBY_ONLY, SKIP)),
        put('primary', 'svc/b'),
      )(stage);
      moving.moveToPrimary();
      await moving.sees('a,b,lost');
      await nearby.sees('a,b');
    }),
  ],
);
feature(
  'watches-through-rehearsal',
  'watches continue through a failover during a rehearsal',
  ['mirror'],
  [
    withWatchers(async (stage, moving, nearby) => {
      await must('rehearse', SKIP)(stage);
      const late = new Watcher(stage, 'standby', 'test/');
      await put('standby', 'test/a')(stage);
      await late.sees('a');
      await inTurn(put('primary', 'svc/b'), wait(2), stopPrimary)(stage);
      await promote(stage, SKIP);
      moving.moveToPrimary();
      await inTurn(put('primary', 'svc/c'), put('primary', 'test/b'))(stage);
      for (const watcher of [moving, nearby]) await watcher.sees('a,b,c');
      await late.sees('b');
    }),
  ],
);

/** Starts a failover, and kills the service when it has reached a step. */
const failoverKilledAt =
  (step: PromotionStatus['step'], ...flags: string[]): Action =>
  async stage => {
    const service = serviceOf(stage);
    void service.run([...FAILOVER.args, ...flags]);
    for (let polls = 0; (await statusOf(service))?.promotion?.step !== step; polls += 1) {
      assert(polls < 300, `the failover has not reached "${step}"`);
      await stage.world.sleep(100);
    }
    service.crash();
  };

feature(
  'idle-watch-at-mirror-ahead',
  'an idle watcher moves to a mirror that is ahead, whose promotion was killed',
  ['mirror'],
  [
    withWatchers(async (stage, moving, nearby) => {
      await inTurn(
        withoutService(
          churn('standby', revisionAt(stage, 'primary') + 5, '__etcd_syncer__/ahead'),
          option('skip-compaction', true),
        ),
        untilReplicating,
        put('primary', 'x'),
        send('primary', client => client.compact(revisionAt(stage, 'primary'))),
      )(stage);
      const { compacted } = stateAt(stage, 'standby').store;
      await inTurn(
        eventually(() => stateAt(stage, 'standby').store.compacted > compacted),
        stopPrimary,
        failoverKilledAt('raising the revision', '--bump-revision=3000', '--bump-limit=600'),
        withoutService(async () =>
          assert.doesNotMatch(JSON.stringify(await promote(stage)), /compacted beyond/),
        ),
        put('primary', 'svc/b'),
      )(stage);
      moving.moveToPrimary();
      for (const watcher of [moving, nearby]) await watcher.sees('a,b');
    }),
  ],
);

const WATCHERS_MISS_CHANGES = /silently misses changes/;

feature(
  'watches-after-undo',
  "a replica's undo warns of the watchers that have seen the rehearsal",
  ['replica'],
  [
    withWatchers(async (stage, _, nearby) => {
      await inTurn(must('rehearse', SKIP), put('standby', 'svc/test'))(stage);
      await nearby.sees('a,test');
      assert.match(
        outputOf(await run(stage, ['promote', '--undo', '--yes'])),
        WATCHERS_MISS_CHANGES,
      );
      await catchesUp(stage);
      const restarted = new Watcher(stage, 'standby');
      await put('primary', 'svc/b')(stage);
      await restarted.sees('b');
      await nearby.sees('a,test');
    }),
  ],
);
feature(
  'repeated-promotion-restarts',
  "a mirror's repeated promotion, and its undo, name the restarts",
  ['watch'],
  [
    quiet,
    putLeased('jobs/1f', 0x1fn, 30),
    differOnlyIn(),
    failoverKilledAt('settling leases', SKIP, '--lease-grace=15'),
    withoutService(async stage => {
      const report = await promote(stage, '--lease-grace=0');
      assert.deepEqual(report.options, ['--lease-grace=15', SKIP]);
      assert.match(`${report.grace_warnings}`, /locks.*\b15 s/);
      assert(report.restarts?.some(({ kind }) => kind === 'locks'));
      assert(!report.warnings.some(({ kind }) => kind === 'possible-loss'));
      assert.match(
        outputOf(await run(stage, ['promote', '--undo', '--yes', '--dry-run'])),
        WATCHERS_MISS_CHANGES,
      );
    }),
  ],
);

feature(
  'kubernetes-in-backlog',
  "Kubernetes' data is also found in a stopped mirror's backlog",
  ['watch'],
  [
    quiet,
    withoutService(
      churn('primary', 20),
      put('primary', '/registry/namespaces/default'),
      async stage =>
        assert.match(
          outputOf(await run(stage, [...FAILOVER.args, SKIP], 3)),
          /--skip-compaction=false/,
        ),
    ),
  ],
);
