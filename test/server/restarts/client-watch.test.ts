import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { probeClientTrust } from '../../../src/client-apps/certificates/client-trust.ts';
import { PairAccess } from '../../../src/clusters/primary/pair-access.ts';
import type { Context } from '../../../src/config/context.ts';
import { loadConfig } from '../../../src/config/load.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { storeRevision } from '../../../src/promotion/stored-revision.ts';
import { ClientWatch, clientsFile, UNEXAMINED } from '../../../src/server/restarts/client-watch.ts';
import { EMPTY_STATUS } from '../../../src/server/status/build-status.ts';
import type { Status } from '../../../src/server/status/status.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';

function newContext(): Context {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-clients-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const logger = createLogger({ level: 'silent', format: 'json' });
  return { config: loadConfig({ dataDir }, {}), logger } as Context;
}

test("a reversed pair's standby is tested at the reversed endpoints", async () => {
  await using server = createServer(socket => socket.destroy()).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const trust = await probeClientTrust({
    ...newContext().config,
    sourceEndpoints: [`http://${address}`],
    destEndpoints: [],
    reversedEndpoints: [`https://${address}`],
  });
  expect(trust).toMatchObject({ reason: `the standby at https://${address} requires TLS` });
});

test('a rejection outlasts a failed test, but not a change of direction', async () => {
  const context = newContext();
  const file = clientsFile(context);
  const rejection = { reason: 'requires TLS', remedy: 'use one scheme' };
  await file.save({ clients: { ...UNEXAMINED, rejection }, revisionGap: 0, keys: 0 });
  let switchover = { count: 0, reversed: false };
  const destination = { revision_state: 'high' };
  const watch = new ClientWatch(context, {
    facts: () =>
      ({ phase: 'replicating', source: {}, positions: {}, destination, switchover }) as Status,
    currentConfig: () => Promise.reject(new Error('unavailable')),
  });
  await using _polling = await watch.start();
  await until(async () => (await file.load())?.revisionGap === 'high', 'the first survey');
  expect(watch.clients.rejection).toEqual(rejection);

  switchover = { count: 1, reversed: true };
  await until(async () => !(await file.load())?.clients.rejection, 'the end of the rejection');
  expect(watch.clients.rejection).toBeUndefined();
});

test.each(['mirror', 'replica'])("a %s's forecast counts a dead primary's lead", async mode => {
  const context = newContext();
  const { lastCaughtUp } = context.config.dataDir;
  lastCaughtUp.record(60_000, 1);
  await until(async () => ((await lastCaughtUp.sinceMs()) ?? 0) > 59_000, 'the stored time');
  await clientsFile(context).save({ clients: UNEXAMINED, revisionGap: 0, keys: 0 });
  const status = {
    ...EMPTY_STATUS,
    mode,
    phase: 'replicating',
    source: { ...EMPTY_STATUS.source, cluster_id: 'a' },
    positions: { ...EMPTY_STATUS.positions, source_revision: 2 },
    caught_up_at: new Date(0).toISOString(),
  } as Status;
  const watch = new ClientWatch(context, {
    facts: () => status,
    currentConfig: () => Promise.reject(new Error('unavailable')),
  });
  watch.sample(status, 60_000);
  const forecast = () => watch.skipIn(status, 60_000)?.revisions ?? 0;
  await storeRevision(context, 0xan, 50_002);
  await using _polling = await watch.start();
  await until(() => forecast() > 50_000, 'the stored revision');
  expect(forecast()).toBeLessThan(200_000);
});

test.each(['mirror', 'replica'])(
  "a %s with skip-compaction notices Kubernetes' arrival between surveys, and reads nothing at rest",
  async mode => {
    const context = newContext();
    const endpoints = { sourceEndpoints: [], destEndpoints: [] };
    const config = {
      ...context.config,
      ...endpoints,
      mode,
      skipCompaction: true,
    } as Context['config'];
    const stored = new Set<string>();
    const range = vi.fn(async ({ key }: { key: Uint8Array }) => ({
      kvs: stored.has(Buffer.from(key).toString()) ? [{ key, value: key }] : [],
    }));
    // The survey takes so many requests that the next one is an hour away.
    const survey = { clients: UNEXAMINED, keys: 0, requests: 36_000 };
    vi.spyOn(PairAccess.prototype, 'use')
      .mockResolvedValueOnce(survey)
      .mockImplementation((_, request) => request({ range } as unknown as EtcdClient));
    onTestFinished(() => void vi.restoreAllMocks());
    useFakeClock();
    let [revision, polls] = [1, 0];
    const facts = (): Status => {
      polls += 1;
      const position =
        mode === 'replica'
          ? { replica: {}, destination: { revision } }
          : { positions: { source_revision: revision } };
      const source = { cluster_id: 'a' };
      return { ...EMPTY_STATUS, mode, phase: 'replicating', source, ...position } as Status;
    };
    const watch = new ClientWatch(
      { ...context, config },
      { facts, currentConfig: async () => config },
    );
    await using _polling = await watch.start();
    const pollUntil = (isDone: () => boolean, what: string) =>
      until(() => {
        vi.advanceTimersByTime(10_000);
        return isDone();
      }, what);
    await pollUntil(() => polls > 2, 'a poll at rest');
    expect(range).not.toHaveBeenCalled();

    stored.add('/registry/namespaces/default');
    revision += 1;
    await pollUntil(() => watch.clients.isKubernetes || polls > 8, 'later polls');
    expect((await clientsFile(context).load())?.clients.isKubernetes).toBe(true);
  },
);
