// @module-tag ci
// @module-tag data-safety

import { mkdtempSync, writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Etcd3 } from 'etcd3';
import { expect } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { isActive, isWarm } from '../kit/ha-pair.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { Program } from '../kit/program.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';

const programs = await binariesFor('3.6');
const TTL = 6;
/** Short enough that the other instances send several keepalives while the test runs. */
const FLOOR = 12;

/** The applications of one cluster: they renew their leases every second. */
class Owners {
  readonly client: Etcd3;
  readonly renewed = new Set<string>();
  readonly #timer: NodeJS.Timeout;
  readonly #stream: ReturnType<Etcd3['leaseClient']['leaseKeepAlive']>;

  constructor({ endpoints }: EtcdCluster) {
    this.client = new Etcd3({ hosts: endpoints });
    this.#stream = this.client.leaseClient.leaseKeepAlive();
    // The stream reports its own cancellation as an error.
    void this.#stream.then(stream =>
      stream.on('error', () => undefined).on('data', () => undefined),
    );
    this.#timer = setInterval(async () => {
      const stream = await this.#stream;
      for (const ID of this.renewed) stream.write({ ID });
    }, 1_000);
  }

  async register(ID: string, keys: readonly string[]): Promise<void> {
    await this.client.leaseClient.leaseGrant({ ID, TTL });
    this.renewed.add(ID);
    for (const key of keys) await this.client.put(key).value('x').lease(ID);
  }

  async revoke(ID: string): Promise<void> {
    this.renewed.delete(ID);
    await this.client.leaseClient.leaseRevoke({ ID });
  }

  /** The granted TTL; 0 when the lease does not exist. */
  async ttlOf(ID: string): Promise<number> {
    return Number((await this.client.leaseClient.leaseTimeToLive({ ID })).grantedTTL);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    clearInterval(this.#timer);
    (await this.#stream).cancel();
    this.client.close();
  }
}

/** Lease IDs, named by the prefixes of their keys and by what their owners do at the promotion. */
const LEASE = {
  aMoves: '1',
  aDies: '2',
  bMoves: '3',
  bDies: '4',
  bothMoves: '5',
  keylessMoves: '6',
  bothStays: '7',
};

nightlyTest('drill').concurrent.each(['raft', 'watch'])(
  'when three pairs with --source=%s are promoted in turn, only the keys of dead clients expire',
  async kind => {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-token-'));
    await using _ = { [Symbol.asyncDispose]: () => rm(dir, { recursive: true }) };
    const token = join(dir, 'token');
    writeFileSync(token, '0123456789abcdef'.repeat(2), { mode: 0o600 });
    await using source = await EtcdCluster.start({ programs, flags: ['--max-learners=3'] });
    await using clone = await EtcdCluster.start({ programs });
    await using destination = await EtcdCluster.start({ programs });
    await using atSource = new Owners(source);
    await using atClone = new Owners(clone);
    await using moved = new Owners(destination);
    await atSource.register(LEASE.aMoves, ['a/moves']);
    await atSource.register(LEASE.aDies, ['a/dies']);
    await atSource.register(LEASE.bMoves, ['b/moves']);
    await atSource.register(LEASE.bDies, ['b/dies']);
    await atSource.register(LEASE.bothMoves, ['a/both', 'b/both']);
    await atSource.register(LEASE.keylessMoves, []);
    await atSource.register(LEASE.bothStays, ['a/shared', 'b/shared']);
    // The clone has the same lease IDs: one without keys here, one with a key of its own.
    await atClone.register(LEASE.aMoves, []);
    await atClone.register(LEASE.bMoves, ['c/moves']);

    const argsOf = (name: string, { endpoints }: EtcdCluster): string[] => [
      `--source=${kind}`,
      `--source-endpoints=${endpoints.join()}`,
      `--dest-endpoints=${destination.endpoints.join()}`,
      `--prefix=${name}/`,
      `--checkpoint-prefix=__etcd_syncer__/${name}/`,
      `--lease-ttl-floor=${FLOOR}s`,
      `--http-token-file=${token}`,
      '--auth=skip',
    ];
    const run = (args: readonly string[]) => Syncer.create([...args, '--join']);
    const command = async (words: readonly string[], args: readonly string[], by: Syncer) => {
      const at = [`--data-dir=${by.dataDir}`, `--http-listen=${by.httpAddress}`];
      await using program = new Program([...words, ...args, ...at]);
      expect(await program.exited(), program.stdout + program.stderr).toBe(0);
    };
    const promote = ['promote', '--leases-in-background', '--lease-grace=2', '--check'];
    const [ofA, ofB, ofC] = [argsOf('a', source), argsOf('b', source), argsOf('c', clone)];
    await using a = await run(ofA);
    await using b1 = await run([...ofB, '--ha', '--instance-name=b1']);
    await using b2 = await run([...ofB, '--ha', '--instance-name=b2']);
    await using c = await run(ofC);
    for (const syncer of [a, b1, c]) {
      syncer.start();
      await syncer.caughtUp();
    }
    b2.start();
    await b2.until(isWarm);
    await until(async () => (await moved.ttlOf(LEASE.keylessMoves)) > 0, 'all leases to arrive');
    const deleted: string[] = [];
    const watcher = await moved.client.watch().inRange({ start: 'a', end: 'd' }).create();
    watcher.on('delete', ({ key }) => deleted.push(String(key)));
    const isDeleted = (key: string) => until(() => deleted.includes(key), `${key} to be deleted`);

    await command(promote, ofA, a);
    for (const id of [LEASE.aMoves, LEASE.bothMoves, LEASE.keylessMoves]) moved.renewed.add(id);
    const ttls = [LEASE.aMoves, LEASE.bMoves, LEASE.bothMoves].map(id => moved.ttlOf(id));
    expect(await Promise.all(ttls)).toEqual([TTL, FLOOR, FLOOR]);
    // The source keeps this lease, as a dead source would: the instance of b/ must not keep it alive here.
    await isDeleted('a/dies');
    await atClone.revoke(LEASE.aMoves);
    await atSource.revoke(LEASE.keylessMoves);
    await atSource.revoke(LEASE.bothMoves);
    await isDeleted('b/both');

    await b1.kill('SIGKILL');
    await b2.until(isActive);
    await atSource.revoke(LEASE.aMoves);
    await moved.client.put('a/late').value('x').lease(LEASE.keylessMoves);
    await command(promote, ofB, b2);
    moved.renewed.add(LEASE.bMoves).add(LEASE.bothStays);
    // The last pair with keys on a lease restores its TTL.
    expect(await moved.ttlOf(LEASE.bothStays)).toBe(TTL);
    await isDeleted('b/dies');

    await command(promote, ofC, c);
    for (const syncer of [a, b2, c])
      await syncer.until(({ promotion }) => promotion?.step === 'done');
    await watcher.cancel();
    expect(deleted).toEqual(['a/dies', 'b/both', 'b/dies']);
    const keys = await moved.client.getAll().inRange({ start: 'a', end: 'd' }).keys();
    expect(keys).toEqual([
      'a/both',
      'a/late',
      'a/moves',
      'a/shared',
      'b/moves',
      'b/shared',
      'c/moves',
    ]);
    expect([await moved.ttlOf(LEASE.aDies), await moved.ttlOf(LEASE.aMoves)]).toEqual([0, TTL]);
  },
);
