import { required } from '../../../src/base/util/required.ts';
import {
  type Action,
  command,
  failover,
  inTurn,
  outrunLog,
  powerOff,
  powerOn,
  recovery,
  rehearsal,
  reversal,
  writing,
} from './actions.ts';
import { FAILOVER } from './advice.ts';
import { injecting } from './injection.ts';
import { loseSite, OPERATIONS } from './operations.ts';
import type { Regression } from './regressions.ts';
import { DATA_DIR } from './setup.ts';
import { PAIRS, SWEPT_PAIRS } from './situations.ts';

/* Each site is lost in each state of each kind of pair. The service is at the first standby's site. */

interface State {
  readonly before?: Action;
  /** The loss cuts this short, at a moment that the seed decides. */
  readonly during?: Action;
}

/** Most operations have made their decisions by then. */
const OPERATION_MS = 1_500;

const STATES: Readonly<Record<string, State>> = {
  replicating: {},
  'catching-up': { before: inTurn(powerOff, outrunLog), during: powerOn },
  'starting-rehearsal': { during: command('rehearse') },
  rehearsing: { before: rehearsal },
  'ending-rehearsal': { before: rehearsal, during: command('rehearse', '--end') },
  'switching-over': { during: OPERATIONS.switchover },
  promoted: { before: failover },
  'failing-back': { before: inTurn(failover, writing), during: command('failback') },
  reversed: { before: reversal },
  'reversed-rehearsing': { before: inTurn(reversal, rehearsal) },
  'reversed-switching-over': { before: reversal, during: OPERATIONS.switchover },
};

function lose(role: 'primary' | 'standby', { before = writing, during }: State): Action {
  return inTurn(writing, before, writing, async stage => {
    const { world } = stage;
    const site = world[role];
    const operation = during?.(stage);
    await world.sleep(world.dice.roll(OPERATION_MS));
    await loseSite(stage, site, operation);
  });
}

const IN_EACH_STATE: Readonly<Record<string, Regression>> = Object.fromEntries(
  Object.entries(PAIRS).flatMap(([pair, setup]) =>
    Object.entries(STATES).flatMap(([name, state]) =>
      (['primary', 'standby'] as const).map(role => [
        `lost-${role}-site-${pair}-${name}`,
        { title: `the ${role}'s site is lost: ${pair}, ${name}`, setup, script: lose(role, state) },
      ]),
    ),
  ),
);

const failBackLosing = (role: 'primary' | 'standby', at: RegExp): Action =>
  inTurn(failover, writing, injecting(`${role}-lost`, at, command('failback')));

/** The instance at the primary's site next reaches the standby when the other one has adopted it again. */
const loseStandbyInSharedPromotion: Action = async stage => {
  const { world, judge } = stage;
  const lost = required(world.services[0], 'an instance');
  const survivor = required(world.services[1], 'an instance');
  const cutMs = 15_000;
  // The other instance is the active one afterwards.
  await survivor.outage(cutMs);
  await recovery(stage);
  const promotion = lost.run(FAILOVER.args);
  const hasRecord = () => survivor.disk.text(`${DATA_DIR}/standby.json`)?.includes('"ended"');
  if (!(await world.until(() => hasRecord() === true, 60_000, 1)))
    throw new Error('the promotion has not been shared');
  world.network.partition([survivor], world.standby.members, cutMs);
  judge.destroy(world.standby, () => {
    void lost.outage(3_000);
    lost.replaceDisk();
    world.standby.wipe({ newClusterId: world.newClusterId() });
  });
  await Promise.all([promotion, world.sleep(cutMs)]);
};

/** The new instance learns of the undo from the other one, and has never seen the former standby. */
const loseStandbyInSharedUndo: Action = async stage => {
  const { world, judge } = stage;
  const lost = required(world.services[0], 'an instance');
  const survivor = required(world.services[1], 'an instance');
  // The other instance is the active one afterwards, and so owns the rehearsal.
  await survivor.outage(15_000);
  await inTurn(recovery, rehearsal, writing)(stage);
  const promotion = lost.run(FAILOVER.args);
  const hasRecord = () => survivor.disk.text(`${DATA_DIR}/switchover.json`)?.includes('"fencing"');
  if (!(await world.until(() => hasRecord() === true, 60_000, 1)))
    throw new Error('the undo has not been shared');
  judge.destroy(world.standby, () => {
    void lost.outage(3_000);
    lost.replaceDisk();
    world.standby.wipe({ newClusterId: world.newClusterId() });
    for (const member of world.standby.members) member.crash();
  });
  // The instance must have the record before it can find the new cluster.
  await Promise.all([promotion, world.sleep(5_000)]);
  for (const member of world.standby.members) if (!member.isUp) member.start();
};

export const LOST_SITES: Readonly<Record<string, Regression>> = {
  ...IN_EACH_STATE,
  'primary-lost-behind-fence': {
    title: 'a fenced old primary is released if the promoted cluster is lost in a failback',
    setup: PAIRS.replica,
    script: failBackLosing('primary', /rename .*standby-saved/),
  },
  'old-primary-lost-before-its-snapshot': {
    title: 'a failback adopts an old primary that is rebuilt before it has been seeded',
    setup: PAIRS.replica,
    script: failBackLosing('standby', /rename .*direction-1\/snapshot/),
  },
  'learner-left-by-lost-failback': {
    title: 'a failback names the command that removes the learner of a lost instance',
    setup: SWEPT_PAIRS['replica-ha'],
    script: inTurn(
      failover,
      writing,
      injecting('standby-lost', /^s1 run: request b1.*MemberAdd/, ({ world, operator }) =>
        operator.take(required(world.services[1], 'an instance'), { args: ['failback'] }, 0),
      ),
    ),
  },
  'standby-lost-in-shared-promotion': {
    title: 'an instance does not resume a promotion at a new standby that another one has adopted',
    setup: SWEPT_PAIRS['replica-ha'],
    script: loseStandbyInSharedPromotion,
  },
  'standby-lost-in-shared-undo': {
    title: 'a new data directory ends an undo whose standby has been replaced',
    setup: SWEPT_PAIRS['replica-ha'],
    script: loseStandbyInSharedUndo,
  },
};
