// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { atNight } from '../kit/nightly.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { until } from '../kit/until.ts';

const programs = await binariesFor('3.5');
const ROUNDS = atNight('more-seeds', 3) ?? 1;

test('after SIGKILL at any time, replication resumes and the member matches the source', async () => {
  await using pair = await ReplicaPair.start({ programs });
  const { syncer, source } = pair;
  const [member] = pair.members;
  syncer.start();
  await syncer.caughtUp();
  await using load = new Load({ endpoints: source.endpoints, seed: 1, pauseMs: PAUSE_MS });
  const more = async (): Promise<void> => {
    const before = load.done;
    await until(() => load.done >= before + 50, 'some requests');
  };
  await more();
  for (let round = 0; round < ROUNDS; round += 1) {
    await syncer.kill();
    await more();
    syncer.start();
    await member?.stop('SIGKILL');
    await more();
    member?.start();
    await syncer.caughtUp();
  }
  await load.stop();
  await pair.untilEqual();
  expect(syncer.output.match(/seeding the standby from a snapshot/g)).toHaveLength(1);
});
