import assert from 'node:assert';
import { confirmPrimary } from '../../../src/clusters/primary/confirm.ts';
import { PairAccess } from '../../../src/clusters/primary/pair-access.ts';
import { openStandbyClient } from '../../../src/replica/observe/standby-client.ts';
import { DATA_DIR, type Instance } from './instance.ts';
import { Operator } from './operator.ts';
import { insist, STANDBY_ONLY } from './recovery.ts';
import type { World } from './world.ts';

/** Scenarios in which a switchover writes its primary record after the promotion of its source. */
export const LATE_SWITCHOVER = {
  'late-switchover': async (world: World): Promise<void> => {
    const { operator } = await finishAfterPromotion(world);
    await operator.converge();
    assert.equal(world.invariants.primary.id, world.clusters[0].id);
  },

  'late-switchover-failback': async (world: World): Promise<void> => {
    const { operator, active, refusal } = await outrankPromotion(world);
    assert.match(refusal, /--confirm-primary=a000 --cluster-id=b000 --accept-loss`/);
    const [{ id: primary }, { id: standby }] = world.clusters;
    active.crash();
    const outcome = await active.runCommand(async context => {
      using access = new PairAccess(context, openStandbyClient);
      const request = { primary, standby, acceptLoss: true, dryRun: false };
      await confirmPrimary(context, access, request, new AbortController().signal);
    });
    assert.equal(outcome, 'done');
    active.start();
    await operator.converge();
    assert.equal(world.invariants.primary.id, primary);
  },

  'late-switchover-undo': async (world: World): Promise<void> => {
    const { operator, refusal } = await outrankPromotion(world);
    assert.match(refusal, /promote --undo --cluster-id=a000`/);
    operator.undoesPromotions = true;
    await operator.converge();
    assert.equal(world.invariants.primary.id, world.clusters[1].id);
  },
};

/** Lets the switchover write the higher epoch, and returns why the failback is refused. */
async function outrankPromotion(
  world: World,
): Promise<{ operator: Operator; active: Instance; refusal: string }> {
  const { operator, active } = await finishAfterPromotion(world, dropEpoch);
  const refusal = await operator.request(active, 'failback', { overwrite: 'b000' });
  assert(refusal, 'the failback overwrites the cluster that gateways use');
  assert.match(active.status?.verdict?.text ?? '', /^Both clusters/);
  return { operator, active, refusal };
}

/** Leaves each cluster with a write of its own. */
async function finishAfterPromotion(
  world: World,
  beforeRestart?: (instance: Instance) => void,
): Promise<{ operator: Operator; active: Instance }> {
  const operator = new Operator(world);
  world.populate({ sourceSize: 3, standbySize: 1, instances: 1 });
  await operator.converge();
  const { active } = operator;
  const [source, standby] = world.clusters;
  const member = world.dice.pick(standby.members);
  world.once('member elected', member, () => active.crash());
  await operator.switchOver();
  assert(await world.until(() => !active.isUp, 30_000), 'the standby has elected no leader');
  member.crash();
  world.invariants.promotionRequested(world.console, standby);
  beforeRestart?.(active);
  active.start();
  await world.sleep(5_000);
  assert.equal(await insist(world, STANDBY_ONLY, source), 'done');
  await world.sleep(5_000);
  member.start();
  assert(await world.until(() => active.status?.phase === 'promoted', 60_000), 'no promotion');
  for (const { members } of world.clusters) world.write(world.dice.pick(members));
  await world.sleep(1_000);
  return { operator, active };
}

/** Leaves the switchover's record as release 0.3.0 writes it. */
function dropEpoch({ disk }: Instance): void {
  const file = disk.entries.get(`${DATA_DIR}/switchover.json`);
  assert(typeof file === 'object');
  const record = JSON.parse(file.contents.toString());
  record.pending.progress.epoch = undefined;
  file.contents = file.synced = Buffer.from(JSON.stringify(record));
}
