// @module-tag ci
// @module-tag data-safety

import { readFileSync, statSync } from 'node:fs';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { nightlyTest } from '../../kit/nightly.ts';
import { freePortRange } from '../../kit/ports.ts';
import { headerOf, OrdinaryPair } from '../kit/ordinary-pair.ts';

const programs = await binariesFor('3.5');

nightlyTest('variant')(
  'a destination with a user, or without a connection, is refused, and both clusters stay as they were',
  async () => {
    await using pair = await OrdinaryPair.start({ programs });
    const { a, b } = pair;
    const instance = await pair.createInstance();
    await a.etcdctl(['put', 'production', 'x']);
    const closed = `--initial-advertise-peer-urls=http://127.0.0.1:${await freePortRange(13)}`;
    await pair.expectRefusal(instance, 'm0 could not connect to', 'run', closed);

    await b.etcdctl(['lease', 'grant', '600']);
    await b.etcdctl(['user', 'add', 'app:secret']);
    await pair.expectRefusal(instance, '(1 lease, 1 user besides', 'run');
  },
);

nightlyTest('variant')('a destination that runs etcd 3.4 is refused for its version', async () => {
  await using pair = await OrdinaryPair.start({ programs }, { programs: await binariesFor('3.4') });
  const instance = await pair.createInstance();
  await pair.a.etcdctl(['put', 'production', 'x']);
  await pair.expectRefusal(instance, 'the standby runs 3.4.', 'adopt', '--yes');
  await pair.expectRefusal(instance, 'the standby runs 3.4.', 'run');
});

test('a write during the adoption survives, and the cluster is given back', async () => {
  await using pair = await OrdinaryPair.start({ programs });
  const { a, b } = pair;
  const instance = await pair.createInstance();
  await a.etcdctl(['put', 'production', 'x']);
  const [atSource, atDestination] = await pair.describe();
  instance.start();
  await instance.untilLogged('"reserving"');
  instance.signal('SIGSTOP');
  // Whether or not the cluster has a quorum now, it commits this once the instance continues.
  const write = b.etcdctl(['put', 'late', 'x', '--command-timeout=60s']);
  const metrics = async () => await (await fetch(`${b.endpoints}/metrics`)).text();
  await expect.poll(metrics).toMatch(/started_total.grpc_method="Put".* 1$/m);
  instance.signal('SIGCONT');
  await write;
  expect(await instance.exited()).toBe(3);
  expect(instance.output).toContain('a client wrote to it during the adoption');
  expect(await pair.describe()).toEqual([atSource, atDestination?.replace(/^1/, '2')]);
});

nightlyTest('variant')('without --json, `adopt` prints no JSON log among its text', async () => {
  await using pair = await OrdinaryPair.start({ programs, size: 1 });
  await pair.a.etcdctl(['put', 'production', 'x']);
  const { code, output } = await pair.run(await pair.createInstance(), 'adopt', '--yes');
  expect(code, output).toBe(0);
  expect(output).toContain('is now the standby');
  expect(output).not.toContain('"level":');
});

nightlyTest('variant')('a mirror is converted, and released', async () => {
  await using pair = await OrdinaryPair.start({ programs: await binariesFor('3.6') });
  const { a, b } = pair;
  const instance = await pair.createInstance();
  const overwrite = ['adopt', `--overwrite=${(await headerOf(b)).id}`, '--yes', '--json'] as const;
  await a.etcdctl(['put', 'mirrored', 'x']);
  instance.start(['--mode=mirror']);
  await instance.caughtUp();
  await instance.kill('SIGTERM');
  await pair.expectRefusal(instance, overwrite[1], 'run');
  await b.etcdctl(['put', 'only-at-the-mirror', 'x']);
  const watching = new Etcd3({ hosts: b.endpoints });
  const watcher = await watching.watch().key('mirrored').create();
  await pair.expectRefusal(instance, '1 watcher', ...overwrite, '--force');
  await watcher.cancel();
  watching.close();
  await pair.expectRefusal(instance, 'keys that the source lacks', ...overwrite);
  await b.etcdctl(['del', 'only-at-the-mirror']);

  const { saved } = JSON.parse(await pair.succeed(instance, ...overwrite));
  expect(readFileSync(saved).includes('only-at-the-mirror')).toBe(true);
  expect(statSync(saved).mode & 0o777).toBe(0o600);
  instance.start();
  await pair.expectReplication(a);
  await instance.caughtUp();
  expect((await pair.run(instance, 'leave', '--release-standby')).output).toContain(
    'stop etcd-syncer first',
  );

  await instance.kill();
  expect(await pair.succeed(instance, 'leave', '--release-standby')).toContain('is released');
  await b.etcdctl(['put', 'its-own', 'x']);
  expect((await headerOf(b)).revision).toBe((await headerOf(a)).revision + 1);
  expect((await pair.describe()).map(text => text.trim().split('\n').length)).toEqual([1, 1]);
  await pair.expectRefusal(instance, 'SEAT_LEFT', 'run');
});
