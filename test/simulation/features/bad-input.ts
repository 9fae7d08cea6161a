import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { liveValues } from '../etcd/applied-state.ts';
import { type Action, inTurn, option, withoutDirectory, writing } from '../world/actions.ts';
import { DATA_DIR } from '../world/setup.ts';
import { feature, WHOLE_LOG } from './feature.ts';
import { clientsWrite, quiet } from './steps/clients.ts';
import {
  clusterOf,
  found,
  leaderOf,
  leavesUnchanged,
  memberOf,
  type Role,
  stateAt,
} from './steps/clusters.ts';
import { exitsWith, fails, run, spawn, succeeds } from './steps/commands.ts';
import { given, keeping } from './steps/flow.ts';
import { checkpointKey, checkpointOf, fill, has, numbered, put, remove } from './steps/keys.ts';
import { addMachine, restartWith, serviceOf, whileStopped } from './steps/machines.ts';
import { LEARNER_PORT, withPortTaken } from './steps/network.ts';
import { firstStartAfter } from './steps/pairs.ts';
import { untilEqual } from './steps/replication.ts';
import { statusOf, untilError, untilGood, untilReplicating, untilStatus } from './steps/status.ts';

/* Wrong options, damaged files and forged checkpoints. */

const MISMATCH = 'SOURCE_CLUSTER_MISMATCH';
const [PRIMARY_URL, STANDBY_URL, UNRELATED_URL] = ['a1', 'b1', 'c1'].map(
  host => `http://${host}:2379`,
);

/** A start must fail with this code, before it writes anything to the standby. */
const startRefused = (code: string): Action => leavesUnchanged('standby', fails('run', code));

/** Puts the standby's checkpoint into a cluster, with some fields changed. */
const forgeCheckpoint =
  (role: Role, changes: object): Action =>
  stage => {
    const { key, value } = checkpointOf(stage);
    const forged = JSON.stringify({ ...JSON.parse(value), ...changes });
    return put(role, key, forged)(stage);
  };

/* The data directory and the ports. */

feature(
  'directory-of-another-source',
  "another source's data directory is refused despite --join, and nothing changes",
  ['mirror'],
  [
    writing,
    found('c'),
    found('d'),
    async stage => {
      const others = [clusterOf(stage, 'c'), clusterOf(stage, 'd')];
      const [source, destination] = others.map(({ members }) => members[0]?.clientUrl);
      const service = serviceOf(stage);
      const stored = async () => [
        service.disk.text(`${DATA_DIR}/identity.json`),
        (await run(service, `log dump --data-dir=${DATA_DIR}`)).stdout,
        others.map(cluster => cluster.backup()).map(each => [each.membership, liveValues(each)]),
      ];
      await service.whileStopped(async () => {
        const before = await stored();
        assert.match(String(before[1]), /put/);
        for (const flags of [[], ['--ha'], [`--dest-endpoints=${destination}`]])
          await fails([`run --source-endpoints=${source}`, flags], MISMATCH)(stage);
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
    const { disk } = serviceOf(stage);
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
      damaged('STATE_DAMAGED', STATE, bytes => bytes.subarray(0, -1)),
      damaged('LOG_FORMAT', /\/log\/./, bytes => bytes.fill('somebody', 0, 8)),
      damaged('DATA_DIR', /\/identity\.json$/, () => '{}'),
    ),
    untilEqual,
  ],
);

feature(
  'ports-in-use',
  'a port that is in use stops a start with its own code, until it is free',
  ['mirror'],
  [
    whileStopped(
      withPortTaken('s0', LEARNER_PORT, fails('run', 'LISTEN_FAILED')),
      withPortTaken('s0', 9380, fails('run', 'HTTP_LISTEN')),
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
    quiet,
    async stage => {
      const { world } = stage;
      const terms = (): number[] => world.primary.members.map(({ term }) => term);
      const before = terms();
      const second = addMachine(stage, {
        join: false,
        'initial-advertise-peer-urls': serviceOf(stage).options['listen-peer-urls'],
      });
      spawn(second, 'run');
      await untilError('SEAT_STOLEN')(stage);
      await clientsWrite(5)(stage);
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
    restartWith('source-endpoints', [PRIMARY_URL, STANDBY_URL]),
    untilStatus(
      ({ phase, verdict, overview }) =>
        phase === 'replicating' &&
        verdict?.code === 'CONFIG_INVALID' &&
        new RegExp(`${STANDBY_URL}.*--source-endpoints`).test(verdict.text) &&
        overview?.failover.text === 'Yes, with risks',
    ),
    restartWith('source-endpoints', [PRIMARY_URL]),
  ],
);
feature(
  'unrelated-first-endpoint',
  "another cluster's URL is not shown as the primary, though it is listed first",
  ['mirror'],
  [
    found('c'),
    async stage => {
      const unrelated = memberOf(stage, 'c');
      const primary = leaderOf(stage, 'primary');
      unrelated.crash();
      await restartWith('source-endpoints', [UNRELATED_URL, PRIMARY_URL])(stage);
      await untilGood(stage);
      primary.crash();
      unrelated.start();
      await untilStatus(({ config_error }) => config_error !== undefined)(stage);
      const { overview, member_lists } = await statusOf(stage);
      assert.deepEqual(member_lists?.source.endpoints, [PRIMARY_URL]);
      assert.doesNotMatch(required(overview, 'an overview').primary.text, /c1/);
      const { stderr } = await run(serviceOf(stage), 'failback --dry-run', 'SOURCE_UNREACHABLE');
      assert.match(stderr, new RegExp(`unrelated.*${UNRELATED_URL}`));
      primary.start();
    },
    restartWith('source-endpoints', [PRIMARY_URL]),
  ],
);
/* The destination. */

feature(
  'standby-max-txn-ops',
  'a --max-txn-ops that the standby does not allow is named, and a lower one works',
  ['mirror'],
  [
    firstStartAfter(fill('primary', numbered('k/', 0, 300)), option('max-txn-ops', 500)),
    async stage => assert.match(await exitsWith('DEST_LIMITS')(stage), /lower --max-txn-ops/),
    restartWith('max-txn-ops', 128),
    untilEqual,
  ],
);

const withCheckpoint =
  (changes: object, action: Action): Action =>
  async stage => {
    const intact = checkpointOf(stage);
    const repair = put('standby', intact.key, intact.value);
    await inTurn(forgeCheckpoint('standby', changes), action, repair)(stage);
  };

feature(
  'forged-checkpoints',
  'a foreign, older or newer-format checkpoint stops a start with its own code',
  ['mirror'],
  [
    put('primary', 'k/1'),
    quiet,
    whileStopped(
      withCheckpoint({ cluster_id: 'abc' }, startRefused('DEST_CHECKPOINT_FOREIGN')),
      withCheckpoint({ term: 4711 }, startRefused('DEST_CHECKPOINT_FOREIGN')),
      withCheckpoint({ index: 1 }, startRefused('DEST_CHECKPOINT_OLDER')),
      withCheckpoint({ format: 99 }, startRefused('DEST_CHECKPOINT_FORMAT')),
    ),
  ],
  WHOLE_LOG,
);
feature(
  'standby-of-another-source',
  "a second source is refused at a standby, which keeps the first one's keys and checkpoint",
  ['mirror'],
  [
    put('primary', 'k/1'),
    quiet,
    found('c'),
    keeping(
      stage => liveValues(stateAt(stage, 'standby')),
      stage =>
        run(addMachine(stage, { 'source-endpoints': [UNRELATED_URL] }), 'run', 'DEST_NOT_EMPTY'),
    ),
    put('primary', 'k/1', 'again'),
    untilEqual,
  ],
);

const PROMOTED = {
  at_ms: 1,
  complete: true,
  highest_revision: 1,
  lease_grace: 0,
  leases_settled: true,
};

feature(
  'standby-with-source-id',
  "a standby may have the source's cluster ID, because the learner is not among its members",
  ['mirror'],
  [
    withoutDirectory(async ({ world: { primary, standby }, judge }) =>
      judge.destroy(standby, () => standby.wipe({ newClusterId: primary.id })),
    ),
    untilReplicating,
    quiet,
    succeeds('check'),
    // The source was once a standby itself, and still has its promotion record.
    forgeCheckpoint('primary', { writer: 'before', format: 2, promoted: PROMOTED }),
    succeeds('check'),
    given(checkpointKey, key => [remove('primary', key)]),
  ],
);

/** Another instance has received everything as a snapshot, and died as it began to write it. */
const abandonSeeding: Action = stage => {
  const position = leaderOf(stage, 'primary').appliedPosition;
  const seeding = { ...position, reached: '', base: 'state' };
  return forgeCheckpoint('standby', { seeding })(stage);
};

feature(
  'merge-finishes-seeding',
  "a merge applies the source's deletes when it finishes the seeding of another instance",
  ['mirror'],
  [
    quiet,
    firstStartAfter(
      put('standby', 'k/foreign', 'kept'),
      ...['k/one', 'k/range/1', 'k/range/2', 'k/recreated'].map(key => put('primary', key, 'old')),
      option('on-nonempty', 'merge'),
    ),
    untilReplicating,
    whileStopped(
      option('on-nonempty', undefined),
      remove('primary', 'k/one'),
      remove('primary', 'k/r', 'k/s'),
      put('primary', 'k/recreated', 'new'),
      abandonSeeding,
    ),
    untilReplicating,
    async stage => assert.equal(JSON.parse(checkpointOf(stage).value).seeding, undefined),
    has('standby', 'k/', { foreign: 'kept', recreated: 'new' }),
  ],
  WHOLE_LOG,
);
