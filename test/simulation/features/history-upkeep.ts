import assert from 'node:assert/strict';
import { type Action, inTurn } from '../world/actions.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature, MODES } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { revisionAt } from './steps/clusters.ts';
import { json, spawn, succeeds } from './steps/commands.ts';
import { wait } from './steps/flow.ts';
import { compact, put, remove } from './steps/keys.ts';
import { followOutput } from './steps/logs.ts';
import { restart, restartWith, serviceOf, whileStopped } from './steps/machines.ts';
import { catchesUp } from './steps/replication.ts';
import { untilGood, untilStatus } from './steps/status.ts';

/* What the service does about a wrong clock, and about damage to its history. */

const DAY_MS = 24 * 3_600_000;

const now = (): string => new Date().toISOString();

const recordHistory = inTurn(
  quiet,
  restartWith('history-retention', '1h'),
  catchesUp,
  untilStatus(({ history }) => history?.windows.length === 1),
  wait(3),
);

/** Oldest first. */
const filesOf = (stage: Stage, ending: string): string[] =>
  serviceOf(stage)
    .disk.below(`${DATA_DIR}/timelines`)
    .filter(path => path.endsWith(ending) && !path.includes('/work/'));

const restores =
  (target: string, revision: number): Action =>
  async stage => {
    const service = serviceOf(stage);
    const report = await json(service, `restore ${target} --out=/restored.db`);
    assert.equal(report.revision, revision);
    service.disk.remove(report.file);
  };

const clockOffBy =
  (days: number): Action =>
  async stage => {
    serviceOf(stage).clockErrorMs = days * DAY_MS;
  };

/** A write from before the actions can still be restored by its time, and a later one undone by it. */
const keepsTimesThrough =
  (...actions: Action[]): Action =>
  async stage => {
    await inTurn(recordHistory, put('a', '/early'), wait(2))(stage);
    const [early, revision] = [now(), revisionAt(stage, 'a')];
    await inTurn(wait(2), ...actions, untilGood, wait(2), put('a', '/good'), wait(2))(stage);
    const since = now();
    await inTurn(
      wait(2),
      remove('a', '/early'),
      compact('a'),
      wait(2),
      restores(`--time=${early}`, revision),
      succeeds(`undo --since=${since} --key=/early --key=/good --apply`),
      async () => assert.equal(revisionAt(stage, 'a'), revision + 4),
    )(stage);
  };

const writesMeanwhile = inTurn(wait(5), put('a', '/meanwhile'), wait(15));

feature(
  'history-clock-ahead-at-start',
  'starts with a clock that is ahead delete nothing, and times work once it is corrected',
  MODES,
  [
    keepsTimesThrough(
      whileStopped(clockOffBy(60)),
      writesMeanwhile,
      restart('s0'),
      wait(5),
      whileStopped(clockOffBy(0)),
    ),
  ],
);
feature(
  'history-clock-jumps-ahead',
  'a clock that jumps ahead and back deletes nothing, and times work without a restart',
  ['mirror'],
  [keepsTimesThrough(clockOffBy(60), writesMeanwhile, clockOffBy(0), wait(2))],
);
feature(
  'history-clock-behind',
  'a clock that is behind does not replace the right times',
  ['mirror'],
  [
    keepsTimesThrough(
      whileStopped(clockOffBy(-60)),
      writesMeanwhile,
      untilStatus(({ verdict }) => verdict?.text.includes('times in the future')),
      whileStopped(clockOffBy(0)),
    ),
  ],
);

/** Changes a byte of the oldest such file. */
const damage =
  (ending: string, positionIn: (contents: Buffer) => number): Action =>
  async stage => {
    const [path = assert.fail(`no ${ending} file`)] = filesOf(stage, ending);
    const file = serviceOf(stage).disk.entries.get(path);
    assert(typeof file === 'object');
    const contents = Buffer.from(file.contents);
    const at = positionIn(contents);
    contents.writeUInt8(contents.readUInt8(at) ^ 1, at);
    file.contents = file.synced = contents;
  };

/** The damage is shown, a new base makes later writes restorable, and the runbook ends the warning. */
const isShownAndHealed: Action = async stage => {
  const { verdict } = await untilStatus(({ conditions }) =>
    conditions?.some(({ name, state }) => name === 'history' && state === 'unmet'),
  )(stage);
  assert.equal(verdict?.state, 'warning');
  const damagedRevision = revisionAt(stage, 'a');
  await inTurn(wait(3), put('a', '/next'), wait(10), put('a', '/later'))(stage);
  const revision = revisionAt(stage, 'a');
  await inTurn(
    untilStatus(({ history }) => (history?.windows[0]?.from_revision ?? 0) >= damagedRevision),
    put('a', '/last'),
    compact('a'),
    wait(2),
    restores(`--revision=${revision}`, revision),
    succeeds('preflight', 'HISTORY_DAMAGED'),
    async () => {
      const { process, ended } = spawn(serviceOf(stage), 'check');
      const output = followOutput(process);
      await ended;
      assert.match(output(), /a part of the history cannot be restored/);
    },
    untilStatus(({ verdict }) => verdict?.text.includes('cannot be restored')),
    async () => {
      for (const path of filesOf(stage, '.db').slice(0, -1)) serviceOf(stage).disk.remove(path);
    },
    untilGood,
  )(stage);
};

feature(
  'history-base-damaged',
  'a damaged base is found at the start, and followed by a new one',
  MODES,
  [
    put('a', '/first'),
    recordHistory,
    put('a', '/second'),
    whileStopped(damage('.db', ({ length }) => length - 100)),
    isShownAndHealed,
  ],
);
feature(
  'history-entries-damaged',
  'damage to entries is found while the service runs, and followed by a new base',
  ['mirror'],
  [
    recordHistory,
    put('a', '/damaged'),
    wait(2),
    put('a', '/second'),
    untilGood,
    damage('.log', contents => contents.indexOf('/damaged')),
    wait(30),
    isShownAndHealed,
  ],
);
