// @module-tag ci
// @module-tag data-safety

import { describe, expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { FakePeer } from '../kit/fake-peer.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { firstRelease, nightlyTest } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { ATTACKS, type Attack, forgedSnapshot } from './attacks.ts';
import { type MemberState, statesOf } from './wiretap.ts';

const releases = await availableReleases();
const current = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (current === undefined) throw new Error('no etcd release is available: see `npm run etcd`');
/** From 3.6 on, the leader panics on an acknowledgement of entries that it never sent. */
const strict = firstRelease(releases.filter(({ line }) => line >= '3.6').toReversed());

async function attack(pair: Pair, who: 'stranger' | 'liar', attacks: readonly Attack[]) {
  const source = await stateOf(pair);
  const { source: sourceStatus } = await pair.syncer.status();
  const id = who === 'liar' ? BigInt(source.leader) : 0xbadn;
  const clusterId = BigInt(`0x${sourceStatus.cluster_id}`);
  await using attacker = await FakePeer.start({ id, clusterId });
  attacker.learner = { id: BigInt(`0x${sourceStatus.member_id}`), url: pair.syncer.peerUrl };
  for (const each of attacks) {
    const { term, index } = await stateOf(pair);
    await each(attacker, { learnerId: attacker.learner.id, from: id, term, index });
  }
  expect(attacker.answers.filter(({ status }) => status === 403 || status === 410)).toEqual([]);
}

async function stateOf(pair: Pair): Promise<MemberState> {
  const [state] = await statesOf(pair.source);
  if (state === undefined) throw new Error('the source did not report its status');
  return state;
}

/**
 * Asserts that the source has the same leader and term and accepts writes, whatever happened to
 * etcd-syncer.
 */
async function expectUnharmed(pair: Pair, before: MemberState): Promise<void> {
  await pair.source.etcdctl(['put', 'unharmed', 'v']);
  const { term, leader } = await stateOf(pair);
  expect({ term, leader }).toEqual({ term: before.term, leader: before.leader });
  expect(pair.source.members.map(member => member.isRunning)).toEqual([true]);
}

describe('the process under attack', () => {
  nightlyTest('variant')(
    `keeps replicating, logs the forgery and exits cleanly on SIGTERM (etcd ${current.version})`,
    async () => {
      await using pair = await Pair.start({ source: current, destination: current });
      pair.syncer.start();
      await pair.syncer.caughtUp();
      const before = await stateOf(pair);
      const { pid } = pair.syncer;
      await using load = new Load({ endpoints: pair.source.endpoints, seed: 8, pauseMs: PAUSE_MS });
      await attack(pair, 'stranger', Object.values(ATTACKS));
      await attack(pair, 'liar', Object.values(ATTACKS));
      await load.stop();
      expect(load.done).toBeGreaterThan(50);
      expect(await pair.settledDifferences()).toEqual([]);
      await pair.syncer.caughtUp();
      await expectUnharmed(pair, before);
      expect(pair.syncer.pid).toBe(pid);
      expect(pair.syncer.output).toContain('PEER_FORGED');
      expect(pair.syncer.output).not.toContain('"INTERNAL"');
      expect(await pair.syncer.kill('SIGTERM')).toBe(0);
    },
  );

  /*
   * Without mutual TLS, such a snapshot is indistinguishable from the leader's, so etcd-syncer may
   * stop or need a resync. The source must be unaffected.
   */
  test.each(strict)(
    'a forged snapshot does not affect the source (etcd $version)',
    async source => {
      await using pair = await Pair.start({ source, destination: current });
      pair.syncer.start();
      await pair.syncer.caughtUp();
      const before = await stateOf(pair);
      await attack(pair, 'liar', [forgedSnapshot]);
      await expectUnharmed(pair, before);
      expect(pair.syncer.output).toContain('received a snapshot');
      expect(pair.syncer.output).toMatch(/"code":"[A-Z_]*SNAPSHOT/);
    },
  );
});
