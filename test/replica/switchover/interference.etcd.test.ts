// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import type { EtcdMember } from '../../kit/cluster.ts';
import { firstVariant, nightlyTest } from '../../kit/nightly.ts';
import type { ReplicaPair } from '../../kit/replica-pair.ts';
import { post, switchOver, untilAllEqual, untilOutcome } from '../../kit/switchover.ts';
import { until } from '../../kit/until.ts';
import { succeed } from '../kit/operator.ts';
import {
  recordedStep,
  runUntilStep,
  startSwitchable,
  untilRoles,
  whileAdopted,
} from './fixture.ts';

/* Power losses, and decisions of an operator, that follow or interrupt an operation. */

const programs = await binariesFor('3.6');

async function kill(members: readonly EtcdMember[]): Promise<void> {
  await Promise.all(members.map(member => member.stop('SIGKILL')));
}

async function untilWritable(pair: ReplicaPair, member: EtcdMember | undefined): Promise<void> {
  await until(async () => (await pair.ctl(['put', 'a', '1'], member)) === 'OK\n', 'a write');
}

/** Each returns the members of the primary. */
const OPERATIONS = {
  async switchover(pair: ReplicaPair) {
    await switchOver(pair);
    return pair.members;
  },
  async failover(pair: ReplicaPair) {
    await kill(pair.source.members);
    await succeed(pair, 'promote', '--accept-loss');
    return pair.members;
  },
  async rollback(pair: ReplicaPair) {
    await whileAdopted(pair, () => post(pair, '/v1/switchover/abort'));
    expect((await untilOutcome(pair)).step).toBe('rolled-back');
    return pair.source.members;
  },
};

test.concurrent.each(
  firstVariant([
    ['switchover', 3],
    ['failover', 1],
    ['rollback', 1],
  ]),
)('an idle primary survives a power loss right after a %s', async (operation, size) => {
  await using pair = await startSwitchable({ programs, size });
  const primary = await OPERATIONS[operation](pair);
  await Promise.all([pair.syncer.kill(), kill(primary)]);
  for (const member of primary.slice(0, 2)) member.start();
  await untilWritable(pair, primary[0]);
});

nightlyTest('variant').concurrent(
  'a switchover does not promote next to a source that was recovered by hand',
  async () => {
    await using pair = await startSwitchable({ programs });
    const source = pair.source.members[0]!;
    await runUntilStep(pair, 'claiming');
    await kill(pair.members);
    await until(() => recordedStep(pair) === 'promoting', 'the claim');
    await Promise.all([pair.syncer.kill(), kill([source])]);
    source.start(['--force-new-cluster']);
    await untilWritable(pair, source);
    pair.members[0]?.start();
    pair.syncer.start();
    expect((await untilOutcome(pair)).step).toBe('rolled-back');
    await untilRoles(pair, 'configured');
    await untilAllEqual(pair);
  },
);
