import assert from 'node:assert/strict';
import type { Status } from '../../../src/server/status/status.ts';
import { type Action, inTurn, option, recovery } from '../world/actions.ts';
import { feature } from './feature.ts';
import { quiet } from './steps/clients.ts';
import {
  CONFIRM_CLEANUP,
  EXIT_REFUSED,
  fails,
  must,
  REHEARSE,
  run,
  UNDO,
} from './steps/commands.ts';
import { removeFile } from './steps/files.ts';
import { has, put, send, valuesAt } from './steps/keys.ts';
import { grant } from './steps/leases.ts';
import { whileStopped } from './steps/machines.ts';
import { reboot, startAll } from './steps/power.ts';
import { SWITCHOVER_FILE } from './steps/reversals.ts';
import {
  instancesOf,
  isReplicating,
  isWarm,
  untilReplicating,
  untilStatus,
} from './steps/status.ts';

/* The hold, after a rehearsal, on the writes that a replica would forward. */

const restartToForward = inTurn(
  option('forward-writes', true),
  ({ world }) => Promise.all(world.services.map(service => service.restart())),
  recovery,
  quiet,
);
const writeIsRejected: Action = stage => assert.rejects(put('standby', '/a', 'test')(stage));
const hasRejected = ({ replica }: Status): boolean =>
  replica?.write_hold?.rejected_seconds !== undefined;

feature(
  'write-hold-through-restart',
  'the hold after a rehearsal survives the loss of its record, and its end survives a restart',
  ['replica'],
  [
    restartToForward,
    must('rehearse'),
    must(UNDO),
    writeIsRejected,
    // Without its record of the rehearsal, the instance has only the standby to tell it.
    whileStopped(removeFile(SWITCHOVER_FILE)),
    untilReplicating,
    fails('switchover --dry-run', EXIT_REFUSED, /since the undo/),
    writeIsRejected,
    untilStatus(
      status => hasRejected(status) && /--confirm-cleanup/.test(status.verdict?.action ?? ''),
    ),
    has('primary', '/', {}),
    must(CONFIRM_CLEANUP),
    reboot,
    untilReplicating,
    put('standby', '/a', 'confirmed'),
    has('primary', '/', { a: 'confirmed' }),
  ],
);
feature(
  'write-hold-through-takeover',
  'the hold after a rehearsal covers keepalives, and both it and its end survive a takeover',
  ['replica-ha'],
  [
    restartToForward,
    async stage => {
      const [first, second] = await instancesOf(stage);
      const lease = await grant('primary', 600)(stage);
      const renew = send('standby', client => client.keepAlive(lease));
      await put('primary', '/a', 'production')(stage);
      await run(first, REHEARSE);
      await run(first, UNDO);
      await untilStatus(isWarm, second)(stage);

      first.crash();
      await untilStatus(isReplicating, second)(stage);
      await assert.rejects(renew(stage));
      await untilStatus(hasRejected, second)(stage);
      await writeIsRejected(stage);
      assert.deepEqual(valuesAt(stage, 'primary', '/'), { a: 'production' });

      stage.judge.destroy(undefined, () => first.replaceDisk());
      first.start();
      await untilStatus(isWarm, first)(stage);
      await run(first, CONFIRM_CLEANUP);
      assert.equal((await renew(stage)).ttl, 600);
      second.crash();
      await untilStatus(isReplicating, first)(stage);
      await put('standby', '/a', 'confirmed')(stage);
      assert.deepEqual(valuesAt(stage, 'primary', '/'), { a: 'confirmed' });
    },
    startAll,
  ],
);
