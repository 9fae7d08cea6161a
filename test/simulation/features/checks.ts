import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import type { Status } from '../../../src/server/status/status.ts';
import type { JsonReport } from '../../mirror/check/run-check.ts';
import { ModelClient } from '../etcd/client.ts';
import { Store } from '../etcd/store/store.ts';
import {
  type Action,
  inTurn,
  loseDirectory,
  option,
  powerOff,
  powerOn,
  rebuild,
  withoutDirectory,
} from '../world/actions.ts';
import { FAILOVER } from '../world/advice.ts';
import type { Outcome, Process } from '../world/process.ts';
import { APP_PREFIX } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, MODES } from './feature.ts';
import {
  CHECKPOINT_PREFIX,
  compact,
  LONG_LOG,
  logging,
  onLogged,
  put,
  STATE_COPIED,
  untilActive,
  untilEqual,
  untilGood,
  untilVerdict,
  untilWarm,
} from './instances.ts';
import {
  dataAt,
  must,
  restart,
  startAll,
  stopActive,
  stopAll,
  stopClients,
  stopPrimary,
  untilStatus,
  WAIT_MS,
  wait,
} from './steps.ts';

/* The self-check and the check command. */

const DISPUTED = `${APP_PREFIX}disputed`;
const LATER = `${APP_PREFIX}later`;
const DIFFERS = 'STANDBY_DIFFERS';
const DIVIDED = 'STANDBY_SOURCE_DIVIDED';

/** Also waits until the clients' leases have expired. */
const idle = inTurn(stopClients, wait(12), untilEqual);

function run({ operator }: Stage, ...args: string[]): Promise<Outcome> {
  return operator.service.run(args);
}

function runningCheck({ operator }: Stage): Process {
  return required(
    [...operator.service.processes].find(({ args }) => args[0] === 'check'),
    'a check',
  );
}

const exits =
  (exitCode: number, code: string | undefined, ...args: string[]): Action =>
  async stage => {
    const outcome = await run(stage, ...args);
    assert.deepEqual([outcome.exitCode, outcome.code], [exitCode, code]);
  };
const remove =
  (key: string): Action =>
  ({ world, clients }) =>
    clients.clientOf(world.standby).delete({ key });
const standbyHas =
  (key: string, value: string | undefined): Action =>
  async ({ world }) => {
    const stored = () => world.stateOf(world.standby).store.get(key)?.value;
    await world.until(() => stored() === value, WAIT_MS);
    assert.equal(stored(), value);
  };

/* A wrong result of etcd-syncer's own. */

const isVerified = ({ self_check }: Status) => self_check?.seconds !== undefined;
const untilVerified = untilStatus(isVerified);
const untilRepaired = untilStatus(status => status.self_check?.repairs === 1 && isVerified(status));

/** The primary's only member does not apply a write, which etcd-syncer does. */
const applyWrongly: Action = inTurn(
  async ({ world }) => {
    world.note('member lacks writes');
    world.primary.leader?.dropWrites(1);
  },
  put('primary', DISPUTED, 'rejected'),
);

function checkpointAt({ world }: Stage) {
  const range = { key: CHECKPOINT_PREFIX, rangeEnd: `${CHECKPOINT_PREFIX}~` };
  return required(world.stateOf(world.standby).store.range(range)[0], 'a checkpoint');
}

/** The doubt lasts, because the primary does not supply the snapshot for the repair. */
const doubt = inTurn(
  idle,
  untilVerified,
  async ({ world }) => {
    world.network.failureOf = (_, __, target) =>
      target.endsWith('Maintenance/Snapshot') ? 'timeout' : undefined;
  },
  applyWrongly,
  untilVerdict(DIFFERS),
  async stage => {
    const isRecorded = () => 'doubt' in JSON.parse(checkpointAt(stage).value);
    assert.ok(await stage.world.until(isRecorded, WAIT_MS));
  },
);
const allowSnapshots: Action = async ({ world }) => {
  world.network.failureOf = undefined;
};

function assertNamesDoubt(findings: readonly { code: string; text: string }[]): void {
  assert.ok(findings.some(({ code, text }) => code === DIFFERS && text.includes('may differ')));
}

/** The clients follow, although the standby has a write that they did not make. */
const acceptFailover: Action = inTurn(allowSnapshots, async ({ world, judge }) => {
  judge.forgetPrimary();
  judge.moved();
  world.primary = world.standby;
});

feature(
  'promotion-in-doubt',
  'a doubt blocks a planned promotion, and a failover names it and applies the held entries',
  ['mirror'],
  [
    doubt,
    async stage => {
      const { stdout } = await run(stage, 'promote', '--dry-run', '--json');
      assertNamesDoubt(JSON.parse(stdout).hindrances);
    },
    exits(3, DIFFERS, 'check', '--repair'),
    put('primary', LATER, 'held'),
    untilStatus(({ lag }) => lag.entries > 0),
    standbyHas(LATER, undefined),
    async stage => {
      const { exitCode, stdout } = await run(stage, ...FAILOVER.args, '--json');
      assert.equal(exitCode, 0);
      assertNamesDoubt(JSON.parse(stdout).warnings);
    },
    standbyHas(LATER, 'held'),
    acceptFailover,
  ],
);
feature(
  'standby-only-in-doubt',
  'a failover without the data directory names the doubt too',
  ['mirror'],
  [
    doubt,
    stopAll,
    stopPrimary,
    async ({ world }) => {
      const args = [...FAILOVER.args, '--standby-only', '--json'];
      assertNamesDoubt(JSON.parse((await world.installKit().run(args)).stdout).warnings);
    },
    acceptFailover,
    startAll,
  ],
);
feature(
  'doubt-without-directory',
  'a process with an empty directory repairs what its predecessor has kept',
  ['mirror'],
  [
    idle,
    powerOff,
    loseDirectory,
    put('standby', DISPUTED, 'kept'),
    async stage => {
      const { key, value } = checkpointAt(stage);
      const doubted = { ...JSON.parse(value), doubt: 'an entry may have deleted data' };
      await put('standby', key, JSON.stringify(doubted))(stage);
    },
    powerOn,
    untilRepaired,
    untilEqual,
  ],
  LONG_LOG,
);
feature(
  'repair-with-passive-instance',
  'a passive instance copies the repaired state',
  ['mirror-ha'],
  [
    idle,
    untilWarm,
    logging(1, STATE_COPIED, applyWrongly, untilRepaired, wait(5), untilWarm),
    logging(0, DIFFERS, stopActive, untilActive, untilVerified, untilEqual),
    startAll,
  ],
);

/* One of the primary's three members lacks a write. The other two and the standby are right. */

const ONE_OF_THREE = { sizes: [3, 1], hasOneEndpoint: true } as const;

const loseWriteAt =
  (position: number): Action =>
  async ({ world }) => {
    const member = required(world.primary.members[position], 'a member');
    world.note('member lacks writes');
    world.corrupt.add(member);
    member.dropWrites(1);
    await new ModelClient(member.clientUrl).put({ key: DISPUTED, value: 'written' });
  };
const keepsWrite = standbyHas(DISPUTED, 'written');
const checkWarns =
  (...args: string[]): Action =>
  async stage => {
    let warnings = 0;
    const ended = exits(0, undefined, 'check', ...args)(stage);
    onLogged(runningCheck(stage), DIVIDED, () => warnings++);
    await ended;
    assert.ok(warnings > 0);
  };
const firewallOthers =
  (isFirewalled: boolean): Action =>
  async ({ world }) => {
    for (const member of world.primary.members.slice(1)) member.isFirewalled = isFirewalled;
  };

feature(
  'only-address-lacks-write',
  'the member behind the only address is blamed, and not the standby',
  ['replica'],
  [
    idle,
    logging(
      0,
      DIFFERS,
      loseWriteAt(0),
      keepsWrite,
      checkWarns(),
      untilStatus(({ verdict }) => verdict?.code === DIVIDED && verdict.text.includes('a1')),
      keepsWrite,
    ),
  ],
  ONE_OF_THREE,
);
feature(
  'unwatched-member-lacks-write',
  'a member that lacks a write is named, and `check` reads the majority',
  ['watch'],
  [
    idle,
    loseWriteAt(1),
    put('primary', LATER, '1'),
    standbyHas(LATER, '1'),
    checkWarns('--source-endpoints=http://a2:2379'),
    untilStatus(
      ({ verdict, self_check }) =>
        verdict?.code === DIVIDED && self_check?.divided?.includes('a2') === true,
    ),
  ],
  ONE_OF_THREE,
);
feature(
  'listing-avoids-faulty-member',
  'the keys are listed and watched at another member than the one that lacks a write',
  ['watch'],
  [
    idle,
    option('prefix', [APP_PREFIX]),
    logging(
      'some',
      DIVIDED,
      withoutDirectory(rebuild('standby', 'new ID'), loseWriteAt(0)),
      keepsWrite,
      put('primary', LATER, '1'),
      standbyHas(LATER, '1'),
    ),
  ],
  { sizes: [3, 1] },
);
feature(
  'unreachable-majority',
  'unreachable members cause no warning, and confirm no difference',
  MODES,
  [
    idle,
    firewallOthers(true),
    logging(0, 'STANDBY_UNCOMPARED', restart, untilGood),
    loseWriteAt(0),
    untilStatus(({ mode, self_check, verdict }) =>
      mode === 'replica'
        ? verdict?.code === 'STANDBY_UNCOMPARED'
        : self_check?.waiting !== undefined,
    ),
    keepsWrite,
    // The next process knows only the doubt.
    powerOff,
    firewallOthers(false),
    powerOn,
    untilStatus(({ verdict, self_check }) => verdict?.code === DIVIDED && !self_check?.doubt),
    keepsWrite,
  ],
  ONE_OF_THREE,
);

/* `check` in mirror mode. */

const BULK = `${APP_PREFIX}bulk/`;
const bulkKey = (number: number): string => `${BULK}${String(number).padStart(4, '0')}`;

/** @param hundreds how many hundred keys */
const fill =
  (role: 'primary' | 'standby', hundreds: number, value = 'right'): Action =>
  async ({ world, clients }) => {
    for (let from = 0; from < 100 * hundreds; from += 100) {
      const keys = Array.from({ length: 100 }, (_, i) => bulkKey(from + i));
      await clients
        .clientOf(world[role])
        .txn({ success: keys.map(key => ({ put: { key, value } })) });
    }
  };
/** Rewrites the keys, so that the standby has the right values again. */
const restoreBulk = (hundreds: number): Action => fill('primary', hundreds, 'again');

async function check(stage: Stage, ...args: string[]) {
  const { exitCode, stdout, stderr } = await run(stage, 'check', '--json', ...args);
  assert.notEqual(stdout, '', stderr);
  const report: JsonReport = JSON.parse(stdout);
  return { ...report, exitCode, subjects: report.first.map(({ subject }) => subject) };
}

feature(
  'check-sample',
  '--sample compares all keys, and a subset of the values that depends on the seed',
  ['mirror'],
  [
    fill('primary', 4),
    idle,
    fill('standby', 4, 'wrong'),
    async stage => {
      const found = async (...args: string[]): Promise<string[]> => {
        const report = await check(stage, '--limit=1000', ...args);
        assert.equal(report.by_kind.value, report.differences);
        assert.equal(report.compared.keys, dataAt(stage, stage.world.primary).size);
        return report.subjects.sort();
      };
      const sampled = await found('--sample=25', '--seed=3');
      assert.ok(sampled.length > 60 && sampled.length < 140);
      assert.deepEqual(await found('--sample=25', '--seed=3'), sampled);
      assert.notDeepEqual(await found('--sample=25', '--seed=4'), sampled);
      assert.equal((await found()).length, 400);
    },
    restoreBulk(4),
  ],
);
feature(
  'check-across-compactions',
  '`check` continues at newer revisions after a compaction, without missed or false differences',
  ['mirror'],
  [
    fill('primary', 6),
    untilEqual,
    async stage => {
      let isChecking = true;
      stage.world.console.every(700, () => isChecking && void compact('primary')(stage));
      const equal = await check(stage, '--max-rate=150');
      assert.deepEqual([equal.exitCode, equal.subjects], [0, []]);
      assert.ok(equal.pairs.length > 1 && (equal.compared.keys ?? 0) > 600 && equal.seconds > 3);

      const missing = [1, 300, 599].map(bulkKey);
      await inTurn(...missing.map(remove))(stage);
      const different = await check(stage, '--max-rate=150');
      assert.ok(different.pairs.length > 1);
      assert.deepEqual(different.subjects, missing);
      isChecking = false;
    },
    restoreBulk(6),
  ],
);

const MARK = '/mark';
const interruptCheck: Action = async stage => {
  const { disk } = stage.operator.service;
  const interrupted = exits(3, 'INTERRUPTED', 'check', `--resume=${MARK}`, '--max-rate=100')(stage);
  await stage.world.until(() => disk.entries.has(MARK), WAIT_MS);
  runningCheck(stage).signal('SIGTERM');
  await interrupted;
};

feature(
  'check-resumed',
  '`check` resumes after an interruption, and keeps the differences found so far',
  ['mirror'],
  [
    fill('primary', 6),
    idle,
    remove(bulkKey(0)),
    remove(bulkKey(599)),
    interruptCheck,
    exits(2, 'CONFIG_FILE', 'check', `--resume=${MARK}`, '--keys-only'),
    async stage => {
      const { exitCode, subjects, compared, pairs } = await check(stage, `--resume=${MARK}`);
      const keys = dataAt(stage, stage.world.primary).size;
      assert.deepEqual([exitCode, subjects], [1, [bulkKey(0), bulkKey(599)]]);
      assert.deepEqual([compared.keys, compared.values, pairs.length], [keys, keys - 2, 2]);
      assert.ok(!stage.operator.service.disk.entries.has(MARK));
    },
    restoreBulk(6),
  ],
);
feature(
  'check-unknown-result',
  '`check` exits with code 3 and a reason when the result is unknown',
  ['mirror'],
  [
    idle,
    exits(3, 'CHECK_NO_CHECKPOINT', 'check', '--checkpoint-prefix=none/'),
    stage =>
      stage.operator.service.whileStopped(() =>
        inTurn(
          exits(3, 'STATUS_UNREACHABLE', 'check', '--repair', '--yes'),
          // A checkpoint that stands still is enough while the primary is idle.
          exits(0, undefined, 'check', '--wait=1'),
          put('primary', LATER, '1'),
          async () => {
            const { exitCode, stdout } = await run(stage, 'check', '--wait=1', '--no-auth');
            assert.equal(exitCode, 3);
            assert.match(stdout, /1 revision ahead/);
            assert.match(stdout, /No differences up to that point/);
          },
          compact('primary'),
          exits(3, 'CHECK_NO_PAIR', 'check', '--wait=1'),
        )(stage),
      ),
  ],
);

const untilChanged = (key: string): Action =>
  untilStatus(
    ({ audit, verdict }) =>
      verdict?.code === 'CHECK_DIFFERENT' && audit?.changed_keys === 1 && audit.examples[0] === key,
  );

feature(
  'foreign-change-under-watch',
  "the verdict notices a change to a replicated key, and not another writer's own key",
  ['watch'],
  [
    fill('primary', 1),
    idle,
    put('standby', `${APP_PREFIX}own`, 'theirs'),
    put('standby', bulkKey(1), 'right'),
    put('standby', bulkKey(2), 'wrong'),
    untilChanged(bulkKey(2)),
    put('primary', bulkKey(2), 'again'),
    untilGood,
    // Nothing is left of a deletion that was compacted while etcd-syncer was stopped.
    powerOff,
    remove(bulkKey(3)),
    put('standby', 'other', 'theirs'),
    compact('standby'),
    powerOn,
    untilChanged(bulkKey(3)),
    put('primary', LATER, '1'),
    standbyHas(LATER, '1'),
    restart,
    untilChanged(bulkKey(3)),
    async stage => {
      const { stdout } = await run(stage, 'promote', '--dry-run');
      assert.ok(stdout.includes(`"${bulkKey(3)}"`));
    },
    must('check', '--repair'),
    untilGood,
    standbyHas(bulkKey(3), 'right'),
  ],
  { hasPrefix: true },
);

/* The hashes of a replica. */

/** Changes a value in the database of the standby's first member, which keeps running. */
const damageMember = inTurn(put('primary', DISPUTED, 'right'), idle, async ({ world }) => {
  const member = required(world.standby.members[0], 'a member');
  const { store } = member.state;
  const rows = store
    .rowsAfter(0)
    .map(row => (row.kv.key === DISPUTED ? { ...row, kv: { ...row.kv, value: 'wrong' } } : row));
  world.note('member lacks writes');
  member.state = { ...member.state, store: Store.of(rows, store.compacted) };
});
const rehearsalAsksPrimary =
  (isExpected: boolean): Action =>
  async stage => {
    const { exitCode, stdout, stderr } = await run(stage, 'promote', '--rehearsal', '--yes');
    assert.equal(exitCode, 0, stderr);
    assert.equal((stdout + stderr).includes('the primary has to send one'), isExpected);
    assert.equal((stdout + stderr).includes("the members' hashes differ"), isExpected);
    await exits(0, undefined, 'promote', '--undo', '--yes')(stage);
    await untilEqual(stage);
  };

feature(
  'rehearsal-base-of-agreeing-members',
  "a rehearsal takes its base from the standby if that cluster's members agree",
  ['replica'],
  [stopClients, untilEqual, rehearsalAsksPrimary(false)],
  { sizes: [1, 3] },
);
feature(
  'rehearsal-base-of-damaged-member',
  "a rehearsal takes its base from the primary if the standby's members disagree",
  ['replica'],
  [damageMember, rehearsalAsksPrimary(true)],
  { sizes: [1, 3] },
);
feature(
  'hashes-between-compactions',
  'hashes are compared even when the primary is compacted several times a second',
  ['replica'],
  [
    async stage => {
      let isCompacting = true;
      const step = inTurn(({ clients }) => clients.write(), compact('primary'));
      stage.world.console.every(250, () => isCompacting && void step(stage));
      await restart(stage);
      await untilStatus(({ replica }) => (replica?.compared ?? 0) > 0)(stage);
      isCompacting = false;
    },
  ],
  LONG_LOG,
);
