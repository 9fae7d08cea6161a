import assert from 'node:assert/strict';
import { type Action, inTurn } from '../world/actions.ts';
import type { Service } from '../world/service.ts';
import type { Stage } from '../world/stage.ts';
import { feature } from './feature.ts';
import { idOf, revisionAt } from './steps/clusters.ts';
import {
  ACCEPT_INCOMPLETE,
  EXIT_REFUSED,
  FAILOVER,
  json,
  type Line,
  must,
  REHEARSE,
  run,
  STANDBY_ONLY,
  spawn,
  succeeds,
  suggested,
  UNDO,
} from './steps/commands.ts';
import { wait } from './steps/flow.ts';
import {
  CHECKPOINT_PREFIX,
  compact,
  putAll,
  recordsTextAt,
  removePrefix,
  valuesAt,
} from './steps/keys.ts';
import { onLog, says } from './steps/logs.ts';
import { addBareMachine, processOf, serviceOf, whileKilled } from './steps/machines.ts';
import { membersAt } from './steps/members.ts';
import { kill, startAll } from './steps/power.ts';
import { rehearse, replicate, TESTED } from './steps/rehearsals.ts';

/* The primary, the service and its directory are all lost at some point of a rehearsal. */

const rehearseWithWrite = inTurn(rehearse(), putAll('standby', TESTED, { own: 'test' }));
const compactOwnKeys = inTurn(removePrefix('standby', CHECKPOINT_PREFIX), compact('standby'));

/** Starts a command, and cuts the service's power as soon as it logs `text`. */
const loseServiceAt =
  (text: string, line: Line): Action =>
  async stage => {
    const service = serviceOf(stage);
    onLog(
      processOf(stage),
      logged => says(logged, text) && service.after(0, () => service.crash()),
    );
    await spawn(service, line).ended;
    assert(!service.isUp, `the service has not logged ${text}`);
  };

/** Returns a machine that knows nothing but the standby's address. */
function addKit(stage: Stage): Service {
  const {
    setup,
    standby: { members },
  } = stage.world;
  return addBareMachine(
    stage,
    setup.mode === 'replica'
      ? { mode: 'replica', 'standby-peers': [members[0]?.peerUrl] }
      : { 'dest-endpoints': members.map(({ clientUrl }) => clientUrl) },
  );
}

/** Expects a refusal, and tries the command that it suggests. */
async function followAdvice(kit: Service, line: Line): Promise<void> {
  const { stdout } = await run(kit, line, EXIT_REFUSED);
  await run(kit, `${suggested(stdout, 'promote')} --dry-run`);
}

const BUMP = 1_000;

/** @param skips false if an earlier promotion has lost nothing, and so has skipped no revisions */
const promoteStandbyAlone =
  ({ needsSourceId = false, skips = true } = {}): Action =>
  async stage => {
    const [sourceId, standbyId] = [idOf(stage, 'primary'), idOf(stage, 'standby')];
    const lastRevision = revisionAt(stage, 'primary');
    await inTurn(kill('instances'), kill('primary'))(stage);
    const kit = addKit(stage);
    const named = needsSourceId ? [`--cluster-id=${sourceId}`] : [];
    const args = [ACCEPT_INCOMPLETE, `--bump-revision=${BUMP}`, named];
    assert.equal((await json(kit, [args, '--dry-run'])).ready, true);
    if (needsSourceId) await followAdvice(kit, [STANDBY_ONLY, named]);
    assert.equal((await json(kit, args)).cluster_id, sourceId);

    await inTurn(wait(3), putAll('standby', TESTED, { new: '1' }))(stage);
    assert.equal(valuesAt(stage, 'standby', TESTED).shared, '1');
    if (skips) assert(revisionAt(stage, 'standby') > lastRevision + BUMP);
    assert.equal(membersAt(stage, 'standby').length, stage.world.standby.members.length);
    assert(recordsTextAt(stage, 'standby').includes(`"primary":"${standbyId}"`));
    assert.equal((await json(kit, STANDBY_ONLY)).promoted_before, true);
    await must(ACCEPT_INCOMPLETE, kit)(stage);
    await startAll(stage);
  };
const share = replicate({ shared: '1' });

feature(
  'standby-only-after-compacted-records',
  '--standby-only promotes a rehearsing standby whose records are deleted and compacted',
  ['replica'],
  [share, rehearseWithWrite, compactOwnKeys, promoteStandbyAlone({ needsSourceId: true })],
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
    succeeds(`${FAILOVER} --leases-in-background`),
    loseServiceAt('saving', `${UNDO} --cluster-id=<b>`),
    promoteStandbyAlone({ skips: false }),
  ],
);
feature(
  'standby-only-in-undo-without-records',
  '--standby-only follows the undo of three members without any record',
  ['replica'],
  [
    share,
    rehearseWithWrite,
    compactOwnKeys,
    loseServiceAt('saving', `${UNDO} --cluster-id=<b>`),
    promoteStandbyAlone(),
  ],
  { sizes: [3, 3] },
);
feature(
  'standby-only-in-failover-from-rehearsal',
  '--standby-only follows a failover that had ended the rehearsal',
  ['mirror'],
  [
    share,
    rehearseWithWrite,
    loseServiceAt('raising the revision', `${FAILOVER} --bump-revision=${2 * BUMP}`),
    promoteStandbyAlone(),
  ],
);
feature(
  'standby-only-after-unfollowed-undo',
  '--standby-only follows an undo that no service has followed',
  ['mirror'],
  [share, rehearseWithWrite, whileKilled(succeeds(UNDO), kill('instances')), promoteStandbyAlone()],
);
