import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { liveValues } from '../etcd/applied-state.ts';
import { ModelCluster } from '../etcd/cluster.ts';
import { Host } from '../machine/host.ts';
import { type Action, inTurn, option, withoutDirectory, writing } from '../world/actions.ts';
import type { Options, Service } from '../world/service.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { statusOf, stopClients, untilReplicating, untilStatus } from './steps.ts';
import {
  at,
  CHECKPOINTS,
  exitsWith,
  fill,
  firstStartAfter,
  put,
  type Role,
  readyzIs,
  refused,
  remove,
  reports,
  settle,
  times,
  untilEqual,
  whileStopped,
} from './watch-source.ts';

/* Wrong options, damaged files and forged checkpoints, and a standby that is down. */

const MISMATCH = 'SOURCE_CLUSTER_MISMATCH';
const [PRIMARY_URL, STANDBY_URL, UNRELATED_URL] = ['a1', 'b1', 'c1'].map(
  host => `http://${host}:2379`,
);

const stopStandby: Action = async ({ world }) => world.standby.members[0]?.crash();
const startStandby: Action = async ({ world }) => world.standby.members[0]?.start();

/** Starts a cluster of one member that has nothing to do with the pair. */
async function unrelatedCluster({ world }: Stage, name = 'c'): Promise<ModelCluster> {
  const cluster = new ModelCluster(world, { name, id: world.newClusterId() });
  cluster.found(1);
  await world.sleep(3_000);
  return cluster;
}

/** Returns another machine with the service's options. It runs only the commands that it is given. */
function secondMachine({ world }: Stage, changes: Options): Service {
  const machine = world.installKit();
  Object.assign(machine.options, changes);
  return machine;
}

/** A start must fail with this code, before it writes anything to the standby. */
const startRefused =
  (code: string, ...flags: string[]): Action =>
  async stage => {
    const revision = (): number => stage.world.stateOf(stage.world.standby).store.revision;
    const before = revision();
    await refused(code, 'run', ...flags)(stage);
    assert.equal(revision(), before, 'the standby was written');
  };

function checkpointOf({ world }: Stage): { key: string; value: string } {
  const key = `${CHECKPOINTS}${world.primary.id.toString(16)}`;
  return { key, value: required(world.stateOf(world.standby).store.get(key), key).value };
}

/** Puts the standby's checkpoint into a cluster, with some fields changed. */
const forgeCheckpoint =
  (role: Role, changes: object): Action =>
  stage => {
    const { key, value } = checkpointOf(stage);
    const forged = JSON.stringify({ ...JSON.parse(value), ...changes });
    return at(role, client => client.put({ key, value: forged }))(stage);
  };

/* The data directory and the ports. */

feature(
  'directory-of-another-source',
  "another source's data directory is refused despite --join, and nothing changes",
  ['mirror'],
  [
    writing,
    async stage => {
      const others = [await unrelatedCluster(stage), await unrelatedCluster(stage, 'd')];
      const [source, destination] = others.map(({ members }) => members[0]?.clientUrl);
      const { service } = stage.operator;
      const stored = async () => [
        service.disk.text(`${DATA_DIR}/identity.json`),
        (await service.run(['log', 'dump', `--data-dir=${DATA_DIR}`])).stdout,
        others.map(cluster => cluster.backup()).map(each => [each.membership, liveValues(each)]),
      ];
      await service.whileStopped(async () => {
        const before = await stored();
        assert.match(String(before[1]), /put/);
        for (const flags of [[], ['--ha'], [`--dest-endpoints=${destination}`]])
          await refused(MISMATCH, 'run', `--source-endpoints=${source}`, ...flags)(stage);
        assert.deepEqual(await stored(), before);
      });
    },
    untilEqual,
  ],
);

/** Damages the first file whose path matches, expects that a start is refused, and repairs it. */
const damaged =
  (code: string, paths: RegExp, damage: (intact: Buffer) => Uint8Array | string): Action =>
  async stage => {
    const { disk } = stage.operator.service;
    const path = disk.below(DATA_DIR).find(each => paths.test(each));
    const file = disk.entries.get(required(path, `a file like ${paths}`));
    assert(typeof file === 'object', `${path} is a directory`);
    const intact = file.contents;
    file.contents = Buffer.from(damage(Buffer.from(intact)));
    await startRefused(code)(stage);
    file.contents = intact;
  };
const STATE = /\/state\/\d+\/data\.mdb$/;

feature(
  'damaged-files',
  'each damaged file stops a start with its own code, and the standby stays as it is',
  ['mirror'],
  [
    whileStopped(
      damaged('STATE_DAMAGED', STATE, bytes => bytes.fill(0)),
      damaged('STATE_DAMAGED', STATE, bytes => bytes.fill(0xa5)),
      // Both meta pages remain readable.
      damaged('STATE_DAMAGED', STATE, bytes => bytes.subarray(0, -1)),
      damaged('LOG_FORMAT', /\/log\/./, bytes => bytes.fill('somebody', 0, 8)),
      damaged('DATA_DIR', /\/identity\.json$/, () => '{}'),
    ),
    untilEqual,
  ],
);

const withPortInUse =
  (port: number, action: Action): Action =>
  async stage => {
    const { service } = stage.operator;
    const holder = new Host(stage.world.network, 'another program', service.address);
    holder.machine = service;
    holder.listeners.set(port, socket => socket.destroy());
    await action(stage);
    holder.crash();
  };

feature(
  'ports-in-use',
  'a port that is in use stops a start with its own code, until it is free',
  ['mirror'],
  [
    whileStopped(
      withPortInUse(2390, refused('LISTEN_FAILED', 'run')),
      withPortInUse(9380, refused('HTTP_LISTEN', 'run')),
    ),
    untilReplicating,
  ],
);

/* The source. */

feature(
  'learner-shared',
  'two processes with one learner report it, the older is fenced, and the primary is unharmed',
  ['mirror'],
  [
    settle,
    async stage => {
      const { world, clients, operator } = stage;
      const terms = (): number[] => world.primary.members.map(({ term }) => term);
      const before = terms();
      const second = secondMachine(stage, {
        join: false,
        'initial-advertise-peer-urls': operator.service.options['listen-peer-urls'],
      });
      void second.run(['run']);
      await reports('SEAT_STOLEN')(stage);
      for (let left = 5; left > 0; left -= 1) assert(await clients.write(), 'a write has failed');
      await exitsWith('DEST_FENCED')(stage);
      assert.deepEqual([second.processes.size, terms()], [1, before]);
      second.crash();
    },
  ],
  { sizes: [3, 1] },
);
feature(
  'standby-among-source-endpoints',
  "another cluster's URL among the source's endpoints rules out a good verdict",
  ['mirror'],
  [
    whileStopped(option('source-endpoints', [PRIMARY_URL, STANDBY_URL])),
    untilStatus(
      ({ phase, verdict, overview }) =>
        phase === 'replicating' &&
        verdict?.code === 'CONFIG_INVALID' &&
        new RegExp(`${STANDBY_URL}.*--source-endpoints`).test(verdict.text) &&
        overview?.failover.text === 'Yes, with risks',
    ),
    whileStopped(option('source-endpoints', [PRIMARY_URL])),
  ],
);
feature(
  'unrelated-first-endpoint',
  "another cluster's URL is not shown as the primary, though it is listed first",
  ['mirror'],
  [
    async stage => {
      const { service } = stage.operator;
      const unrelated = required((await unrelatedCluster(stage)).members[0], 'a member');
      const primary = required(stage.world.primary.leader, 'a leader');
      unrelated.crash();
      await whileStopped(option('source-endpoints', [UNRELATED_URL, PRIMARY_URL]))(stage);
      await untilStatus(({ verdict }) => verdict?.state === 'good')(stage);
      primary.crash();
      unrelated.start();
      await untilStatus(({ config_error }) => config_error !== undefined)(stage);
      const { overview, member_lists } = (await statusOf(service)) ?? {};
      assert.deepEqual(member_lists?.source.endpoints, [PRIMARY_URL]);
      assert.doesNotMatch(required(overview, 'an overview').primary.text, /c1/);
      const failback = await service.run(['failback', '--dry-run']);
      assert.deepEqual(
        [failback.exitCode, failback.code],
        [3, 'SOURCE_UNREACHABLE'],
        failback.stderr,
      );
      assert.match(failback.stderr, new RegExp(`unrelated.*${UNRELATED_URL}`));
      primary.start();
    },
    whileStopped(option('source-endpoints', [PRIMARY_URL])),
  ],
);

/* The destination. */

feature(
  'standby-down',
  'a standby that is down is reported as not ready, and then gets every write',
  ['mirror'],
  [
    readyzIs(200),
    stopStandby,
    reports('DEST_UNREACHABLE'),
    readyzIs(503),
    startStandby,
    settle,
    untilReplicating,
    readyzIs(200),
  ],
);
feature(
  'second-sigterm',
  'a second SIGTERM aborts the drain with exit code 3, and a restart resumes',
  ['mirror'],
  [
    async ({ world }) => world.standby.members[0]?.freeze(),
    untilStatus(({ lag }) => lag.entries >= 3),
    async ({ world, operator }) => {
      const process = required(operator.service.running, 'a process');
      process.signal('SIGTERM');
      await world.sleep(1_000);
      assert(process.isUp, 'the process has not waited for its writes');
      process.signal('SIGTERM');
      assert(await world.until(() => !process.isUp, 1_000), 'the drain continues');
      assert.equal((await process.ended).exitCode, 3);
      world.standby.members[0]?.thaw();
    },
    settle,
  ],
);

const MIB = 2 ** 20;
const LARGE_BYTES = MIB / 4;
const putLarge = put('large', 'x'.repeat(LARGE_BYTES));

/** The leader must not send the dropped entries again with each heartbeat. */
const receivesLittle: Action = async ({ world, operator }) => {
  const sockets = [...required(operator.service.running, 'a process').sockets];
  const received = (): number => sockets.reduce((sum, { bytesRead }) => sum + bytesRead, 0);
  const before = received();
  await world.sleep(3_000);
  assert(received() - before < LARGE_BYTES, `${received() - before} bytes have arrived`);
};

feature(
  'log-size-limit',
  'a full log stops growing, does not slow the primary, and loses nothing',
  ['mirror', 'watch'],
  [
    stopClients,
    whileStopped(option('log-max-size', '1MiB')),
    untilReplicating,
    stopStandby,
    times(10, putLarge),
    reports('LOG_FULL'),
    times(6, putLarge),
    put('last'),
    untilStatus(({ log_bytes }) => log_bytes < 2 * MIB),
    receivesLittle,
    startStandby,
    untilEqual,
    untilReplicating,
  ],
  { logLength: Infinity },
);

feature(
  'standby-max-txn-ops',
  'a --max-txn-ops that the standby does not allow is named, and a lower one works',
  ['mirror'],
  [
    firstStartAfter(fill(300), option('max-txn-ops', 500)),
    exitsWith('DEST_LIMITS'),
    async ({ operator }) =>
      assert.match(operator.service.lastExit?.stderr ?? '', /lower --max-txn-ops/),
    whileStopped(option('max-txn-ops', 128)),
    untilEqual,
  ],
);

const withCheckpoint =
  (changes: object, action: Action): Action =>
  async stage => {
    const intact = checkpointOf(stage);
    const repair = at('standby', client => client.put(intact));
    await inTurn(forgeCheckpoint('standby', changes), action, repair)(stage);
  };

feature(
  'forged-checkpoints',
  'a foreign, older or newer-format checkpoint stops a start with its own code',
  ['mirror'],
  [
    put('k/1'),
    settle,
    whileStopped(
      withCheckpoint({ cluster_id: 'abc' }, startRefused('DEST_CHECKPOINT_FOREIGN')),
      withCheckpoint({ term: 4711 }, startRefused('DEST_CHECKPOINT_FOREIGN')),
      withCheckpoint({ index: 1 }, startRefused('DEST_CHECKPOINT_OLDER')),
      withCheckpoint({ format: 99 }, startRefused('DEST_CHECKPOINT_FORMAT')),
    ),
  ],
  { logLength: Infinity },
);
feature(
  'standby-of-another-source',
  "a second source is refused at a standby, which keeps the first one's keys and checkpoint",
  ['mirror'],
  [
    put('k/1'),
    settle,
    async stage => {
      await unrelatedCluster(stage);
      const { world } = stage;
      const before = liveValues(world.stateOf(world.standby));
      const second = secondMachine(stage, { 'source-endpoints': [UNRELATED_URL] });
      const { exitCode, code } = await second.run(['run']);
      assert.deepEqual([exitCode, code], [3, 'DEST_NOT_EMPTY']);
      assert.deepEqual(liveValues(world.stateOf(world.standby)), before);
    },
    put('k/1', 'again'),
    untilEqual,
  ],
);

const PROMOTED = { at_ms: 1, complete: true, highest_revision: 1, lease_grace: 0 };

feature(
  'standby-with-source-id',
  "a standby may have the source's cluster ID, because the learner is not among its members",
  ['mirror'],
  [
    withoutDirectory(async ({ world: { primary, standby }, judge }) =>
      judge.destroy(standby, () => standby.wipe({ newClusterId: primary.id })),
    ),
    untilReplicating,
    settle,
    async stage => {
      const expectEqual = async (): Promise<void> =>
        assert.equal((await stage.operator.service.run(['check'])).exitCode, 0);
      await expectEqual();
      // The source was once a standby itself, and still has its promotion record.
      const promoted = { ...PROMOTED, leases_settled: true };
      await forgeCheckpoint('primary', { writer: 'before', format: 2, promoted })(stage);
      await expectEqual();
      await remove(checkpointOf(stage).key)(stage);
    },
  ],
);

/** Another instance has received everything as a snapshot, and died as it began to write it. */
const abandonSeeding: Action = stage => {
  const position = required(stage.world.primary.leader, 'a leader').appliedPosition;
  const seeding = { ...position, reached: '', base: 'state' };
  return forgeCheckpoint('standby', { seeding })(stage);
};

feature(
  'merge-finishes-seeding',
  "a merge applies the source's deletes when it finishes the seeding of another instance",
  ['mirror'],
  [
    settle,
    firstStartAfter(
      at('standby', client => client.put({ key: 'k/foreign', value: 'kept' })),
      ...['k/one', 'k/range/1', 'k/range/2', 'k/recreated'].map(key => put(key, 'old')),
      option('on-nonempty', 'merge'),
    ),
    untilReplicating,
    whileStopped(
      option('on-nonempty', undefined),
      remove('k/one'),
      at('primary', client => client.delete({ key: 'k/r', rangeEnd: 'k/s' })),
      put('k/recreated', 'new'),
      abandonSeeding,
    ),
    untilReplicating,
    async stage => {
      const { store } = stage.world.stateOf(stage.world.standby);
      assert.equal(JSON.parse(checkpointOf(stage).value).seeding, undefined);
      assert.deepEqual(
        store.range({ key: 'k/', rangeEnd: 'k0' }).map(({ key, value }) => `${key}=${value}`),
        ['k/foreign=kept', 'k/recreated=new'],
      );
    },
  ],
  { logLength: Infinity },
);
