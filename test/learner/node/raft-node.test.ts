import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { RaftNode, type RaftNodeOptions } from '../../../src/learner/node/raft-node.ts';
import { Learner } from '../../../src/raft/learner.ts';
import { SegmentedLog } from '../../../src/storage/log/segmented-log.ts';
import { checkpointWith } from '../../checkpoint/build.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { until } from '../../kit/until.ts';

function append(index: number, bytes = 10): Message {
  const entries = [{ type: EntryType.Normal, term: 1, index, data: new Uint8Array(bytes) }];
  const prev = { index: index - 1, logTerm: index === 1 ? 0 : 1 };
  return message({ type: MessageType.App, to: 9n, from: 1n, term: 1, commit: 0, entries, ...prev });
}

/** Starts a node on an empty log and records what it sends. */
async function startNode(options: Partial<RaftNodeOptions>) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-node-'));
  const log = await SegmentedLog.open({ dir, clusterId: 1n });
  const learner = new Learner({
    id: 9n,
    terms: log.terms,
    hardState: log.hardState,
    electionTimeoutMs: 1_000,
  });
  const sent: Message[] = [];
  const node = new RaftNode({
    learner,
    log,
    send: messages => {
      for (const { index } of messages) expect(index).toBeLessThanOrEqual(log.durableIndex);
      sent.push(...messages);
    },
    maxLogBytes: Number.MAX_SAFE_INTEGER,
    isVoter: () => false,
    now: () => performance.now(),
    hashPasswords: async () => [],
    checkpoint: () => undefined,
    events: {
      onCommit: () => undefined,
      onConfChange: () => undefined,
      onEvent: () => undefined,
      onFailed: error => {
        throw error;
      },
    },
    ...options,
  });
  const close = async () => {
    await node.stop();
    await log.close();
    rmSync(dir, { recursive: true, force: true });
  };
  return { node, log, sent, [Symbol.asyncDispose]: close };
}

test('batches fsyncs across appends, and acknowledges only durable entries', async () => {
  await using setup = await startNode({});
  const { node, sent } = setup;
  const begin = performance.now();
  for (let index = 1; index <= 100; index += 1) {
    node.receive(append(index));
    await sleep(1);
  }
  await node.stop();
  expect(sent.at(-1)?.index).toBe(100);
  // A timer may fire a millisecond early.
  expect(sent.length).toBeLessThanOrEqual((performance.now() - begin) / 9 + 2);
});

test('drops appends to bound memory while the disk hangs, unless the node is a voter', async () => {
  const MIB = 1024 * 1024;
  let isVoter = false;
  await using setup = await startNode({ isVoter: () => isVoter });
  const { node, log } = setup;
  const sync = log.sync.bind(log);
  let unblock = (): void => undefined;
  const hanging = new Promise<void>(resolve => {
    unblock = resolve;
  });
  log.sync = () => hanging.then(sync);
  for (let index = 1; index <= 200; index += 1) node.receive(append(index, MIB));
  const hung = { isBehind: node.isDiskBehind, bytes: log.unwrittenBytes, last: log.lastIndex };
  isVoter = true;
  node.receive(append(hung.last + 1, MIB));
  isVoter = false;
  unblock();
  await node.stop();
  expect(hung.isBehind).toBe(true);
  expect(hung.bytes).toBeLessThan(130 * MIB);
  expect(node.droppedAppends).toBe(200 - hung.last);
  expect(log.lastIndex).toBe(hung.last + 1);
  expect(node.isDiskBehind).toBe(false);
  // The leader resends the dropped entries.
  const next = log.lastIndex + 1;
  node.receive(append(next));
  expect(log.lastIndex).toBe(next);
});

test('throttles heartbeat responses while the log is full, but responds within an election timeout', async () => {
  let nowMs = 0;
  await using setup = await startNode({ maxLogBytes: 0, now: () => nowMs });
  const { node, sent } = setup;
  const heartbeat = message({ type: MessageType.Heartbeat, to: 9n, from: 1n, term: 1 });
  // The first answer waits for the term to be durable.
  node.receive(heartbeat);
  await node.stop();
  expect(sent.splice(0)).toHaveLength(1);
  const answeredMs: number[] = [];
  for (; nowMs < 2_000; nowMs += 100) {
    // Throttling also applies while the leader sends appends without waiting for responses.
    node.receive(append(1));
    node.receive(heartbeat);
    if (sent.splice(0).length > 0) answeredMs.push(nowMs);
  }
  expect(answeredMs).toEqual([0, 800, 1_600]);
});

test('ignores a leader whose snapshot cannot be accepted, unless it sends entries or the node is a voter', async () => {
  let nowMs = 0;
  let isVoter = false;
  await using setup = await startNode({ now: () => nowMs, isVoter: () => isVoter });
  const { node, sent } = setup;
  const isAnswered = async (term = 1): Promise<boolean> => {
    sent.length = 0;
    node.receive(message({ type: MessageType.Heartbeat, to: 9n, from: 1n, term }));
    await node.stop();
    return sent.length > 0;
  };
  expect(await isAnswered()).toBe(true);
  node.ignoreLeader(30_000);
  expect(await isAnswered()).toBe(false);
  isVoter = true;
  expect(await isAnswered()).toBe(true);
  isVoter = false;
  nowMs = 30_000;
  expect(await isAnswered()).toBe(true);
  node.ignoreLeader(30_000);
  node.receive(append(1));
  expect(await isAnswered()).toBe(true);
  node.ignoreLeader(30_000);
  expect(await isAnswered()).toBe(false);
  expect(await isAnswered(2)).toBe(true);
});

test.each([
  ["the destination's entry", 77n, 'taken'],
  ['a different entry at that index', 78n, 'diverged'],
])(
  'verifies a log that starts after a state copy against a leader with %s',
  async (_, id, outcome) => {
    const events: string[] = [];
    const known = { index: 5, id: 77n };
    const checkpoint = checkpointWith({ index: 5, term: 1, revision: 4 });
    await using setup = await startNode({ checkpoint: () => ({ ...checkpoint, known }) });
    const { log, sent } = setup;
    await log.reset({ index: 5, term: 1 });
    const learner = new Learner({
      id: 9n,
      terms: log.terms,
      hardState: { term: 1, vote: 0n, commit: 5 },
      electionTimeoutMs: 1_000,
    });
    await using other = await startNode({
      learner,
      log,
      checkpoint: () => ({ ...checkpoint, known }),
      send: messages => sent.push(...messages),
      events: {
        onCommit: () => undefined,
        onConfChange: () => undefined,
        onEvent: ({ kind }) => events.push(kind),
        onFailed: () => undefined,
      },
    });
    other.node.receive(append(6));
    await until(() => sent.length > 0, 'a rejection');
    expect(sent).toMatchObject([{ reject: true, index: 5, rejectHint: 4 }]);
    const [next] = append(6).entries;
    const shown = { type: EntryType.Normal, term: 1, index: 5, data: Uint8Array.of(8, Number(id)) };
    const entries = [shown, ...(next === undefined ? [] : [next])];
    other.node.receive({ ...append(5), entries });
    await other.node.stop();
    expect(log.lastIndex).toBe(outcome === 'taken' ? 6 : 5);
    expect(events.includes('diverged')).toBe(outcome === 'diverged');
  },
);

test('a wait for an entry ends when it arrives, at the timeout, or on abort', async () => {
  await using setup = await startNode({});
  const { node } = setup;
  const abort = new AbortController();
  const first = node.untilReceived(1, Number.POSITIVE_INFINITY, abort.signal);
  const second = node.untilReceived(2, Number.POSITIVE_INFINITY, abort.signal);
  node.receive(append(1));
  expect(await first).toBe(true);
  expect(await node.untilReceived(2, 1, abort.signal)).toBe(false);
  abort.abort(new Error('stopped'));
  await expect(second).rejects.toThrow('stopped');
});

test('appends that wait for the checkpoint are released when it is acquired', async () => {
  await using setup = await startNode({});
  const { log } = setup;
  await log.reset({ index: 5, term: 1 });
  const hardState = { term: 1, vote: 0n, commit: 5 };
  const learner = new Learner({ id: 9n, terms: log.terms, hardState, electionTimeoutMs: 1_000 });
  const checkpoint = vi.fn<NonNullable<RaftNodeOptions['checkpoint']>>();
  const send = vi.fn();
  await using other = await startNode({ learner, log, checkpoint, send });
  // With the timeout disabled, only the notification can end the wait.
  useFakeClock();
  other.node.receive(append(6));
  while (checkpoint.mock.calls.length === 0) await new Promise(setImmediate);
  expect(send).not.toHaveBeenCalled();
  const acquired = checkpointWith({ index: 5, term: 1, revision: 4 });
  checkpoint.mockReturnValue({ ...acquired, known: { index: 5, id: 77n } });
  other.node.checkpointAcquired();
  await other.node.stop();
  expect(send).toHaveBeenCalledWith([expect.objectContaining({ reject: true, rejectHint: 4 })]);
});

test("a full log accepts a new leader's append, without which its entries are never committed", async () => {
  await using setup = await startNode({ maxLogBytes: 1_000 });
  const { node, log } = setup;
  node.receive(append(1, 2_000));
  await node.stop();
  node.receive({ ...append(2), entries: [], from: 2n, term: 2, commit: 1 });
  await node.stop();
  expect(node.commit).toBe(1);
  node.receive({ ...append(2), from: 2n, term: 2 });
  expect([log.lastIndex, node.droppedAppends]).toEqual([1, 1]);
});

test('a full log stays bounded if the leader commits nothing', async () => {
  await using setup = await startNode({ maxLogBytes: 1_000 });
  for (let index = 1; index <= 10; index += 1) setup.node.receive(append(index, 1024 ** 2));
  expect(setup.log.lastIndex).toBe(5);
});
