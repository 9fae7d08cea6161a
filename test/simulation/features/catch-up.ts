import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { required } from '../../../src/base/util/required.ts';
import type { PromotionStatus } from '../../../src/contract/promotion/types.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { type IncomingMessage, request } from '../edge/http.ts';
import { currentProcess } from '../edge/process.ts';
import { ADMIN_TOKEN } from '../edge/unused.ts';
import { liveValues } from '../etcd/applied-state.ts';
import type { ModelClient, Result } from '../etcd/client.ts';
import { encodeDatabase } from '../etcd/database.ts';
import type { Failure } from '../machine/network.ts';
import { runOn } from '../machine/scheduler.ts';
import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  outrunLog,
  powerOff,
  powerOn,
  rebuild,
  writing,
} from '../world/actions.ts';
import type { Outcome } from '../world/process.ts';
import type { Service } from '../world/service.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import {
  restart,
  startAll,
  statusOf,
  stopAll,
  stopClients,
  untilReplicating,
  untilStatus,
  WAIT_MS,
  wait,
} from './steps.ts';

/* A mirror's first copy, and its catch-up. */

export type Role = 'primary' | 'standby';

const OWN_PREFIX = '__etcd_syncer__/';
export const WHOLE_LOG = { logLength: Infinity };

/** The first instance whose machine is up, if there is one. */
export const serviceOf = ({ world: { services } }: Stage): Service =>
  required(services.find(({ isUp }) => isUp) ?? services[0], 'a service');
export const stateAt = ({ world }: Stage, role: Role) => world.stateOf(world[role]);
const statusAt = async (stage: Stage): Promise<Status> =>
  required(await statusOf(serviceOf(stage)), 'a status');
const snapshotsSent = ({ world }: Stage): number => world.counts.get('sends snapshot') ?? 0;

/** Runs a command, and checks its exit code. */
export async function run(stage: Stage, args: readonly string[], exitCode = 0): Promise<Outcome> {
  const outcome = await serviceOf(stage).run(args);
  assert.equal(outcome.exitCode, exitCode, `${args.join(' ')}: ${outcome.stdout}${outcome.stderr}`);
  return outcome;
}

/** Starts a command, and collects what it prints and logs. */
export function start(stage: Stage, args: readonly string[], exitCode = 0) {
  const ended = run(stage, args, exitCode);
  const process = required([...serviceOf(stage).processes].at(-1), 'a process');
  const { stdout, stderr } = runOn(process, currentProcess);
  const logged: string[] = [];
  process.onLog = (_level, _fields, text) => logged.push(text);
  return { process, ended, output: () => [...logged, stdout.text, stderr.text].join('\n') };
}

export async function json<Report>(
  stage: Stage,
  args: readonly string[],
  exitCode = 0,
): Promise<Report> {
  return JSON.parse((await run(stage, [...args, '--json'], exitCode)).stdout);
}

/** Returns the status code of a request to the service's HTTP port. With a body, it is a POST. */
export function httpStatusOf(stage: Stage, path: string, body?: object): Promise<number> {
  const headers = { authorization: `Bearer ${ADMIN_TOKEN}`, 'content-type': 'application/json' };
  return new Promise((resolve, reject) =>
    request(`http://${serviceOf(stage).options['http-listen']}${path}`, {
      method: body ? 'POST' : 'GET',
      headers,
    })
      .on('response', ({ statusCode }: IncomingMessage) => resolve(statusCode))
      .on('error', reject)
      .end(body && JSON.stringify(body)),
  );
}

export const eventually =
  (condition: (stage: Stage) => boolean): Action =>
  async stage =>
    assert(await stage.world.until(() => condition(stage), WAIT_MS), `never true: ${condition}`);

export const exitsWith =
  (code: string, instance?: Service): Action =>
  async stage => {
    const service = instance ?? serviceOf(stage);
    await eventually(() => service.lastExit !== undefined)(stage);
    assert.deepEqual([service.lastExit?.exitCode, service.lastExit?.code], [3, code]);
  };

export const reports = (code: string): Action =>
  untilStatus(({ last_errors }) => last_errors.some(error => error.code === code));

/** A client sends a request, which must be acknowledged. */
export const send =
  (role: Role, call: (client: ModelClient) => Promise<Result<unknown>>): Action =>
  async ({ world, clients }) =>
    assert.equal((await call(clients.clientOf(world[role]))).outcome, 'acknowledged');
export const put = (role: Role, key: string, value = 'v', lease = 0n): Action =>
  send(role, client => client.put({ key, value, lease }));
export const remove = (role: Role, key: string, rangeEnd = ''): Action =>
  send(role, client => client.delete({ key, rangeEnd }));
export const putLeased = (key: string, lease: bigint, ttl = 600): Action =>
  inTurn(
    send('primary', client => client.grant(ttl, lease)),
    put('primary', key, 'v', lease),
  );
const revoke = (role: Role, lease: bigint): Action => send(role, client => client.revoke(lease));

/** Raises a cluster's revision by `count`. */
export const churn =
  (role: Role, count: number, key = 'churn'): Action =>
  stage =>
    Promise.all(Array.from({ length: count }, (_, i) => put(role, key, `${i}`)(stage)));
/** The leader then no longer has the entries that a stopped learner needs. */
const outgrowLog = churn('primary', 20);

const bulkKeys = (from: number, to: number): string[] =>
  Array.from({ length: to - from }, (_, i) => `bulk/${String(from + i).padStart(3, '0')}`);
const fill =
  (role: Role, from: number, to: number, value = 'v'): Action =>
  stage =>
    Promise.all(bulkKeys(from, to).map(key => put(role, key, value)(stage)));

/** Returns each key with its value and lease, except for etcd-syncer's own. */
function contentsAt(stage: Stage, role: Role): Map<string, string> {
  const state = stateAt(stage, role);
  const keys = [...liveValues(state)].filter(([key]) => !key.startsWith(OWN_PREFIX));
  return new Map(keys.map(([key, value]) => [key, `${value} ${state.store.get(key)?.lease}`]));
}

/** Waits until the clusters differ in exactly these keys. */
export const differOnlyIn =
  (...expected: string[]): Action =>
  async stage => {
    const differences = (): string[] => {
      const [primary, standby] = [contentsAt(stage, 'primary'), contentsAt(stage, 'standby')];
      const keys = [...new Set([...primary.keys(), ...standby.keys()])];
      return keys.filter(key => primary.get(key) !== standby.get(key)).sort();
    };
    await stage.world.until(() => `${differences()}` === `${expected}`, WAIT_MS);
    assert.deepEqual(differences(), expected);
  };
export const catchesUp = inTurn(untilReplicating, differOnlyIn());

/** Checks which of the applications' keys are put and deleted at the standby during the actions. */
const writesOnly =
  (
    expected: { puts?: readonly string[]; deletes: readonly string[] },
    ...actions: Action[]
  ): Action =>
  async stage => {
    const { revision } = stateAt(stage, 'standby').store;
    await inTurn(...actions)(stage);
    const rows = stateAt(stage, 'standby')
      .store.rowsAfter(revision)
      .filter(({ kv }) => !kv.key.startsWith(OWN_PREFIX));
    const keys = (areDeleted: boolean): string[] =>
      rows
        .filter(({ isTombstone }) => isTombstone === areDeleted)
        .map(({ kv }) => kv.key)
        .sort();
    assert.deepEqual(keys(true), expected.deletes);
    if (expected.puts !== undefined) assert.deepEqual(keys(false), expected.puts);
  };

const withSnapshots =
  (count: number, ...actions: Action[]): Action =>
  async stage => {
    const before = snapshotsSent(stage);
    await inTurn(...actions)(stage);
    assert.equal(snapshotsSent(stage) - before, count);
  };

/** Stops the service during the changes, so that only a snapshot can bring them. */
const bySnapshot = (...changes: Action[]): Action =>
  inTurn(powerOff, ...changes, outgrowLog, withSnapshots(1, powerOn, untilReplicating));

/** Stops the clients, and waits until the leases that they leave behind have expired. */
export const quiet = inTurn(
  stopClients,
  eventually(stage => stateAt(stage, 'primary').leases.size === 0),
  differOnlyIn(),
);

/** Like `etcdctl member add --learner`. */
export const addLearnerAt = (url: string): Action =>
  send('primary', client => client.addMember(url, true));
export const addLearner = addLearnerAt('http://s0:2390');

export const removeLearner: Action = async stage => {
  for (const id of stateAt(stage, 'primary').membership.learners)
    await send('primary', client => client.removeMember(id))(stage);
};

/** Leaves an empty standby, and a machine that is off and has never run etcd-syncer. */
export const beforeFirstStart = inTurn(
  quiet,
  powerOff,
  loseDirectory,
  removeLearner,
  rebuild('standby', 'new ID'),
);

/** Fails the requests whose `host:port/path` matches, and resets the primary's connections. */
export const firewall =
  (...rules: (readonly [target: RegExp, failure: Failure])[]): Action =>
  async ({ world }) => {
    world.network.failureOf = (host, call, target) =>
      call === 'request' && host !== world.console
        ? rules.find(([pattern]) => pattern.test(target))?.[1]
        : undefined;
    for (const member of world.primary.members)
      member.after(0, () => {
        for (const socket of member.sockets) socket.destroy();
      });
    await world.sleep(100);
  };
export const TO_LEARNER = /^s\d:2390/;
export const TO_PEER_PORT = /^a\d:2380/;

export const stopStandby: Action = async ({ world }) => {
  for (const member of world.standby.members) member.crash();
};

/** Keeps the machine up and its service stopped during the actions. */
export const withoutService =
  (...actions: Action[]): Action =>
  stage => {
    const service = serviceOf(stage);
    return service.whileStopped(async () => {
      if (!service.isUp) service.start();
      await inTurn(...actions)(stage);
    });
  };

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

const freezeStandby: Action = async ({ world }) => world.standby.members[0]?.freeze();
const thawStandby: Action = async ({ world }) => world.standby.members[0]?.thaw();

feature(
  'second-snapshot',
  'a second snapshot replaces one that the standby has only in part',
  ['mirror'],
  [
    beforeFirstStart,
    fill('primary', 0, 400),
    option('max-txn-ops', 16),
    async stage => {
      serviceOf(stage).start();
      await stage.world.until(() => contentsAt(stage, 'standby').size > 50, WAIT_MS, 1);
      assert(contentsAt(stage, 'standby').size < 350);
    },
    freezeStandby,
    powerOff,
    remove('primary', 'bulk/000', 'bulk/020'),
    fill('primary', 380, 420, 'changed'),
    async stage => {
      const before = snapshotsSent(stage);
      await inTurn(
        powerOn,
        eventually(() => snapshotsSent(stage) > before),
        wait(2),
      )(stage);
    },
    thawStandby,
    catchesUp,
    untilStatus(({ destination }) => destination.consistent),
  ],
);

/** Afterwards, the data directory has nothing but the state from before `missed`. */
const withStaleState =
  (missed: Action): Action =>
  async stage => {
    const service = serviceOf(stage);
    const disk = service.disk.copy();
    for (const path of disk.below(DATA_DIR))
      if (!`${path}/`.startsWith(`${DATA_DIR}/state/`)) disk.remove(path);
    await inTurn(missed, powerOff)(stage);
    stage.judge.destroy(undefined, () => service.replaceDisk(disk));
  };

feature(
  'leases-before-snapshot',
  "the standby's leases stay alive while a stale state waits for a snapshot",
  ['mirror'],
  [
    quiet,
    option('lease-ttl-floor', 0),
    restart,
    putLeased('leased', 1n, 20),
    differOnlyIn(),
    powerOff,
    withStaleState(inTurn(powerOn, put('primary', 'later'), catchesUp)),
    outgrowLog,
    firewall([/\/raft\/snapshot$/, 'timeout']),
    powerOn,
    wait(25),
    differOnlyIn('churn', 'leased'),
    async stage => assert(stateAt(stage, 'standby').store.get('leased')),
    firewall(),
    catchesUp,
    eventually(stage => !stateAt(stage, 'standby').leases.has(1n)),
  ],
);

feature(
  'snapshot-cannot-arrive',
  'a snapshot that cannot arrive is reported as lag, and blocks a promotion',
  ['mirror'],
  [
    quiet,
    firewall([TO_LEARNER, 'refusal'], [TO_PEER_PORT, 'refusal']),
    churn('primary', 100),
    firewall([TO_LEARNER, 'refusal']),
    untilStatus(({ phase, lag }) => phase === 'catching-up' && lag.entries > 80),
    async stage => assert.equal(await httpStatusOf(stage, '/readyz'), 503),
    reports('PEER_NOT_DIALED'),
    async stage => {
      const { ready, hindrances } = await json<PromotionStatus>(stage, ['promote', '--dry-run'], 3);
      assert.deepEqual([ready, hindrances.map(({ code }) => code)], [false, ['PROMOTE_BEHIND']]);
    },
    firewall(),
    catchesUp,
  ],
);

/** The standby has half of the primary's keys, some with other values, and one of its own. */
const withForeignKeys = inTurn(
  beforeFirstStart,
  fill('primary', 0, 40),
  fill('standby', 0, 10),
  fill('standby', 10, 20, 'other'),
  put('standby', 'foreign'),
);

feature(
  'seed-refused',
  'a first snapshot is not written to a standby that has keys',
  ['mirror'],
  [
    withForeignKeys,
    async stage => {
      const { revision } = stateAt(stage, 'standby').store;
      await inTurn(powerOn, exitsWith('DEST_NOT_EMPTY'))(stage);
      assert.equal(stateAt(stage, 'standby').store.revision, revision);
    },
    option('on-nonempty', 'prune'),
  ],
);
feature(
  'merged-snapshot',
  "a merge replicates the primary's deletes, although a lease was lost meanwhile",
  ['mirror'],
  [
    withForeignKeys,
    putLeased('leased', 1n),
    option('on-nonempty', 'merge'),
    powerOn,
    differOnlyIn('foreign'),
    bySnapshot(revoke('standby', 1n), remove('primary', 'bulk/000', 'bulk/015')),
    differOnlyIn('foreign'),
  ],
);

const exactTtls = inTurn(quiet, option('lease-ttl-floor', 0), restart);
const hasLeases =
  (...expected: (readonly [id: bigint, ttl: number])[]): Action =>
  async stage => {
    const leases = [...stateAt(stage, 'standby').leases.values()];
    assert.deepEqual(new Map(leases.map(({ id, ttl }) => [id, ttl])), new Map(expected));
  };

feature(
  'snapshot-of-leases',
  'a snapshot repairs leases that were kept, revoked, or lost at the standby',
  ['mirror'],
  [
    exactTtls,
    putLeased('kept', 1n),
    put('primary', 'detached', 'v', 1n),
    putLeased('revoked', 2n),
    putLeased('lost', 3n),
    differOnlyIn(),
    bySnapshot(put('primary', 'detached'), revoke('primary', 2n), revoke('standby', 3n)),
    differOnlyIn(),
    hasLeases([1n, 600], [3n, 600]),
  ],
);
feature(
  'snapshot-of-new-ttl',
  'a snapshot gives a recreated lease its TTL, without deleting its key',
  ['mirror'],
  [
    exactTtls,
    putLeased('leased', 1n, 600),
    differOnlyIn(),
    writesOnly(
      { deletes: [] },
      bySnapshot(revoke('primary', 1n), putLeased('leased', 1n, 300)),
      differOnlyIn(),
    ),
    hasLeases([1n, 300]),
  ],
);
feature(
  'snapshot-of-renamed-prefix',
  'a snapshot changes only the renamed prefix at the standby',
  ['mirror'],
  [
    beforeFirstStart,
    fill('primary', 0, 30),
    put('standby', 'bulk/000', 'stays'),
    option('prefix', ['bulk/']),
    option('dest-prefix', 'copy/'),
    option('exclude-prefix', ['bulk/01']),
    powerOn,
    untilReplicating,
    bySnapshot(remove('primary', 'bulk/000', 'bulk/005'), fill('primary', 5, 35, 'changed')),
    async stage => {
      const copies = [...bulkKeys(5, 10), ...bulkKeys(20, 35)].map(key => [
        key.replace('bulk/', 'copy/'),
        'changed 0',
      ]);
      assert.deepEqual([...contentsAt(stage, 'standby')], [['bulk/000', 'stays 0'], ...copies]);
    },
    // The judge expects a standby with the applications' keys.
    ...['prefix', 'dest-prefix', 'exclude-prefix'].map(name => option(name, undefined)),
    powerOff,
    loseDirectory,
    rebuild('standby', 'new ID'),
    powerOn,
  ],
);

const withoutDirectoryAndLearner = inTurn(
  quiet,
  fill('primary', 0, 40),
  differOnlyIn(),
  wait(2),
  powerOff,
  loseDirectory,
  removeLearner,
);

feature(
  'new-learner-from-snapshot',
  'a new learner writes only what differs from its snapshot',
  ['mirror'],
  [
    withoutDirectoryAndLearner,
    remove('primary', 'bulk/000', 'bulk/005'),
    fill('primary', 5, 10, 'changed'),
    outgrowLog,
    writesOnly(
      { puts: [...bulkKeys(5, 10), 'churn'], deletes: bulkKeys(0, 5) },
      withSnapshots(1, powerOn, catchesUp),
    ),
  ],
);
feature(
  'new-learner-from-log',
  'a new learner writes nothing twice if it gets the whole log',
  ['mirror'],
  [
    withoutDirectoryAndLearner,
    writesOnly({ puts: [], deletes: [] }, withSnapshots(0, powerOn, catchesUp)),
    async stage => assert.equal((await statusAt(stage)).destination.operations, 0),
  ],
  WHOLE_LOG,
);

interface BootstrapReport {
  readonly operations: number;
  readonly comparisonDue: boolean;
  readonly preview?: { readonly puts: number; readonly deletes: number };
}

const BACKUP = '/backup.db';
const bootstrap = (stage: Stage, ...flags: string[]) =>
  json<BootstrapReport>(stage, ['bootstrap', `--snapshot=${BACKUP}`, ...flags]);

/** Like `etcdctl snapshot save`. */
const saveBackup: Action = async stage => {
  const { state, appliedPosition } = required(stage.world.primary.leader, 'a leader');
  const database = await encodeDatabase(state, appliedPosition);
  serviceOf(stage).disk.put(
    BACKUP,
    Buffer.concat([database, createHash('sha256').update(database).digest()]),
  );
};

const mergesAsPredicted: Action = async stage => {
  const { preview } = await bootstrap(stage, '--on-nonempty=merge', '--dry-run');
  const { operations } = await bootstrap(stage, '--on-nonempty=merge');
  const missing = contentsAt(stage, 'primary').size - 2;
  assert.deepEqual([preview?.puts, preview?.deletes, operations], [missing, 0, missing]);
};
/** Pruning against a file would delete newer keys too. */
const defersPruning =
  (...flags: string[]): Action =>
  async stage => {
    const { operations, preview, comparisonDue } = await bootstrap(
      stage,
      '--on-nonempty=prune',
      ...flags,
    );
    assert.deepEqual([operations, preview, comparisonDue], [0, undefined, true]);
  };

feature(
  'bootstrap-merge',
  'a bootstrap merges what its dry run predicts, and leaves pruning to `run`',
  ['mirror'],
  [
    beforeFirstStart,
    fill('primary', 0, 3),
    fill('standby', 0, 2),
    put('standby', 'foreign'),
    saveBackup,
    withoutService(
      mergesAsPredicted,
      defersPruning('--dry-run'),
      defersPruning(),
      differOnlyIn('foreign'),
      option('on-nonempty', 'prune'),
    ),
    catchesUp,
  ],
);
feature(
  'bootstrap-before-pending-snapshot',
  'a backup that is older than a pending snapshot leaves the acknowledged entries in the log',
  ['mirror'],
  [
    beforeFirstStart,
    saveBackup,
    outgrowLog,
    option('join', false),
    addLearner,
    stopStandby,
    withSnapshots(1, powerOn, wait(10)),
    put('primary', 'after-snapshot'),
    untilStatus(({ positions: { committed, durable } }) => committed > 0 && durable === committed),
    withoutService(startAll, stage => bootstrap(stage)),
    withSnapshots(0, catchesUp),
    untilStatus(({ last_errors }) => last_errors.every(({ code }) => code !== 'LOG_LOST')),
  ],
);
feature(
  'bootstrap-from-log',
  '--from-source exits once it has the whole log, and says that it has no backup',
  ['mirror'],
  [
    beforeFirstStart,
    putLeased('leased', 1n),
    withoutService(async stage => {
      const flag = `--snapshot-out=${BACKUP}`;
      assert.equal(
        (await run(stage, ['bootstrap', '--snapshot=x', flag], 2)).code,
        'CONFIG_INVALID',
      );
      const { ended, output } = start(stage, ['bootstrap', '--from-source', flag]);
      await ended;
      assert.match(output(), /backup\.db was not written/);
      assert(!serviceOf(stage).disk.entries.has(BACKUP));
    }, differOnlyIn()),
    catchesUp,
  ],
  WHOLE_LOG,
);
