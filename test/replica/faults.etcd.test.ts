// @module-tag ci
// @module-tag data-safety

import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { until } from '../kit/until.ts';

const programs = await binariesFor('3.5');

/** Starts a replicating pair, with a mixed workload at the source. */
async function underLoad(size: number) {
  const pair = await ReplicaPair.start({ programs, size });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const load = new Load({ endpoints: pair.source.endpoints, seed: 1, pauseMs: PAUSE_MS });
  const more = async (): Promise<void> => {
    const before = load.done;
    await until(() => load.done >= before + 50, 'some requests');
  };
  await more();
  return { pair, load, more };
}

/** Counts how often all members of the standby were seeded from a snapshot. */
function countSeedings({ syncer }: ReplicaPair): number {
  return syncer.output.split('seeding the standby from a snapshot').length - 1;
}

describe.concurrent('SIGKILL at any time', () => {
  test('replication resumes and the member matches the source', async () => {
    const { pair, load, more } = await underLoad(1);
    await using _ = pair;
    for (let round = 0; round < 3; round += 1) {
      await pair.syncer.kill();
      await more();
      pair.syncer.start();
      const member = pair.members[0];
      await member?.stop('SIGKILL');
      await more();
      member?.start();
      await pair.syncer.caughtUp();
    }
    await load.stop();
    await pair.untilEqual();
    expect(countSeedings(pair)).toBe(1);
  });
});

test('a second process exits without adding a learner to the source', async () => {
  await using pair = await ReplicaPair.start({ programs });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const before = await pair.source.etcdctl(['member', 'list']);
  await using second = await pair.createSyncer();
  second.start();
  expect(await second.exited()).toBe(3);
  expect(second.output).toContain('LISTEN_FAILED');
  expect(await pair.source.etcdctl(['member', 'list'])).toBe(before);
  await pair.source.etcdctl(['put', 'a', '1']);
  await pair.untilEqual();
});

describe.concurrent('lost state', () => {
  test('only the member that lost its disk gets a snapshot', async () => {
    const { pair, load, more } = await underLoad(3);
    await using _ = pair;
    const [member] = pair.members;
    if (member === undefined) throw new Error('no member');
    await pair.loseDisk(member);
    await more();
    member.start(['--initial-cluster-state=existing']);
    await more();
    await load.stop();
    await pair.untilEqual();
    expect(countSeedings(pair)).toBe(1);
  });

  test('all members are seeded again when standby.json is lost', async () => {
    const { pair, load, more } = await underLoad(1);
    await using _ = pair;
    await pair.syncer.kill();
    rmSync(join(pair.syncer.dataDir, 'standby.json'));
    await more();
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await load.stop();
    await pair.untilEqual();
    expect(countSeedings(pair)).toBe(2);
  });

  test('a stale copy of standby.json is detected', async () => {
    const { pair, load, more } = await underLoad(1);
    await using _ = pair;
    const record = join(pair.syncer.dataDir, 'standby.json');
    cpSync(record, `${record}.old`);
    await pair.syncer.kill();
    await more();
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await more();
    await pair.syncer.kill();
    cpSync(`${record}.old`, record);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await load.stop();
    await pair.untilEqual();
    expect(pair.syncer.output).toContain('STANDBY_BEGINS_ANEW');
  });
});
