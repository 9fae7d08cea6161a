import { cpSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import { until } from '../kit/until.ts';

const programs = await binariesFor('3.5');

/** A standby that follows, and requests of all kinds at its source. */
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

/** How often members were given a database that not all of them needed. */
function beginnings({ syncer }: ReplicaPair): number {
  return syncer.output.split('the standby begins with a database').length - 1;
}

describe.concurrent('killed at any time', () => {
  test.each([1, 3])('with %i members: we go on, and all are equal', async size => {
    const { pair, load, more } = await underLoad(size);
    await using _ = pair;
    for (let round = 0; round < 3; round += 1) {
      await pair.syncer.kill();
      await more();
      pair.syncer.start();
      const member = pair.members[round % size];
      await member?.stop('SIGKILL');
      await more();
      member?.start();
      await pair.syncer.caughtUp();
    }
    await load.stop();
    await pair.equal();
    expect(beginnings(pair)).toBe(1);
  });
});

test('a second process ends, and takes no seat in the source', async () => {
  await using pair = await ReplicaPair.start({ programs });
  pair.syncer.start();
  await pair.syncer.caughtUp();
  const before = await pair.source.etcdctl(['member', 'list']);
  await using second = await pair.another();
  second.start();
  expect(await second.exited()).toBe(3);
  expect(second.output).toContain('LISTEN_FAILED');
  expect(await pair.source.etcdctl(['member', 'list'])).toBe(before);
  await pair.source.etcdctl(['put', 'a', '1']);
  await pair.equal();
});

describe.concurrent('what is lost', () => {
  test('a member without its disk gets a database, and the others do not', async () => {
    const { pair, load, more } = await underLoad(3);
    await using _ = pair;
    const [member] = pair.members;
    if (member === undefined) throw new Error('no member');
    await pair.loseDisk(member);
    await more();
    member.start(['--initial-cluster-state=existing']);
    await more();
    await load.stop();
    await pair.equal();
    expect(beginnings(pair)).toBe(1);
  });

  test('without our data directory all members begin anew', async () => {
    const { pair, load, more } = await underLoad(1);
    await using _ = pair;
    await pair.syncer.kill();
    rmSync(join(pair.syncer.dataDir, 'standby.json'));
    await more();
    pair.syncer.start();
    await pair.syncer.caughtUp();
    await load.stop();
    await pair.equal();
    expect(beginnings(pair)).toBe(2);
  });

  test('an old copy of our record is noticed', async () => {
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
    await pair.equal();
    expect(pair.syncer.output).toContain('STANDBY_BEGINS_ANEW');
  });
});
