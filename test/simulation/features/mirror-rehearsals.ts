import assert from 'node:assert/strict';
import { inspect } from 'node:util';
import type { Status } from '../../../src/server/status/status.ts';
import { type AppliedState, liveValues } from '../etcd/applied-state.ts';
import type { ModelClient, Result } from '../etcd/client.ts';
import { ALL_KEYS, type KeyRange } from '../etcd/store/store.ts';
import { AlarmAction, AlarmType } from '../etcd/wire/admin.ts';
import { type Action, inTurn, option, rebuild } from '../world/actions.ts';
import { FAILOVER, stepsIn } from '../world/advice.ts';
import type { Process } from '../world/process.ts';
import type { Service } from '../world/service.ts';
import { APP_PREFIX, DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import {
  activeOf,
  failOver,
  must,
  restart,
  startAll,
  statusOf,
  stopAll,
  stopClients,
  stopPrimary,
  untilReplicating,
  untilStatus,
  WAIT_MS,
  wait,
} from './steps.ts';

/* A mirror's rehearsals, and the loss of the primary during a rehearsal in either mode. */

type Role = 'primary' | 'standby';
/** Values by the names of their keys, which are under `KEYS`. */
type Keys = Readonly<Record<string, string>>;

const KEYS = `${APP_PREFIX}k/`;
const OWN_KEYS: KeyRange = { key: '__etcd_syncer', rangeEnd: '__etcd_syncf' };
const RECORD_FILE = `${DATA_DIR}/mirror-rehearsal.json`;

const REHEARSE = ['rehearse', '--yes'];
const END = ['rehearse', '--end', '--yes'];
const UNDO = ['promote', '--undo', '--yes'];
const CONFIRM = ['promote', '--confirm-cleanup', '--yes'];
const STANDBY_ONLY = [...FAILOVER.args, '--standby-only'];
const AS_IT_IS = [...STANDBY_ONLY, '--accept-incomplete'];

/* The clusters. */

const idOf = ({ world }: Stage, role: Role): string => world[role].id.toString(16);
const stateAt = ({ world }: Stage, role: Role): AppliedState => world.stateOf(world[role]);
const revisionAt = (stage: Stage, role: Role): number => stateAt(stage, role).store.revision;
const checkpointKey = (stage: Stage): string => `__etcd_syncer__/${idOf(stage, 'primary')}`;

function keysAt(stage: Stage, role: Role): Keys {
  const all = [...liveValues(stateAt(stage, role))].filter(([key]) => key.startsWith(KEYS));
  return Object.fromEntries(all.map(([key, value]) => [key.slice(KEYS.length), value]));
}

function recordsAtStandby(stage: Stage): string {
  const records = stateAt(stage, 'standby').store.range(OWN_KEYS);
  return records.map(({ key, value }) => `${key} ${value}`).join('\n');
}

async function send<T>(
  { world, clients }: Stage,
  role: Role,
  request: (client: ModelClient) => Promise<Result<T>>,
): Promise<T> {
  const result = await request(clients.clientOf(world[role]));
  if (result.outcome !== 'acknowledged') throw result.error;
  return result.response;
}

async function grant(stage: Stage, role: Role, seconds: number): Promise<bigint> {
  return (await send(stage, role, client => client.grant(seconds))).id;
}

const putKey =
  (role: Role, key: string, value: string, lease = 0n): Action =>
  stage =>
    send(stage, role, client => client.put({ key, value, lease }));
const put = (role: Role, keys: Keys, lease?: bigint): Action =>
  inTurn(...Object.entries(keys).map(([name, value]) => putKey(role, KEYS + name, value, lease)));
const deleteRange =
  (role: Role, range: Partial<KeyRange>): Action =>
  stage =>
    send(stage, role, client => client.delete(range));
const remove = (role: Role, name: string): Action => deleteRange(role, { key: KEYS + name });
const revoke =
  (role: Role, lease: bigint): Action =>
  stage =>
    send(stage, role, client => client.revoke(lease));

const deleteAllKeys = deleteRange('standby', ALL_KEYS);
const deleteOwnKeys = deleteRange('standby', OWN_KEYS);
const compact: Action = stage =>
  send(stage, 'standby', client => client.compact(revisionAt(stage, 'standby')));
const revokeAllLeases: Action = async stage => {
  for (const id of stateAt(stage, 'standby').leases.keys()) await revoke('standby', id)(stage);
};

const has =
  (role: Role, keys: Keys): Action =>
  async stage =>
    assert.deepEqual(keysAt(stage, role), keys);

async function until({ world }: Stage, condition: () => boolean): Promise<void> {
  assert(await world.until(condition, WAIT_MS), `timed out: ${condition}`);
}

/* The service and the commands. */

/** Runs a command without the operator, so the clients stay where they are. */
async function outcomeOf(service: Service, args: readonly string[], exitCode = 0) {
  const { stdout, stderr, ...outcome } = await service.run(args);
  const output = stdout + stderr;
  assert.equal(outcome.exitCode, exitCode, `${args.join(' ')}: ${outcome.exitCode}\n${output}`);
  return { stdout, output };
}

async function jsonOf(service: Service, args: readonly string[], exitCode = 0) {
  return JSON.parse((await outcomeOf(service, [...args, '--json'], exitCode)).stdout);
}

/** @param mentions the codes, options, commands and names that the output must have */
const exits =
  (exitCode: number, args: readonly string[], ...mentions: string[]): Action =>
  async ({ operator }) => {
    const { output } = await outcomeOf(operator.service, args, exitCode);
    for (const each of mentions) assert(output.includes(each), `no ${each} in: ${output}`);
  };
const succeeds = (args: readonly string[], ...mentions: string[]) => exits(0, args, ...mentions);

/** Makes steps from what is only known while the script runs. */
const given =
  <T>(read: (stage: Stage) => T | Promise<T>, steps: (value: T) => Action[]): Action =>
  async stage =>
    inTurn(...steps(await read(stage)))(stage);
const confirmation = (stage: Stage): string => `--cluster-id=${idOf(stage, 'standby')}`;

const whileStopped =
  (...actions: Action[]): Action =>
  stage =>
    stage.operator.service.whileStopped(() => inTurn(...actions)(stage));
const whileKilled = (...actions: Action[]): Action =>
  inTurn(async ({ operator }) => operator.service.running?.crash(), whileStopped(...actions));

function processOf({ running }: Service): Process {
  assert(running);
  return running;
}

const untilAt =
  (service: Service, condition: (status: Status) => boolean): Action =>
  async ({ world }) => {
    for (const endMs = world.now + WAIT_MS; world.now < endMs; await world.sleep(1_000)) {
      const status = await statusOf(service);
      if (status !== undefined && condition(status)) return;
    }
    assert.fail(`no status of ${service.name} meets ${condition}`);
  };

const isRehearsing = ({ phase }: Status): boolean => phase === 'rehearsing';
const untilGood = untilStatus(({ verdict }) => verdict?.state === 'good');
const untilReceived: Action = stage => {
  const { setup, primary } = stage.world;
  const last = setup.source === 'watch' ? revisionAt(stage, 'primary') : primary.leader?.applied;
  return untilStatus(({ positions }) => positions.committed >= (last ?? Infinity))(stage);
};

const replicate = (keys: Keys): Action => inTurn(stopClients, put('primary', keys), wait(2));
const rehearse = (...flags: string[]): Action =>
  inTurn(succeeds([...REHEARSE, ...flags]), untilStatus(isRehearsing));

const PRODUCTION = { a: 'source', b: 'source', late: 'source' };
/** Afterwards, the primary has `PRODUCTION`. */
const rehearseWithBacklog = inTurn(
  replicate({ a: 'source', b: 'source' }),
  rehearse(),
  put('primary', { late: 'source' }),
  untilReceived,
);

/* A standby that the test has wrecked. */

const untilAnswer = (answer: 'yes' | 'no'): Action =>
  untilStatus(({ failover }) => failover?.answer === answer);
/** The rehearsal's lease has a TTL of over fifty years. */
const hasMarkers =
  (role: Role, count: number): Action =>
  async stage => {
    const leases = [...stateAt(stage, role).leases.values()];
    assert.equal(leases.filter(({ ttl }) => ttl > 1e9).length, count);
  };
const hasOneSave: Action = async ({ operator }) => {
  const paths = operator.service.disk.below(DATA_DIR);
  assert.equal(paths.filter(path => /\/failback-[^/]+$/.test(path)).length, 1);
};

feature(
  'failover-to-emptied-rehearsal',
  "a failover has the primary's data after the test has deleted every key",
  ['mirror'],
  [
    rehearseWithBacklog,
    deleteAllKeys,
    compact,
    put('standby', { own: 'test' }),
    stopPrimary,
    untilAnswer('yes'),
    succeeds([...FAILOVER.args, '--dry-run']),
    hasMarkers('standby', 1),
    failOver,
    has('primary', PRODUCTION),
    hasMarkers('primary', 0),
    hasOneSave,
    startAll,
  ],
);
feature(
  'rehearsal-without-proof',
  'after the test has removed all keys and leases, a failover needs the cluster ID',
  ['mirror'],
  [
    rehearseWithBacklog,
    deleteAllKeys,
    compact,
    revokeAllLeases,
    untilAnswer('no'),
    given(confirmation, flag => [
      exits(3, [...FAILOVER.args, '--dry-run'], flag),
      exits(3, FAILOVER.args, flag),
      exits(3, [...FAILOVER.args, '--cluster-id=1'], flag),
      async stage => assert.equal(liveValues(stateAt(stage, 'standby')).size, 0),
      must(...FAILOVER.args, flag),
    ]),
    has('primary', PRODUCTION),
  ],
);
feature(
  'old-checkpoint-in-rehearsal',
  'a checkpoint from before the rehearsal does not end it',
  ['mirror'],
  [
    replicate({ a: 'source' }),
    async stage => {
      const { key, value } = stateAt(stage, 'standby').store.get(checkpointKey(stage)) ?? {};
      assert(key && value);
      await inTurn(rehearse(), put('standby', { a: 'test' }), putKey('standby', key, value))(stage);
      const { plan } = await jsonOf(stage.operator.service, [...UNDO, '--dry-run']);
      assert.equal(plan.rehearsal, true);
    },
    failOver,
    has('primary', { a: 'source' }),
  ],
);

const rebuildStandby = inTurn(rebuild('standby', 'new ID'), put('standby', { own: 'test' }));

feature(
  'undo-at-rebuilt-rehearsal',
  'an undo accepts a rebuilt standby by its new ID',
  ['mirror-ha'],
  [
    rehearseWithBacklog,
    rebuildStandby,
    given(confirmation, flag => [exits(2, UNDO, 'CONFIG_INVALID', flag)]),
    has('standby', { own: 'test' }),
    async stage => {
      const { plan, saved } = await jsonOf(await activeOf(stage), [...UNDO, confirmation(stage)]);
      assert.equal(saved.changes, 1);
      assert.match(plan.warnings.join(), /Restart its readers/);
      assert.match(recordsAtStandby(stage), /peer_urls/);
    },
    has('standby', PRODUCTION),
    stopAll,
    startAll,
    untilReplicating,
  ],
);
feature(
  'failover-to-rebuilt-rehearsal',
  'a failover accepts a rebuilt standby by its new ID',
  ['mirror'],
  [
    rehearseWithBacklog,
    rebuildStandby,
    stopPrimary,
    given(confirmation, flag => [
      exits(3, FAILOVER.args, 'PROMOTE_UNDER_WAY', flag),
      has('standby', { own: 'test' }),
      must(...FAILOVER.args, flag),
    ]),
    has('primary', PRODUCTION),
    startAll,
  ],
);

const leavePrimaryAlone = (...actions: Action[]): Action =>
  given(
    stage => revisionAt(stage, 'primary'),
    revision => [...actions, async stage => assert.equal(revisionAt(stage, 'primary'), revision)],
  );

feature(
  'commands-in-rehearsal',
  'commands name the rehearsal, and the key that its test still writes',
  ['mirror'],
  [
    rehearseWithBacklog,
    leavePrimaryAlone(
      exits(3, ['probe'], 'rehearse --end'),
      exits(3, ['check'], 'rehearse --end'),
      exits(3, ['check', '--repair'], 'REPAIR_NOT_NOW', 'rehearse --end'),
    ),
    async stage => {
      const writes = inTurn(...Array(20).fill(inTurn(put('standby', { own: 'test' }), wait(0.2))));
      await Promise.all([writes(stage), succeeds([...UNDO, '--dry-run'], `"${KEYS}own"`)(stage)]);
    },
  ],
);
feature(
  'unreadable-rehearsal-record',
  'an unreadable record does not hide a rehearsal whose checkpoint is deleted',
  ['mirror'],
  [
    rehearseWithBacklog,
    whileKilled(deleteAllKeys, async stage => {
      const { service } = stage.operator;
      const record = service.disk.text(RECORD_FILE);
      assert(record);
      service.disk.put(RECORD_FILE, '{');
      const unreadable = ['DATA_DIR', 'in a rehearsal', RECORD_FILE];
      await leavePrimaryAlone(
        exits(3, ['probe'], ...unreadable),
        exits(3, ['check', '--repair'], ...unreadable),
      )(stage);
      const undo = ['undo', '--from-cluster', `--revisions=${revisionAt(stage, 'primary')}`];
      const { stdout } = await outcomeOf(service, [...undo, '--json']);
      assert(stdout.includes(`"cluster_id":"${idOf(stage, 'primary')}"`), stdout);
      service.disk.put(RECORD_FILE, record);
    }),
  ],
);
feature(
  'old-directory-after-standby-only',
  'a directory that records a rehearsal cannot discard what --standby-only has promoted',
  ['mirror'],
  [
    rehearseWithBacklog,
    whileKilled(
      given(confirmation, flag => [
        must(...AS_IT_IS),
        stopClients,
        put('primary', { a: 'production' }),
        deleteRange('primary', OWN_KEYS),
        async ({ operator }) => {
          const { plan } = await jsonOf(operator.service, [...UNDO, '--dry-run']);
          assert.equal(plan.unproven, true);
        },
        exits(2, UNDO, 'CONFIG_INVALID', flag),
        exits(3, FAILOVER.args, 'PROMOTE_UNDER_WAY', flag),
        has('primary', { a: 'production', b: 'source' }),
      ]),
    ),
  ],
);

/* Receiving under --ha, while the standby allows no election. */

const powerOff =
  (service: Service): Action =>
  async () =>
    service.crash();
const powerOn =
  (service: Service): Action =>
  async () =>
    service.start();
const stopStandby: Action = async ({ world }) => world.standby.members[0]?.crash();
const startStandby: Action = async ({ world }) => world.standby.members[0]?.start();
const raiseSpaceAlarm: Action = async ({ world }) => {
  const { leader } = world.standby;
  assert(leader);
  const alarm = { action: AlarmAction.Activate, memberId: leader.id, type: AlarmType.NoSpace };
  leader.after(0, () => void leader.requests.submitRequest({ alarm }));
  await world.sleep(1_000);
};

/** Asserts that the primary's only learner is this instance's, and returns its ID. */
function expectLearner(stage: Stage, { address }: Service): bigint | undefined {
  const { members, learners } = stateAt(stage, 'primary').membership;
  const urls = learners.flatMap(id => members.get(id)?.peerUrls ?? []);
  assert.deepEqual(urls, [`http://${address}:2390`]);
  return learners[0];
}

const bothReceive = (active: Service, passive: Service, keys: Keys): Action =>
  inTurn(
    put('primary', keys),
    untilAt(active, isRehearsing),
    given(
      ({ world }) => world.primary.leader?.applied ?? Infinity,
      index => [
        untilAt(active, ({ positions }) => positions.committed >= index),
        untilAt(
          passive,
          ({ ha, rehearsal }) => (ha?.standby?.durable ?? 0) >= index && !!rehearsal,
        ),
      ],
    ),
    stage => until(stage, () => passive.disk.entries.has(RECORD_FILE)),
  );

feature(
  'learner-rescue',
  "a dead holder's learner is replaced while the standby is down or full",
  ['mirror-ha'],
  [
    replicate({ a: 'source' }),
    untilStatus(({ ha }) => ha?.standby?.warm === true),
    rehearse(),
    async stage => {
      const first = await activeOf(stage);
      const second = stage.world.services.find(each => each !== first);
      assert(second);
      await inTurn(
        bothReceive(first, second, { b: 'source' }),
        stopStandby,
        powerOff(first),
        untilAt(second, isRehearsing),
      )(stage);
      const learner = expectLearner(stage, second);

      // The former holder starts first, and still believes that it has the learner.
      await inTurn(
        powerOff(second),
        powerOn(first),
        untilAt(first, isRehearsing),
        powerOn(second),
        bothReceive(second, first, { c: 'source' }),
        startStandby,
      )(stage);
      const records = (): string => recordsAtStandby(stage);
      await until(stage, () => records().includes(`"member_id":"${learner?.toString(16)}"`));
      await until(stage, () => new RegExp(`/leader .*//${second.address}:`).test(records()));
      assert.equal(expectLearner(stage, second), learner);

      await raiseSpaceAlarm(stage);
      processOf(second).freeze();
      await untilAt(first, isRehearsing)(stage);
      processOf(second).thaw();
      await bothReceive(first, second, { d: 'source' })(stage);
      expectLearner(stage, first);
      await inTurn(stopPrimary, untilAnswer('yes'))(stage);
      assert(await stage.operator.take(first, FAILOVER, 0));
    },
    has('primary', { a: 'source', b: 'source', c: 'source', d: 'source' }),
    startAll,
  ],
);

/* The undo, and the failover that includes one. */

/** Without a compaction, the undo can take the changed keys from the standby's history. */
const rehearseAndUndo = inTurn(rehearse('--bump-limit=0'), succeeds(UNDO), succeeds(CONFIRM));

feature(
  'foreign-writes-before-rehearsal',
  "an undo does not hide another client's writes from before the rehearsal",
  ['mirror'],
  [
    replicate({ a: 'source', b: 'source' }),
    put('standby', { a: 'foreign' }),
    remove('standby', 'b'),
    untilStatus(({ audit }) => audit?.changed_keys === 2),
    rehearseAndUndo,
    has('standby', { a: 'source', b: 'source' }),
    put('standby', { stranger: 'foreign' }),
    wait(10),
    untilStatus(({ audit }) => (audit?.seconds ?? Infinity) < 10),
    exits(1, ['check'], 'stranger'),
    rehearseAndUndo,
    exits(1, ['check'], 'stranger'),
    remove('standby', 'stranger'),
  ],
);
feature(
  'stopped-failover-in-rehearsal',
  "with the service stopped, a failover during a rehearsal has the primary's writes",
  ['mirror'],
  [
    rehearseWithBacklog,
    put('standby', { a: 'test', own: 'test' }),
    remove('primary', 'b'),
    untilReceived,
    stopPrimary,
    exits(3, UNDO, 'promote --accept-loss'),
    whileStopped(
      exits(3, STANDBY_ONLY, 'PROMOTE_INCONSISTENT', '--accept-incomplete'),
      succeeds([...FAILOVER.args, '--dry-run'], 'saves and discards'),
      has('standby', { a: 'test', b: 'source', own: 'test' }),
      failOver,
      has('primary', { a: 'source', late: 'source' }),
    ),
    startAll,
  ],
);

feature(
  'undo-of-real-promotion',
  'a real promotion is taken back once its cluster is confirmed',
  ['watch'],
  [
    replicate({ a: 'source' }),
    succeeds(['promote']),
    untilStatus(({ old_source }) => old_source?.saved !== undefined),
    put('standby', { a: 'mistake' }),
    put('primary', { late: 'source' }),
    given(confirmation, flag => [exits(2, UNDO, 'CONFIG_INVALID', flag)]),
    async stage => {
      const undo = [...UNDO, confirmation(stage)];
      const { outcome, pending, saved } = await jsonOf(stage.operator.service, undo);
      assert.deepEqual([outcome, pending, saved.changes], ['undone', undefined, 1]);
    },
    untilStatus(({ verdict, old_source }) => verdict?.state === 'good' && !old_source),
    has('standby', { a: 'source', late: 'source' }),
  ],
);

const backUp = (stage: Stage): AppliedState => stateAt(stage, 'primary');
const restore =
  (backup: AppliedState, bumpRevision?: number): Action =>
  async ({ world, judge }) => {
    judge.destroy(world.primary, () => world.primary.restore(backup, { bumpRevision }));
    await world.sleep(3_000);
  };

feature(
  'undo-to-bumped-primary',
  'an undo refuses a primary that was restored, and has passed the standby since',
  ['watch'],
  [
    replicate({ a: '1' }),
    given(backUp, backup => [
      put('primary', { b: '1' }),
      succeeds(['promote']),
      succeeds([...UNDO, '--dry-run']),
      restore(backup, 1e9),
    ]),
    inTurn(...Array(20).fill(put('primary', { c: '1' }))),
    async ({ operator }) => {
      const { outcome, plan } = await jsonOf(operator.service, [...UNDO, '--dry-run'], 3);
      assert.equal(outcome, 'not-ready');
      assert.match(plan.blockers.join(), /restored from a backup|has changed since/);
    },
    failOver,
  ],
);

for (const [name, hasPrefix] of Object.entries({ dedicated: false, shared: true }))
  feature(
    `leases-after-${name}-rehearsal`,
    `after an undo, the leases of a ${name} standby are as if it had never been promoted`,
    ['mirror'],
    [
      stopClients,
      async stage => {
        const kept = await grant(stage, 'primary', 200);
        const ended = await grant(stage, 'primary', 200);
        const long = await grant(stage, 'primary', 90_000);
        const empty = await grant(stage, 'primary', 200);
        for (const id of [kept, ended, long]) await put('primary', { [`${id}`]: 'v' }, id)(stage);
        await wait(2)(stage);
        const describeLeases = () => {
          const { leases, store } = stateAt(stage, 'standby');
          return [kept, ended, long, empty].map(id => [leases.get(id)?.ttl, ...store.keysOf(id)]);
        };
        const before = describeLeases();
        assert.equal(before.flat().filter(each => typeof each === 'string').length, 3);
        await rehearse()(stage);
        assert.deepEqual(describeLeases(), before);
        await revoke('standby', ended)(stage);
        await inTurn(put('standby', { own: 'test' }, long), succeeds(UNDO))(stage);
        assert.deepEqual(describeLeases(), before);
      },
    ],
    { hasPrefix },
  );

/* What the test leaves behind. */

feature(
  'tenant-after-rehearsal',
  "with a prefix, what may be a tenant's is named until it is accepted",
  ['mirror'],
  [
    replicate({ a: 'source' }),
    putKey('standby', 'tenant', '1'),
    rehearse(),
    put('standby', { a: 'test' }),
    putKey('standby', 'other', 'test'),
    async stage => {
      const names = ['key "other"', `lease ${(await grant(stage, 'standby', 900)).toString(16)}`];
      await succeeds(UNDO, names.join(', '))(stage);
      await untilStatus(
        ({ verdict, audit }) =>
          verdict?.state === 'warning' && audit?.leftovers?.names.join() === names.join(),
      )(stage);
    },
    succeeds(CONFIRM),
    untilGood,
    async stage => assert.equal(liveValues(stateAt(stage, 'standby')).get('other'), 'test'),
    rehearse(),
    putKey('standby', 'second', 'test'),
    succeeds(FAILOVER.args, '(key "second")'),
    failOver,
  ],
  { hasPrefix: true },
);
feature(
  'leftovers-without-checkpoint',
  'without the checkpoint, leases still end and leftovers are named, until a manual promotion',
  ['mirror'],
  [
    given(
      stage => grant(stage, 'primary', 900),
      lease => [
        put('primary', { service: 'up' }, lease),
        replicate({ a: 'source' }),
        rehearse(),
        put('standby', { b: 'test' }),
        given(checkpointKey, key => [deleteRange('standby', { key })]),
        revoke('primary', lease),
      ],
    ),
    stage => until(stage, () => keysAt(stage, 'standby').service === undefined),
    whileStopped(succeeds([...AS_IT_IS, '--dry-run'], `key "${KEYS}b"`), async stage => {
      await putKey('standby', checkpointKey(stage), 'promoted manually')(stage);
      const { output } = await outcomeOf(stage.operator.service, [...AS_IT_IS, '--dry-run']);
      assert(!output.includes(`${KEYS}b`), output);
      await deleteRange('standby', { key: checkpointKey(stage) })(stage);
    }),
  ],
);

/* The primary, the service and its directory are all lost at some point of a rehearsal. */

const rehearseAndWrite = inTurn(rehearse(), put('standby', { own: 'test' }));
const compactOwnKeys = inTurn(deleteOwnKeys, compact);

/** Starts a command, and cuts the service's power as soon as it logs `text`. */
const loseServiceAt =
  (text: string, args: readonly string[]): Action =>
  async stage => {
    const { service } = stage.operator;
    processOf(service).onLog = (_level, fields, message) => {
      if (`${message} ${inspect(fields)}`.includes(text)) service.after(0, () => service.crash());
    };
    await service.run(args === UNDO ? [...args, confirmation(stage)] : args);
    assert(!service.isUp, `the service has not logged ${text}`);
  };

/** Returns a machine that knows nothing but the standby's address. */
function installBareKit({ world }: Stage): Service {
  const kit = world.installKit();
  for (const name of Object.keys(kit.options)) if (name !== 'data-dir') delete kit.options[name];
  const { members } = world.standby;
  const target =
    world.setup.mode === 'replica'
      ? { mode: 'replica', 'standby-peers': [members[0]?.peerUrl] }
      : { 'dest-endpoints': members.map(({ clientUrl }) => clientUrl) };
  Object.assign(kit.options, target);
  return kit;
}

/** Expects a refusal, and tries the command that it suggests. */
async function followAdvice(kit: Service, args: readonly string[]): Promise<void> {
  const { stdout } = await outcomeOf(kit, args, 3);
  const advice = stepsIn(stdout).find(step => step.args[0] === 'promote');
  assert(advice, stdout);
  await outcomeOf(kit, [...advice.args, '--dry-run']);
}

const SKIP = 1_000;

/** @param skips false if an earlier promotion has lost nothing, and so has skipped no revisions */
const promoteStandbyAlone =
  ({ needsSourceId = false, skips = true } = {}): Action =>
  async stage => {
    const [sourceId, standbyId] = [idOf(stage, 'primary'), idOf(stage, 'standby')];
    const lastRevision = revisionAt(stage, 'primary');
    await inTurn(stopAll, stopPrimary)(stage);
    const kit = installBareKit(stage);
    const named = needsSourceId ? [`--cluster-id=${sourceId}`] : [];
    const args = [...AS_IT_IS, `--bump-revision=${SKIP}`, ...named];
    assert.equal((await jsonOf(kit, [...args, '--dry-run'])).ready, true);
    if (needsSourceId) await followAdvice(kit, [...STANDBY_ONLY, ...named]);
    assert.equal((await jsonOf(kit, args)).cluster_id, sourceId);

    await inTurn(wait(3), put('standby', { new: '1' }))(stage);
    assert.equal(keysAt(stage, 'standby').shared, '1');
    if (skips) assert(revisionAt(stage, 'standby') > lastRevision + SKIP);
    const { members } = stateAt(stage, 'standby').membership;
    assert.equal(members.size, stage.world.standby.members.length);
    assert(recordsAtStandby(stage).includes(`"primary":"${standbyId}"`));
    assert.equal((await jsonOf(kit, STANDBY_ONLY)).promoted_before, true);
    assert(await stage.operator.take(kit, { args: AS_IT_IS }, 0));
    await startAll(stage);
  };
const share = replicate({ shared: '1' });

feature(
  'standby-only-after-compacted-records',
  '--standby-only promotes a rehearsing standby whose records are deleted and compacted',
  ['replica'],
  [share, rehearseAndWrite, compactOwnKeys, promoteStandbyAlone({ needsSourceId: true })],
);
feature(
  'standby-only-in-starting-rehearsal',
  '--standby-only follows a rehearsal that was skipping revisions',
  ['replica'],
  [share, loseServiceAt('skipping revisions', REHEARSE), promoteStandbyAlone()],
);
feature(
  'standby-only-in-undo-of-promotion',
  "--standby-only follows a real promotion's undo that was saving",
  ['replica'],
  [
    share,
    succeeds([...FAILOVER.args, '--leases-in-background']),
    loseServiceAt("'saving'", UNDO),
    promoteStandbyAlone({ skips: false }),
  ],
);
feature(
  'standby-only-in-undo-without-records',
  '--standby-only follows the undo of three members without any record',
  ['replica'],
  [share, rehearseAndWrite, compactOwnKeys, loseServiceAt("'saving'", UNDO), promoteStandbyAlone()],
  { sizes: [3, 3] },
);
feature(
  'standby-only-in-failover-from-rehearsal',
  '--standby-only follows a failover that had ended the rehearsal',
  ['mirror'],
  [
    share,
    rehearseAndWrite,
    loseServiceAt('raising the revision', [...FAILOVER.args, `--bump-revision=${2 * SKIP}`]),
    promoteStandbyAlone(),
  ],
);
feature(
  'standby-only-after-unfollowed-undo',
  '--standby-only follows an undo that no service has followed',
  ['mirror'],
  [share, rehearseAndWrite, whileKilled(succeeds(UNDO), stopAll), promoteStandbyAlone()],
);

/* Invariant 34 during a rehearsal, when only the data directory has the primary's latest writes. */

const RESET = ['reset', '--force', '--yes'];
const RESTORED = { before: '1' };
const RECEIVED = { before: '1', lost: '1', during: '1' };

/** The primary goes back to `RESTORED` while the service is stopped, and the actions follow. */
const restoreInRehearsal = (...actions: Action[]): Action =>
  inTurn(
    replicate(RESTORED),
    given(backUp, backup => [
      replicate({ lost: '1' }),
      rehearse(),
      put('standby', { test: '1' }),
      put('primary', { during: '1' }),
      untilReceived,
      whileStopped(restore(backup), ...actions),
    ]),
  );

const serviceRefuses: Action = async ({ operator }) =>
  assert.equal((await processOf(operator.service).ended).exitCode, 3);
const adopt: Action = stage =>
  succeeds(['adopt', `--overwrite=${idOf(stage, 'standby')}`, '--force', '--yes'])(stage);

/** Waits until the standby follows the primary, and returns the command that puts back its save. */
async function undoOfSave(stage: Stage): Promise<readonly string[]> {
  await inTurn(untilReplicating, has('standby', RESTORED))(stage);
  await untilStatus(({ saves }) => saves !== undefined)(stage);
  const args = (await statusOf(stage.operator.service))?.saves?.[0]?.undo.args;
  assert(args);
  return args;
}

const putsBack = (keys: Keys): Action =>
  given(undoOfSave, undo => [succeeds([...undo, '--apply']), has('primary', keys)]);
const putsBackOnlyByName = given(undoOfSave, undo => [
  exits(2, [...undo, '--apply'], 'CONFIG_INVALID'),
  has('primary', RESTORED),
  succeeds([...undo, '--json'], `"key":"${KEYS}lost"`),
  succeeds([...undo, '--apply', `--key=${KEYS}lost`]),
  has('primary', { ...RESTORED, lost: '1' }),
]);

feature(
  'rehearsal-ends-with-received',
  'after a restore of the primary, the rehearsal ends with all that was received',
  ['replica'],
  [
    restoreInRehearsal(),
    untilStatus(
      ({ verdict: { code = '', next_step } = {} }) =>
        /DIVERGED|MISMATCH/.test(code) &&
        next_step?.action === 'run' &&
        next_step.args.join(' ').startsWith('rehearse --end'),
    ),
    stage => Promise.all([serviceRefuses(stage), succeeds(END)(stage)]),
    has('standby', RECEIVED),
    whileStopped(adopt),
    putsBack(RECEIVED),
  ],
);
feature(
  'stopped-rehearsal-ends-with-received',
  'a rehearsal that is ended without the service keeps all that was received, and refuses a resync',
  ['watch'],
  [
    restoreInRehearsal(succeeds(END), exits(3, ['resync'], 'PROMOTE_UNDER_WAY')),
    serviceRefuses,
    has('standby', RECEIVED),
    whileStopped(succeeds(['resync'])),
    putsBack(RECEIVED),
  ],
);
feature(
  'resync-in-end-of-rehearsal',
  "the test's writes are not put back after a resync that interrupts the end of the rehearsal",
  ['watch'],
  [
    restoreInRehearsal(
      succeeds(END),
      exits(3, ['resync', '--force'], 'PROMOTE_UNDER_WAY'),
      succeeds(RESET),
      succeeds(['resync', '--force']),
    ),
    putsBackOnlyByName,
  ],
);
feature(
  'prune-of-rehearsal',
  "the test's writes are not put back after --on-nonempty=prune without a checkpoint",
  ['watch'],
  [
    option('on-nonempty', 'prune'),
    restart,
    restoreInRehearsal(deleteOwnKeys, succeeds(RESET)),
    putsBackOnlyByName,
  ],
);
/** Puts the keys from `from` up to `to`, a hundred in each transaction. */
const fill =
  (role: Role, from: number, to: number, value: string): Action =>
  async stage => {
    for (let first = from; first < to; first += 100) {
      const keys = Array.from({ length: 100 }, (_, i) => `${KEYS}${first + i}`);
      const success = keys.map(key => ({ put: { key, value } }));
      await send(stage, role, client => client.txn({ success }));
    }
  };

feature(
  'primary-lost-in-undo',
  "if the primary dies during an undo, a failover has its writes and none of the test's",
  ['mirror'],
  [
    stopClients,
    fill('primary', 0, 300, 'source'),
    wait(2),
    rehearse(),
    fill('standby', 100, 600, 'test'),
    fill('primary', 200, 400, 'late'),
    untilReceived,
    async stage => {
      const { world, operator } = stage;
      const { disk } = operator.service;
      const expected = keysAt(stage, 'primary');
      const undo = operator.service.run(UNDO);
      const isSaving = (): boolean =>
        disk.below(DATA_DIR).some(path => path.includes('/failback-'));
      assert(await world.until(isSaving, WAIT_MS, 1));
      await inTurn(stopPrimary, failOver, has('primary', expected))(stage);
      const { exitCode, code } = await undo;
      assert(exitCode === 0 || code === 'PROMOTE_UNDER_WAY', code);
    },
    startAll,
  ],
);
