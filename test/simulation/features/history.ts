import assert from 'node:assert/strict';
import { Command } from 'commander';
import { addSelectionFlags } from '../../../src/cli/history/selection.ts';
import { StoredFile } from '../machine/disk.ts';
import { type Action, inTurn } from '../world/actions.ts';
import { APP_PREFIX, DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, HA_MODES, MODES, WHOLE_LOG } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { idOf, leaderOf, revisionAt, type Side } from './steps/clusters.ts';
import {
  type Ending,
  EXIT_USAGE,
  FAILOVER,
  fails,
  json,
  type Line,
  must,
  run,
  spawn,
  succeeds,
  suggested,
} from './steps/commands.ts';
import { given, wait } from './steps/flow.ts';
import {
  CHECKPOINT_PREFIX,
  churn,
  compact,
  has,
  put,
  putAll,
  remove,
  removePrefix,
  send,
} from './steps/keys.ts';
import { logging } from './steps/logs.ts';
import { restartWith, serviceOf, whileKilled } from './steps/machines.ts';
import { withNewPair } from './steps/pairs.ts';
import { kill, killActive, reboot, start, startAll } from './steps/power.ts';
import { failOver } from './steps/promotions.ts';
import { catchesUp } from './steps/replication.ts';
import { quietly, switchOver } from './steps/reversals.ts';
import { untilActive, untilEachStatus, untilStatus, untilWarm } from './steps/status.ts';

/* The history that the service records, and the commands that read it. */

const RETENTION = { 'history-retention': '1h' };
const NOT_RESTORED = 'HISTORY_NOT_RESTORED';
/** Spares the keys that the applications had written before the script. */
const OWN_KEYS = `--exclude-prefix=${APP_PREFIX}`;

interface Listed {
  readonly type: string;
  readonly key?: string;
  readonly late?: boolean;
}

interface Plan {
  readonly cluster_id: string;
  readonly keys: readonly Readonly<{ action: string; key: string }>[];
}

const now = (): string => new Date().toISOString();
const endpointOf = (side: Side): string => `--endpoints=http://${side}1:2379`;

/** Waits until the history covers this moment, in as many windows. */
const untilCovered = (windows = 1, untilTrue: typeof untilEachStatus = untilStatus): Action =>
  given(now, time => [
    untilTrue(
      ({ history }) =>
        history?.windows.length === windows &&
        Date.parse(history.windows.at(-1)?.to ?? '') > Date.parse(time) + 1_000,
    ),
  ]);

const recordHistory = inTurn(
  quiet,
  restartWith('history-retention', '1h'),
  catchesUp,
  untilCovered(1, untilEachStatus),
);

/** Returns the primary's revision after the actions. */
const revisionAfter =
  (...actions: Action[]) =>
  async (stage: Stage): Promise<number> => {
    await inTurn(...actions)(stage);
    return revisionAt(stage, 'primary');
  };

async function listed(stage: Stage, flags: Line): Promise<Listed[]> {
  const { stdout } = await run(serviceOf(stage), ['history --json', flags]);
  const lines = stdout.trim().split('\n');
  return lines.map(line => JSON.parse(line));
}

/** Expects an undo at this side, with these actions in the order of the writes. */
const undoes =
  (side: Side, flags: Line, actions: readonly string[], expected: Ending = 0): Action =>
  async stage => {
    const plan: Plan = await json(serviceOf(stage), ['undo', flags], expected);
    const planned = plan.keys.map(({ action, key }) => `${action} ${key}`);
    assert.deepEqual([plan.cluster_id, planned], [idOf(stage, side), actions]);
  };

/* Outages. */

const restoreTo = (target: string): string => `restore ${target} --out=/restored.db`;

const restores =
  (target: string, fields: { revision: number; keys: number }): Action =>
  async stage => {
    const service = serviceOf(stage);
    const report = await json(service, restoreTo(target));
    assert.deepEqual(report, { ...report, ...fields });
    service.disk.remove(report.file);
  };

/** Expects that a target is refused, and returns the nearest ones before and after it. */
const nearestTo =
  (target: string) =>
  async (stage: Stage): Promise<string[]> => {
    const { stderr } = await run(serviceOf(stage), restoreTo(target), 'HISTORY_RANGE');
    const [, ...nearest] = /restored: (.+) and (.+)\.$/m.exec(stderr) ?? assert.fail(stderr);
    return nearest;
  };

/** The history's bases must come from the snapshots that replication needs anyway. */
const withoutDownloads = (...actions: Action[]): Action =>
  withNewPair(
    RETENTION,
    logging(0, 'downloading a snapshot', start('s0'), catchesUp, untilCovered(), ...actions),
  );

feature(
  'history-short-outage',
  'a short outage loses only the times of its writes',
  ['mirror'],
  [
    withoutDownloads(async stage => {
      let during = '';
      const noteTime: Action = async () => (during = now());
      const outage = whileKilled(wait(2), put('a', '/bridged'), noteTime, wait(2));
      const revision = await revisionAfter(outage, catchesUp, untilCovered())(stage);
      const lines = await listed(stage, '--prefix=/');
      assert.equal(lines.find(({ key }) => key === '/bridged')?.late, true);
      const [before, after] = await nearestTo(`--time=${during}`)(stage);
      await restores(`--time=${before}`, { revision: revision - 1, keys: 0 })(stage);
      await restores(`--time=${after}`, { revision, keys: 1 })(stage);
    }),
  ],
);
feature(
  'history-long-outage',
  'an outage that outlasts the log leaves a gap in the history',
  ['mirror'],
  [
    withoutDownloads(
      given(revisionAfter(put('a', '/before'), untilCovered()), last => [
        whileKilled(churn('a', 20)),
        untilCovered(2),
        // Until this compaction, the primary's own revisions would fill the gap.
        compact('a'),
        async stage =>
          assert.deepEqual(await nearestTo(`--revision=${last + 5}`)(stage), [
            `revision ${last}`,
            `revision ${last + 20}`,
          ]),
        restores(`--revision=${last + 20}`, { revision: last + 20, keys: 2 }),
        succeeds('status --verbose', 'then a gap'),
      ]),
    ),
  ],
);
feature(
  'history-never-hides-damage',
  'restore names its input, and does not read the cluster in place of a damaged or missing history',
  ['mirror', 'replica'],
  [
    recordHistory,
    put('a', '/key'),
    untilCovered(),
    whileKilled(async stage => {
      const service = serviceOf(stage);
      const { disk } = service;
      const path = `${DATA_DIR}/timelines`;
      const inputOf = async (flags: string): Promise<{ kind: string }> => {
        const { file, input } = await json(service, restoreTo(flags));
        disk.remove(file);
        return input;
      };
      assert.deepEqual(await inputOf('--revision=latest'), { kind: 'history', path });
      const files = disk.below(path).filter(file => /\.(db|log)$/.test(file));
      for (const file of files) disk.put(file, 'junk'.repeat(2_048));
      for (const command of [restoreTo('--revision=latest'), 'history']) {
        const { stderr } = await run(service, command, 'HISTORY_DAMAGED');
        assert.match(stderr, /add --from-cluster/);
      }
      assert.equal((await inputOf('--from-cluster')).kind, 'cluster');
      const kept = disk.copy();
      for (const folder of [path, `${DATA_DIR}/log`]) disk.remove(folder);
      await run(
        service,
        [restoreTo('--revision=latest'), '--history-retention=1h'],
        'HISTORY_NO_BASE',
      );
      for (const [name, entry] of kept.entries) disk.entries.set(name, entry);
      disk.remove(path);
    }),
  ],
);
feature(
  'history-through-takeover',
  'a passive instance keeps its history through a takeover',
  ['mirror-ha'],
  [
    recordHistory,
    put('a', '/before'),
    untilWarm,
    killActive,
    put('a', '/during'),
    untilActive,
    put('a', '/after'),
    untilCovered(),
    async stage =>
      assert.deepEqual(
        (await listed(stage, '--prefix=/')).map(({ key, type }) => key ?? type),
        ['timeline', '/before', '/during', '/after', 'end'],
      ),
    startAll,
  ],
);

/* Changes of the primary. */

const losePrimary = inTurn(untilCovered(), kill('a'), quietly(FAILOVER));

feature(
  'history-since-before-failover',
  'after a failover, --since undoes the later writes first, and names the rest',
  MODES,
  [
    putAll('a', '/', { old: 'good', data: 'good', other: 'good' }),
    recordHistory,
    async stage => {
      const undo = `undo --deletes --apply ${OWN_KEYS}`;
      const since = `--since=${now()}`;
      await inTurn(untilCovered(), remove('a', '/old'), losePrimary)(stage);
      const late = `--since=${now()}`;
      await inTurn(
        remove('b', '/data'),
        // The new primary cannot tell which of its writes are after that time.
        fails([undo, late], 'HISTORY_RANGE', '--revisions='),
        has('b', '/', { other: 'good' }),
      )(stage);
      const { stdout } = await run(serviceOf(stage), [undo, since], NOT_RESTORED);
      await inTurn(
        has('b', '/', { data: 'good', other: 'good' }),
        fails(undo, NOT_RESTORED),
        succeeds([suggested(stdout, 'undo'), '--apply']),
        has('b', '/', { old: 'good', data: 'good', other: 'good' }),
        succeeds([undo, since, '--key=/old']),
      )(stage);
    },
    startAll,
  ],
);
feature(
  'history-revisions-around-failover',
  'undo follows a failover, and reads later writes from the cluster',
  ['replica'],
  [
    recordHistory,
    putAll('a', '/', { x: 'good', y: 'good' }),
    async stage => {
      const before = await revisionAfter(remove('a', '/x'))(stage);
      const after = await revisionAfter(losePrimary, remove('b', '/y'))(stage);
      await undoes('b', `--revisions=${before} --apply`, ['restore /x'])(stage);
      await undoes('b', `--revisions=${after} --apply`, ['restore /y'])(stage);
    },
    has('b', '/', { x: 'good', y: 'good' }),
    startAll,
  ],
);
feature(
  'history-around-switchover',
  'writes just before and after a switchover can be undone, even after a compaction',
  ['replica'],
  [
    putAll('a', '/', { first: 'good', second: 'good' }),
    recordHistory,
    async stage => {
      const earlier = await revisionAfter(put('a', '/first', 'bad'))(stage);
      const later = await revisionAfter(switchOver, remove('b', '/second'))(stage);
      const flags = [`--revisions=${earlier},${later} --apply`, endpointOf('b')];
      await inTurn(
        compact('b'),
        catchesUp,
        undoes('b', flags, ['revert /first', 'restore /second']),
      )(stage);
    },
    has('b', '/', { first: 'good', second: 'good' }),
    untilCovered(2),
    succeeds('status --verbose', 'then a switchover'),
  ],
  WHOLE_LOG,
);
feature(
  'history-damaged-before-switchover',
  "damage is not taken for a gap while the new primary's base is still to be computed",
  ['replica'],
  [
    recordHistory,
    put('a', '/key', 'intact'),
    untilCovered(),
    switchOver,
    put('b', '/key'),
    untilCovered(2),
    whileKilled(async stage => {
      const service = serviceOf(stage);
      const { disk } = service;
      for (const file of disk.below(`${DATA_DIR}/timelines`)) {
        const isEarlier = file.includes(`-${idOf(stage, 'a')}/`);
        const stored = disk.entries.get(file);
        if (isEarlier && stored instanceof StoredFile && stored.contents.includes('intact')) {
          const bytes = Buffer.from(stored.contents);
          bytes.write('broken', bytes.indexOf('intact'));
          disk.put(file, bytes);
        }
      }
      const { stderr } = await run(service, 'history', 'HISTORY_DAMAGED');
      assert.match(stderr, /timelines 1, 2, add --timeline/);
      await run(service, 'history --timeline=2');
      for (const file of disk.below(`${DATA_DIR}/timelines/2-${idOf(stage, 'b')}`))
        if (file.endsWith('.db')) disk.remove(file);
      await run(service, restoreTo('--revision=latest'), 'HISTORY_DAMAGED');
      disk.remove(`${DATA_DIR}/timelines`);
    }),
  ],
  WHOLE_LOG,
);

/* A mirror that renames some keys, and leaves out the others. */

const withMapping = (...actions: Action[]): Action =>
  withNewPair(
    { ...RETENTION, prefix: ['/app/'], 'dest-prefix': '/a/', 'exclude-prefix': ['/app/secret'] },
    start('s0'),
    untilCovered(),
    putAll('a', '/', { 'app/x': 'good', 'app/y': 'good', 'app/secret': 'good', private: 'good' }),
    ...actions,
  );

const damageAll = revisionAfter(put('a', '/app/y', 'bad'), removePrefix('a', '/'), untilCovered());
const NO_PAIR = '--data-dir=/nonexistent';

feature(
  'history-undo-at-standby',
  "undo chooses the primary, and refuses to write the standby's replicated keys",
  ['mirror'],
  [
    withMapping(
      given(damageAll, deleted => [
        undoes(
          'a',
          `--revisions=${deleted}`,
          ['/app/x', '/app/y', '/app/secret', '/private'].map(key => `restore ${key}`),
        ),
        fails([`undo --revisions=${deleted}`, endpointOf('b')], 'HISTORY_OTHER_CLUSTER', 'standby'),
      ]),
      fails(
        ['undo --from-cluster --deletes --prefix=/a/', endpointOf('b'), NO_PAIR],
        'HISTORY_OTHER_CLUSTER',
        'standby',
      ),
      put('b', '/tenant'),
      remove('b', '/tenant'),
      undoes(
        'b',
        ['--from-cluster --deletes --key=/tenant', endpointOf('b'), NO_PAIR],
        ['restore /tenant'],
      ),
    ),
  ],
);
feature(
  'history-undo-at-promoted-mirror',
  "after a promotion, undo finds the promoted mirror and its keys' names",
  ['mirror'],
  [
    withMapping(
      given(damageAll, deleted => [
        quietly('promote'),
        succeeds([`undo --revisions=${deleted}`, endpointOf('a')], 'OLD primary'),
        kill('a'),
        fails(`undo --revisions=${deleted} --apply`, NOT_RESTORED, /new primary.*2 writes/s),
        has('b', '/', { 'a/x': 'good', 'a/y': 'bad' }),
        // Without the configuration, the mapping comes from the checkpoint.
        succeeds([
          `undo --data-dir=${DATA_DIR} --revisions=${deleted - 1} --apply`,
          endpointOf('b'),
        ]),
        has('b', '/', { 'a/x': 'good', 'a/y': 'good' }),
      ]),
      given(revisionAfter(remove('b', '/a/x')), own => [
        fails('undo', EXIT_USAGE, 'delete "/a/x"'),
        succeeds(`undo --revisions=${own} --prefix=/app/ --apply`),
        has('b', '/', { 'a/x': 'good', 'a/y': 'good' }),
      ]),
      async stage => {
        const { stdout } = await run(serviceOf(stage), 'undo --from-cluster --revisions=2..');
        assert(!stdout.includes(CHECKPOINT_PREFIX), stdout);
      },
      start('a'),
    ),
  ],
);

/* `history` and `undo` share their selection. */

const SELECTED_KEYS = ['a', 'b', 'c', 'd'].flatMap(name =>
  ['/app/', '/registry/secrets/shop/', '/registry/pods/other/'].map(prefix => prefix + name),
);
const COMBINATIONS = 8;
/** These select by what only a log records. */
const LOG_FLAGS = ['--since', '--until', '--user'];

/** The keys are written in the 12 revisions after `first`, and again in the next 12. */
function selectionsAfter(first: number, middle: string): Record<string, readonly string[]> {
  const revisions = ['17', '14..21', '15..', '..19', '1..999', '2,14..15,21..'];
  return {
    '--revisions': revisions.map(text => text.replace(/\d+/g, n => `${first + Number(n)}`)),
    '--since': ['1h', middle],
    '--until': [middle, '2100-01-01T00:00:00Z'],
    '--user': ['root', 'deploy'],
    '--deletes': ['true'],
    '--key': SELECTED_KEYS,
    '--prefix': ['/app/', '/registry/'],
    '--match': ['*/b', '/registry/*/shop/*'],
    '--namespace': ['shop', 'other'],
    '--exclude': ['*/c', '/app/a'],
    '--exclude-prefix': ['/registry/pods/'],
  };
}

/** Deletes or overwrites each key. Auth is disabled, so this puts the user into the entries. */
const damageAs =
  (user: string, keys: readonly string[]): Action =>
  async stage => {
    for (const [i, key] of keys.entries()) {
      const request = i % 2 ? { put: { key, value: 'bad' } } : { deleteRange: { key } };
      await leaderOf(stage, 'a').requests.submitRequest(request, { user, authRevision: 0 });
    }
  };

const compactTo = (revision: number): Action => send('a', client => client.compact(revision));

async function expectAgreement(stage: Stage, input: Line, flags: readonly string[]): Promise<void> {
  const selection = [input, flags, OWN_KEYS];
  const writes = await listed(stage, selection);
  const undo = spawn(serviceOf(stage), ['undo --json', selection]);
  const { exitCode, stdout, stderr } = await undo.ended;
  if (flags.every(flag => flag.startsWith('--exclude'))) return assert.equal(exitCode, EXIT_USAGE);
  if (writes.some(({ key }) => key !== undefined)) assert.equal(exitCode, 0, stderr);
  if (flags.length === 1)
    assert(
      writes.some(({ key }) => key),
      `${flags} selects nothing`,
    );
  const typesOf = (key: string): string =>
    writes.flatMap(each => (each.key === key ? each.type : [])).join();
  // A key's creation and its deletion cancel out.
  const changed = SELECTED_KEYS.filter(key => !['', 'put,delete'].includes(typesOf(key)));
  const planned: Plan['keys'] = exitCode === 0 ? JSON.parse(stdout).keys : [];
  assert.deepEqual(planned.map(({ key }) => key).sort(), changed.sort(), flags.join(' '));
}

/** @param save makes the input have the writes so far */
const selectsAsListed =
  (input: Line, save: Action, unsupported: readonly string[] = []): Action =>
  async stage => {
    const { dice } = stage.world;
    const first = revisionAt(stage, 'a');
    await inTurn(
      ...SELECTED_KEYS.map(key => put('a', key, 'good')),
      damageAs('root', SELECTED_KEYS.slice(0, 6)),
      compactTo(first + 4),
      save,
    )(stage);
    const selections = selectionsAfter(first, now());
    await inTurn(damageAs('deploy', SELECTED_KEYS.slice(6)), compactTo(first + 20), save)(stage);

    const known = addSelectionFlags(new Command()).options.map(({ long }) => long);
    assert.deepEqual(Object.keys(selections), known);
    const flags = Object.entries(selections)
      .filter(([flag]) => !unsupported.includes(flag))
      .map(([flag, values]) => values.map(value => `${flag}=${value}`));
    for (const flag of flags.flatMap(values => values.slice(0, 6)))
      await expectAgreement(stage, input, [flag]);
    for (let left = COMBINATIONS; left > 0; left -= 1) {
      const chosen = dice.shuffled(flags).slice(0, dice.pick([2, 3, 4]));
      const combination = chosen.map(values => dice.pick(values));
      await expectAgreement(stage, input, combination);
    }
  };

const FROM_CLUSTER = ['--from-cluster', endpointOf('a'), NO_PAIR];

feature(
  'history-selection',
  'undo plans the writes that history lists from the history',
  ['mirror'],
  [recordHistory, selectsAsListed([`--data-dir=${DATA_DIR}`, endpointOf('a')], untilCovered())],
);
feature(
  'history-selection-from-cluster',
  'undo plans the writes that history lists from the cluster',
  ['watch'],
  // The input becomes two saved files, with a gap between them.
  [quiet, selectsAsListed(FROM_CLUSTER, succeeds(['history', FROM_CLUSTER]), LOG_FLAGS)],
);

const SECRET = 'DELETED-SECRET';

const filesWithSecret = ({ world }: Stage): string[] =>
  world.services.flatMap(({ disk }) =>
    disk.below(DATA_DIR).filter(path => disk.text(path)?.includes(SECRET)),
  );

/** The primary keeps writing for four retention periods. */
const outlastRetention = inTurn(
  ...Array.from({ length: 20 }, (_, i) => inTurn(put('a', 'doc/clock', `${i}`), wait(2))),
);

feature(
  'log-expires',
  'a deleted secret leaves every instance, and a rehearsal and a failover do without the expired entries',
  HA_MODES,
  [
    quiet,
    restartWith('history-retention', '10s'),
    put('a', 'doc/secret', SECRET),
    catchesUp,
    async stage => assert.notDeepEqual(filesWithSecret(stage), []),
    remove('a', 'doc/secret'),
    put('a', 'doc/x', 'before'),
    compact('a'),
    outlastRetention,
    async stage => assert.deepEqual(filesWithSecret(stage), []),
    reboot,
    catchesUp,
    must('rehearse'),
    put('a', 'doc/x', 'during'),
    outlastRetention,
    must('rehearse --end'),
    catchesUp,
    outlastRetention,
    kill('primary'),
    failOver,
    has('b', 'doc/', { clock: '19', x: 'during' }),
    startAll,
  ],
);
