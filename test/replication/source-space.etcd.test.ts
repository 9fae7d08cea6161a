// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { expect, test } from 'vitest';
import type { Status } from '../../src/server/status/status.ts';
import { bulkKey, fill } from '../kit/bulk.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { settledDifferences } from '../kit/compare.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { firstRelease } from '../kit/nightly.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { Syncer } from '../kit/syncer.ts';
import { outgrowLog, shortLog } from './snapshot-helpers.ts';

const releases = await releasesForLongSuites(1);
const KEYS = 10_000;
const VALUE = 'x'.repeat(1_000);
const QUOTA_BYTES = 60_000_000;
/** The number of concurrent puts in a round, and the pause between rounds. */
const PUTS = 30;
const ROUND_MS = 100;

/** Overwrites random keys and compacts old revisions, as a source's clients do. */
class Overwrites implements AsyncDisposable {
  readonly #client: Etcd3;
  readonly #running: Promise<void>;
  #isStopped = false;
  done = 0;

  constructor({ endpoints }: EtcdCluster) {
    this.#client = new Etcd3({ hosts: endpoints });
    this.#running = this.#run();
  }

  /** Throws the error of the first put that was rejected. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    await this.#running.catch(() => undefined);
    this.#client.close();
  }

  async #run(): Promise<void> {
    for (let round = 0; !this.#isStopped; round += 1) {
      const keys = Array.from({ length: PUTS }, () => bulkKey(Math.floor(Math.random() * KEYS)));
      const responses = await Promise.all(
        keys.map(key => this.#client.put(key).value(`${round} ${VALUE}`).exec()),
      );
      this.done += PUTS;
      const revision = responses[0]?.header.revision ?? '0';
      if (round % 10 === 0) await this.#client.kv.compact({ revision, physical: false });
      await sleep(ROUND_MS);
    }
  }
}

test.each(firstRelease(releases))(
  '$version: a source that fills up while sending a snapshot stays writable, and replication starts later',
  async programs => {
    const flags = [...shortLog(programs), `--quota-backend-bytes=${QUOTA_BYTES}`];
    await using source = await EtcdCluster.start({ programs, flags });
    await using destination = await EtcdCluster.start({ programs });
    await fill({ endpoints: source.endpoints, from: 0, to: KEYS }, () => VALUE);
    await outgrowLog(source, programs);
    await using link = await FaultLink.start();
    await using syncer = await Syncer.create([
      `--source-endpoints=${source.endpoints[0]}`,
      `--dest-endpoints=${destination.endpoints[0]}`,
      `--initial-advertise-peer-urls=${link.url}`,
      // A download in gzip would bypass the slow link.
      '--compression=off',
    ]);
    link.target = syncer.peerUrl;
    // At this rate the snapshot takes three minutes, in which the writes add up to several times
    // the quota.
    link.set({ bytesPerSecond: 64 * 1024 });
    await using writes = new Overwrites(source);
    await source.addLearner(link.url);
    syncer.start();
    const isReported = (status: Status): boolean =>
      status.last_errors.some(({ code }) => code === 'SOURCE_SPACE');
    await syncer.until(isReported, 180_000);
    expect(syncer.output).toMatch(
      /aborted the snapshot .* of 57\.2 MiB, and grows by .* per second/,
    );
    const before = writes.done;
    await sleep(2_000);
    await writes.stop();
    expect(writes.done).toBeGreaterThan(before);
    expect((await source.etcdctl(['alarm', 'list'])).trim()).toBe('');

    link.set({});
    await syncer.caughtUp(90_000);
    expect(await settledDifferences(source, destination)).toEqual([]);
  },
);
