// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { readConfChange } from '../kit/raftpb.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { addLearnerWithRetry } from './follower.ts';
import { allForbidden } from './forbidden.ts';
import { statesOf, Wiretap } from './wiretap.ts';

const releases = await releasesForLongSuites(1);

/**
 * Runs the compiled program as a learner, with all of its peer connections to the source recorded.
 */
class RecordedLearner implements AsyncDisposable {
  readonly source: EtcdCluster;
  readonly tap: Wiretap;
  readonly syncer: Syncer;
  readonly id: bigint;
  readonly #parts: readonly AsyncDisposable[];

  private constructor(
    source: EtcdCluster,
    destination: EtcdCluster,
    tap: Wiretap,
    syncer: Syncer,
    id: bigint,
  ) {
    this.source = source;
    this.tap = tap;
    this.syncer = syncer;
    this.id = id;
    this.#parts = [syncer, tap, source, destination];
  }

  static async start(programs: EtcdBinaries, size: number): Promise<RecordedLearner> {
    const source = await EtcdCluster.start({ programs, size });
    const destination = await EtcdCluster.start({ programs });
    // The proxy needs the program's listen port, and the program needs the proxy's URL.
    const args = [`--dest-endpoints=${destination.endpoints.join(',')}`];
    const syncer = await Syncer.create(args);
    const tap = await Wiretap.on(source, syncer.peerUrl);
    args.push(`--source-peers=${tap.memberUrls.join(',')}`);
    args.push(`--initial-advertise-peer-urls=${tap.url}`);
    const id = await addLearnerWithRetry(source, tap.url);
    return new RecordedLearner(source, destination, tap, syncer, id);
  }

  async promote(): Promise<void> {
    await this.source.etcdctl(['member', 'promote', this.id.toString(16)]);
  }

  /**
   * Asserts that nothing forbidden was sent, and that every proposal is exactly the learner's own
   * removal.
   */
  async expectOnlySelfRemoval(version: string): Promise<void> {
    const lastIndex = Math.max(...(await statesOf(this.source)).map(({ index }) => index));
    const sent = this.tap.sent(this.id);
    // A member that has not yet applied the removal may still call the exited process, and gets a
    // socket error.
    const facts = { learnerId: this.id, version, lastIndex, isPromoted: true, wasAway: true };
    expect(allForbidden(sent, facts)).toEqual([]);
    const proposals = sent.messages.filter(({ name }) => name === 'MsgProp');
    expect(proposals.length).toBeGreaterThan(0);
    for (const { term, entries } of proposals) {
      expect(term).toBe(0);
      const [entry] = entries;
      expect(entry?.type).toBe(1);
      const data = entry?.data ?? Buffer.alloc(0);
      const { id } = readConfChange(data);
      const expected = [0x08, ...varint(id), 0x10, 1, 0x18, ...varint(this.id)];
      expect(data.toString('hex')).toBe(Buffer.from(expected).toString('hex'));
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const part of this.#parts) await part[Symbol.asyncDispose]();
  }
}

/** Unsigned LEB128, as protobuf writes integers. */
function varint(value: bigint): number[] {
  const bytes: number[] = [];
  let rest = value;
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128);
  return [...bytes, Number(rest)];
}

describe.each(releases)('a learner that is promoted to a voter (etcd $version)', programs => {
  test.each([1, 3])(
    'proposes its own removal and nothing else when the source has %i member(s)',
    async size => {
      await using recorded = await RecordedLearner.start(programs, size);
      const { source, syncer, tap } = recorded;
      syncer.start();
      await syncer.caughtUp();
      const before = await statesOf(source);
      await recorded.promote();
      expect(await syncer.exited()).toBe(3);
      expect(syncer.output).toContain('SEAT_PROMOTED');
      await source.etcdctl(['put', 'after', 'promotion']);
      expect(await source.etcdctl(['member', 'list'])).not.toContain(tap.url);
      const after = await statesOf(source);
      expect(after.map(({ term, leader }) => ({ term, leader }))).toEqual(
        before.map(({ term, leader }) => ({ term, leader })),
      );
      expect(source.members.every(member => member.isRunning)).toBe(true);
      await recorded.expectOnlySelfRemoval(programs.version);
    },
  );

  // The quorum is now two of two, so without this vote the source would never elect a leader.
  test('votes and then leaves if a single-member source promoted it while it was down', async () => {
    await using recorded = await RecordedLearner.start(programs, 1);
    const { source, syncer, tap } = recorded;
    syncer.start();
    await syncer.caughtUp();
    // etcd promotes a learner only after it has acknowledged 90% of the entries.
    await syncer.until(({ positions }) => positions.durable === positions.committed);
    await syncer.kill('SIGKILL');
    await recorded.promote();
    await until(
      () =>
        source.etcdctl(['put', 'lost', 'v', '--command-timeout=500ms']).then(
          () => false,
          () => true,
        ),
      'the source to lose its quorum',
    );
    await sleep(2_000);
    syncer.start();
    expect(await syncer.exited()).toBe(3);
    expect(syncer.output).toContain('SEAT_PROMOTED');
    await until(
      () =>
        source.etcdctl(['put', 'after', 'v']).then(
          () => true,
          () => false,
        ),
      'the source to accept puts again',
    );
    expect(await source.etcdctl(['member', 'list'])).not.toContain(tap.url);
    await recorded.expectOnlySelfRemoval(programs.version);
    const { messages } = tap.sent(recorded.id);
    expect(messages.some(({ name, reject }) => name === 'MsgVoteResp' && !reject)).toBe(true);
  });
});
