import { expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { isWarm, isWriting, Replicas } from '../../kit/replicas.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const programs = release;

test('keeps the learner when --ha is turned on and off, and names it to another host that conflicts', async () => {
  await using replicas = await Replicas.start({ source: programs, destination: programs });
  const [first, second] = [replicas.at(0), replicas.at(1)];
  first.start(['--ha=false']);
  await first.caughtUp();
  const [seat] = await replicas.seats();
  await first.kill('SIGTERM');

  first.start();
  await first.until(isWriting);
  second.start();
  await second.until(isWarm);
  expect(await replicas.seats()).toEqual([seat]);
  await second.kill('SIGTERM');
  await first.kill('SIGTERM');

  first.start(['--ha=false']);
  await first.caughtUp();
  expect(await replicas.seats()).toEqual([seat]);
  expect(await replicas.settledDifferences()).toEqual([]);
  await first.kill('SIGTERM');

  second.start(['--ha=false']);
  expect(await second.exited()).toBe(3);
  expect(second.output).toContain(`etcdctl member remove ${seat?.id} --endpoints=`);
});
