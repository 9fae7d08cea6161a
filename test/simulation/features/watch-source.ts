import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { required } from '../../../src/base/util/required.ts';
import { type IncomingMessage, request } from '../edge/http.ts';
import type { ModelClient, Result } from '../etcd/client.ts';
import { encodeDatabase } from '../etcd/database.ts';
import { CLIENT_PORT } from '../etcd/rpc/client-port.ts';
import { ALL_KEYS, FROM_KEY } from '../etcd/store/store.ts';
import type { KeyValue } from '../etcd/wire/kv.ts';
import type { Packet, Socket } from '../machine/socket.ts';
import {
  type Action,
  inTurn,
  option,
  powerOff,
  rebuild,
  withoutDirectory,
  writing,
} from '../world/actions.ts';
import { APP_PREFIX, DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { must, statusOf, stopClients, untilReplicating, untilStatus, WAIT_MS } from './steps.ts';

/* The watch source. The scripts' own keys are outside APP_PREFIX, where `Judge` does not look. */

export type Role = 'primary' | 'standby';

export const CHECKPOINTS = '__etcd_syncer__/';

/** Sends a client's request, which must be acknowledged. */
export const at =
  (role: Role, send: (client: ModelClient) => Promise<Result<unknown>>): Action =>
  async ({ world, clients }) => {
    const result = await send(clients.clientOf(world[role]));
    if (result.outcome !== 'acknowledged') throw result.error;
  };
export const put = (key: string, value = 'x'): Action =>
  at('primary', client => client.put({ key, value }));
export const remove = (key: string): Action => at('primary', client => client.delete({ key }));
/** Puts the keys k/0, k/1 and so on, a hundred in each revision. */
export const fill =
  (count: number, value = 'x'): Action =>
  async stage => {
    const puts = Array.from({ length: count }, (_, i) => ({ put: { key: `k/${i}`, value } }));
    while (puts.length > 0)
      await at('primary', client => client.txn({ success: puts.splice(0, 100) }))(stage);
  };
const compact: Action = ({ world, clients }) =>
  clients.clientOf(world.primary).compact(world.stateOf(world.primary).store.revision);
export const times = (count: number, ...actions: Action[]): Action =>
  inTurn(...Array.from({ length: count }, () => inTurn(...actions)));

export const boot: Action = async ({ operator }) => operator.service.start();
export const whileStopped =
  (...actions: Action[]): Action =>
  stage =>
    stage.operator.service.whileStopped(() => inTurn(...actions)(stage));
/** Starts the service as if for the first time, after the actions. */
export const firstStartAfter = (...actions: Action[]): Action =>
  withoutDirectory(rebuild('standby', 'same ID'), ...actions);

/** Returns a cluster's keys, without the checkpoints. */
function keysAt({ world }: Stage, role: Role): KeyValue[] {
  const { store } = world.stateOf(world[role]);
  return store.range(ALL_KEYS).filter(({ key }) => !key.startsWith(CHECKPOINTS));
}

export const eventually =
  (what: string, isTrue: (stage: Stage) => boolean, timeoutMs = WAIT_MS): Action =>
  async stage =>
    assert(await stage.world.until(() => isTrue(stage), timeoutMs), `expected ${what}`);

export const untilEqual = eventually('equal keys', stage => {
  const contents = (role: Role) =>
    keysAt(stage, role).map(({ key, value, lease }) => [key, value, lease]);
  return isDeepStrictEqual(contents('primary'), contents('standby'));
});
const untilLeasesEnd = eventually(
  'no leases',
  ({ world }) => world.clusters.every(cluster => world.stateOf(cluster).leases.size === 0),
  // `LeaseSweep` needs two passes to claim a lease that a killed process has granted.
  100_000,
);
/** Afterwards, only the script changes a cluster. */
export const settle = inTurn(stopClients, untilLeasesEnd, untilEqual);

/** Runs a command, which must end with exit code 3 and this error. */
export const refused =
  (code: string, ...args: string[]): Action =>
  async ({ operator }) => {
    const outcome = await operator.service.run(args);
    assert.deepEqual([outcome.exitCode, outcome.code], [3, code]);
  };
export const exitsWith = (code: string): Action =>
  eventually(code, ({ operator: { service } }) =>
    isDeepStrictEqual([service.lastExit?.exitCode, service.lastExit?.code], [3, code]),
  );
export const reports = (code: string): Action =>
  untilStatus(({ last_errors }) => last_errors.some(error => error.code === code));

const keepingStandbyKeys =
  (...actions: Action[]): Action =>
  async stage => {
    const before = keysAt(stage, 'standby');
    await inTurn(...actions)(stage);
    assert.deepEqual(keysAt(stage, 'standby'), before);
  };

export const readyzIs =
  (status: number): Action =>
  async ({ operator }) => {
    const url = `http://${operator.service.options['http-listen']}/readyz`;
    const response = await new Promise<IncomingMessage>((resolve, reject) =>
      request(url, { method: 'GET', headers: {} })
        .on('response', resolve)
        .on('error', reject)
        .end(),
    );
    assert.equal(response.statusCode, status);
  };

interface LogLine {
  readonly text: string;
  readonly fetched?: number;
}

/** Returns what the service's present process logs during the actions. */
async function logDuring(stage: Stage, ...actions: Action[]): Promise<LogLine[]> {
  const process = required(stage.operator.service.running, 'a process');
  const lines: LogLine[] = [];
  const trace = process.onLog.bind(process);
  process.onLog = (level, fields, text) => {
    lines.push({ ...(fields as object), text });
    trace(level, fields, text);
  };
  await inTurn(...actions)(stage);
  return lines;
}

/** Returns how many values all copies and comparisons have fetched. */
function fetchedIn(lines: readonly LogLine[]): number {
  return lines.reduce((sum, { fetched = 0 }) => sum + fetched, 0);
}

/** Returns false to lose a packet of a response. Only the first one has a head. */
type Filter = (packet: Packet, socket: Socket) => boolean;

/** Gives each new call of a method at the primary a filter, until the member restarts. */
function filterCalls({ world }: Stage, method: string, onCall: () => Filter): void {
  const { listeners } = required(world.primary.members[0], 'a member');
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
        await inTurn(put('first', `${i}`), put('second', `${i}`))(stage);
    },
    untilEqual,
    async ({ world }) => {
      const { store } = world.stateOf(world.standby);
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
    stage => put(`${CHECKPOINTS}${stage.world.primary.id.toString(16)}`, 'from a copy')(stage),
    put(`${CHECKPOINTS}another`, 'from a copy'),
    put('after'),
    untilEqual,
    async ({ world }) => {
      const rows = world.stateOf(world.standby).store.rowsAfter(0);
      assert(!rows.some(({ kv }) => kv.value === 'from a copy'), 'the standby has a copy');
    },
    powerOff,
    boot,
    untilReplicating,
  ],
);
feature(
  'watch-put-deleted-at-once',
  'a transaction that deletes its own put is not mistaken for another history',
  ['watch'],
  [
    settle,
    // etcd refuses a put and a delete of one key, unless the delete's range has no end.
    at('primary', client =>
      client.txn({
        success: [
          { put: { key: 'k/kept', value: 'x' } },
          { put: { key: 'z', value: 'x' } },
          { deleteRange: { key: 'y', rangeEnd: FROM_KEY } },
        ],
      }),
    ),
    untilEqual,
    whileStopped(put('k/later')),
    untilEqual,
  ],
);
feature(
  'watch-silent',
  'a watch that delivers nothing is reopened, and reported as a stall while that does not help',
  ['watch'],
  [
    settle,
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
      await inTurn(whileStopped(), untilReplicating)(stage);
      isSilent = true;
      await stage.clients.write();
      await untilStatus(({ phase }) => phase === 'stalled')(stage);
      const { stall, verdict } = (await statusOf(stage.operator.service)) ?? {};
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
    fill(4),
    writing,
    powerOff,
    option('source', 'watch'),
    option('join', false),
    boot,
    async stage => {
      const lines = await logDuring(stage, untilReplicating, writing, untilEqual);
      assert.doesNotMatch(JSON.stringify(lines), /read all keys|loading a snapshot|seeding/);
    },
    remove('k/1'),
    powerOff,
    remove('k/2'),
    option('source', 'raft'),
    option('join', true),
    boot,
    untilReplicating,
    settle,
  ],
);

/* Faults and gaps. */

const someWrites: Action = ({ world }) => world.sleep(300 + world.dice.roll(900));
const kill: Action = async ({ operator }) => operator.service.running?.crash();
const burst = times(5, put('k/counter'), ({ clients }) => clients.write());

feature(
  'watch-kills',
  'a watch replicates each write at most once across kills and compactions',
  ['watch'],
  [
    times(
      3,
      ...[burst, kill, burst, whileStopped(), someWrites],
      ...[burst, compact, kill, burst, compact, whileStopped(), someWrites],
    ),
    settle,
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
    times(3, async ({ world }) => {
      const leader = required(world.primary.leader, 'a leader');
      leader.crash();
      await world.sleep(2_500);
      leader.start();
      await world.sleep(3_000);
    }),
    settle,
  ],
  { sizes: [3, 1] },
);
feature(
  'watch-gap-compared',
  'compacted changes are recovered by one comparison, which fetches only their values',
  ['watch'],
  [
    fill(50),
    settle,
    whileStopped(remove('k/7'), put('k/8', 'changed'), put('new'), put('newer'), compact),
    async stage => assert.equal(fetchedIn(await logDuring(stage, untilEqual)), 3),
    reports('SOURCE_EVENTS_LOST'),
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
    settle,
    firstStartAfter(fill(PAGED_KEYS), option('prefix', [APP_PREFIX, 'k/'])),
    async stage => {
      const process = required(stage.operator.service.running, 'a process');
      let pages = 0;
      filterCalls(stage, 'KV/Range', () => ({ chunk }) => {
        if (chunk?.includes('k/10') && ++pages === 1) process.freeze();
        return true;
      });
      const lines = await logDuring(
        stage,
        eventually('a page', () => process.isFrozen),
        ...[remove('k/1'), put('k/10', 'changed'), remove('k/98'), put('k/99', 'changed')],
        put('k/new'),
        compact,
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
    firstStartAfter(fill(100, 'v'.repeat(1_000))),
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
      const paths = stage.operator.service.disk.below(DATA_DIR);
      assert.deepEqual([downloads, paths.filter(path => path.includes('receiving'))], [1, []]);
    },
  ],
);
feature(
  'watch-older-bootstrap',
  'bootstrap refuses a backup that is older than what a watch has replicated',
  ['watch'],
  [
    settle,
    async ({ world, operator }) => {
      const { state, appliedPosition } = required(world.primary.leader, 'a leader');
      const database = await encodeDatabase(state, appliedPosition);
      const hash = createHash('sha256').update(database).digest();
      operator.service.disk.put('/old.db', Buffer.concat([database, hash]));
    },
    put('newer'),
    untilEqual,
    whileStopped(
      keepingStandbyKeys(
        refused(
          'DEST_CHECKPOINT_FOREIGN',
          'bootstrap',
          '--snapshot=/old.db',
          '--data-dir=/other',
          '--source-endpoints=http://a1:2379',
          '--dest-endpoints=http://b1:2379',
        ),
      ),
    ),
  ],
);

/* Another history. */

const DIVERGED = 'SOURCE_HISTORY_DIVERGED';

/** Takes a backup, replicates one more key, and then runs the actions that `next` returns. */
const beyondBackup =
  (bumpRevision: number, next: (restore: Action) => Action): Action =>
  async stage => {
    const { primary } = stage.world;
    const backup = primary.backup();
    const restore: Action = async ({ judge }) =>
      judge.destroy(primary, () => primary.restore(backup, { bumpRevision }));
    await inTurn(put('k/new'), untilEqual, next(restore))(stage);
  };

feature(
  'watch-restored-with-bump',
  'a restore with a revision bump stops a watch until `resync`, which accepts the bump',
  ['watch'],
  [
    settle,
    beyondBackup(1_000_000, restore =>
      keepingStandbyKeys(restore, exitsWith(DIVERGED), whileStopped(refused(DIVERGED, 'run'))),
    ),
    whileStopped(must('resync')),
    untilEqual,
    untilReplicating,
    whileStopped(put('k/a'), put('k/b'), compact),
    untilEqual,
  ],
);
feature(
  'watch-restored-and-compacted',
  'a watch recognizes a plain restore that has passed and compacted the replicated revision',
  ['watch'],
  [
    times(12, put('k/old')),
    settle,
    beyondBackup(0, restore =>
      whileStopped(
        restore,
        writing,
        times(3, put('k/other')),
        compact,
        keepingStandbyKeys(refused(DIVERGED, 'run')),
      ),
    ),
  ],
);
feature(
  'watch-other-cluster',
  'a watch refuses another cluster that is ahead and compacted, until the primary is back',
  ['watch'],
  [
    settle,
    async stage => {
      const { primary } = stage.world;
      const [image, { store }] = [primary.image(), primary.backup()];
      const process = required(stage.operator.service.running, 'a process');
      await keepingStandbyKeys(
        async () => process.freeze(),
        rebuild('primary', 'new ID'),
        times(store.revision + 5, put('k/other')),
        compact,
        async () => process.thaw(),
        exitsWith('SOURCE_CLUSTER_MISMATCH'),
      )(stage);
      primary.rollBack(image);
    },
    writing,
    put('k/later'),
    untilEqual,
  ],
);
