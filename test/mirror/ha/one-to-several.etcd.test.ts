// @module-tag ci

import { expect, test } from 'vitest';
import { availableReleases } from '../../kit/binaries.ts';
import { HaPair, isActive, isWarm } from '../../kit/ha-pair.ts';
import { Program } from '../../kit/program.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
const programs = release;

test('keeps the learner when --ha is turned on and off, and names it to another host that conflicts', async () => {
  await using instances = await HaPair.start({ source: programs, destination: programs });
  const [first, second] = [instances.at(0), instances.at(1)];
  first.start(['--ha=false']);
  await first.caughtUp();
  const [learner] = await instances.learners();
  await first.kill('SIGTERM');

  first.start();
  await first.until(isActive);
  second.start();
  await second.until(isWarm);
  expect(await instances.learners()).toEqual([learner]);
  await second.kill('SIGTERM');
  await first.kill('SIGTERM');

  first.start(['--ha=false']);
  await first.caughtUp();
  expect(await instances.learners()).toEqual([learner]);
  expect(await instances.settledDifferences()).toEqual([]);
  await first.kill('SIGTERM');

  second.start(['--ha=false']);
  expect(await second.exited()).toBe(3);
  expect(second.output).toContain(`etcdctl member remove ${learner?.id} --endpoints=`);
});

test('`leave` removes the learner that another instance added, once that one has stopped', async () => {
  await using instances = await HaPair.start({ source: programs, destination: programs });
  const [first, second] = [instances.at(0), instances.at(1)];
  const leave = async (code = 0) => {
    await using program = new Program([
      'leave',
      `--source-endpoints=${instances.source.endpoints}`,
      `--dest-endpoints=${instances.destination.endpoints}`,
      `--data-dir=${first.dataDir}`,
    ]);
    expect(await program.exited(), program.stderr).toBe(code);
    return program.stdout + program.stderr;
  };
  first.start();
  await first.caughtUp();
  await first.kill('SIGTERM');
  await leave();
  second.start();
  await second.caughtUp();
  const [learner] = await instances.learners();

  expect(await leave(3)).toContain('the learner remains');
  expect(await instances.learners()).toEqual([learner]);
  await second.kill('SIGTERM');
  expect(await leave()).toContain(`Removed learner ${learner?.id}`);
  expect(await instances.learners()).toEqual([]);
});

test('`leave` at a running instance says that another one will add a learner', async () => {
  await using instances = await HaPair.start({ source: programs, destination: programs });
  await instances.startActive(0);
  await using leave = new Program(['leave', `--data-dir=${instances.at(0).dataDir}`]);
  expect(await leave.exited(), leave.stderr).toBe(0);
  expect(leave.stdout).toMatch(/^Removed learner.*will take over and add a new learner/s);
});
