// @module-tag ci
// @module-tag data-safety

import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { firstVariant, nightlyTest } from '../../kit/nightly.ts';
import { Program } from '../../kit/program.ts';
import { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { ZooKeeperRegistry } from '../sources/zookeeper/kit/registry.ts';
import type { Registry } from './registries.ts';

/*
 * The contract that every kind of source must meet. A new kind adds a row to KINDS and a Registry
 * that writes to it as its own clients would. The simulation checks the two kinds for etcd.
 */

const release = await binariesFor('3.5');

/** How to start each kind, and what that requires. */
const KINDS: Readonly<Record<string, readonly [() => Promise<Registry>, tags?: string[]]>> = {
  zookeeper: [() => ZooKeeperRegistry.start('observer'), ['zookeeper']],
  'zookeeper, as a client': [() => ZooKeeperRegistry.start('client'), ['zookeeper']],
};

/** A source, an etcd-syncer process that follows it, and the destination. */
class Fixture implements AsyncDisposable {
  readonly registry: Registry;
  readonly syncer: Syncer;
  readonly #destination: EtcdCluster;
  readonly client: Etcd3;

  private constructor(registry: Registry, syncer: Syncer, destination: EtcdCluster) {
    this.registry = registry;
    this.syncer = syncer;
    this.#destination = destination;
    this.client = new Etcd3({ hosts: destination.endpoints });
  }

  static async start(open: () => Promise<Registry>): Promise<Fixture> {
    const [registry, destination] = await Promise.all([
      open(),
      EtcdCluster.start({ programs: release }),
    ]);
    const endpoints = `--dest-endpoints=${destination.endpoints.join(',')}`;
    const syncer = await Syncer.create([...registry.flags, endpoints]);
    const fixture = new Fixture(registry, syncer, destination);
    await until(async () => {
      await registry.prepare(syncer);
      return true;
    }, 'the source to be prepared for replication');
    return fixture;
  }

  /** Returns the destination's keys, without etcd-syncer's own. */
  async keys(): Promise<Record<string, string>> {
    return await this.client.getAll().prefix('/').strings();
  }

  /** Runs `promote --accept-loss` with the options of `run`, which must not be running. */
  async promote(): Promise<{ code: number | null; output: string }> {
    const { dataDir, peerUrl, httpAddress } = this.syncer;
    await using program = new Program([
      'promote',
      '--accept-loss',
      ...this.registry.flags,
      `--dest-endpoints=${this.#destination.endpoints.join(',')}`,
      `--data-dir=${dataDir}`,
      `--listen-peer-urls=${peerUrl}`,
      `--http-listen=${httpAddress}`,
    ]);
    const code = await program.exited();
    return { code, output: program.stdout + program.stderr };
  }

  /** Freezes or thaws the destination. */
  signalDestination(signal: 'SIGSTOP' | 'SIGCONT'): void {
    this.#destination.members[0]?.signal(signal);
  }

  async expectKeys(keys: Readonly<Record<string, string>>): Promise<void> {
    await until(async () => {
      expect(await this.keys()).toEqual(keys);
      return true;
    }, 'the destination to match the source');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.client.close();
    await this.syncer[Symbol.asyncDispose]();
    await this.registry[Symbol.asyncDispose]();
    await this.#destination[Symbol.asyncDispose]();
  }
}

for (const [kind, [open, tags = []]] of firstVariant(Object.entries(KINDS))) {
  describe(`a ${kind} source`, { tags }, () => contract(open, kind));
}

// The simulation has the other kinds.
nightlyTest('variant')(
  'a ZooKeeper source never stalls silently',
  { tags: ['zookeeper'] },
  async () => {
    await using fixture = await Fixture.start(() => ZooKeeperRegistry.start('observer'));
    const { registry, syncer } = fixture;
    await registry.set('/key', '1');
    syncer.start();
    await syncer.caughtUp();
    fixture.signalDestination('SIGSTOP');
    await registry.set('/key', '2');
    const reached = await syncer.until(({ phase }) => phase === 'stalled');
    expect(reached).toMatchObject({
      stall: { side: 'destination' },
      verdict: { state: 'bad', side: 'destination', code: 'DEST_UNREACHABLE' },
    });
    expect(await syncer.code('/readyz')).toBe(503);
    expect(await syncer.get('/metrics')).toContain('etcd_syncer_phase{phase="stalled"} 1');
    await until(() => /REPLICATION_STALLED.*DEST_UNREACHABLE/.test(syncer.output), 'the log line');
    fixture.signalDestination('SIGCONT');
    await fixture.expectKeys({ '/key': '2' });
    await syncer.caughtUp();
    expect(await syncer.code('/readyz')).toBe(200);
  },
);

function contract(open: () => Promise<Registry>, kind: string): void {
  test('never appears at the destination in a state that it was not in', async () => {
    await using fixture = await Fixture.start(open);
    const { registry, syncer, client } = fixture;
    await registry.set('/first', '0');
    await registry.set('/second', '0');
    syncer.start();
    await syncer.caughtUp();
    const seen = { '/first': 0, '/second': 0 };
    const torn: string[] = [];
    const watcher = await client.watch().prefix('/').create();
    watcher.on('data', ({ events }) => {
      for (const { kv } of events) {
        seen[kv.key.toString() as keyof typeof seen] = Number(kv.value.toString());
      }
      // A watch response always contains whole revisions.
      const ahead = seen['/first'] - seen['/second'];
      if (ahead !== 0 && ahead !== 1) torn.push(JSON.stringify(seen));
    });
    for (let i = 1; i <= 200; i += 1) {
      await registry.set('/first', String(i));
      await registry.set('/second', String(i));
      // A ZooKeeper client can read a consistent state only if the nodes stop changing within eight
      // round trips.
      if (kind === 'zookeeper, as a client' && i % 3 === 0) {
        await until(() => seen['/second'] === i, 'the writes so far');
      }
    }
    await until(() => seen['/second'] === 200, 'the last write');
    await watcher.cancel();
    expect(torn).toEqual([]);
  });

  nightlyTest('variant')(
    'loses no keys while it is down, and is followed again when it returns',
    async () => {
      await using fixture = await Fixture.start(open);
      const { registry, syncer } = fixture;
      await registry.set('/kept', '1');
      syncer.start();
      await syncer.caughtUp();
      await registry.stop();
      await syncer.until(({ source }) => source.silent_seconds > 1);
      await syncer.kill('SIGTERM');
      // A process that starts while the source is down has seen no keys, and must not delete any.
      syncer.start();
      await syncer.until(({ last_errors }) => last_errors.length > 0);
      expect(await fixture.keys()).toEqual({ '/kept': '1' });
      await registry.start();
      await registry.set('/new', '2');
      await fixture.expectKeys({ '/kept': '1', '/new': '2' });
    },
  );

  nightlyTest('variant')('stops replication if its history diverges', async () => {
    await using fixture = await Fixture.start(open);
    const { registry, syncer } = fixture;
    await registry.set('/before', '1');
    await registry.stop();
    registry.backUp();
    await registry.start();
    syncer.start();
    for (let i = 0; i < 20; i += 1) await registry.set('/lost', String(i));
    await fixture.expectKeys({ '/before': '1', '/lost': '19' });
    await registry.stop();
    registry.restore();
    await registry.start();
    for (let i = 0; i < 30; i += 1) await registry.set('/other', String(i));
    expect(await syncer.exited()).toBe(3);
    expect(syncer.output).toContain('SOURCE_HISTORY_DIVERGED');
    expect(await fixture.keys()).toEqual({ '/before': '1', '/lost': '19' });
    // The standby may hold the better copy, so it can still be promoted.
    const { code, output } = await fixture.promote();
    expect(code, output).toBe(0);
    expect(await fixture.keys()).toEqual({ '/before': '1', '/lost': '19' });
  });
}
