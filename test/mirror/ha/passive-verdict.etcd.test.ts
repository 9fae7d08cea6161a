// @module-tag nightly
// @module-tag variant

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { HaPair } from '../../kit/ha-pair.ts';
import { changeRootPassword } from '../../kit/root-password.ts';

const programs = await binariesFor('3.6');

test('a passive instance notices a rejected login and a dead destination, without raft entries', async () => {
  const syncerArgs = ['--source-user=root:secret', '--auth=skip'];
  await using ha = await HaPair.start({ source: programs, destination: programs, syncerArgs });
  await ha.source.etcdctl(['user', 'add', 'root:secret']);
  await ha.source.etcdctl(['auth', 'enable']);
  await ha.startActive();
  const passive = ha.at(1);
  passive.start();
  const expectVerdict = (verdict: object) =>
    expect
      .poll(async () => (await passive.status()).verdict, { timeout: 30_000 })
      .toMatchObject(verdict);
  await expectVerdict({ state: 'good' });
  await expect
    .poll(async () => (await passive.status()).overview, { timeout: 30_000 })
    .toMatchObject({
      primary: { cluster: 'source' },
      source: { role: 'primary', members: [{ name: 'm0', role: 'leader', state: 'up' }] },
      failover: { answer: 'yes' },
    });

  const addsEntries = async (): Promise<boolean> => {
    const before = (await passive.status()).ha?.passive?.durable;
    await sleep(3_000);
    return (await passive.status()).ha?.passive?.durable !== before;
  };
  await expect.poll(addsEntries, { timeout: 30_000 }).toBe(false);

  await changeRootPassword(ha.source, 'secret', 'rotated');
  await expectVerdict({ state: 'warning', side: 'source', code: 'SOURCE_UNAUTHORISED' });
  await ha.destination.members[0]?.stop('SIGKILL');
  await expectVerdict({ side: 'destination', code: 'DEST_UNREACHABLE' });
});
