// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { differences, readContents } from '../kit/compare.ts';
import { HaPair, isActive, isWarm } from '../kit/ha-pair.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { until } from '../kit/until.ts';
import { MemberClient, refusalOf } from '../oracle/client.ts';

const ROUNDS = 3;
const text = (key: string): Buffer => Buffer.from(key);

/**
 * Sends a transaction with a put and a failing range. The member that proposes it rejects all of
 * it, while the others skip the range and apply the put.
 */
async function disagree(member: MemberClient, key: string): Promise<void> {
  const range = { request_range: { key: text('none'), revision: '999999' } };
  const put = { request_put: { key: text(key), value: text('of all but the proposer') } };
  const rejection = await member.call('KV/Txn', { success: [put, range] }).catch(refusalOf);
  expect(rejection).toContain('required revision is a future revision');
}

test('the destination follows the reference member when members apply an entry differently', async () => {
  const source = await binariesFor('3.5.30');
  await using pair = await Pair.start({ source, destination: source, sourceSize: 3 });
  const [reference, ...others] = pair.source.endpoints;
  const members = pair.source.endpoints.map(url => new MemberClient(url));
  const start = (): void => pair.syncer.start([`--reference-member=${reference}`]);
  try {
    start();
    await pair.syncer.caughtUp();
    for (let round = 0; round < ROUNDS; round += 1) {
      for (const [i, member] of members.entries()) await disagree(member, `by-${i}/${round}`);
      await members[1]?.call('KV/Put', { key: text(`agreed/${round}`), value: text('by all') });
      if (round === 1) {
        await pair.syncer.kill('SIGKILL');
        start();
      }
    }
    const expected = await readContents([reference ?? '']);
    await until(async () => {
      const actual = await readContents(pair.destination.endpoints);
      return differences(expected, actual).length === 0;
    }, 'the destination to match');
    // The members really have diverged from each other.
    for (const url of others) {
      expect(differences(expected, await readContents([url]))).not.toEqual([]);
    }
    const keys = [...expected.keys.keys()].map(key => Buffer.from(key, 'hex').toString());
    expect(keys.filter(key => key.startsWith('by-0'))).toEqual([]);
    expect(keys.filter(key => key.startsWith('by-1'))).toHaveLength(ROUNDS);
    expect(pair.syncer.output).toContain('settled an ambiguous entry using the reference member');
    expect(pair.syncer.output).not.toContain('ENTRY_AMBIGUOUS');
    expect(pair.syncer.output).not.toContain('of all but the proposer');
  } finally {
    for (const member of members) member.close();
  }
});

nightlyTest('variant')(
  "after a takeover, the new active instance knows the reference member's results",
  async () => {
    const release = await binariesFor('3.5.30');
    await using haPair = await HaPair.start({
      source: release,
      destination: release,
      sourceSize: 3,
    });
    const [reference = ''] = haPair.source.endpoints;
    const [active, passive] = [haPair.at(0), haPair.at(1)];
    const member = new MemberClient(reference);
    try {
      active.start([`--reference-member=${reference}`]);
      await active.caughtUp();
      passive.start([`--reference-member=${reference}`]);
      await passive.until(isWarm);
      await disagree(member, 'refused');
      await active.caughtUp();
      await active.kill('SIGKILL');
      await passive.until(isActive);
      // This succeeds only where the key does not exist.
      await member.call('KV/Txn', {
        compare: [
          { key: text('refused'), target: 'CREATE', result: 'EQUAL', create_revision: '0' },
        ],
        success: [{ request_put: { key: text('made'), value: text('by all') } }],
      });
      await passive.caughtUp();
      const expected = await readContents([reference]);
      expect(expected.keys.size).toBe(1);
      const actual = await readContents(haPair.destination.endpoints);
      expect(differences(expected, actual)).toEqual([]);
    } finally {
      member.close();
    }
  },
);
