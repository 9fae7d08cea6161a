import { expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { differences, readContents } from '../kit/compare.ts';
import { Pair } from '../kit/pair.ts';
import { isWarm, isWriting, Replicas } from '../kit/replicas.ts';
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
  const said = await member.call('KV/Txn', { success: [put, range] }).catch(refusalOf);
  expect(said).toContain('required revision is a future revision');
}

test('where members disagree, the destination is what the reference member is', async () => {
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
    const wanted = await readContents([reference ?? '']);
    await until(async () => {
      const there = await readContents(pair.destination.endpoints);
      return differences(wanted, there).length === 0;
    }, 'the destination to match');
    // The members really have diverged from each other.
    for (const url of others) {
      expect(differences(wanted, await readContents([url]))).not.toEqual([]);
    }
    const keys = [...wanted.keys.keys()].map(key => Buffer.from(key, 'hex').toString());
    expect(keys.filter(key => key.startsWith('by-0'))).toEqual([]);
    expect(keys.filter(key => key.startsWith('by-1'))).toHaveLength(ROUNDS);
    expect(pair.syncer.output).toContain('settled by the reference member');
    expect(pair.syncer.output).not.toContain('ENTRY_AMBIGUOUS');
    expect(pair.syncer.output).not.toContain('of all but the proposer');
  } finally {
    for (const member of members) member.close();
  }
});

test("after a takeover, the new active instance knows the reference member's results", async () => {
  const release = await binariesFor('3.5.30');
  await using replicas = await Replicas.start({
    source: release,
    destination: release,
    sourceSize: 3,
  });
  const [reference = ''] = replicas.source.endpoints;
  const [writer, standby] = [replicas.at(0), replicas.at(1)];
  const member = new MemberClient(reference);
  try {
    writer.start([`--reference-member=${reference}`]);
    await writer.caughtUp();
    standby.start([`--reference-member=${reference}`]);
    await standby.until(isWarm);
    await disagree(member, 'refused');
    await writer.caughtUp();
    await writer.kill('SIGKILL');
    await standby.until(isWriting);
    // This succeeds only where the key does not exist.
    await member.call('KV/Txn', {
      compare: [{ key: text('refused'), target: 'CREATE', result: 'EQUAL', create_revision: '0' }],
      success: [{ request_put: { key: text('made'), value: text('by all') } }],
    });
    await standby.caughtUp();
    const wanted = await readContents([reference]);
    expect(wanted.keys.size).toBe(1);
    const there = await readContents(replicas.destination.endpoints);
    expect(differences(wanted, there)).toEqual([]);
  } finally {
    member.close();
  }
});
