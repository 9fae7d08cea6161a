// @module-tag ci
// @module-tag data-safety

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import { toBigInt, toNumber } from '../../../src/etcd/client/int64.ts';
import { campaign, leaderKey, readLeader } from '../../../src/mirror/ha/leader-key.ts';
import { Leadership } from '../../../src/mirror/ha/leadership.ts';
import { encodeTxn } from '../../../src/mirror/writer/planner/encode.ts';
import { availableReleases } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { FaultLink } from '../../kit/fault-link.ts';
import { until } from '../../kit/until.ts';
import { UnguardedClient } from '../../kit/unguarded.ts';
import { CHECKPOINT_PREFIX } from '../writer/rig.ts';

const release = (await availableReleases()).at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

const logger = createLogger({ level: 'error', format: 'json' });
const LONG_TTL = 60;
/** Lease TTL in seconds, with a margin for slow machines. */
const SHORT_TTL = 2;
/**
 * Long enough for a keepalive to show in the remaining TTL, which etcd reports in whole seconds.
 */
const LOST_TTL = 6;

let destination: EtcdCluster;
let client: UnguardedClient;
let cluster = 0n;

beforeAll(async () => {
  destination = await EtcdCluster.start({ programs: release });
  client = open();
});

afterAll(async () => {
  client.close();
  await destination[Symbol.asyncDispose]();
});

function open(gate?: Leadership): UnguardedClient {
  const access = { tls: undefined, user: undefined, password: undefined, gate };
  return new UnguardedClient({ endpoints: destination.endpoints, ...access });
}

/** A key that no other test uses. */
function newKey() {
  cluster += 1n;
  return leaderKey(CHECKPOINT_PREFIX, cluster);
}

function replica(name: string) {
  return { id: `id of ${name}`, name, url: `http://${name}:9380` };
}

async function lead(key: ReturnType<typeof newKey>, name: string, ttlSeconds: number) {
  const mandate = await campaign(client, key, replica(name), ttlSeconds);
  if (mandate === undefined) throw new Error(`${name} lost the campaign`);
  const options = { client, key, instance: replica(name), ttlSeconds, logger };
  return { leadership: new Leadership(options, mandate), mandate };
}

async function leaseIds(): Promise<Set<bigint>> {
  return new Set(((await client.leases()).leases ?? []).map(({ ID }) => toBigInt(ID)));
}

function codeOf(attempt: () => void): string {
  try {
    attempt();
    return 'none';
  } catch (error) {
    return error instanceof SyncerError ? error.code : String(error);
  }
}

describe('leadership', () => {
  test('is won by exactly one candidate, and the others leave no lease behind', async () => {
    const key = newKey();
    const before = await leaseIds();
    const names = ['a', 'b', 'c', 'd'];
    const mandates = await Promise.all(
      names.map(name => campaign(client, key, replica(name), LONG_TTL)),
    );
    const won = mandates.filter(mandate => mandate !== undefined);
    expect(won).toHaveLength(1);
    const leader = await readLeader(client, key);
    expect(leader?.createRevision).toBe(won[0]?.createRevision);
    expect((await leaseIds()).size).toBe(before.size + 1);
  });

  test('outlives the lease TTL and ends immediately on resignation', async () => {
    const key = newKey();
    const { leadership, mandate } = await lead(key, 'a', SHORT_TTL);
    leadership.start(() => undefined);
    const end = mandate.grantedAtMs + 2 * SHORT_TTL * 1_000;
    await until(() => performance.now() > end, 'twice the lease TTL to pass');
    expect((await readLeader(client, key))?.createRevision).toBe(mandate.createRevision);
    await leadership.resign();
    expect(await readLeader(client, key)).toBeUndefined();
    expect(leadership.isHeld).toBe(false);
  });

  test('is reacquired with a new fence after it lapses', async () => {
    const key = newKey();
    const { leadership, mandate } = await lead(key, 'a', LONG_TTL);
    await client.leaseRevoke(mandate.leaseId);
    leadership.start(() => undefined);
    await until(async () => (await readLeader(client, key)) !== undefined, 'the leader key');
    await until(() => leadership.fence.createRevision > mandate.createRevision, 'a new fence');
    expect(leadership.isHeld).toBe(true);
    await leadership.resign();
  });

  test('is not lost to its own campaign whose response never arrived', async () => {
    const key = newKey();
    const { leadership, mandate } = await lead(key, 'a', LONG_TTL);
    await client.leaseRevoke(mandate.leaseId);
    const unacknowledged = await campaign(client, key, replica('a'), LONG_TTL);
    const lost: unknown[] = [];
    leadership.start(successor => lost.push(successor));
    const since = unacknowledged?.createRevision ?? 0;
    await until(() => lost.length > 0 || leadership.fence.createRevision > since, 'a new fence');
    expect([lost, leadership.isHeld]).toEqual([[], true]);
    await leadership.resign();
  });

  test('is lost if another instance led in the meantime, even one that has since resigned', async () => {
    const key = newKey();
    const { leadership, mandate } = await lead(key, 'a', LONG_TTL);
    await client.leaseRevoke(mandate.leaseId);
    const other = await lead(key, 'b', LONG_TTL);
    await other.leadership.resign();
    const successor = await new Promise(resolve => leadership.start(resolve));
    expect(successor).toMatchObject({ name: 'b' });
    expect(codeOf(() => leadership.check())).toBe('DEST_FENCED');
    // A campaign request sent before the other instance led must not win either.
    const last = replica('a');
    expect(await campaign(client, key, replica('a'), LONG_TTL, last)).toBeUndefined();
    expect(await readLeader(client, key)).toBeUndefined();
  });

  test('is not prolonged by keepalives whose responses are lost', async () => {
    const key = newKey();
    const [url = ''] = destination.endpoints;
    await using link = await FaultLink.start(url);
    const access = { tls: undefined, user: undefined, password: undefined, deadlineMs: 500 };
    const linked = new UnguardedClient({ endpoints: [link.url], ...access });
    const mandate = await campaign(linked, key, replica('a'), LOST_TTL);
    if (mandate === undefined) throw new Error('a lost the campaign');
    const options = { client: linked, key, instance: replica('a'), ttlSeconds: LOST_TTL, logger };
    const leadership = new Leadership(options, mandate);
    leadership.start(() => undefined);
    link.set({ holds: 'answers' });
    await until(() => !leadership.isHeld, 'the leadership to lapse');
    const remaining: number[] = [];
    await until(async () => {
      const { TTL } = await client.leaseTimeToLive(mandate.leaseId, false);
      remaining.push(toNumber(TTL));
      return (await readLeader(client, key)) === undefined;
    }, 'the lease to expire');
    // One keepalive may have been in flight when leadership lapsed.
    const later = remaining.slice(2);
    expect(later).toEqual(later.toSorted((a, b) => b - a));
    link.set({});
    await until(() => leadership.isHeld, 'leadership to be reacquired');
    await leadership.resign();
    linked.close();
  });

  test('blocks all mutating requests once it is lost to another instance', async () => {
    const key = newKey();
    const { leadership, mandate } = await lead(key, 'a', LONG_TTL);
    const gated = open(leadership);
    const kept = await gated.leaseGrant(0n, LONG_TTL);
    await client.leaseRevoke(mandate.leaseId);
    const other = await lead(key, 'b', LONG_TTL);
    const before = await leaseIds();
    const successor = await new Promise(resolve => leadership.start(resolve));
    expect(successor).toMatchObject({ name: 'b' });
    expect(codeOf(() => leadership.check())).toBe('DEST_FENCED');
    for (const attempt of [
      () => gated.leaseGrant(0n, LONG_TTL),
      () => gated.leaseRevoke(kept.id),
      () => gated.compact(1),
      () => gated.auth('RoleAdd', new Uint8Array(0)),
      () => gated.txn(new Uint8Array(0)),
    ]) {
      await expect(attempt()).rejects.toMatchObject({ code: 'DEST_FENCED' });
    }
    expect(await leaseIds()).toEqual(before);
    // Reads are still allowed.
    await gated.leases();
    gated.close();
    await leadership.resign();
    expect((await readLeader(client, key))?.name).toBe('b');
    await other.leadership.resign();
  });

  test('fences a transaction that arrives after the lease is gone', async () => {
    const key = newKey();
    const { leadership, mandate } = await lead(key, 'a', LONG_TTL);
    const checkpointKey = utf8ToByteString('__etcd_syncer__/fence');
    const send = (guardVersion: number) =>
      client.txn(
        encodeTxn(
          {
            checkpointKey,
            guardVersion,
            fence: leadership.fence,
            checkpoint: Buffer.from(String(guardVersion)),
            ops: new Map(),
          },
          txnLimits(128, 1_572_864),
        ),
      );
    expect((await send(0)).succeeded).toBe(true);
    await client.leaseRevoke(mandate.leaseId);
    expect((await send(1)).succeeded).toBe(false);
    // It also fails when another instance leads but has not acquired the checkpoint yet.
    const other = await lead(key, 'b', LONG_TTL);
    expect((await send(1)).succeeded).toBe(false);
    await other.leadership.resign();
    const { kvs } = await client.range({ key: Buffer.from(checkpointKey, 'latin1') });
    expect(Buffer.from(kvs?.[0]?.value ?? []).toString()).toBe('0');
  });
});
