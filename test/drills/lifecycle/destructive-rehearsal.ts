import { ok } from 'node:assert/strict';
import type { Action } from './action.ts';
import { DAMAGE, type Damage } from './damage.ts';
import { checkFailoverAnswer } from './failover-answer.ts';
import { checkRegistration, deregister, register, startRenewing } from './registration.ts';
import { REHEARSE, writeUntilReceived } from './rehearsal.ts';

const KINDS = Object.keys(DAMAGE);

/** A rehearsal whose test does up to four kinds of damage, and whose client may outlast the undo. */
export const DESTRUCTIVE_REHEARSAL: Action = {
  name: 'destructive-rehearsal',
  weight: 12,
  args: [['stops', 'outlasts'], KINDS, KINDS, KINDS, KINDS],
  endings: ['undo', 'undo', 'failover', 'recover'],
  from: 'replicating',
  needsHealthyPair: true,
  appliesTo: ({ smallLimits }) => smallLimits,
  // Nothing protects another pair from the test.
  isPossible: world => !world.isPromoted && world.secondPair === undefined,
  async run(world, { args: [client, ...kinds] }) {
    ok(world.conditions.smallLimits, 'this step needs smallLimits=true');
    await using _ = startRenewing(world);
    await register(world);
    await REHEARSE.run(world, { name: REHEARSE.name, args: ['once'] });
    const sinceMs = Date.now();
    const { trial, test } = world.episode;
    ok(trial && test);
    test.outlastsUndo = client === 'outlasts';
    for (const kind of new Set(kinds as Damage[])) {
      // Without its login, etcd-syncer may be unable to renew a lease.
      if (kind === 'lockout') await checkRegistration(world, sinceMs);
      world.log(`  ${kind}`);
      test.damage.add(kind);
      await DAMAGE[kind](world);
      trial.receivedRevision = await writeUntilReceived(world);
      await checkFailoverAnswer(world);
    }
    if (!test.damage.has('lockout')) await checkRegistration(world, sinceMs);
    await deregister(world);
    if (world.isReplica || !(test.damage.has('revoke') && world.hasLostOwnKeys)) return;
    const id = await world.eventually('a cluster ID', () => world.standby.any.clusterId());
    trial.confirmation = [`--cluster-id=${id}`];
  },
};
