// @module-tag ci

import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import { connect, type Socket } from 'node:net';
import { promisify } from 'node:util';
import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import type { Message } from '../../src/etcd/wire/types.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import { availableReleases } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { freePort } from '../kit/ports.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { until } from '../kit/until.ts';
import { addLearnerWithRetry, Follower, joinAsLearner, peersOf } from './follower.ts';

const run = promisify(execFile);
const releases = await availableReleases();
const current = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
const withoutOldLog = releases.find(({ line }) => line === '3.6' || line === '3.7');
if (current === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

/** Puts numbered keys sequentially, retrying each until it succeeds. */
async function putKeys(cluster: EtcdCluster, name: string, count: number): Promise<void> {
  const running = cluster.members.filter(member => member.isRunning);
  const client = new Etcd3({
    hosts: running.map(member => member.clientUrl),
    defaultCallOptions: () => ({ deadline: Date.now() + 2_000 }),
  });
  try {
    for (let i = 0; i < count; i += 1) {
      await until(
        () =>
          client
            .put(`${name}/${i}`)
            .value('v')
            .then(
              (): boolean => true,
              () => false,
            ),
        `a put of ${name}`,
      );
    }
  } finally {
    client.close();
  }
}

async function caughtUp(follower: Follower, mark: string): Promise<void> {
  await until(async () => (await follower.count(mark)) > 0, `${mark} to arrive`);
}

describe.each(await releasesForLongSuites(3))('etcd $version', programs => {
  test('a learner connects to all three members, follows a new leader and reconnects to a restarted member', async () => {
    await using cluster = await EtcdCluster.start({ programs, size: 3 });
    await using follower = await joinAsLearner(cluster);
    await until(
      () =>
        follower.transport
          .peers()
          .every(peer => peer.msgappStream && peer.messageStream && peer.servedMessageStream),
      'streams to and from all members',
    );
    for (const peer of follower.transport.peers()) expect(peer.version).toBe(programs.version);
    await putKeys(cluster, 'before', 50);
    await (await cluster.leader()).stop('SIGKILL');
    await putKeys(cluster, 'after', 50);
    await caughtUp(follower, 'after/49');
    for (let i = 0; i < 50; i += 1) {
      expect(await follower.count(`before/${i}\x12`), `before/${i}`).toBeGreaterThan(0);
      expect(await follower.count(`after/${i}\x12`), `after/${i}`).toBeGreaterThan(0);
    }
    const stopped = cluster.members.find(member => !member.isRunning);
    stopped?.start();
    await until(
      () => follower.transport.peers().every(peer => peer.msgappStream && peer.servedMessageStream),
      'streams to the restarted member',
    );
    expect(follower.stolen).toBe(0);
    expect(follower.removedBy).toEqual([]);
  });
});

describe(`lost responses (${current.version})`, () => {
  nightlyTest('variant')(
    "closes a member's half-open streams and responds by POST until the member dials again",
    async () => {
      const port = await freePort();
      await using proxy = await FaultLink.start(`http://127.0.0.1:${port}`);
      await using cluster = await EtcdCluster.start({ programs: current });
      await addLearnerWithRetry(cluster, proxy.url);
      await using follower = await Follower.start({
        peers: peersOf(cluster),
        listenUrl: `http://127.0.0.1:${port}`,
        advertiseUrl: proxy.url,
      });
      await until(
        () => follower.transport.peers().every(peer => peer.servedMessageStream),
        'the members to dial the learner',
      );
      await putKeys(cluster, 'before', 3);
      await caughtUp(follower, 'before/2');
      proxy.mute();
      await putKeys(cluster, 'lost', 3);
      await caughtUp(follower, 'lost/2');
      // The commit index in a heartbeat shows how far the leader has received acknowledgements.
      const acknowledged = follower.log.lastIndex;
      await until(
        () =>
          follower.messages.some(
            ({ type, commit }) => type === MessageType.Heartbeat && commit >= acknowledged,
          ),
        'the acknowledgement to reach the leader',
      );
    },
  );
});

describe(`membership changes and other peers (${current.version})`, () => {
  test('a learner notices its removal, and no member is harmed', async () => {
    await using cluster = await EtcdCluster.start({ programs: current, size: 3 });
    await using follower = await joinAsLearner(cluster);
    await putKeys(cluster, 'before', 1);
    await caughtUp(follower, 'before/0');
    await cluster.etcdctl(['member', 'remove', follower.memberId.toString(16)]);
    await until(() => follower.removedBy.length > 0, 'the learner to notice its removal');
    await putKeys(cluster, 'after', 3);
    expect(cluster.members.map(member => member.isRunning)).toEqual([true, true, true]);
  });

  nightlyTest('variant')(
    'two processes that share a learner ID both detect the conflict',
    async () => {
      await using cluster = await EtcdCluster.start({ programs: current });
      await using first = await joinAsLearner(cluster);
      const [peer] = first.transport.peers();
      expect(peer).toBeDefined();
      await using second = await Follower.start({
        peers: peersOf(cluster),
        listenUrl: `http://127.0.0.1:${await freePort()}`,
        advertiseUrl: await advertised(cluster, first.memberId),
      });
      await until(
        () => first.stolen > 0 && second.stolen > 0,
        'both processes to detect the conflict',
      );
      expect(cluster.members[0]?.isRunning).toBe(true);
    },
  );

  nightlyTest('variant')(
    'members stay connected and entries arrive during a flood of connections and garbage',
    async () => {
      await using cluster = await EtcdCluster.start({ programs: current });
      const listenUrl = `http://127.0.0.1:${await freePort()}`;
      await addLearnerWithRetry(cluster, listenUrl);
      await using follower = await Follower.start({ peers: peersOf(cluster), listenUrl });
      const isServed = () => follower.transport.peers().every(peer => peer.servedMessageStream);
      await until(isServed, 'the members to dial the learner');
      const lostBefore = follower.transport.stats.lostStreams;
      const sockets: Socket[] = [];
      try {
        for (let i = 0; i < 2_000; i += 1) {
          const socket = connect(Number(new URL(listenUrl).port), '127.0.0.1');
          socket.on('error', () => undefined);
          if (i % 3 === 0) socket.write(Buffer.from([i % 256, 255, 0, 13, 10]));
          if (i % 3 === 1)
            socket.write('POST /raft HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n');
          sockets.push(socket);
        }
        await putKeys(cluster, 'flooded', 20);
        await caughtUp(follower, 'flooded/19');
        expect(isServed()).toBe(true);
        expect(follower.transport.stats.lostStreams).toBe(lostBefore);
      } finally {
        for (const socket of sockets) socket.destroy();
      }
    },
  );
});

async function advertised(cluster: EtcdCluster, id: bigint): Promise<string> {
  const printed = await cluster.etcdctl(['member', 'list']);
  const line = printed.split('\n').find(text => text.startsWith(id.toString(16)));
  const url = /http:[^,]+/.exec(line ?? '')?.[0];
  if (url === undefined) throw new Error(`the learner is not in the member list: ${printed}`);
  return url;
}

describe('snapshots', () => {
  if (withoutOldLog === undefined) throw new Error('no etcd release of 3.6 or later is available');
  test(`a refused snapshot is resent after a delay, and etcd's tools can read the file (${withoutOldLog.version})`, async () => {
    await using cluster = await EtcdCluster.start({ programs: withoutOldLog });
    // From 3.6 on, a new member that lags by more than 100 entries receives a snapshot.
    await putKeys(cluster, 'old', 300);
    const offered: { message: Message; file: string; atMs: number }[] = [];
    await using follower = await joinAsLearner(cluster, {
      limits: { snapshotRefusalMs: 1_000 },
      onSnapshot: (message, file) => {
        offered.push({ message, file, atMs: performance.now() });
        return offered.length === 1 ? Promise.reject(new Error('not now')) : Promise.resolve();
      },
    });
    await until(() => offered.length >= 2, 'a second snapshot');
    const [refused, accepted] = offered;
    if (refused === undefined || accepted === undefined) throw new Error('unreachable');
    expect(accepted.atMs - refused.atMs).toBeGreaterThanOrEqual(1_000);
    expect(accepted.message.snapshot?.index).toBeGreaterThan(300);
    expect(accepted.message.snapshot?.confState.learners).toEqual([follower.memberId]);
    // Appending the SHA-256 gives the format that `etcdctl snapshot save` writes.
    const database = await readFile(accepted.file);
    const digest = createHash('sha256').update(database).digest();
    await writeFile(accepted.file, Buffer.concat([database, digest]));
    const tool = withoutOldLog.etcdutl ?? withoutOldLog.etcdctl;
    const { stdout } = await run(tool, ['snapshot', 'status', '-w', 'json', accepted.file]);
    expect(JSON.parse(stdout)).toMatchObject({ revision: 301, totalKey: 300 });
  });
});
