// Records what members of each etcd minor version send to a learner, in testdata/wire/<minor>/. See
// testdata/wire/README.md.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { compareVersions } from '../src/base/model/versions.ts';
import { decodePayload } from '../src/etcd/wire/internal-raft-request.ts';
import { EntryType, MessageType } from '../src/etcd/wire/types.ts';
import { CaptureLearner } from '../test/etcd/wire/capture-learner.ts';
import { CaptureLoad } from '../test/etcd/wire/capture-load.ts';
import { availableReleases } from '../test/kit/binaries.ts';
import type { EtcdBinaries } from '../test/kit/binaries-types.ts';
import { EtcdCluster, type EtcdMember } from '../test/kit/cluster.ts';
import { header, type RawMessage, readExchanges, readMessages } from '../test/kit/http-record.ts';
import { until } from '../test/kit/until.ts';
import { addLearnerWithRetry } from '../test/transport/follower.ts';

const folder = join(import.meta.dirname, '..', 'testdata', 'wire');
/**
 * The lessor checkpoints a lease's remaining TTL every five minutes, and no flag changes that
 * interval.
 */
const CHECKPOINT_MS = 6 * 60_000;
/**
 * More entries than 3.4 and 3.5 retain in memory before a snapshot (etcdserver
 * SnapshotCatchUpEntries).
 */
const OLD_ENTRIES = 5_400;
/** Enough for the header and meta of the database's first page. */
const DATABASE_FRONT_BYTES = 512;
/** Headers that depend on the machine or the time of recording. */
const UNWANTED_HEADERS = new Set(['host', 'date']);

function checkpointFlags(minorVersion: string): string[] {
  // With its default logger, 3.4 panics when it warns about this flag.
  if (minorVersion === '3.4')
    return ['--experimental-enable-lease-checkpoint=true', '--logger=zap'];
  if (minorVersion === '3.5') return ['--experimental-enable-lease-checkpoint=true'];
  return ['--feature-gates=LeaseCheckpoint=true'];
}

/** Writes the traffic of one minor version to files. */
class Recording {
  readonly #dir: string;
  readonly #index: Record<string, unknown>[] = [];

  constructor(minorVersion: string) {
    this.#dir = join(folder, minorVersion);
    rmSync(this.#dir, { recursive: true, force: true });
    mkdirSync(this.#dir, { recursive: true });
  }

  add(file: string, kind: string, from: bigint, { start, headers }: RawMessage, body: Buffer) {
    writeFileSync(join(this.#dir, file), body);
    const kept = headers.filter(([name]) => !UNWANTED_HEADERS.has(name));
    this.#index.push({
      file,
      kind,
      from: from.toString(16),
      start,
      headers: Object.fromEntries(kept),
    });
  }

  finish(about: Record<string, unknown>): void {
    const index = { ...about, files: this.#index };
    writeFileSync(join(this.#dir, 'index.json'), `${JSON.stringify(index, null, 2)}\n`);
  }
}

async function memberIds(cluster: EtcdCluster): Promise<Map<EtcdMember, bigint>> {
  const client = new Etcd3({ hosts: cluster.endpoints });
  try {
    const { members } = await client.cluster.memberList({});
    const ids = new Map<EtcdMember, bigint>();
    for (const member of cluster.members) {
      const found = members.find(({ name }) => name === member.name);
      if (found !== undefined) ids.set(member, BigInt(found.ID));
    }
    return ids;
  } finally {
    client.close();
  }
}

async function moveLeader(cluster: EtcdCluster, to: bigint): Promise<void> {
  const leader = await cluster.leader();
  const ids = await memberIds(cluster);
  if (ids.get(leader) === to) return;
  await cluster.etcdctl(['move-leader', to.toString(16)]);
}

function hasLeaseCheckpoint(learner: CaptureLearner, minorVersion: string): boolean {
  const appends = learner.follower.messages.filter(({ type }) => type === MessageType.App);
  return appends.some(({ entries }) =>
    entries.some(({ type, data }) => {
      if (type !== EntryType.Normal || data.length === 0) return false;
      const payload = decodePayload(data, { v2Requests: compareVersions(minorVersion, '3.7') < 0 });
      return payload.kind === 'v3' && payload.request.kind === 'lease-checkpoint';
    }),
  );
}

function saveDialed(
  recording: Recording,
  member: EtcdMember,
  id: bigint,
  learner: CaptureLearner,
): void {
  const counts = new Map<string, number>();
  const seen = new Set<string>();
  for (const { sent, answered } of learner.outbound.get(member)?.recorded ?? []) {
    for (const { path, answer } of readExchanges(Buffer.concat(sent), Buffer.concat(answered))) {
      if (answer === undefined) continue;
      const stream = /^\/raft\/stream\/(msgapp|message)\//.exec(path)?.[1];
      if (stream !== undefined && answer.body.length > 1) {
        const count = (counts.get(stream) ?? 0) + 1;
        counts.set(stream, count);
        recording.add(`${stream}-${member.name}-${count}.bin`, stream, id, answer, answer.body);
      } else if ((path === '/version' || path === '/members') && !seen.has(path)) {
        seen.add(path);
        if (member.name === 'm0')
          recording.add(`${path.slice(1)}.bin`, path.slice(1), id, answer, answer.body);
      }
    }
  }
}

/** Saves the bodies of POST /raft, each prefixed with its length as on a message stream. */
function savePosts(recording: Recording, learner: CaptureLearner): void {
  const parts: Buffer[] = [];
  let first: RawMessage | undefined;
  for (const { sent } of learner.inbound.recorded) {
    for (const request of readMessages(Buffer.concat(sent))) {
      if (request.start !== 'POST /raft HTTP/1.1') continue;
      first ??= request;
      const length = Buffer.alloc(8);
      length.writeBigUInt64BE(BigInt(request.body.length));
      parts.push(length, request.body);
    }
  }
  if (first === undefined) throw new Error('no member sent a POST');
  const from = BigInt(`0x${header(first, 'x-server-from')}`);
  recording.add('raft-posts.bin', 'posts', from, first, Buffer.concat(parts));
}

async function captureStreams({ line, ...programs }: EtcdBinaries, recording: Recording) {
  await using cluster = await EtcdCluster.start({
    programs,
    size: 3,
    flags: [...checkpointFlags(line), '--heartbeat-interval=500', '--election-timeout=5000'],
  });
  const ids = await memberIds(cluster);
  const [m0, m1] = cluster.members.map(member => ids.get(member));
  if (m0 === undefined || m1 === undefined) throw new Error('a member has no ID');
  await moveLeader(cluster, m0);
  await using learner = await CaptureLearner.join(cluster);
  const { follower } = learner;
  await until(
    () => follower.transport.peers().every(p => p.msgappStream && p.servedMessageStream),
    'streams',
  );
  const load = new CaptureLoad(cluster, line);
  try {
    await load.writeAll();
    await load.burst(60);
    learner.readIndex();
    await learner.waitForMessage(MessageType.ReadIndexResp, 0, 'the ReadIndex response');
    const deadline = Date.now() + CHECKPOINT_MS;
    while (!hasLeaseCheckpoint(learner, line)) {
      if (Date.now() > deadline) throw new Error(`${line}: no lease checkpoint was received`);
      await sleep(1_000);
    }
    await triggerLeaderChanges(learner, load, m1);
  } finally {
    load.close();
  }
  for (const [member, id] of ids) saveDialed(recording, member, id, learner);
  savePosts(recording, learner);
  return { learner: learner.id, members: ids };
}

/**
 * Triggers a leadership transfer, the learner's promotion to voter, membership changes, and an
 * election that requests its vote.
 */
async function triggerLeaderChanges(
  learner: CaptureLearner,
  load: CaptureLoad,
  m1: bigint,
): Promise<void> {
  const { cluster, follower } = learner;
  const appendsFrom = (id: bigint) => () =>
    follower.messages.some(({ type, from }) => type === MessageType.App && from === id);
  await moveLeader(cluster, m1);
  await until(appendsFrom(m1), 'appends from the second leader');
  await load.burst(5);
  await cluster.etcdctl(['member', 'promote', learner.id.toString(16)]);
  const temporaryId = (await addLearnerWithRetry(cluster, 'http://127.0.0.1:1')).toString(16);
  await cluster.etcdctl(['member', 'update', temporaryId, '--peer-urls=http://127.0.0.1:2']);
  await cluster.etcdctl(['member', 'remove', temporaryId]);
  const before = follower.messages.length;
  const leader = await cluster.leader();
  // etcd-syncer never campaigns, so the leader abandons the transfer after an election timeout.
  await cluster
    .etcdctl(['move-leader', learner.id.toString(16)])
    .catch((error: unknown) => console.log(`failed as expected: ${String(error).split('\n')[0]}`));
  await learner.waitForMessage(MessageType.TimeoutNow, before, 'the leadership transfer request');
  await leader.stop('SIGKILL');
  await learner.waitForMessage(MessageType.Vote, before, 'a vote request');
  const afterVote = follower.messages.findLastIndex(({ type }) => type === MessageType.Vote);
  await learner.waitForMessage(MessageType.App, afterVote, 'an append from the third leader');
  await load.burst(3);
  await sleep(500);
}

/** Records the start of POST /raft/snapshot: the message and the first bytes of the database. */
async function captureSnapshot({ line, ...programs }: EtcdBinaries, recording: Recording) {
  await using cluster = await EtcdCluster.start({ programs, flags: ['--snapshot-count=50'] });
  const client = new Etcd3({ hosts: cluster.endpoints });
  try {
    const [count, atOnce] = [line === '3.4' || line === '3.5' ? OLD_ENTRIES : 300, 50];
    for (let i = 0; i < count; i += atOnce)
      await Promise.all(
        Array.from({ length: atOnce }, (_, j) => client.put(`k/${j}`).value(`${i}`)),
      );
  } finally {
    client.close();
  }
  await using learner = await CaptureLearner.join(cluster);
  await until(() => learner.inbound.hasSent('POST /raft/snapshot HTTP/1.1'), 'a snapshot');
  await sleep(1_000);
  const requests = learner.inbound.recorded.flatMap(({ sent }) =>
    readMessages(Buffer.concat(sent)),
  );
  const request = requests.find(({ start }) => start === 'POST /raft/snapshot HTTP/1.1');
  if (request === undefined) throw new Error('the snapshot was not recorded');
  const messageEnd = 8 + Number(request.body.readBigUInt64BE(0));
  const front = request.body.subarray(0, messageEnd + DATABASE_FRONT_BYTES);
  const from = BigInt(`0x${header(request, 'x-server-from')}`);
  recording.add('snapshot-front.bin', 'snapshot', from, request, front);
}

async function capture(release: EtcdBinaries): Promise<void> {
  const recording = new Recording(release.line);
  const { learner, members } = await captureStreams(release, recording);
  await captureSnapshot(release, recording);
  recording.finish({
    version: release.version,
    seat: learner.toString(16),
    members: Object.fromEntries([...members].map(([{ name }, id]) => [name, id.toString(16)])),
  });
  console.log(`${release.version} captured`);
}

const minorVersions = process.argv.slice(2);
const newest = new Map((await availableReleases()).map(release => [release.line, release]));
const selected = [...newest.values()].filter(
  ({ line }) => minorVersions.length === 0 || minorVersions.includes(line),
);
// Nearly all of the time is spent waiting for the lease checkpoint, so the versions run
// concurrently.
const results = await Promise.allSettled(selected.map(capture));
for (const [i, result] of results.entries()) {
  if (result.status === 'rejected') console.error(selected[i]?.line, result.reason);
}
process.exitCode = results.every(({ status }) => status === 'fulfilled') ? 0 : 1;
