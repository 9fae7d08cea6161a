import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { required } from '../../../src/base/util/required.ts';
import type { ModelCluster } from '../etcd/cluster.ts';
import { ClientCall } from '../etcd/rpc/call.ts';
import { WatchRequest, WatchResponse } from '../etcd/wire/kv.ts';
import { type Action, inTurn, rebuild } from '../world/actions.ts';
import { DATA_DIR } from '../world/setup.ts';
import { feature } from './feature.ts';
import { clientsWrite, quiet, stopClients } from './steps/clients.ts';
import { found, memberOf, revisionAt, stateAt, storeAt } from './steps/clusters.ts';
import { FAILOVER, fails, run, succeeds, suggested } from './steps/commands.ts';
import { refuseOnce } from './steps/files.ts';
import { times, until, WAIT_MS, wait } from './steps/flow.ts';
import { dataAt, recordsAt } from './steps/keys.ts';
import { replicateLeased } from './steps/leases.ts';
import { followLogs, hasLogged } from './steps/logs.ts';
import {
  addMachine,
  killProcesses,
  restartWith,
  serviceOf,
  whileKilled,
  whileStopped,
} from './steps/machines.ts';
import { learnersAt, untilOnlyRealMembers } from './steps/members.ts';
import { kill, startAll, thaw } from './steps/power.ts';
import {
  backdateOutage,
  failOver,
  HOUR_SECONDS,
  hasSkipped,
  INCOMPLETE,
  LEASED_KEY,
  needsAfterPromote,
  promotes,
  refusesPromotion,
  startPromotion,
} from './steps/promotions.ts';
import { haveSameData } from './steps/replication.ts';
import { untilPromoted, untilReplicating, untilStatus } from './steps/status.ts';

/* A replica's promotion. */

feature(
  'planned-replica-promotion',
  "a promoted replica leads itself, and has the primary's data, leases and revisions",
  ['replica'],
  [
    quiet,
    replicateLeased(LEASED_KEY, 600, 7n),
    promotes('promote', { complete: true }),
    haveSameData,
    async stage => {
      // The primary record has taken one revision.
      const { modRevision } = required(storeAt(stage, 'standby').get(LEASED_KEY), 'the last write');
      assert.equal(revisionAt(stage, 'primary'), modRevision + 1);
      assert(stateAt(stage, 'primary').leases.has(7n), 'the lease is lost');
      assert.deepEqual(learnersAt(stage, 'standby'), []);
    },
    clientsWrite(1),
    untilOnlyRealMembers,
    needsAfterPromote('STANDBY_REMOVED'),
    untilPromoted,
  ],
);
feature(
  'replica-with-dead-source',
  'a replica whose primary is dead needs --accept-loss, and reuses none of its revisions',
  ['replica'],
  [
    quiet,
    promotes('promote --dry-run', { ready: true }),
    fails(`${FAILOVER} --bump-revision --json`, 'CONFIG_INVALID'),
    kill('primary'),
    async stage => {
      const { hindrances } = await refusesPromotion('promote', 'PROMOTE_SOURCE_SILENT')(stage);
      assert.match(hindrances[0]?.text ?? '', /--accept-loss/);
    },
    async stage => {
      const { stdout, stderr } = await run(serviceOf(stage), FAILOVER);
      assert.match(stdout, /may be missing.*Switch clients[^\n]*\n$/s);
      assert.doesNotMatch(stderr, / \w+=/);
    },
    promotes(FAILOVER, INCOMPLETE),
    haveSameData,
    hasSkipped(1_000),
    async stage => {
      const own = recordsAt(stage, 'primary');
      assert.match(own.map(({ key }) => key).join(), /^__etcd_syncer__\/primary\/[^,]*$/);
    },
    clientsWrite(1),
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
    refusesPromotion('promote', 'PROMOTE_SOURCE_WRITTEN'),
    promotes(FAILOVER, INCOMPLETE),
    stopClients,
    hasSkipped(0),
    clientsWrite(1),
  ],
);
feature(
  'failover-right-after-restart',
  'a promotion right after a restart does not mistake a live source for a dead one',
  ['replica'],
  [
    quiet,
    // Start-up waits for this member's version.
    whileKilled(clientsWrite(1), async stage => memberOf(stage, 'standby', 2).freeze()),
    untilStatus(() => true),
    promotes(FAILOVER, { complete: true }),
    haveSameData,
    thaw('b'),
  ],
  { sizes: [1, 3] },
);

feature(
  'failed-marker',
  'a failover outlasts an I/O error on its last file',
  ['replica'],
  [refuseOnce('open', 'standby-promoted'), failOver],
);

/** Watches an idle key at the cluster's first member, without requiring a leader. */
function watchAt({ members }: ModelCluster, startRevision: number): { isCompacted: boolean } {
  const watch = { isCompacted: false };
  const onMessage = (message: Buffer): void => {
    watch.isCompacted ||= WatchResponse.decode(message).compactRevision > 0;
  };
  const url = `${members[0]?.clientUrl}/etcdserverpb.Watch/Watch`;
  const call = new ClientCall(url, {}, { onMessage, onEnd: () => undefined });
  call.write(WatchRequest.encode({ create: { key: LEASED_KEY, startRevision } }));
  return watch;
}

/** Opens a current watch at the standby, and one from a revision that will be lost. */
const cancelsWatches =
  (...actions: Action[]): Action =>
  async stage => {
    const { world } = stage;
    const starts = [0, revisionAt(stage, 'standby') + 10];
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
    quiet,
    kill('primary'),
    savesNoSnapshot(promotes(FAILOVER)),
    clientsWrite(1),
    untilOnlyRealMembers,
    startAll,
  ],
);
feature(
  'killed-before-watch-reset',
  'watches are cancelled although the service is killed before their reset',
  ['replica'],
  [
    quiet,
    cancelsWatches(kill('primary'), async stage => {
      const { disk } = serviceOf(stage);
      const { ended } = startPromotion(stage, FAILOVER);
      const isDue = () => disk.text(`${DATA_DIR}/standby.json`)?.includes('isResetDue') === true;
      assert(await stage.world.until(isDue, WAIT_MS, 1), 'no reset is due');
      await killProcesses(stage);
      await ended;
    }),
    untilOnlyRealMembers,
    promotes(FAILOVER),
    haveSameData,
    clientsWrite(1),
    startAll,
  ],
);
feature(
  'watch-reset-covers-its-time',
  'the snapshot that cancels watches also covers the time that it may take',
  ['replica'],
  [
    quiet,
    cancelsWatches(
      whileKilled(kill('primary'), backdateOutage(1, 1_000)),
      untilStatus(({ replica }) => replica !== undefined),
      promotes(FAILOVER, { warnings: [] }),
    ),
    async stage => assert(storeAt(stage, 'primary').compacted > 1_000 * HOUR_SECONDS),
    haveSameData,
    clientsWrite(1),
    untilOnlyRealMembers,
    startAll,
  ],
);
feature(
  'mirror-of-kept-watches',
  'a watch mirror of the standby survives a failover with --keep-watches',
  ['replica'],
  [
    quiet,
    found('c'),
    async stage => {
      const mirror = addMachine(stage, {
        mode: 'mirror',
        source: 'watch',
        join: undefined,
        'listen-peer-urls': undefined,
        'source-endpoints': memberOf(stage, 'b').clientUrl,
        'dest-endpoints': memberOf(stage, 'c').clientUrl,
      });
      const untilCopied = until(() => isDeepStrictEqual(dataAt(stage, 'c'), dataAt(stage, 'b')));
      mirror.start();
      await untilCopied(stage);
      await savesNoSnapshot(kill('primary'), async () => {
        const { warnings } = await promotes(`${FAILOVER} --keep-watches`)(stage);
        assert.deepEqual(
          warnings.map(({ text }) => text.includes('--keep-watches')),
          [true],
        );
      })(stage);
      await clientsWrite(1)(stage);
      await untilCopied(stage);
      mirror.crash();
    },
    startAll,
  ],
);

for (const [name, id] of [
  ['repeated-promotion-of-erased-standby', 'same ID'],
  ['repeated-promotion-of-replaced-standby', 'new ID'],
] as const)
  feature(
    name,
    `a repeated promotion refuses once the promoted cluster has been erased (${id})`,
    ['replica'],
    [
      quiet,
      times(2, succeeds(FAILOVER)),
      rebuild('standby', id),
      async stage => {
        const service = serviceOf(stage);
        const { output } = await run(service, FAILOVER, 'PROMOTE_INCONSISTENT', 'erased');
        await whileStopped(succeeds([suggested(output, 'reset'), '--yes']))(stage);
      },
    ],
  );

feature(
  'standby-replaced-at-end-of-promotion',
  'a promotion does not send clients to a cluster that has replaced the standby in its last step',
  ['replica'],
  [
    quiet,
    async stage => {
      const { world } = stage;
      const lines = followLogs(stage);
      const hasOwnLeader = () => hasLogged(lines, 'PEER_REMOVED');
      await Promise.all([
        refusesPromotion(FAILOVER, 'PROMOTE_INCONSISTENT')(stage),
        world.until(hasOwnLeader, WAIT_MS, 1).then(() => rebuild('standby', 'new ID')(stage)),
      ]);
    },
  ],
);
