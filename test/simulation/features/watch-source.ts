import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import type { AppliedState } from '../etcd/applied-state.ts';
import { CLIENT_PORT } from '../etcd/rpc/client-port.ts';
import { FROM_KEY } from '../etcd/store/store.ts';
import type { Packet, Socket } from '../machine/socket.ts';
import { type Action, inTurn, option, powerOff, rebuild, writing } from '../world/actions.ts';
import { APP_PREFIX, DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { quiet, stopClients } from './steps/clients.ts';
import { backUpPrimary, leaderOf, memberOf, restore, storeAt } from './steps/clusters.ts';
import { exitsWith, fails, must } from './steps/commands.ts';
import { BACKUP, saveBackup } from './steps/files.ts';
import { given, keeping, times, until } from './steps/flow.ts';
import {
  CHECKPOINT_PREFIX,
  checkpointKey,
  compact,
  fill,
  keysAt,
  numbered,
  put,
  remove,
  send,
} from './steps/keys.ts';
import { followLogs, type LogLine } from './steps/logs.ts';
import { killProcesses, processOf, restart, serviceOf, whileStopped } from './steps/machines.ts';
import { readyzIs } from './steps/network.ts';
import { firstStartAfter } from './steps/pairs.ts';
import { start } from './steps/power.ts';
import { untilEqual } from './steps/replication.ts';
import { DIVERGED, statusOf, untilError, untilReplicating, untilStatus } from './steps/status.ts';

/* The watch source. The scripts' own keys are outside APP_PREFIX, where `Judge` does not look. */

const keepingStandbyKeys = (...actions: Action[]): Action =>
  keeping(stage => keysAt(stage, 'standby'), ...actions);

async function logDuring(stage: Stage, ...actions: Action[]): Promise<readonly LogLine[]> {
  const lines = followLogs(stage);
  await inTurn(...actions)(stage);
  return lines;
}

/** Returns how many values all copies and comparisons have fetched. */
function fetchedIn(lines: readonly LogLine[]): number {
  return lines.reduce((sum, { fields }) => sum + Number(fields.fetched ?? 0), 0);
}

/** Returns false to lose a packet of a response. Only the first one has a head. */
type Filter = (packet: Packet, socket: Socket) => boolean;

/** Gives each new call of a method at the primary a filter, until the member restarts. */
function filterCalls(stage: Stage, method: string, onCall: () => Filter): void {
  const { listeners } = memberOf(stage, 'primary');
  const accept = required(listeners.get(CLIENT_PORT), 'the client port');
  listeners.set(CLIENT_PORT, socket => {
    accept(socket);
    const [receive, send] = [socket.onPacket, socket.send.bind(socket)];
    let passes: Filter = () => true;
    socket.send = packet => void (passes(packet, socket) && send(packet));
    socket.onPacket = packet => {
      if (packet.head?.url.endsWith(method)) passes = onCall();
      receive?.(packet);
    };
  });
}

/* Following the source. */

feature(
  'source-states-only',
  'the standby passes only through states that the primary was in',
  ['mirror', 'watch'],
  [
    async stage => {
      for (let i = 1; i <= 60; i += 1)
        await inTurn(put('primary', 'first', `${i}`), put('primary', 'second', `${i}`))(stage);
    },
    untilEqual,
    async stage => {
      const store = storeAt(stage, 'standby');
      for (const { revision } of store.rowsAfter(0)) {
        const count = (key: string): number => Number(store.get(key, revision)?.value ?? 0);
        assert([0, 1].includes(count('first') - count('second')), `revision ${revision} is torn`);
      }
    },
  ],
);
feature(
  'watch-idle-prefix',
  'an idle prefix does not block a busy one, whose watch starts in the past',
  ['watch'],
  [
    stopClients,
    firstStartAfter(option('prefix', [APP_PREFIX, 'idle/'])),
    untilReplicating,
    times(
      3,
      whileStopped(({ clients }) => clients.write()),
      untilEqual,
      untilReplicating,
    ),
  ],
);
feature(
  'watch-copied-checkpoints',
  "checkpoints in a watched source are not replicated, including this pair's",
  ['watch'],
  [
    given(checkpointKey, key => [put('primary', key, 'from a copy')]),
    put('primary', `${CHECKPOINT_PREFIX}another`, 'from a copy'),
    put('primary', 'after'),
    untilEqual,
    async stage => {
      const rows = storeAt(stage, 'standby').rowsAfter(0);
      assert(!rows.some(({ kv }) => kv.value === 'from a copy'), 'the standby has a copy');
    },
    powerOff,
    start('s0'),
    untilReplicating,
  ],
);
feature(
  'watch-put-deleted-at-once',
  'a transaction that deletes its own put is not mistaken for another history',
  ['watch'],
  [
    quiet,
    // etcd refuses a put and a delete of one key, unless the delete's range has no end.
    send('primary', client =>
      client.txn({
        success: [
          { put: { key: 'k/kept', value: 'x' } },
          { put: { key: 'z', value: 'x' } },
          { deleteRange: { key: 'y', rangeEnd: FROM_KEY } },
        ],
      }),
    ),
    untilEqual,
    whileStopped(put('primary', 'k/later')),
    untilEqual,
  ],
);
feature(
  'watch-silent',
  'a watch that delivers nothing is reopened, and reported as a stall while that does not help',
  ['watch'],
  [
    quiet,
    async stage => {
      let [watches, isSilent] = [0, false];
      filterCalls(stage, 'Watch/Watch', () => {
        watches += 1;
        let isBroken = false;
        return ({ head }) => {
          // The first message confirms the watch.
          isBroken ||= isSilent && head === undefined;
          return !isBroken;
        };
      });
      await inTurn(restart('s0'), untilReplicating)(stage);
      isSilent = true;
      await stage.clients.write();
      await untilStatus(({ phase }) => phase === 'stalled')(stage);
      const { stall, verdict } = await statusOf(stage);
      assert.deepEqual(
        [stall?.side, verdict?.state, verdict?.side, verdict?.code, watches],
        ['source', 'bad', 'source', 'SOURCE_WATCH_SILENT', 2],
      );
      await readyzIs(503)(stage);
      isSilent = false;
    },
    untilEqual,
  ],
  { hasPrefix: true },
);
feature(
  'watch-after-learner',
  'a learner becomes a watch without a copy, and a learner again without a stale key',
  ['mirror'],
  [
    fill('primary', numbered('k/', 0, 4)),
    writing,
    powerOff,
    option('source', 'watch'),
    option('join', false),
    start('s0'),
    async stage => {
      const lines = await logDuring(stage, untilReplicating, writing, untilEqual);
      assert.doesNotMatch(JSON.stringify(lines), /read all keys|loading a snapshot|seeding/);
    },
    remove('primary', 'k/1'),
    powerOff,
    remove('primary', 'k/2'),
    option('source', 'raft'),
    option('join', true),
    start('s0'),
    untilReplicating,
    quiet,
  ],
);

/* Faults and gaps. */

const someWrites: Action = ({ world }) => world.sleep(300 + world.dice.roll(900));
const burst = times(5, put('primary', 'k/counter'), ({ clients }) => clients.write());

feature(
  'watch-kills',
  'a watch replicates each write at most once across kills and compactions',
  ['watch'],
  [
    times(
      3,
      inTurn(burst, killProcesses, burst, restart('s0'), someWrites),
      inTurn(burst, compact('primary'), killProcesses),
      inTurn(burst, compact('primary'), restart('s0'), someWrites),
    ),
    quiet,
    async ({ world }) => {
      const [atPrimary = 0, atStandby = 0] = world.clusters.map(
        cluster => world.stateOf(cluster).store.get('k/counter')?.version,
      );
      assert(atStandby <= atPrimary, `${atPrimary} puts were applied ${atStandby} times`);
    },
  ],
);
feature(
  'watch-leader-kills',
  "a watch outlasts repeated kills of the primary's leader",
  ['watch'],
  [
    times(3, async stage => {
      const { world } = stage;
      const leader = leaderOf(stage, 'primary');
      leader.crash();
      await world.sleep(2_500);
      leader.start();
      await world.sleep(3_000);
    }),
    quiet,
  ],
  { sizes: [3, 1] },
);
feature(
  'watch-gap-compared',
  'compacted changes are recovered by one comparison, which fetches only their values',
  ['watch'],
  [
    fill('primary', numbered('k/', 0, 50)),
    quiet,
    whileStopped(
      remove('primary', 'k/7'),
      put('primary', 'k/8', 'changed'),
      put('primary', 'new'),
      put('primary', 'newer'),
      compact('primary'),
    ),
    async stage => assert.equal(fetchedIn(await logDuring(stage, untilEqual)), 3),
    untilError('SOURCE_EVENTS_LOST'),
    untilStatus(({ watch }) => watch?.comparisons === 1),
  ],
);

/* The first copy. */

const PAGED_KEYS = 600;

feature(
  'watch-compaction-between-pages',
  'a first copy in pages outlasts a compaction, and does not start again',
  ['watch'],
  [
    quiet,
    firstStartAfter(
      fill('primary', numbered('k/', 0, PAGED_KEYS)),
      option('prefix', [APP_PREFIX, 'k/']),
    ),
    async stage => {
      const process = processOf(stage);
      let pages = 0;
      filterCalls(stage, 'KV/Range', () => ({ chunk }) => {
        if (chunk?.includes('k/10') && ++pages === 1) process.freeze();
        return true;
      });
      const lines = await logDuring(
        stage,
        until(() => process.isFrozen),
        remove('primary', 'k/1'),
        put('primary', 'k/10', 'changed'),
        remove('primary', 'k/98'),
        put('primary', 'k/99', 'changed'),
        put('primary', 'k/new'),
        compact('primary'),
        async () => process.thaw(),
        untilEqual,
      );
      assert(fetchedIn(lines) < PAGED_KEYS + 100, `${fetchedIn(lines)} values were fetched`);
    },
  ],
);
feature(
  'watch-download-interrupted',
  'a first copy is read in pages if the download breaks off, which leaves no file',
  ['watch'],
  [
    firstStartAfter(fill('primary', numbered('k/', 0, 100), 'v'.repeat(1_000))),
    async stage => {
      let downloads = 0;
      filterCalls(stage, 'Maintenance/Snapshot', () => {
        downloads += 1;
        return ({ head }, socket) => {
          if (head === undefined) socket.destroy();
          return true;
        };
      });
      await untilEqual(stage);
      const paths = serviceOf(stage).disk.below(DATA_DIR);
      assert.deepEqual([downloads, paths.filter(path => path.includes('receiving'))], [1, []]);
    },
  ],
);
feature(
  'watch-older-bootstrap',
  'bootstrap refuses a backup that is older than what a watch has replicated',
  ['watch'],
  [
    quiet,
    saveBackup,
    put('primary', 'newer'),
    untilEqual,
    whileStopped(
      keepingStandbyKeys(
        fails(
          [
            `bootstrap --snapshot=${BACKUP} --data-dir=/other`,
            '--source-endpoints=http://a1:2379 --dest-endpoints=http://b1:2379',
          ],
          'DEST_CHECKPOINT_FOREIGN',
        ),
      ),
    ),
  ],
);

/* Another history. */

/** Takes a backup, replicates one more key, and then runs the action that `next` returns. */
const beyondBackup = (next: (backup: AppliedState) => Action): Action =>
  given(backUpPrimary, backup => [put('primary', 'k/new'), untilEqual, next(backup)]);

feature(
  'watch-restored-with-bump',
  'a restore with a revision bump stops a watch until `resync`, which accepts the bump',
  ['watch'],
  [
    quiet,
    beyondBackup(backup =>
      keepingStandbyKeys(
        restore(backup, 1_000_000),
        exitsWith(DIVERGED),
        whileStopped(fails('run', DIVERGED)),
      ),
    ),
    whileStopped(must('resync')),
    untilEqual,
    untilReplicating,
    whileStopped(put('primary', 'k/a'), put('primary', 'k/b'), compact('primary')),
    untilEqual,
  ],
);
feature(
  'watch-restored-and-compacted',
  'a watch recognizes a plain restore that has passed and compacted the replicated revision',
  ['watch'],
  [
    times(12, put('primary', 'k/old')),
    quiet,
    beyondBackup(backup =>
      whileStopped(
        restore(backup),
        times(3, put('primary', 'k/other')),
        compact('primary'),
        keepingStandbyKeys(fails('run', DIVERGED)),
      ),
    ),
  ],
);
feature(
  'watch-other-cluster',
  'a watch refuses another cluster that is ahead and compacted, until the primary is back',
  ['watch'],
  [
    quiet,
    async stage => {
      const { primary } = stage.world;
      const [image, { store }] = [primary.image(), primary.backup()];
      const process = processOf(stage);
      await keepingStandbyKeys(
        async () => process.freeze(),
        rebuild('primary', 'new ID'),
        times(store.revision + 5, put('primary', 'k/other')),
        compact('primary'),
        async () => process.thaw(),
        exitsWith('SOURCE_CLUSTER_MISMATCH'),
      )(stage);
      primary.rollBack(image);
    },
    writing,
    put('primary', 'k/later'),
    untilEqual,
  ],
);
