// What the upgrade tests expect of a pair in replica mode.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { BULK, DATA, FAR_LESS_THAN_A_COPY, LEASED, type Sample } from './sample.ts';
import type { SampleServer } from './sample-server.ts';

/** After a failover, each cluster has its own value for this key. */
const DIVERGED = `${DATA}diverged`;

/**
 * Expects replication in the direction that `count` switchovers lead to: only the source can commit
 * by itself, its only learner is that of `syncer`, and the standby has its keys and revisions.
 */
export async function expectReplicating(
  sample: Sample,
  syncer: Syncer,
  count: number,
): Promise<void> {
  const reversed = count % 2 === 1;
  const source = reversed ? sample.destination : sample.source;
  const standby = reversed ? sample.source : sample.destination;
  await until(async () => {
    expect(await syncer.status()).toMatchObject({
      phase: 'replicating',
      switchover: { count, reversed },
    });
    expect(await source.membership()).toEqual({ voters: 1, learnerUrls: [syncer.peerUrl] });
    expect(await standby.membership()).toEqual({ voters: 3, learnerUrls: [] });
    return await source.isLeader();
  }, `the roles after ${count} switchovers`).catch((cause: unknown) => {
    throw new Error(`${cause}\n${syncer.output.slice(-6_000)}`, { cause });
  });
  const key = `${DATA}new-${count}`;
  await source.put(key, 'after the upgrade');
  await standby.untilValue(key, 'after the upgrade');
  expect(await standby.isLeader()).toBe(false);
  const keys = await source.keys(DATA);
  expect(keys.size).toBeGreaterThan(BULK.keys);
  expect(keys.get(`${DATA}followed`)?.value).toBe('yes');
  expect(keys.get(LEASED)?.lease).toMatch(/^[1-9]/);
  expect(await standby.keys(DATA)).toEqual(keys);
}

/** Expects that none of the servers has received a snapshot since the sample was restored. */
export async function expectNotSeeded(...servers: SampleServer[]): Promise<void> {
  for (const server of servers)
    expect(await server.receivedFromPeers(), server.name).toBeLessThan(FAR_LESS_THAN_A_COPY);
}

/** Starts etcd-syncer, and expects it to deliver the backlog with the same learner and no download. */
export async function resumeBacklog(
  sample: Sample,
  source: SampleServer,
  standby: SampleServer,
): Promise<Syncer> {
  const members = await source.memberIds();
  const syncer = await sample.run();
  await syncer.caughtUp();
  await standby.untilValue(`${DATA}backlog`, 'second');
  expect(await source.sentBytes()).toBeLessThan(FAR_LESS_THAN_A_COPY);
  expect(await source.memberIds()).toEqual(members);
  return syncer;
}

/** Expects that the promoted cluster's write has won, and that the old source's write was saved. */
export async function expectFailedBack(sample: Sample, syncer: Syncer): Promise<void> {
  await syncer.until(({ switchover }) => switchover?.failback?.step === 'completed');
  await expectReplicating(sample, syncer, 1);
  expect((await sample.source.get(DIVERGED))?.value).toBe('promoted');
  await expectNotSeeded(sample.destination);

  const folders = readdirSync(syncer.dataDir).filter(name => name.startsWith('failback-'));
  expect(folders).toHaveLength(1);
  const pathOf = (name: string): string => join(syncer.dataDir, ...folders, name);
  const readJson = (name: string): unknown => JSON.parse(readFileSync(pathOf(name), 'utf8'));
  const common = Number((await sample.source.get(`${DATA}followed`))?.modRevision);
  const revision = common + 1;
  const saved = {
    folder: expect.stringContaining('/failback-'),
    common_revision: common,
    revision,
    changes: 1,
    leases: 0,
    users: 0,
    roles: 0,
    cancels_watches: true,
  };
  expect((await syncer.status()).switchover?.failback?.saved).toMatchObject(saved);
  expect(readJson('summary.json')).toMatchObject({ format: 1, ...saved });
  expect(readJson('changes.jsonl')).toMatchObject({
    revision,
    type: 'put',
    key: DIVERGED,
    key_base64: btoa(DIVERGED),
    value_base64: btoa('old source'),
    lease: '0',
  });
  expect(readFileSync(pathOf('snapshot.db')).includes('old source')).toBe(true);
}
