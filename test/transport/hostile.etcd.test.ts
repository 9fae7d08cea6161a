// @module-tag ci
// @module-tag data-safety

import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { EtcdCluster } from '../kit/cluster.ts';
import { FakePeer } from '../kit/fake-peer.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { until } from '../kit/until.ts';
import { ATTACKS } from './attacks.ts';
import { addLearnerWithRetry, Follower, peersOf } from './follower.ts';
import { allForbidden } from './forbidden.ts';
import { statesOf, Wiretap } from './wiretap.ts';

/*
 * Runs a learner in a real source while an unauthenticated client sends hostile input to its peer
 * port. A "stranger" knows the cluster ID, and a "liar" also uses the leader's member ID. The
 * source must be unaffected, and entries must keep arriving.
 *
 * Without mutual TLS, a liar can do two things. It can dial the learner's streams under a member's
 * ID and read the responses, which delays acknowledgements. It can also send a complete, valid
 * snapshot in the current term, which the learner accepts as the source's. Neither harms the
 * source.
 */
const releases = await releasesForLongSuites(1);

describe.each(releases)('a learner under attack (etcd $version)', programs => {
  const opened: AsyncDisposable[] = [];
  let cluster: EtcdCluster;
  let tap: Wiretap;
  let follower: Follower;
  let puts = 0;

  beforeAll(async () => {
    cluster = keep(await EtcdCluster.start({ programs }));
    tap = keep(await Wiretap.on(cluster));
    await addLearnerWithRetry(cluster, tap.url);
    follower = keep(
      await Follower.start({
        peers: peersOf(cluster),
        listenUrl: tap.listenUrl,
        advertiseUrl: tap.url,
        limits: { snapshotRefusalMs: 10 },
      }),
    );
    await putArrives();
  });

  afterAll(async () => {
    for (const part of opened.reverse()) await part[Symbol.asyncDispose]();
  });

  function keep<T extends AsyncDisposable>(part: T): T {
    opened.push(part);
    return part;
  }

  async function putArrives(): Promise<void> {
    puts += 1;
    const key = `put-${puts};`;
    await cluster.etcdctl(['put', key, 'v']);
    await until(async () => (await follower.count(key)) > 0, `${key} to arrive`);
  }

  const attackers = ['a stranger', 'a liar'].flatMap(who =>
    Object.entries(ATTACKS).map(([name, attack]) => [who, name, attack] as const),
  );
  test.each(attackers)('%s: %s', async (who, _, attack) => {
    const [before] = await statesOf(cluster);
    if (before === undefined) throw new Error('the source did not report its status');
    const id = who === 'a liar' ? BigInt(before.leader) : 0xbadn;
    await using attacker = await FakePeer.start({ id, clusterId: follower.clusterId });
    // Connect directly, because the proxy would limit what the attacker can send.
    attacker.learner = { id: follower.memberId, url: tap.listenUrl };
    const { term, index } = before;
    let isDone = false;
    const attacking = attack(attacker, {
      learnerId: follower.memberId,
      from: id,
      term,
      index,
    }).finally(() => {
      isDone = true;
    });
    while (!isDone) await putArrives();
    await attacking;
    await putArrives();

    // From 3.5 on, the health check proposes an entry of its own.
    await cluster.etcdctl(['endpoint', 'health']);
    const [after] = await statesOf(cluster);
    expect({ term: after?.term, leader: after?.leader }).toEqual({ term, leader: before.leader });
    expect(cluster.members.map(member => member.isRunning)).toEqual([true]);
    expect(follower.events.map(({ kind }) => kind)).not.toContain('diverged');
    expect(follower.log.lastIndex).toBeLessThanOrEqual(after?.index ?? 0);
    expect(attacker.answers.filter(({ status }) => status === 403 || status === 410)).toEqual([]);
    expect([...attacker.msgappBytes].every(byte => byte === 0)).toBe(true);
    for (const response of attacker.messages) expect(response.term).toBe(term);
    const facts = { version: programs.version, lastIndex: after?.index ?? 0, isPromoted: false };
    const sent = await tap.settled(follower.memberId);
    expect(allForbidden(sent, { ...facts, learnerId: follower.memberId })).toEqual([]);
  });
});
