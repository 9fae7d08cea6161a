import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import type { PromotionIssue } from '../../../src/promotion/issues.ts';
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
import { APP_PREFIX } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, MODES, WHOLE_LOG } from './feature.ts';
import { clientsMoveTo, quiet, stopClients } from './steps/clients.ts';
import { memberOf, storeAt } from './steps/clusters.ts';
import {
  EXIT_REFUSED,
  expectEnding,
  FAILOVER,
  fails,
  json,
  must,
  run,
  STANDBY_ONLY,
  spawn,
  succeeds,
  UNDO,
} from './steps/commands.ts';
import { until, untilSame, wait } from './steps/flow.ts';
import { checkpointOf, compact, dataAt, fill, numbered, put, remove } from './steps/keys.ts';
import { hasLogged, type LogLine, logging, onLog, STATE_COPIED } from './steps/logs.ts';
import { addMachine, restartWith, serviceOf, whileKilled, whileStopped } from './steps/machines.ts';
import { kill, killActive, reboot, startAll } from './steps/power.ts';
import { untilEqual } from './steps/replication.ts';
import { untilActive, untilGood, untilStatus, untilVerdict, untilWarm } from './steps/status.ts';

/* The self-check and the check command. */

const DISPUTED = `${APP_PREFIX}disputed`;
const LATER = `${APP_PREFIX}later`;
const DIFFERS = 'STANDBY_DIFFERS';
const DIVIDED = 'STANDBY_SOURCE_DIVIDED';

const standbyHas =
  (key: string, value: string | undefined): Action =>
  stage =>
    untilSame(stage, () => storeAt(stage, 'standby').get(key)?.value, value);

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

/** The doubt lasts, because the primary does not supply the snapshot for the repair. */
const doubt = inTurn(
  quiet,
  untilVerified,
  async ({ world }) => {
    world.network.failureOf = (_, __, target) =>
      target.endsWith('Maintenance/Snapshot') ? 'timeout' : undefined;
  },
  applyWrongly,
  untilVerdict(DIFFERS),
  until(stage => 'doubt' in JSON.parse(checkpointOf(stage).value)),
);
const allowSnapshots: Action = async ({ world }) => {
  world.network.failureOf = undefined;
};

function assertNamesDoubt(findings: readonly { code: string; text: string }[]): void {
  assert(findings.some(({ code, text }) => code === DIFFERS && text.includes('may differ')));
}

/** The clients follow, although the standby has a write that they did not make. */
const acceptFailover = inTurn(allowSnapshots, clientsMoveTo('b'));

feature(
  'promotion-in-doubt',
  'a doubt blocks a planned promotion, and a failover names it and applies the held entries',
  ['mirror'],
  [
    doubt,
    async stage =>
      assertNamesDoubt(
        (await json(serviceOf(stage), 'promote --dry-run', EXIT_REFUSED)).hindrances,
      ),
    fails('check --repair', DIFFERS),
    put('primary', LATER, 'held'),
    untilStatus(({ lag }) => lag.entries > 0),
    standbyHas(LATER, undefined),
    async stage => assertNamesDoubt((await json(serviceOf(stage), FAILOVER)).warnings),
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
    kill('instances'),
    kill('primary'),
    async stage => assertNamesDoubt((await json(addMachine(stage), STANDBY_ONLY)).warnings),
    acceptFailover,
    startAll,
  ],
);
feature(
  'doubt-without-directory',
  'a process with an empty directory repairs what its predecessor has kept',
  ['mirror'],
  [
    quiet,
    powerOff,
    loseDirectory,
    put('standby', DISPUTED, 'kept'),
    async stage => {
      const { key, value } = checkpointOf(stage);
      const doubted = { ...JSON.parse(value), doubt: 'an entry may have deleted data' };
      await put('standby', key, JSON.stringify(doubted))(stage);
    },
    powerOn,
    untilRepaired,
    untilEqual,
  ],
  WHOLE_LOG,
);
feature(
  'repair-with-passive-instance',
  'a passive instance copies the repaired state',
  ['mirror-ha'],
  [
    quiet,
    untilWarm,
    logging(1, STATE_COPIED, applyWrongly, untilRepaired, wait(5), untilWarm),
    logging(0, DIFFERS, killActive, untilActive, untilVerified, untilEqual),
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
    const { process, ended } = spawn(serviceOf(stage), ['check', args]);
    const lines: LogLine[] = [];
    onLog(process, line => lines.push(line));
    expectEnding(await ended, 0);
    assert(hasLogged(lines, DIVIDED));
  };
const firewallOthers =
  (isFirewalled: boolean): Action =>
  async ({ world }) => {
    for (const member of world.primary.members.slice(1)) member.isFirewalled = isFirewalled;
  };
const firewallAllBut =
  (open: number | undefined): Action =>
  async ({ world }) => {
    for (const [i, member] of world.primary.members.entries())
      member.isFirewalled = i !== (open ?? i);
  };

feature(
  'only-address-lacks-write',
  'the member behind the only address is blamed, and not the standby',
  ['replica'],
  [
    quiet,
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
    quiet,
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
const failoverWarns = inTurn(kill('primary'), wait(60), async stage => {
  const { warnings } = await json(serviceOf(stage), FAILOVER);
  assert(warnings.some(({ code }: PromotionIssue) => code === DIVIDED));
  stage.world.healCorruptMembers();
  await inTurn(clientsMoveTo('b'), startAll)(stage);
});
const followsFaultyMember = inTurn(
  loseWriteAt(0),
  put('primary', LATER, '1'),
  put('primary', LATER, '2'),
  untilVerdict(DIVIDED),
);

feature(
  'failover-from-refuted-member',
  'a failover warns that the watched member differed from the majority before the primary was lost',
  ['watch'],
  [quiet, followsFaultyMember, failoverWarns],
  ONE_OF_THREE,
);
feature(
  'failover-from-refuted-member-after-restart',
  'a process that has never reached the primary gives that warning too',
  ['watch'],
  [quiet, followsFaultyMember, powerOff, kill('primary'), powerOn, failoverWarns],
  ONE_OF_THREE,
);
feature(
  'restart-avoids-contradicted-member',
  'after a restart, a contradicted member is not watched, although it alone can be reached',
  ['watch'],
  [
    quiet,
    loseWriteAt(1),
    untilVerdict(DIVIDED),
    powerOff,
    firewallAllBut(1),
    option('source-endpoints', ['http://a2:2379', 'http://a1:2379']),
    logging('some', DIVIDED, powerOn, wait(30)),
    firewallAllBut(undefined),
    put('primary', LATER, '1'),
    standbyHas(LATER, '1'),
    keepsWrite,
  ],
  ONE_OF_THREE,
);
feature(
  'failover-from-disputed-member',
  'a failover also warns if only one other member has contradicted the watched one',
  ['watch'],
  [
    quiet,
    async stage => stage.world.primary.members[2]?.crash(),
    wait(5),
    followsFaultyMember,
    failoverWarns,
  ],
  ONE_OF_THREE,
);
feature(
  'listing-avoids-faulty-member',
  'the keys are listed and watched at another member than the one that lacks a write',
  ['watch'],
  [
    quiet,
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
    quiet,
    firewallOthers(true),
    logging(0, 'STANDBY_UNCOMPARED', reboot, untilGood),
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

const firstKeys = (count: number): string[] => numbered(BULK, 0, count, 4);

/** Rewrites the keys, so that the standby has the right values again. */
const restoreBulk = (count: number): Action => fill('primary', firstKeys(count), 'again');

async function check(stage: Stage, ...args: string[]) {
  const { exitCode, stdout, stderr } = await spawn(serviceOf(stage), ['check --json', args]).ended;
  assert.notEqual(stdout, '', stderr);
  const report: JsonReport = JSON.parse(stdout);
  return { ...report, exitCode, subjects: report.first.map(({ subject }) => subject) };
}

feature(
  'check-sample',
  '--sample compares all keys, and a subset of the values that depends on the seed',
  ['mirror'],
  [
    fill('primary', firstKeys(400), 'right'),
    quiet,
    fill('standby', firstKeys(400), 'wrong'),
    async stage => {
      const found = async (...args: string[]): Promise<string[]> => {
        const report = await check(stage, '--limit=1000', ...args);
        assert.equal(report.by_kind.value, report.differences);
        assert.equal(report.compared.keys, dataAt(stage, 'primary').size);
        return report.subjects.sort();
      };
      const sampled = await found('--sample=25', '--seed=3');
      assert(sampled.length > 60 && sampled.length < 140);
      assert.deepEqual(await found('--sample=25', '--seed=3'), sampled);
      assert.notDeepEqual(await found('--sample=25', '--seed=4'), sampled);
      assert.equal((await found()).length, 400);
    },
    restoreBulk(400),
  ],
);
feature(
  'check-across-compactions',
  '`check` continues at newer revisions after a compaction, without missed or false differences',
  ['mirror'],
  [
    fill('primary', firstKeys(600), 'right'),
    untilEqual,
    async stage => {
      let isChecking = true;
      stage.world.console.every(700, () => isChecking && void compact('primary')(stage));
      const equal = await check(stage, '--max-rate=150');
      assert.deepEqual([equal.exitCode, equal.subjects], [0, []]);
      assert(equal.pairs.length > 1 && (equal.compared.keys ?? 0) > 600 && equal.seconds > 3);

      const missing = [1, 300, 599].map(bulkKey);
      await inTurn(...missing.map(key => remove('standby', key)))(stage);
      const different = await check(stage, '--max-rate=150');
      assert(different.pairs.length > 1);
      assert.deepEqual(different.subjects, missing);
      isChecking = false;
    },
    restoreBulk(600),
  ],
);

const MARK = '/mark';
const interruptCheck: Action = async stage => {
  const service = serviceOf(stage);
  const { process, ended } = spawn(service, `check --resume=${MARK} --max-rate=100`);
  await until(() => service.disk.entries.has(MARK))(stage);
  process.signal('SIGTERM');
  expectEnding(await ended, 'INTERRUPTED');
};

feature(
  'check-resumed',
  '`check` resumes after an interruption, and keeps the differences found so far',
  ['mirror'],
  [
    fill('primary', firstKeys(600), 'right'),
    quiet,
    remove('standby', bulkKey(0)),
    remove('standby', bulkKey(599)),
    interruptCheck,
    fails(`check --resume=${MARK} --keys-only`, 'CONFIG_FILE'),
    async stage => {
      const { exitCode, subjects, compared, pairs } = await check(stage, `--resume=${MARK}`);
      const keys = dataAt(stage, 'primary').size;
      assert.deepEqual([exitCode, subjects], [1, [bulkKey(0), bulkKey(599)]]);
      assert.deepEqual([compared.keys, compared.values, pairs.length], [keys, keys - 2, 2]);
      assert(!serviceOf(stage).disk.entries.has(MARK));
    },
    restoreBulk(600),
  ],
);
feature(
  'check-unknown-result',
  '`check` exits with code 3 and a reason when the result is unknown',
  ['mirror'],
  [
    quiet,
    fails('check --checkpoint-prefix=none/', 'CHECK_NO_CHECKPOINT'),
    whileStopped(
      fails('check --repair --yes', 'STATUS_UNREACHABLE'),
      // A checkpoint that stands still is enough while the primary is idle.
      succeeds('check --wait=1'),
      put('primary', LATER, '1'),
      async stage => {
        const { stdout } = await run(serviceOf(stage), 'check --wait=1 --no-auth', EXIT_REFUSED);
        assert.match(stdout, /1 revision ahead/);
        assert.match(stdout, /No differences up to that point/);
      },
      compact('primary'),
      fails('check --wait=1', 'CHECK_NO_PAIR'),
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
    fill('primary', firstKeys(100), 'right'),
    quiet,
    put('standby', `${APP_PREFIX}own`, 'theirs'),
    put('standby', bulkKey(1), 'right'),
    put('standby', bulkKey(2), 'wrong'),
    untilChanged(bulkKey(2)),
    put('primary', bulkKey(2), 'again'),
    untilGood,
    // Nothing is left of a deletion that was compacted while etcd-syncer was stopped.
    powerOff,
    remove('standby', bulkKey(3)),
    put('standby', 'other', 'theirs'),
    compact('standby'),
    powerOn,
    untilChanged(bulkKey(3)),
    put('primary', LATER, '1'),
    standbyHas(LATER, '1'),
    reboot,
    untilChanged(bulkKey(3)),
    async stage => {
      const { stdout } = await spawn(serviceOf(stage), 'promote --dry-run').ended;
      assert(stdout.includes(`"${bulkKey(3)}"`));
    },
    must('check --repair'),
    untilGood,
    standbyHas(bulkKey(3), 'right'),
  ],
  { hasPrefix: true },
);

feature(
  'differences-after-restart',
  'the verdict keeps differences across a restart, and recovers after a repair',
  ['mirror'],
  [
    quiet,
    restartWith('check-interval', '10s'),
    ({ world, clients }) => clients.strayWrite(world.standby),
    untilStatus(({ check }) => check?.differences === 1),
    whileKilled(option('check-interval', '24h')),
    untilStatus(
      ({ verdict, check, conditions }) =>
        check?.differences === 1 &&
        verdict?.state === 'warning' &&
        conditions?.find(({ name }) => name === 'keys')?.state === 'unmet',
    ),
    must('check --repair'),
    untilGood,
  ],
);

/* The hashes of a replica. */

/** Changes a value in the database of the standby's first member, which keeps running. */
const damageMember = inTurn(put('primary', DISPUTED, 'right'), quiet, async stage => {
  const { world } = stage;
  const member = memberOf(stage, 'standby');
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
    const { output } = await run(serviceOf(stage), 'rehearse --yes');
    assert.equal(output.includes('the primary has to send one'), isExpected);
    assert.equal(output.includes("the members' hashes differ"), isExpected);
    await succeeds(UNDO)(stage);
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
      await reboot(stage);
      await untilStatus(({ replica }) => (replica?.compared ?? 0) > 0)(stage);
      isCompacting = false;
    },
  ],
  WHOLE_LOG,
);
