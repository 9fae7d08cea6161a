import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { ROWS, type Row } from '../../clusters/endpoint-matrix.ts';
import { ModelCluster } from '../etcd/cluster.ts';
import {
  type Action,
  inTurn,
  option,
  outdatedBy,
  powerOff,
  powerOn,
  rebuild,
} from '../world/actions.ts';
import { DATA_DIR } from '../world/setup.ts';
import { feature, MODES } from './feature.ts';
import { clientsMoveTo, quiet, stopClients } from './steps/clients.ts';
import { found, idOf, leavesUnchanged, revisionAt } from './steps/clusters.ts';
import { EXIT_REFUSED, exitsWith, FAILOVER, fails, succeeds, suggested } from './steps/commands.ts';
import { removeFile } from './steps/files.ts';
import { wait } from './steps/flow.ts';
import { put, untilHas } from './steps/keys.ts';
import { configure, restart, serviceOf, whileStopped } from './steps/machines.ts';
import { kill, reboot, start } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { untilFailbackIsDue } from './steps/reversals.ts';
import { statusOf, untilReplicating, untilStatus } from './steps/status.ts';

/* Another cluster at a configured address. */

const FOREIGN_URL = 'http://c1:2379';

/** During the actions, unrelated clusters have the client and peer addresses of both first members. */
const withStrangers =
  (...actions: Action[]): Action =>
  async stage => {
    const { world } = stage;
    const strangers = world.clusters.map(({ name, members }) => {
      members[0]?.crash();
      const stranger = new ModelCluster(world, { name, id: world.newClusterId() });
      stranger.found(1);
      return required(stranger.members[0], 'a member');
    });
    await inTurn(...actions)(stage);
    for (const stranger of strangers) {
      assert.equal(
        stranger.state.store.revision,
        1,
        `the stranger at ${stranger.name} was written`,
      );
      stranger.crash();
      world.network.hosts.splice(world.network.hosts.indexOf(stranger), 1);
    }
  };

feature(
  'strangers-at-first-members',
  "the service restarts and fails over after strangers have taken a member's addresses",
  ['replica'],
  [
    quiet,
    powerOff,
    withStrangers(
      powerOn,
      put('a', 'kept/a'),
      untilHas('b', 'kept/', { a: '1' }),
      fails(
        'check',
        EXIT_REFUSED,
        'Not confirmed: standby member b1',
        'No differences in the rest',
      ),
      kill('a'),
      reboot,
      succeeds(FAILOVER),
      put('b', 'later'),
    ),
    clientsMoveTo('b'),
    start('a'),
    start('b'),
  ],
  { sizes: [3, 3] },
);

feature(
  'stranger-at-source',
  "no command writes to a stranger at the source's only address",
  MODES,
  [
    stopClients,
    rebuild('primary', 'new ID'),
    put('a', 'unrelated'),
    // Until a replica's standby has lost its leader, its reads time out, which is another refusal.
    wait(10),
    leavesUnchanged(
      'a',
      fails(
        'undo --from-cluster --revisions=2 --apply',
        'HISTORY_OTHER_CLUSTER',
        /--allow-cluster=/,
      ),
      fails('probe --count=1', EXIT_REFUSED),
      fails('promote --confirm-primary=<a>', 'CONFIG_INVALID', /--cluster-id/),
    ),
  ],
);

feature(
  'stranger-at-standby',
  "resync prunes a stranger at the standby's address only after a reset",
  ['mirror'],
  [
    option('on-nonempty', 'prune'),
    whileStopped(
      rebuild('standby', 'new ID'),
      put('b', 'unrelated'),
      leavesUnchanged('b', fails('resync --force', 'DEST_NOT_EMPTY')),
      succeeds('reset --yes'),
      succeeds('resync --force'),
    ),
  ],
);

feature(
  'refused-first-destination',
  'a cluster that the first start has refused is not expected later',
  ['mirror'],
  [
    found('c'),
    put('c', 'unrelated'),
    whileStopped(
      succeeds('leave'),
      removeFile(DATA_DIR),
      rebuild('standby', 'new ID'),
      configure('s0', { 'dest-endpoints': [FOREIGN_URL, 'http://c1:1'] }),
    ),
    exitsWith('DEST_NOT_EMPTY'),
    configure('s0', { 'dest-endpoints': ['http://b1:2379', 'http://c1:1'] }),
    untilReplicating,
  ],
);

const MIXED = {
  'source-endpoints': [FOREIGN_URL, 'http://a1:2379'],
  'dest-endpoints': [FOREIGN_URL, 'http://b1:2379'],
};
/** These need numeric addresses, and a process of their own. */
const REAL_ONLY = ['fence', 'gateway'];
/** `init` reads no configuration file. */
const MIXED_FLAGS = Object.entries(MIXED)
  .map(([name, urls]) => `--${name}=${urls}`)
  .join(' ');

/** Runs a command of the endpoint matrix, with the service in the state that its row asks for. */
function runRow({
  command,
  service: state = 'replicating',
  refusesMixed,
  overwrites,
}: Row): Action {
  const line = command
    .replace('PEERS', 'http://c1:2380,http://a1:2380')
    .replace('DIR/config.yaml', `/new.yaml --mode=replica ${MIXED_FLAGS}`)
    .replace('DIR', DATA_DIR)
    .replace('STANDBY', '<b>');
  const refusal = leavesUnchanged(
    'a',
    fails(
      line,
      line === 'preflight' ? EXIT_REFUSED : 'CONFIG_INVALID',
      /belong to different clusters/,
    ),
  );
  const step = refusesMixed ? refusal : succeeds(line);
  if (state === 'new') return outdatedBy(whileStopped(removeFile(DATA_DIR), step));
  if (line === 'run') return inTurn(restart('s0'), untilReplicating, keepsData);
  if (state === 'stopped')
    return whileStopped(...(overwrites ? [put('b', 'kept/a', 'standby')] : []), step);
  if (state === 'replicating') return inTurn(wait(2), untilReplicating, step);
  return inTurn(
    untilStatus(({ phase }) => ['promoted', 'rehearsing'].includes(phase)),
    step,
  );
}
const keepsData = inTurn(untilHas('a', 'kept/', { a: '1' }), untilHas('b', 'kept/', { a: '1' }));
/** Removes the file with which `leave` keeps the service from joining again. */
const allowNewLearner: Action = async stage => {
  const { disk } = serviceOf(stage);
  for (const path of disk.below(DATA_DIR)) if (path.includes('/seat-left-')) disk.remove(path);
};

feature(
  'foreign-first-endpoint',
  'every command skips or refuses a foreign first endpoint at both clusters',
  ['replica'],
  [
    quiet,
    found('c'),
    put('c', 'undone/a', 'foreign'),
    put('a', 'kept/a'),
    put('a', 'undone/a'),
    configure('s0', MIXED),
    async stage => {
      const undone = `--revisions=${revisionAt(stage, 'a')}`;
      for (const row of ROWS) {
        if (row.mode === 'mirror' || REAL_ONLY.includes(row.command)) continue;
        const command = row.command.replace('--revisions=2', undone);
        await leavesUnchanged('c', runRow({ ...row, command }))(stage);
      }
    },
    untilHas('b', 'undone/', {}),
    allowNewLearner,
    configure('s0', {
      'source-endpoints': ['http://a1:2379'],
      'dest-endpoints': ['http://b1:2379'],
    }),
    restart('s0'),
    clientsMoveTo('b'),
  ],
);

feature(
  'promoted-cluster-with-new-id',
  'the status leads to a failback after the new primary has got another cluster ID',
  MODES,
  [
    failOver,
    wait(10),
    rebuild('primary', 'new ID'),
    wait(15),
    async stage => {
      const { verdict } = await statusOf(stage);
      const confirmation = `promote --confirm-primary=${idOf(stage, 'b')}`;
      await succeeds(suggested(verdict?.action, confirmation))(stage);
    },
    untilFailbackIsDue,
  ],
);
