import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { ErrorLog } from '../../../src/base/errors/error-log.ts';
import { replyJson } from '../../../src/base/http/reply.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { Metrics } from '../../../src/base/metrics.ts';
import { encodeCheckpoint } from '../../../src/checkpoint/checkpoint.ts';
import { loadConfig } from '../../../src/config/load.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { positionsFrame } from '../../../src/learner/ha/feed-frames.ts';
import {
  Contender,
  type ContenderPeriod,
  type ElectionEvent,
} from '../../../src/mirror/ha/contender.ts';
import { LOG_PATH } from '../../../src/mirror/sources/raft/ha/log-feed.ts';
import { PassiveFollower } from '../../../src/mirror/sources/raft/ha/passive-follower.ts';
import { HttpServer } from '../../../src/server/http/server.ts';
import { buildStatus } from '../../../src/server/status/build-status.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import { closeStorage, openStorage } from '../../../src/storage/data-dir/storage.ts';
import { checkpointWith } from '../../checkpoint/build.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';

const CLUSTER = 0xf00dn;
const LEASE_SECONDS = 10;

const logger = createLogger({ level: 'silent', format: 'json' });
const tls = { ca: undefined, cert: undefined, key: undefined };

/** A destination at which another instance is active until `leader` is set to undefined. */
class Destination {
  leader: string | undefined;
  polls = 0;
  checkpoint: Uint8Array | undefined;

  readonly client = {
    range: async ({ key }: { key: Uint8Array }) => {
      const isLeaderKey = Buffer.from(key).toString().endsWith('/leader');
      if (isLeaderKey && this.leader === undefined) this.polls += 1;
      if (!isLeaderKey && this.checkpoint !== undefined)
        return { kvs: [{ value: this.checkpoint }] };
      if (!isLeaderKey || this.leader === undefined) return { kvs: [] };
      const value = Buffer.from(JSON.stringify({ id: 'w', name: 'w', url: this.leader }));
      return { kvs: [{ value, create_revision: toLong(5n), lease: toLong(7n) }] };
    },
    grantOwnLease: async () => ({ id: 9n, ttl: LEASE_SECONDS }),
    revokeOwnLease: async () => ({}),
    txn: async () => ({ succeeded: true, header: { revision: toLong(6n) } }),
    failOver: () => undefined,
  } as unknown as EtcdClient;
}

async function endPeriod(period: ContenderPeriod<Parameters<typeof closeStorage>[0]>) {
  await closeStorage(period.data);
  await period.resign();
}

test.each([
  ['was following it campaigns first', LEASE_SECONDS, true],
  ['lost it long ago waits for the others', 60, false],
])(
  "after a dead active instance's lease expires, a passive instance that %s",
  async (_, seconds, isFirst) => {
    useFakeClock();
    const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-replica-'));
    const httpTokenFile = join(dataDir, 'token');
    writeFileSync(httpTokenFile, 'correct-horse-battery-staple\n');
    const http = new HttpServer({ listen: '127.0.0.1:0', tls, tokenFile: httpTokenFile }, logger);
    const positions = {
      commit: 0,
      confirmed: 0,
      checkpoint: 0,
      term: 1,
      versions: ['3.5.30'],
      voters: 3,
      eras: [],
    };
    http.add({
      method: 'GET',
      path: LOG_PATH,
      access: 'operator',
      handle: (_, response) => void response.write(positionsFrame(positions)),
    });
    const status = buildStatus('replicating', 1, [], undefined, { mode: 'mirror', source: 'raft' });
    const source = { ...status.source, cluster_id: CLUSTER.toString(16) };
    http.add({
      method: 'GET',
      path: '/status',
      access: 'open',
      handle: (_, response) =>
        replyJson(response, {
          ...status,
          source,
          destination: { ...status.destination, cluster_id: '0' },
        }),
    });
    await http.listen();
    const config = loadConfig({ dataDir, httpTokenFile, haLeaseTtl: `${LEASE_SECONDS}s` }, {});
    const metrics = new Metrics();
    const errors = new ErrorLog(logger, metrics);
    const destination = new Destination();
    destination.leader = `http://127.0.0.1:${http.port}`;
    const contender = new Contender({
      config,
      clusterId: CLUSTER,
      instanceId: 'r',
      client: destination.client,
      logger,
      errors,
      signal: new AbortController().signal,
      openFollower: async () => {
        const storage = await openStorage(new DataDir(dataDir), CLUSTER, 2 ** 20, () => undefined);
        return new PassiveFollower({ config, environment: {}, logger, errors, metrics }, storage);
      },
      close: closeStorage,
      heartbeatIntervalMs: 1_000,
      probeSource: async () => undefined,
      finishesPromotion: () => false,
      sourceFailure: () => undefined,
      isPromotionWaiting: () => false,
    });
    const events = new Set<ElectionEvent>();
    const leading = contender.elect(event => events.add(event)).then(endPeriod);
    await until(() => contender.isWarm, 'the passive instance to follow the active one');
    await http.close();
    // The polls continue until the lease expires. A gap in them would be a destination outage.
    await vi.advanceTimersByTimeAsync(seconds * 1_000);
    destination.leader = undefined;
    // Long enough for an instance that waits for the others to campaign too.
    await vi.advanceTimersByTimeAsync(1_000);
    await leading;
    expect(destination.polls === 1).toBe(isFirst);
    expect([...events]).toEqual(['other-active']);
    rmSync(dataDir, { recursive: true });
  },
);

test('no instance becomes active while the source has diverged, unless it is asked to promote', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-replica-'));
  const metrics = new Metrics();
  const errors = new ErrorLog(logger, metrics);
  const destination = new Destination();
  const own = checkpointWith({ clusterId: CLUSTER, index: 0, term: 0, revision: 1 });
  destination.checkpoint = encodeCheckpoint({ ...own, diverged: 'entry 5 differs from ours' });
  let isPromotionWaiting = false;
  const contender = new Contender({
    config: loadConfig({ dataDir }, {}),
    clusterId: CLUSTER,
    instanceId: 'r',
    client: destination.client,
    logger,
    errors,
    signal: new AbortController().signal,
    openFollower: async () => {
      const storage = await openStorage(new DataDir(dataDir), CLUSTER, 2 ** 20, () => undefined);
      const config = loadConfig({ dataDir }, {});
      return new PassiveFollower({ config, environment: {}, logger, errors, metrics }, storage);
    },
    close: closeStorage,
    heartbeatIntervalMs: 1_000,
    probeSource: async () => undefined,
    finishesPromotion: () => false,
    sourceFailure: () => undefined,
    isPromotionWaiting: () => isPromotionWaiting,
  });
  const events: ElectionEvent[] = [];
  const leading = contender.elect(event => events.push(event)).then(endPeriod);
  await until(() => contender.status.halted !== undefined, 'the instance to halt');
  expect(contender.status).toMatchObject({
    role: 'candidate',
    halted: 'entry 5 differs from ours',
  });
  expect(errors.recent.map(({ code }) => code)).toEqual(['SOURCE_HISTORY_DIVERGED']);
  expect(events).toEqual(['halted']);
  isPromotionWaiting = true;
  await leading;
  expect([contender.status.takeovers, contender.status.halted]).toEqual([1, undefined]);
  rmSync(dataDir, { recursive: true });
});
