import { setTimeout as sleep } from 'node:timers/promises';
import { pino } from 'pino';
import { beforeEach, expect, test, vi } from 'vitest';
import type { SyncerError } from '../../../src/base/errors/errors.ts';
import { YES } from '../../../src/clusters/overwrite/answer.ts';
import { requirePermit } from '../../../src/clusters/overwrite/gate.ts';
import { encodeMemberAttrSet } from '../../../src/etcd/wire/member-attributes.ts';
import { message } from '../../../src/etcd/wire/raft-message.ts';
import { EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { evidenceOf } from '../../../src/replica/seeding/reseeding-guard.ts';
import { StandbyNode } from '../../../src/replica/session/standby-node.ts';
import { UNMEASURED } from '../../../src/storage/log/disk-share.ts';
import type { SegmentedLog } from '../../../src/storage/log/segmented-log.ts';
import { advanceUntil, useFakeClock } from '../../kit/clock.ts';
import { RaftMember } from '../core/raft-member.ts';

const SELF = 9n;
const MEMBER = { id: 1n, name: 's0', peerUrls: [], clientUrls: [], isLearner: false };
const NO_MEMBERS = {
  voters: [],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
};

interface Snapshots {
  /** Returns the source index and revision of the next snapshot to be saved. */
  readonly next: () => { readonly index: number; readonly revision: number };
  /** The last index of the local copy of the source's log. */
  readonly logEnd: () => number;
  /** The source's commit index. */
  readonly committed: () => number;
  /** A snapshot that the source's leader has sent. */
  readonly held?: { readonly index: number; readonly revision: number };
  readonly standbyRevision?: number;
  /** True during an undo that another instance has completed. */
  readonly isLateUndo?: boolean;
  /** Returns the member's etcd version. */
  readonly version?: () => string;
  readonly hasAuth?: boolean;
  /**
   * Sends a failover's snapshot. If it is set, the member installs its first snapshot and follows
   * the source.
   */
  readonly sendReset?: () => Promise<void>;
  /** The number of members. Only the first is connected at the start. */
  readonly size?: number;
  /** Stands for the transfer of a snapshot, after which the member installs it. */
  readonly transfer?: (member: bigint) => Promise<void>;
}

/** Creates a node with new standby members and a scripted source. */
function newStandby({
  next,
  logEnd,
  committed,
  held,
  standbyRevision = 50,
  isLateUndo = false,
  version = () => '3.6.0',
  hasAuth = false,
  sendReset,
  size = 1,
  transfer,
}: Snapshots) {
  const abort = new AbortController();
  const ids = Array.from({ length: size }, (_, i) => BigInt(i + 1));
  const members = new Map(ids.map(id => [id, new RaftMember(id, 2 * size + 1, true)]));
  const saved: { index: number; revision: number }[] = held ? [held] : [];
  const sent: number[] = [];
  const logBase = { index: 0, term: 0 };
  /** The revisions of the snapshots that the guard was asked about. */
  const asked: number[] = [];
  const failures: SyncerError[] = [];
  const notes: SyncerError[] = [];
  const send = (message: Message): void => {
    queueMicrotask(() => {
      const member = members.get(message.to) as RaftMember;
      for (const answer of member.step(message, performance.now())) node.received(answer);
    });
  };
  const append = (head: Message, term: number, data: readonly Uint8Array[]): void => {
    const entries = data.map((bytes, i) => ({
      type: EntryType.Normal,
      term,
      index: head.index + 1 + i,
      data: bytes,
    }));
    send({ ...head, entries });
  };
  const node = new StandbyNode({
    id: SELF,
    voters: ids,
    nonVoters: [],
    departing: () => [8n],
    isMember: () => true,
    changeMembers: () => expect.unreachable(),
    isChangingMembers: () => false,
    members: () => ids.map(id => ({ ...MEMBER, id })),
    record: undefined,
    write: async () => undefined,
    log: {
      base: logBase,
      get lastIndex() {
        return logEnd();
      },
      sizeBytes: 0,
      disk: UNMEASURED,
      hardState: { commit: 0 },
      fitToDisk: async () => undefined,
      trim: async () => undefined,
      sync: async () => undefined,
    } as unknown as SegmentedLog,
    source: {
      readIndex: async () => {
        await sleep(1);
        return committed();
      },
    },
    transports: new Map(ids.map(id => [id, { send, append }])),
    seeder: {
      get newest() {
        return saved.at(-1)?.index;
      },
      newestAgreement: YES,
      newestRevision: async () => saved.at(-1)?.revision ?? 0,
      newestHasAuth: async () => hasAuth,
      save: async () => void saved.push(next()),
      send: async ({ id }, position, term) => {
        sent.push(position.index);
        if (sendReset === undefined && transfer === undefined) return;
        await transfer?.(id);
        const snapshot = { ...position, confState: NO_MEMBERS, data: new Uint8Array(0) };
        const context = Buffer.from(String(committed()));
        send(message({ type: MessageType.Snap, from: SELF, to: id, term, snapshot, context }));
      },
      clear: async () => undefined,
    },
    guard: {
      permit: async ({ snapshot: { revision: data } }) => {
        const revisions = { target: standbyRevision, data };
        asked.push(data);
        const continuity = { kind: 'unbroken-membership' } as const;
        return requirePermit(evidenceOf({ continuity, revisions }, YES), 'STANDBY_AHEAD');
      },
    },
    watchReset: { prepare: async () => true, send: async () => await sendReset?.() },
    guardsOf: () => ({ checksNested: false, isAwaited: () => false }),
    versionOf: version,
    highestRevision: async () => standbyRevision,
    isUndoing: () => isLateUndo,
    findErasedPromotion: async () => 1_000,
    logger: pino({ enabled: false }),
    forward: undefined,
    hold: { isActive: false, noteRejection: () => undefined },
    isSourceLost: () => false,
    requestId: () => 1n,
    onEntry: () => undefined,
    onCompaction: () => undefined,
    note: error => void notes.push(error),
    report: error => void notes.push(error),
    onFailed: error => void failures.push(error),
    maxLogBytes: 1_000_000,
    signal: abort.signal,
  });
  node.committed(logEnd());
  node.start();
  node.connected(MEMBER.id);
  const stop = (): void => {
    node.stop();
    abort.abort();
  };
  return {
    node,
    signal: abort.signal,
    saved,
    sent,
    asked,
    logBase,
    failures,
    notes,
    [Symbol.dispose]: stop,
  };
}

beforeEach(useFakeClock);

test('requests no second snapshot while the local log catches up with the first', async () => {
  let [end, committed] = [100, 100];
  using standby = newStandby({
    next: () => {
      // The source receives writes all the time.
      committed += 1_000;
      return { index: committed - 500, revision: 60 };
    },
    logEnd: () => end,
    committed: () => committed,
  });
  await advanceUntil(() => standby.saved.length > 0, 'a snapshot');
  await vi.advanceTimersByTimeAsync(2_500);
  expect(standby.sent).toEqual([]);
  end = 10_000;
  await advanceUntil(() => standby.sent.length > 0, 'a snapshot for the member');
  expect(standby.saved).toHaveLength(1);
});

test('attributes that a member publishes before the log has started are not lost', async () => {
  let index = 20;
  using standby = newStandby({
    next: () => ({ index, revision: 60 }),
    logEnd: () => 100,
    committed: () => 100,
  });
  const { node } = standby;
  await advanceUntil(() => standby.saved.length > 0, 'a snapshot that is too old');
  const name = { requestId: 1n, memberId: MEMBER.id, name: 's0', clientUrls: [] };
  const entries = [{ type: EntryType.Normal, term: 0, index: 0, data: encodeMemberAttrSet(name) }];
  node.received(message({ type: MessageType.Prop, from: MEMBER.id, to: SELF, entries }));
  index = 100;
  // The snapshot takes the index after the source's.
  await advanceUntil(() => node.leader.lastIndex === 102, 'the attributes to be appended', 10_000);
});

test('a snapshot older than the commit index is not requested again at once', async () => {
  using standby = newStandby({
    next: () => ({ index: 20, revision: 60 }),
    logEnd: () => 100,
    committed: () => 100,
  });
  await advanceUntil(() => standby.saved.length > 0, 'a snapshot');
  await vi.advanceTimersByTimeAsync(500);
  expect(standby.saved).toHaveLength(1);
  expect(standby.notes.map(({ code }) => code)).toEqual(['STANDBY_SNAPSHOT_OLD']);
});

test.each([
  ['an empty standby is seeded with it', 1, 1],
  ['a standby that has served clients gets a current one', 50, 2],
])("the leader's snapshot is older than the source: %s", async (_, standbyRevision, snapshots) => {
  using standby = newStandby({
    held: { index: 80, revision: 55 },
    standbyRevision,
    next: () => ({ index: 100, revision: 60 }),
    logEnd: () => 100,
    committed: () => 100,
  });
  await advanceUntil(() => standby.sent.length > 0, 'a snapshot for the member');
  expect(standby.saved).toHaveLength(snapshots);
});

test('a snapshot that the member does not install is reported', async () => {
  // This seeder never delivers what it sends.
  using standby = newStandby({
    next: () => ({ index: 100, revision: 60 }),
    logEnd: () => 100,
    committed: () => 100,
  });
  await advanceUntil(() => standby.sent.length === 2, 'a second attempt');
  expect(standby.notes[0]).toMatchObject({ code: 'STANDBY_SNAPSHOT_REJECTED' });
});

const IDLE_SOURCE = {
  next: () => ({ index: 100, revision: 60 }),
  logEnd: () => 100,
  committed: () => 100,
};

test.each([
  ['3.5.5', true, ['STANDBY_VERSION']],
  ['3.5.5', false, []],
  ['3.5.6', true, []],
  ['3.5.30', true, []],
])('seeding etcd %s with auth %s fails with %j', async (version, hasAuth, codes) => {
  using standby = newStandby({ ...IDLE_SOURCE, version: () => version, hasAuth });
  const { sent, failures } = standby;
  await advanceUntil(() => sent.length + failures.length > 0, 'a snapshot or a failure');
  expect(failures.map(({ code }) => code)).toEqual(codes);
  expect(sent).toHaveLength(1 - codes.length);
});

test('a member that returns on etcd 3.5.5 is reseeded only after its upgrade', async () => {
  let version = '3.5.6';
  using standby = newStandby({ ...IDLE_SOURCE, version: () => version, hasAuth: true });
  const { sent, notes, failures } = standby;
  await advanceUntil(() => sent.length === 1, 'a snapshot, which is lost');
  version = '3.5.5';
  await advanceUntil(() => notes.at(-1)?.code === 'STANDBY_PATCH_FIRST', 'the refusal');
  expect([sent.length, failures]).toEqual([1, []]);
  version = '3.5.6';
  await advanceUntil(() => sent.length === 2, 'another snapshot');
});

test('a standby that is ahead of the source is left unchanged', async () => {
  using standby = newStandby({
    next: () => ({ index: 100, revision: 49 }),
    logEnd: () => 100,
    committed: () => 100,
  });
  await advanceUntil(() => standby.failures.length > 0, 'the node to fail');
  expect(standby.failures.map(({ code }) => code)).toEqual(['STANDBY_AHEAD']);
  expect(standby.sent).toEqual([]);
});

test('members that all lag behind the log share one permit', async () => {
  let index = 100;
  using standby = newStandby({
    next: () => ({ index, revision: index }),
    logEnd: () => index,
    committed: () => index,
    size: 3,
    transfer: async () => undefined,
  });
  const { node, sent, asked } = standby;
  const ids = [1n, 2n, 3n];
  const untilSent = (count: number): Promise<void> =>
    advanceUntil(
      () => sent.length >= count && ids.every(id => node.leader.isFollowing(id)),
      'the members to install their snapshots',
      10_000,
    );
  for (const id of ids) node.connected(id);
  await untilSent(3);
  await vi.advanceTimersByTimeAsync(500);
  expect(asked).toEqual([100]);

  // The source's leader sends a snapshot in place of entries.
  index = 200;
  standby.logBase.index = 200;
  node.committed(index);
  await untilSent(6);
  expect(asked).toEqual([100, 200]);
});

test("a late undo seeds only once the log can cover the standby's revisions", async () => {
  let logEnd = 100;
  const held = { index: 100, revision: 40 };
  using standby = newStandby({
    held,
    next: () => held,
    logEnd: () => logEnd,
    committed: () => logEnd,
    isLateUndo: true,
  });
  const { sent, notes } = standby;
  await advanceUntil(() => sent.length + notes.length > 0, 'a snapshot or a refusal');
  expect([sent, notes[0]?.code]).toEqual([[], 'STANDBY_SNAPSHOT_OLD']);
  logEnd = 110;
  await advanceUntil(() => sent.length > 0, 'a snapshot');
});

test('a failover fails with the reason when the members cannot store its snapshot', async () => {
  using standby = newStandby({
    next: () => ({ index: 100, revision: 60 }),
    logEnd: () => 100,
    committed: () => 100,
    sendReset: () => Promise.reject(new Error('no space left on device')),
  });
  const { node, signal } = standby;
  await advanceUntil(() => node.leader.areAllCaughtUp, 'the member to follow');
  vi.setTimerTickMode('nextTimerAsync');
  await node.promotion.end(1_000, signal);
  await node.promotion.resetWatches(signal);
  await expect(node.promotion.transferLeadership(() => [], signal)).rejects.toMatchObject({
    code: 'PROMOTE_INCONSISTENT',
    message: expect.stringContaining('no space left'),
  });
});

test('members are seeded at once from one download, even one that connects late', async () => {
  using standby = newStandby({
    ...IDLE_SOURCE,
    size: 3,
    transfer: () => new Promise(() => undefined),
  });
  standby.node.connected(2n);
  await advanceUntil(() => standby.sent.length === 2, 'two transfers');
  standby.node.connected(3n);
  await advanceUntil(() => standby.sent.length === 3, 'a third transfer');
  expect(standby.saved).toHaveLength(1);
});

test('a member that cannot store the snapshot does not hold up the others', async () => {
  const transfer = async (id: bigint): Promise<void> => {
    if (id === 1n) throw new Error('no space left on device');
  };
  using standby = newStandby({ ...IDLE_SOURCE, size: 3, transfer });
  const { node, notes, saved } = standby;
  for (const id of [2n, 3n]) node.connected(id);
  await advanceUntil(
    () => node.leader.isMajorityCaughtUp && notes.length > 1,
    'a majority, and a retry',
  );
  expect(notes[0]?.message).toContain('no space left');
  expect(saved).toHaveLength(1);
});

test('transfers that break during a failover are repeated from the snapshot on disk', async () => {
  const breaks: ((error: Error) => void)[] = [];
  const transfer = async (): Promise<void> => {
    if (breaks.length < 3) await new Promise((_, reject) => breaks.push(reject));
  };
  using standby = newStandby({ ...IDLE_SOURCE, size: 3, transfer });
  const { node, signal, saved } = standby;
  for (const id of [2n, 3n]) node.connected(id);
  await advanceUntil(() => breaks.length === 3, 'three transfers');
  const ended = node.promotion.end(0, signal);
  await advanceUntil(() => node.leader.hasEndedReplication, 'the end of replication');
  for (const reject of breaks) reject(new Error('connection reset'));
  await advanceUntil(() => node.leader.areAllCaughtUp, 'all members to follow');
  await ended;
  expect(saved).toHaveLength(1);
});
