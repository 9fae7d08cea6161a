import assert from 'node:assert/strict';
import { required } from '../../../src/base/util/required.ts';
import { type Action, inTurn, option, powerOff, rebuild } from '../world/actions.ts';
import type { Service } from '../world/service.ts';
import { DATA_DIR } from '../world/setup.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { quiet } from './steps/clients.ts';
import { untilServing } from './steps/clusters.ts';
import {
  ACCEPT_INCOMPLETE,
  ADOPT,
  EXIT_REFUSED,
  FAILOVER,
  fails,
  json,
  must,
  REHEARSE,
  STANDBY_ONLY,
  spawn,
  succeeds,
  UNDO,
} from './steps/commands.ts';
import { removeFile } from './steps/files.ts';
import { WAIT_MS, wait } from './steps/flow.ts';
import { CHECKPOINT_PREFIX, put, removePrefix, untilHas } from './steps/keys.ts';
import { serviceOf, whileStopped } from './steps/machines.ts';
import { membersAt } from './steps/members.ts';
import { failOver } from './steps/promotions.ts';
import { SWITCHOVER_FILE } from './steps/reversals.ts';
import { untilReplicating } from './steps/status.ts';

/* The guards before a fence or an overwrite. */

/** Calls `onWritten` at the durable write that puts the text into a file of the data directory. */
function onceWritten(stage: Stage, file: string, text: string, onWritten: () => void): void {
  const { listeners } = stage.world;
  const listener = (): void => {
    if (!serviceOf(stage).disk.text(`${DATA_DIR}/${file}`)?.includes(text)) return;
    listeners.delete(listener);
    onWritten();
  };
  listeners.add(listener);
}

const ADOPTION = `${DATA_DIR}/adoption.json`;
const BEFORE_ADOPTION = {
  overwrite: inTurn(succeeds('leave'), removeFile(DATA_DIR), rebuild('standby', 'new ID')),
  reseed: inTurn(),
};

const savesAt = ({ disk }: Service): string[] =>
  disk.below(DATA_DIR).filter(path => path.endsWith('/snapshot.db'));

/** Kills `adopt` before it has fenced the destination, and returns its record. */
async function interruptAdoption(stage: Stage): Promise<string> {
  const machine = serviceOf(stage);
  onceWritten(stage, 'adoption.json', 'preparing', () => {
    for (const process of machine.processes) process.crash();
  });
  await spawn(machine, ADOPT).ended;
  return required(machine.disk.text(ADOPTION), 'the record of the adoption');
}

for (const [kind, prepare] of Object.entries(BEFORE_ADOPTION))
  feature(
    `resumed-adoption-${kind}`,
    `an adoption (${kind}) is resumed only behind its fence`,
    ['replica'],
    [
      async stage => {
        const machine = serviceOf(stage);
        const { record, saved } = await machine.whileStopped(async () => {
          await prepare(stage);
          const record = await interruptAdoption(stage);
          assert.equal(JSON.parse(record).kind, kind);
          const saves = savesAt(machine);
          const { adopted, saved } = await json(serviceOf(stage), ADOPT);
          assert.equal(adopted, true);
          assert.deepEqual(savesAt(machine), saves);
          return { record, saved };
        });
        await inTurn(untilReplicating, succeeds(FAILOVER))(stage);
        await machine.whileStopped(async () => {
          machine.disk.put(ADOPTION, record);
          await fails(ADOPT, 'ADOPTION_REFUSED', /has been promoted/)(stage);
          assert.equal(machine.disk.text(ADOPTION), undefined);
          assert(machine.disk.entries.has(saved), 'the save is gone');
          await put('b', 'writable')(stage);
          // The last resort for a promotion that cannot be undone.
          const { warnings } = await json(serviceOf(stage), `${ADOPT} --force`);
          assert.match(warnings.join(), /the primary record names the destination/);
        });
      },
      untilReplicating,
    ],
  );

feature(
  'failback-to-confirmed-primary',
  'a failback to the confirmed primary is not planned',
  ['replica'],
  [
    succeeds(FAILOVER),
    succeeds('promote --confirm-primary=<a> --accept-loss'),
    fails('failback --dry-run', EXIT_REFUSED, /has become the primary again/),
  ],
);

feature(
  'failback-not-resumed',
  'a failback is not resumed after a later failover',
  ['replica'],
  [
    failOver,
    async stage => {
      const machine = serviceOf(stage);
      let disk = machine.disk;
      onceWritten(stage, 'switchover.json', '"failback"', () => {
        disk = machine.disk.copy();
      });
      await inTurn(must('failback'), failOver, put('a', 'kept/a'), powerOff)(stage);
      assert.notEqual(disk, machine.disk, 'the failback has left no record');
      stage.judge.destroy(undefined, () => machine.replaceDisk(disk));
      machine.start();
      const hasEnded = () => !disk.text(SWITCHOVER_FILE)?.includes('"failback"');
      assert(await stage.world.until(hasEnded, WAIT_MS), 'the failback does not end');
    },
    untilServing('a'),
    put('a', 'kept/b'),
    untilHas('a', 'kept/', { a: '1', b: '1' }),
  ],
);

feature(
  'rehearsal-promoted-alone',
  "a rehearsal's data that --standby-only has promoted is protected",
  ['replica'],
  [
    quiet,
    succeeds(REHEARSE),
    whileStopped(
      succeeds(`${ACCEPT_INCOMPLETE} --standby-peers=http://b1:2380`),
      put('b', 'kept/a'),
      removePrefix('b', CHECKPOINT_PREFIX),
    ),
    wait(6),
    stage => spawn(serviceOf(stage), FAILOVER).ended,
    fails(UNDO, 'CONFIG_INVALID', /--cluster-id=/),
    untilHas('b', 'kept/', { a: '1' }),
    async stage => assert.equal(membersAt(stage, 'b').length, 1),
  ],
);

/** Removes what shows that the standby has not been promoted since the rehearsal began. */
const loseProof: Action = async stage => {
  const { disk } = serviceOf(stage);
  for (const path of [`${DATA_DIR}/standby.json`, SWITCHOVER_FILE])
    disk.put(path, required(disk.text(path), path).replace(/"(leader|removedId)": ?"\w+",/, ''));
};

feature(
  'rehearsal-without-proof',
  'a rehearsal without proof ends only with --cluster-id',
  ['replica'],
  [
    must('rehearse'),
    removePrefix('b', CHECKPOINT_PREFIX),
    whileStopped(loseProof),
    wait(6),
    fails(FAILOVER, EXIT_REFUSED, /does not prove/),
    fails(UNDO, 'CONFIG_INVALID', /does not prove/),
    succeeds(`${UNDO} --cluster-id=<b>`),
    untilReplicating,
  ],
);

feature(
  'old-directory-with-prune',
  'an old data directory does not seed the primary, even with --on-nonempty=prune',
  ['mirror'],
  [
    option('after-promote', false),
    whileStopped(
      succeeds(STANDBY_ONLY),
      put('b', 'kept/a'),
      fails('run --on-nonempty=prune', 'DEST_PROMOTED'),
      removePrefix('b', CHECKPOINT_PREFIX),
      fails('run --on-nonempty=prune', 'DEST_CHECKPOINT_LOST'),
      untilHas('b', 'kept/', { a: '1' }),
    ),
    option('after-promote', true),
  ],
);
