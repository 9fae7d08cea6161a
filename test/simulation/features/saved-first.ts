import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import type { Action } from '../world/actions.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { changes, changesOnce, END_REHEARSAL, fails, succeeds } from './steps/commands.ts';
import { refuseOnce } from './steps/files.ts';
import { compact, fill, has, numbered, putAll, untilHas, type Values } from './steps/keys.ts';
import { serviceOf, whileStopped } from './steps/machines.ts';
import { rehearse, replicate, TESTED } from './steps/rehearsals.ts';
import { untilReplicating } from './steps/status.ts';

/* Invariant 34 for the values that a misconfigured client has written to a mirror's standby. */

const MIRRORS = ['mirror', 'watch'] as const;
const EXIT_DIFFERENT = 1;
const REPAIR = 'check --repair --yes';
const REPLICATED = { limit: '10', other: '1' };

/** Returns the tested keys in each of the service's saves that do not expire. */
function keptSaves(stage: Stage): Values[] {
  const { disk } = serviceOf(stage);
  const summaries = [...disk.entries.keys()].filter(
    path => path.startsWith(`${DATA_DIR}/saves/`) && path.endsWith('/summary.json'),
  );
  return summaries
    .filter(path => JSON.parse(required(disk.text(path), path)).kind !== 'catch-up')
    .map(path => {
      const text = required(
        disk.text(path.replace('summary.json', 'changes.jsonl')),
        'the changes',
      );
      const lines = text.trim().split('\n');
      const changes = lines.map(line => JSON.parse(line));
      return Object.fromEntries(
        changes.map(({ key, value_base64 }) => [key.slice(TESTED.length), atob(value_base64)]),
      );
    });
}

const hasSaved =
  (...saves: Values[]): Action =>
  async stage =>
    assert.deepEqual(keptSaves(stage), saves);

feature(
  'repair-keeps-to-its-plan',
  'a repair saves what it replaces, and leaves what the plan of an earlier run did not show',
  MIRRORS,
  [
    replicate(REPLICATED),
    putAll('standby', TESTED, { shown: 'a' }),
    fails('check --repair', EXIT_DIFFERENT, `delete  ${TESTED}shown`),
    changes('check --repair', false, EXIT_DIFFERENT),
    putAll('standby', TESTED, { later: 'b', limit: 'c' }),
    fails(
      REPAIR,
      EXIT_DIFFERENT,
      '0 puts, 1 delete,',
      'undo --saved=',
      'Not applied',
      `delete  ${TESTED}later`,
    ),
    has('standby', TESTED, { ...REPLICATED, later: 'b', limit: 'c' }),
    hasSaved({ shown: 'a' }),
    changesOnce(REPAIR),
    has('standby', TESTED, REPLICATED),
    hasSaved({ shown: 'a' }, { later: 'b', limit: 'c' }),
  ],
);

const MANY = numbered('', 0, 450);
feature(
  'large-repair-has-one-save',
  'a repair changes nothing without its save, and saves all its requests in one folder',
  ['mirror'],
  [
    replicate(REPLICATED),
    fill(
      'standby',
      MANY.map(name => TESTED + name),
    ),
    refuseOnce('mkdir', 'saves'),
    fails(REPAIR, 'SNAPSHOT_WRITE'),
    succeeds(REPAIR, '450 deletes'),
    hasSaved(Object.fromEntries(MANY.map(name => [name, '1']))),
  ],
);

const STRAYS = { earlier: 'a', limit: 'b' };
const endsSaving = (...before: Action[]): Action[] => [
  replicate(REPLICATED),
  putAll('standby', TESTED, STRAYS),
  rehearse(),
  putAll('standby', TESTED, { test: 't', other: 't' }),
  ...before,
  succeeds(END_REHEARSAL),
  untilHas('standby', TESTED, REPLICATED),
  hasSaved(STRAYS),
];
feature(
  'rehearsal-saves-earlier-keys',
  'the end of a rehearsal saves the keys that a client wrote before it',
  MIRRORS,
  endsSaving(),
);
feature(
  'compacted-rehearsal-saves-earlier-keys',
  "the end of a rehearsal saves earlier keys without the standby's history too",
  ['mirror'],
  endsSaving(compact('standby')),
);
feature(
  'rehearsal-saves-later-keys',
  'the end of a rehearsal saves the keys that a client writes after its own save',
  ['mirror'],
  [
    replicate(REPLICATED),
    rehearse(),
    putAll('standby', TESTED, { test: 't' }),
    whileStopped(
      succeeds(END_REHEARSAL),
      putAll('standby', TESTED, { late: 'a', limit: 'b' }),
      compact('standby'),
    ),
    untilReplicating,
    has('standby', TESTED, REPLICATED),
    hasSaved({ late: 'a', limit: 'b' }),
  ],
);
feature(
  'rehearsal-leaves-no-second-save',
  "the test's writes are saved only once",
  ['mirror'],
  [
    replicate(REPLICATED),
    rehearse(),
    putAll('standby', TESTED, { test: 't', other: 't' }),
    succeeds(END_REHEARSAL),
    has('standby', TESTED, REPLICATED),
    hasSaved(),
  ],
);
