// @module-tag nightly

import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { describe, expect } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { longTest } from '../kit/long.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { releasePairs } from './auth-helpers.ts';

const TTL = 20;
const LEASES = 200;
const KEEPALIVE_INTERVAL_MS = 4_000;
const pairs = await releasePairs([['3.5.30', '3.5.30']], [['3.6.14', '3.7.1']]);

/** Renews leases at the source, as their owners would. */
class Owner {
  readonly #done: Promise<void>;
  #stopped = false;

  constructor(client: Etcd3, ids: readonly string[]) {
    this.#done = this.#renew(client, ids);
    this.#done.catch(() => undefined);
  }

  async #renew(client: Etcd3, ids: readonly string[]): Promise<void> {
    const stream = await client.leaseClient.leaseKeepAlive();
    stream.on('error', () => undefined);
    while (!this.#stopped) {
      for (const ID of ids) stream.write({ ID });
      await sleep(KEEPALIVE_INTERVAL_MS);
    }
    stream.cancel();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
  }
}

/** Watches the leased keys at the destination, where a delete means that a lease expired. */
async function watchDeletes(client: Etcd3): Promise<string[]> {
  const deleted: string[] = [];
  const watcher = await client.watch().prefix('leased/').create();
  watcher.on('delete', ({ key }) => deleted.push(key.toString()));
  return deleted;
}

describe.each(pairs)('leases with the TTL of the source, %s', (_, source, destination) => {
  longTest(
    'no live lease expires while the destination changes its leader, and revoked leases are removed',
    async () => {
      await using from = await EtcdCluster.start({ programs: source });
      await using to = await EtcdCluster.start({ programs: destination, size: 3 });
      await using syncer = await Syncer.create([
        `--source-endpoints=${from.endpoints.join(',')}`,
        `--dest-endpoints=${to.endpoints.join(',')}`,
        '--lease-ttl-floor=0',
        '--join',
      ]);
      syncer.start();
      await syncer.caughtUp();
      const owner = new Etcd3({ hosts: from.endpoints });
      const reader = new Etcd3({ hosts: to.endpoints });
      // Negative IDs are legal; some leases have no key at all.
      const ids = Array.from({ length: LEASES }, (_, i) => String(i % 2 === 0 ? i + 1 : -(i + 1)));
      for (const [i, ID] of ids.entries()) {
        await owner.leaseClient.leaseGrant({ ID, TTL });
        if (i % 4 !== 0) await owner.put(`leased/${i}`).value('v').lease(ID);
      }
      const renewal = new Owner(owner, ids);
      await until(async () => {
        const { leases } = await reader.leaseClient.leaseLeases();
        return leases.length === LEASES;
      }, 'the leases to arrive');
      await syncer.caughtUp();
      const keys = await reader.getAll().prefix('leased/').count();
      expect(keys).toBe((LEASES * 3) / 4);
      const deleted = await watchDeletes(reader);
      // Kill the leader, and restart it after another member has been elected.
      const leader = await to.leader();
      await leader.stop('SIGKILL');
      await sleep(8_000);
      leader.start();
      await to.ready();
      // Freeze a member: its connections stay open, but it does not respond.
      const frozen = to.members[0];
      frozen?.signal('SIGSTOP');
      await sleep(8_000);
      frozen?.signal('SIGCONT');
      await until(async () => (await syncer.status()).lag.entries === 0, 'the lag to reach zero');
      const { leases } = await reader.leaseClient.leaseLeases();
      expect(leases.map(({ ID }) => ID).sort()).toEqual([...ids].sort());
      expect(await reader.getAll().prefix('leased/').count()).toBe(keys);
      expect(deleted).toEqual([]);
      expect(syncer.output).not.toContain('DEST_LEASE_LOST');

      // Leases that are revoked at the source disappear from the destination.
      for (const ID of ids.slice(0, LEASES / 2)) await owner.leaseClient.leaseRevoke({ ID });
      await until(async () => {
        return (await reader.leaseClient.leaseLeases()).leases.length === LEASES / 2;
      }, 'half of the leases to be revoked');
      expect(await reader.getAll().prefix('leased/').count()).toBe(keys / 2);
      await renewal.stop();
      owner.close();
      reader.close();
    },
  );
});
