// @module-tag ci

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { GrpcProxy } from '../kit/grpc-proxy.ts';
import { PromotePair } from '../kit/promote-pair.ts';
import { both } from './bad-input-helpers.ts';

/** Even a third of this TTL is longer than the test's timeout. */
const TTL_SECONDS = 3_600;

/** Applications reach their etcd through `etcd grpc-proxy`, and so does etcd-syncer. */
describe('a destination behind grpc-proxy', () => {
  let promote: PromotePair;
  let proxy: GrpcProxy;

  beforeAll(async () => {
    promote = await PromotePair.start({ ...both, destinationSize: 3 });
    const { endpoints } = promote.pair.destination;
    proxy = await GrpcProxy.start({ programs: both.destination, endpoints });
    promote.pair.syncer.start([`--dest-endpoints=${proxy.url}`]);
    await promote.pair.syncer.caughtUp();
  });
  afterAll(async () => {
    await promote?.[Symbol.asyncDispose]();
    await proxy?.[Symbol.asyncDispose]();
  });

  test('replication under load survives a few seconds without quorum', async () => {
    const { source, destination, syncer } = promote.pair;
    let isStopped = false;
    const writing = (async () => {
      for (let i = 0; !isStopped; i += 1) await source.etcdctl(['put', `key/${i % 50}`, `${i}`]);
    })();
    const leader = await destination.leader();
    const killed = [leader, ...destination.members.filter(member => member !== leader)].slice(0, 2);
    for (const member of killed) await member.stop('SIGKILL');
    await sleep(6_000);
    for (const member of killed) member.start();
    await destination.ready();
    await sleep(3_000);
    isStopped = true;
    await writing;
    await syncer.caughtUp(60_000);
    expect(await promote.pair.settledDifferences()).toEqual([]);
  });

  test('a promotion renews the leases at once, although the proxy sends keepalives on its own schedule', async () => {
    const { source, destination, syncer } = promote.pair;
    const granted: string[] = [];
    for (let i = 0; i < 5; i += 1) {
      const [, id = ''] =
        /lease (\w+) granted/.exec(await source.etcdctl(['lease', 'grant', `${TTL_SECONDS}`])) ??
        [];
      granted.push(id);
      await source.etcdctl(['put', `leased/${i}`, 'v', `--lease=${id}`]);
    }
    await syncer.caughtUp();
    // After a restart, each lease has had its first keepalive.
    await syncer.kill('SIGTERM');
    syncer.start([`--dest-endpoints=${proxy.url}`]);
    await syncer.caughtUp();
    await sleep(3_000);
    const { code, status } = await promote.promote([`--dest-endpoints=${proxy.url}`]);
    expect(status.complete).toBe(true);
    expect(code).toBe(0);
    const remainingTtls = await Promise.all(granted.map(id => remaining(id)));
    for (const seconds of remainingTtls) expect(seconds).toBeGreaterThan(TTL_SECONDS - 60);

    async function remaining(id: string): Promise<number> {
      const output = await destination.etcdctl(['lease', 'timetolive', id]);
      return Number(/remaining\((\d+)s\)/.exec(output)?.[1]);
    }
  });
});
