import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { ConfChangeType, encodeConfChange } from '../../../src/etcd/wire/conf-change.ts';
import { EntryType } from '../../../src/etcd/wire/types.ts';
import { type Action, inTurn, option } from '../world/actions.ts';
import type { Stage } from '../world/stage.ts';
import { feature, WHOLE_LOG } from './feature.ts';
import { stopClients } from './steps/clients.ts';
import { leaderOf } from './steps/clusters.ts';
import { exitsWith, fails, type Line } from './steps/commands.ts';
import { WAIT_MS, wait } from './steps/flow.ts';
import { put, putLarge, remove } from './steps/keys.ts';
import { processOf, whileStopped } from './steps/machines.ts';
import { addLearner, membersAt, removeLearner } from './steps/members.ts';
import { LEARNER_PORT, withPortTaken } from './steps/network.ts';
import { beforeFirstStart } from './steps/pairs.ts';
import { kill, killActive, reboot, startAll } from './steps/power.ts';
import { catchesUp, differOnlyIn } from './steps/replication.ts';
import { instancesOf, untilError, untilReplicating, untilStatus } from './steps/status.ts';

/* The learner's membership in the primary. */

const THREE_AT_PRIMARY = { sizes: [3, 1] } as const;

/** Returns the members of the primary that etcd-syncer plays. */
function playedMembers(stage: Stage) {
  return membersAt(stage, 'primary').filter(({ peerUrls }) =>
    peerUrls.some(url => url.includes('//s')),
  );
}
const hasNoLearner: Action = async stage => assert.deepEqual(playedMembers(stage), []);
const primaryIsUnharmed = inTurn(put('primary', 'after'), hasNoLearner);

/** Like `etcdctl member promote`. */
const promoteLearner: Action = async stage => {
  const leader = leaderOf(stage, 'primary');
  const { id: nodeId } = required(playedMembers(stage)[0], 'a learner');
  const context = Buffer.from(`{"id":${nodeId},"isPromote":true}`);
  const change = { type: ConfChangeType.AddNode, nodeId, context };
  leader.after(
    0,
    () =>
      void leader.requests.submit(EntryType.ConfChange, id => encodeConfChange({ id, ...change })),
  );
  assert(await stage.world.until(() => leader.membership.voters.includes(nodeId), WAIT_MS, 1));
};

const withoutJoin = inTurn(stopClients, option('join', false), reboot, untilReplicating);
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
  [withoutJoin, promoteLearner, exitsWith('SEAT_PROMOTED'), primaryIsUnharmed, addLearner()],
  THREE_AT_PRIMARY,
);
feature(
  'learner-promoted-while-draining',
  'a learner that is promoted while it shuts down removes itself',
  ['mirror'],
  [
    withoutJoin,
    kill('standby'),
    put('primary', 'unconfirmed'),
    untilStatus(({ lag }) => lag.entries > 0),
    async stage => {
      const running = processOf(stage);
      running.signal('SIGTERM');
      await inTurn(wait(0.1), promoteLearner)(stage);
      assert.equal((await running.ended).exitCode, 0);
    },
    primaryIsUnharmed,
    addLearner(),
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
    kill('standby'),
    putLarge(9, 2 ** 20),
    untilError('LOG_FULL'),
    promoteLearner,
    exitsWith('SEAT_PROMOTED'),
    primaryIsUnharmed,
    remove('primary', 'large'),
    option('log-max-size', undefined),
    addLearner(),
    startAll,
  ],
  WHOLE_LOG,
);

feature(
  'no-learner-after-voter',
  'after a learner was promoted, no instance adds one until the operator does',
  ['mirror-ha'],
  [
    stopClients,
    async stage => {
      const [active, passive] = await instancesOf(stage);
      passive.crash();
      await inTurn(promoteLearner, exitsWith('SEAT_PROMOTED', active))(stage);
      active.crash();
      passive.start();
      await inTurn(exitsWith('SEAT_PROMOTED', passive), hasNoLearner)(stage);
      const [, url = ''] =
        /run: etcdctl .*--peer-urls=(\S+)/.exec(passive.lastExit?.stderr ?? '') ?? [];
      passive.crash();
      await addLearner(url)(stage);
      active.start();
    },
    put('primary', 'after'),
    catchesUp,
    startAll,
  ],
);

const refusedStart = (line: Line, code: string): Action => inTurn(fails(line, code), hasNoLearner);

feature(
  'join-when-ready',
  '--join adds no learner until replication can start',
  ['mirror'],
  [
    beforeFirstStart,
    put('standby', 'foreign'),
    whileStopped(
      withPortTaken('s0', LEARNER_PORT, refusedStart('run', 'LISTEN_FAILED')),
      refusedStart('run', 'DEST_NOT_EMPTY'),
      refusedStart('run --dest-endpoints=http://a1:2379', 'SAME_CLUSTER'),
      refusedStart('run --on-nonempty=merge --max-txn-ops=500', 'DEST_LIMITS'),
      refusedStart('bootstrap --from-source --snapshot-out=/nowhere/backup.db', 'SNAPSHOT_WRITE'),
      kill('standby'),
      option('on-nonempty', 'merge'),
    ),
    untilError('DEST_UNREACHABLE'),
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
      const [, passive] = await instancesOf(stage);
      const before = playedMembers(stage);
      await withPortTaken(
        passive,
        LEARNER_PORT,
        killActive,
        exitsWith('LISTEN_FAILED', passive),
      )(stage);
      assert.deepEqual(playedMembers(stage), before);
    },
    startAll,
  ],
);
