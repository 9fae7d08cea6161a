// @module-tag ci

import { expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { loadConfig } from '../../src/config/load.ts';
import { DatabaseSizes, databaseSizeFromMetrics } from '../../src/download/database-sizes.ts';
import { MemberMetrics } from '../../src/etcd/client/member-metrics.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { releasesForLongSuites } from '../kit/releases.ts';

const releases = await releasesForLongSuites(1);
const logger = createLogger({ level: 'silent', format: 'json' });
const QUOTA_BYTES = 50_000_000;

test.each(releases)(
  'reads the size and quota of etcd $version, even without a login',
  async programs => {
    await using source = await EtcdCluster.start({
      programs,
      flags: [`--quota-backend-bytes=${QUOTA_BYTES}`],
    });
    const list = await source.etcdctl(['member', 'list']);
    const id = BigInt(`0x${list.split(',', 1)[0]}`);
    const sizes = await DatabaseSizes.open({ config: loadConfig({}, {}), environment: {}, logger });
    try {
      const found = {
        memberId: id,
        bytes: expect.toSatisfy((bytes: number) => bytes >= 16_384 && bytes < 1_000_000),
        usedBytes: expect.toSatisfy((bytes: number) => bytes >= 16_384 && bytes < 1_000_000),
        quotaBytes: QUOTA_BYTES,
        entries: expect.toSatisfy((entries: number) => entries > 3),
      };
      const members = [{ id, clientUrls: source.endpoints }];
      expect(await sizes.read(members)).toEqual([found]);
      for (const args of [
        ['user', 'add', 'root:root-password'],
        ['user', 'grant-role', 'root', 'root'],
        ['auth', 'enable'],
      ]) {
        await source.etcdctl(args);
      }
      expect(await sizes.read(members)).toEqual([found]);
      // Another cluster may answer at the URL that a member names.
      expect(await sizes.read([{ id: id + 1n, clientUrls: source.endpoints }])).toEqual([]);
    } finally {
      sizes.close();
    }
  },
);

test('finds no size in a response without etcd size metrics', () => {
  expect(databaseSizeFromMetrics(new MemberMetrics('<html>'))).toBeUndefined();
  expect(
    databaseSizeFromMetrics(new MemberMetrics('etcd_server_id{server_id="a"} 1\n')),
  ).toBeUndefined();
});

test('omits members that do not respond and skips URLs that are not HTTP', async () => {
  const sizes = await DatabaseSizes.open({ config: loadConfig({}, {}), environment: {}, logger });
  try {
    const clientUrls = ['http://127.0.0.1:1', 'unix:///nowhere', 'nonsense'];
    expect(await sizes.read([{ id: 1n, clientUrls }])).toEqual([]);
  } finally {
    sizes.close();
  }
});
