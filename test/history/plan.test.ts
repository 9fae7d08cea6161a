import { expect, test } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { describeUnsearched } from '../../src/cli/history/report.ts';
import { selectionOf } from '../../src/cli/history/selection.ts';
import { EntryType } from '../../src/etcd/wire/types.ts';
import { EntryFilter } from '../../src/history/entry-filter.ts';
import { DEFAULT_ROOT } from '../../src/history/kubernetes.ts';
import { listHistory } from '../../src/history/list.ts';
import { copyAt, timelinesOf } from '../../src/history/replay/cluster-copies.ts';
import { compareSnapshots, type Lineage } from '../../src/history/replay/lineage.ts';
import { snapshotTimeline } from '../../src/history/replay/raw-timeline.ts';
import type { Timeline } from '../../src/history/replay/timeline.ts';
import { Workspace } from '../../src/history/replay/workspace.ts';
import { readTimelines } from '../../src/history/restore/inherited-base.ts';
import { restore } from '../../src/history/restore/restore.ts';
import { ALWAYS, type Selection } from '../../src/history/selection.ts';
import { decide, type Overrides } from '../../src/history/undo/decide.ts';
import { findDeletion } from '../../src/history/undo/namespace.ts';
import { digestOf, RevertPlan } from '../../src/history/undo/plan.ts';
import { findScope } from '../../src/history/undo/scope.ts';
import { earliestTime, findSpan } from '../../src/history/undo/span.ts';
import { SnapshotFile } from '../../src/storage/snapshot/snapshot-file.ts';
import { CLUSTER_ID, compact, del, put, Recording } from './recording.ts';

const LATEST = { kind: 'revision', at: Number.POSITIVE_INFINITY } as const;
const only = (...revisions: number[]): Selection => ({
  revisions: {
    from: Math.min(...revisions),
    to: Math.max(...revisions),
    parts: revisions.map(at => ({ from: at, to: at })),
  },
});

/** The same writes as a history, and as the rows of a snapshot. The first has revision 2. */
async function record(...requests: Uint8Array[]) {
  const recording = await new Recording().open();
  await recording.append(requests);
  await recording.close();
  const rows = [await snapshotTimeline((await recording.restore(LATEST)).out)];
  const parent = recording.dataDir.path;
  const workspace = await Workspace.create({ parent, historyRoot: undefined });
  const stored = await readTimelines(recording.dataDir.timelines, workspace);
  const plan = async (
    timelines: Timeline[],
    selection: Selection,
    deletionBegan?: number,
  ): Promise<string[]> => {
    const span = await findSpan(timelines, selection);
    const nameOf = (key: ByteString) => key;
    const options = { timelines, span, selection, nameOf, deletionBegan, workspace };
    await using read = await RevertPlan.read(options);
    return read.keys.map(
      ({ key, before, laterRevision, obstacle }) =>
        `${key}=${obstacle?.action ?? (before ? read.oldValue(before) : '-')}${laterRevision ? ` (${laterRevision})` : ''}`,
    );
  };
  return {
    stored,
    rows,
    workspace,
    recording,
    plan,
    async [Symbol.asyncDispose]() {
      workspace[Symbol.dispose]();
      await recording[Symbol.asyncDispose]();
    },
  };
}

test.each<[string, Selection, string[]]>([
  ['one overwrite', only(4), ['a=good (6)']],
  ['successive writes', only(4, 5, 6), ['a=good']],
  ['writes around one that stays', only(4, 6), ['a=other']],
  ['a create', only(3), ['b=- (7)']],
  ['a key that was created and deleted', only(3, 7), []],
  ['all deletes', { onlyDeletes: true }, ['b=good']],
])('a history and a snapshot give the same plan for %s', async (_, selection, expected) => {
  const overwrites = ['bad', 'other', 'worse'].map(value => put('a', value));
  await using input = await record(put('a', 'good'), put('b', 'good'), ...overwrites, del('b'));
  expect(await input.plan(input.stored, selection)).toEqual(expected);
  expect(await input.plan(input.rows, selection)).toEqual(expected);
});

test('a snapshot has the revisions after its compaction, but not their users', async () => {
  await using input = await record(put('a', '1'), put('b', '1'), del('b'), compact(4), del('a'));
  const { rows, workspace, plan } = input;
  expect(await plan(rows, only(5))).toEqual(['a=1']);
  await expect(plan(rows, only(4, 5))).rejects.toThrow('etcd has compacted it');
  await expect(plan(rows, only(5, 6))).rejects.toThrow('does not have all');
  await expect(plan(rows, { users: ['root' as ByteString] })).rejects.toThrow('who wrote');
  const listing = listHistory(rows, only(4), workspace);
  await expect(listing.next().then(() => listing.next())).rejects.toThrow('no timeline covers');
});

test('a restore from within a snapshot equals one from the history', async () => {
  await using input = await record(put('a'), put('a'), compact(3), put('b'), del('a'), put('b'));
  const { rows: timelines, workspace, recording } = input;
  const contentsOf = async (path: string) => {
    await using snapshot = await SnapshotFile.open(path);
    const rows = [];
    for await (const batch of snapshot.rows())
      rows.push(JSON.stringify(batch, (_, v) => (typeof v === 'bigint' ? `${v}` : v)));
    return { rows, revision: snapshot.meta.revision, compacted: snapshot.meta.compactRevision };
  };
  for (const at of [3, 4, 5]) {
    using own = await Workspace.create({ parent: workspace.dir, historyRoot: undefined });
    const [target, out] = [{ kind: 'revision', at } as const, `${workspace.dir}/${at}.db`];
    await restore(timelines, { target, out, workspace: own });
    expect(await contentsOf(out)).toEqual(await contentsOf((await recording.restore(target)).out));
  }
});

test('a membership change has no user', () => {
  const filter = new EntryFilter({ users: ['root' as ByteString] }, ALWAYS);
  const entry = { type: EntryType.ConfChange, term: 1, index: 1, data: Uint8Array.of(16, 3) };
  const outcome = { changes: [], revision: 1, uncertainty: undefined, alternatives: undefined };
  expect(filter.selects({ entry, ...outcome })).toBe(false);
});

test('a selection without bounds is refused if the history has a gap', async () => {
  await using input = await record(put('a'), del('a'));
  const timelines = input.stored.flatMap(each => [
    { ...each, endsInGap: true },
    { ...each, id: each.id + 1 },
  ]);
  await expect(findSpan(timelines, { onlyDeletes: true })).rejects.toThrow('with --timeline');
});

test('a time before the history stands for its start', async () => {
  await using input = await record(put('a'), del('a'));
  const from = (await earliestTime(input.stored, { ...ALWAYS, from: 1_000 })) ?? 0;
  await expect(findSpan(input.stored, { times: { ...ALWAYS, from } })).resolves.toHaveLength(1);
  expect(from).toBeGreaterThan(input.stored[0]?.start.timeMs ?? Number.NaN);
  expect(await earliestTime(input.stored, { ...ALWAYS, from })).toBeUndefined();
});

/** Returns the timelines of two snapshots of one cluster. */
async function copies(recording: Recording, earlierIndex: number): Promise<Timeline[]> {
  const earlier = await recording.restore({ kind: 'index', at: earlierIndex });
  const later = await recording.restore(LATEST);
  return await timelinesOf([await copyAt(earlier.out), await copyAt(later.out)], CLUSTER_ID);
}

test('a plan reads overlapping snapshots once', async () => {
  const writes = [put('a', '1'), del('a'), put('b', '1'), put('b', '2'), compact(3), del('b')];
  await using input = await record(...writes);
  const timelines = await copies(input.recording, 4);
  expect(await input.plan(timelines, { onlyDeletes: true })).toEqual(['a=1', 'b=2']);
  expect(await input.plan(timelines, only(3, 5, 6))).toEqual(['a=1', 'b=1']);
  expect(describeUnsearched(timelines, {})).toEqual([]);
});

test('a plan continues after compacted revisions, and keeps their writes', async () => {
  const early = [put('a', '1'), put('b', '1'), del('a'), del('b')];
  await using input = await record(...early, put('b', '2'), put('c'), compact(7), del('b'));
  const timelines = await copies(input.recording, 4);
  expect(await input.plan(timelines, { onlyDeletes: true })).toEqual(['a=1', 'b=2']);
  expect(await input.plan(timelines, only(4, 8))).toEqual(['a=1', 'b=2']);
  await expect(input.plan(timelines, { revisions: { from: 4, to: 8 } })).rejects.toThrow('6 to 7');
  expect(describeUnsearched(timelines, {})).toEqual([expect.stringContaining('6 to 7 were not')]);
  expect(describeUnsearched(input.rows, only(2, 8))).toEqual([expect.stringMatching(/7.*WAL/)]);
  expect(describeUnsearched(input.rows, only(8))).toEqual([]);
});

const SHARED = [put('a', '1'), put('a', '2')];

test.each<[string, Uint8Array[], Lineage]>([
  ['the same writes', [put('b', '1'), put('c'), compact(5)], { isConfirmed: true }],
  ['no surviving write', [put('b', '1'), put('b', '2'), compact(5)], { isConfirmed: false }],
  [
    'a reused revision',
    [put('b', 'other'), put('c'), compact(5)],
    { conflict: 'revision 4 differs', isConfirmed: false },
  ],
])('a later snapshot with %s', async (_, rest, expected) => {
  await using earlier = await record(...SHARED, put('b', '1'));
  await using later = await record(...SHARED, ...rest);
  const [from, to] = [
    await earlier.recording.restore(LATEST),
    await later.recording.restore(LATEST),
  ];
  expect(await compareSnapshots(from.out, to.out)).toEqual(expected);
});

test('a later snapshot with a lower raft index is of a restored cluster', async () => {
  await using earlier = await record(...Array(9).fill(del('none')), put('a', '1'));
  await using later = await record(put('a', '2'), put('a', '3'), compact(3));
  const [from, to] = [
    await earlier.recording.restore(LATEST),
    await later.recording.restore(LATEST),
  ];
  expect((await compareSnapshots(from.out, to.out)).conflict).toContain('raft index');
});

const NAMESPACE = '/registry/namespaces/shop';
const [ACTIVE, TERMINATING] = ['{}', '{"deletionTimestamp":"2026-03-01T14:05:00Z"}'].map(metadata =>
  put(NAMESPACE, `{"metadata":${metadata}}`),
) as [Uint8Array, Uint8Array];

test.each<[Uint8Array[], string]>([
  [[ACTIVE, ACTIVE, TERMINATING, TERMINATING, del(NAMESPACE), ACTIVE], '4..6'],
  [[ACTIVE, TERMINATING, del(NAMESPACE), ACTIVE, TERMINATING, del(NAMESPACE)], '6..7'],
  [[ACTIVE, TERMINATING, del(NAMESPACE), TERMINATING, del(NAMESPACE)], '3..6'],
  [[ACTIVE, del(NAMESPACE)], '3..3'],
  [[ACTIVE, TERMINATING], 'still terminating'],
  [[ACTIVE], 'none'],
  [[ACTIVE, TERMINATING, compact(3), del(NAMESPACE)], 'began to terminate before'],
  [[put(NAMESPACE, 'k8s:enc:aescbc:v1:key')], 'none'],
  [[put(NAMESPACE, 'k8s:enc:1'), put(NAMESPACE, 'k8s:enc:2'), del(NAMESPACE)], 'encrypted'],
])("a namespace's deletion %#", async (requests, expected) => {
  await using input = await record(...requests);
  const found = await findDeletion(
    { ...input, timelines: input.rows },
    DEFAULT_ROOT,
    'shop',
    {},
  ).then(
    deletion => (deletion ? `${deletion.from}..${deletion.to}` : 'none'),
    error => error.message,
  );
  expect(found).toContain(expected);
});

const secret = (name: string): string => `/registry/secrets/shop/${name}`;
const SLOW_DELETION = [
  ...[ACTIVE, put(secret('a'), '1'), put(secret('b'), '1'), put(secret('c'), '1')],
  ...[TERMINATING, del(secret('a')), put(secret('c'), '{"metadata":{"deletionTimestamp":"t"}}')],
  ...[del(secret('b')), TERMINATING, del(secret('c')), del(NAMESPACE), put('other')],
];

async function scopeOf(timelines: Timeline[], workspace: Workspace, flags = {}) {
  const given = selectionOf({ namespace: 'shop', ...flags });
  const deletion = await findDeletion({ timelines, workspace }, DEFAULT_ROOT, 'shop', given);
  const request = { timelines, given, deletion, workspace };
  return await findScope({ ...request, namespace: 'shop', isPartial: false });
}

test.each([
  ['the start', 5, 8],
  ['the middle', 7, 10],
  ['the end', 8, 12],
  ['all', 5, 13],
])(
  'a namespace comes back from two snapshots that lack %s of its deletion',
  async (_, saved, compacted) => {
    await using input = await record(...SLOW_DELETION, compact(compacted));
    const timelines = await copies(input.recording, saved - 1);
    expect(timelines[0]?.endsInGap).toBe(true);
    const { selection } = await scopeOf(timelines, input.workspace);
    expect(await input.plan(timelines, selection)).toEqual([
      `${NAMESPACE}={"metadata":{}}`,
      ...['a', 'b', 'c'].map(name => `${secret(name)}=1`),
    ]);
  },
);

test('without the start of a deletion, the advice restores the remaining objects', async () => {
  await using input = await record(...SLOW_DELETION, compact(7));
  const { rows, workspace } = input;
  await expect(scopeOf(rows, workspace)).rejects.toThrow(`with --exclude=${NAMESPACE}`);
  const { selection } = await scopeOf(rows, workspace, { exclude: [NAMESPACE] });
  expect(await input.plan(rows, selection)).toEqual([`${secret('b')}=1`, `${secret('c')}=1`]);
});

test("a namespace's deletion is undone as a whole, and the deletes around it are named", async () => {
  const other = [put(secret('x')), del(secret('x'))];
  await using input = await record(...other, ...SLOW_DELETION, ACTIVE, ...other);
  const scope = (flags: object) => scopeOf(input.rows, input.workspace, flags);
  const { selection, omitted } = await scope({ deletes: true });
  expect([selection.revisions, omitted]).toEqual([{ from: 8, to: 14 }, only(3, 18).revisions]);
  expect((await scope({ revisions: omitted })).selection.revisions).toEqual(omitted);
  expect((await scope(only(14))).selection.revisions).toEqual(selection.revisions);
});

test.each([
  [{ since: 1 }, true],
  [{ user: ['root'] }, true],
  [{ revisions: { from: 3, to: Number.POSITIVE_INFINITY } }, true],
  [only(3), false],
])('in a namespace that stays, the range of %j is inferred: %s', async (flags, isInferred) => {
  await using input = await record(ACTIVE, put(secret('a')));
  expect(await scopeOf(input.stored, input.workspace, flags)).toMatchObject({ isInferred });
});

const CLAIM = '/registry/persistentvolumeclaims/shop/orders';
const live = (n: number): string => `{"metadata":{},"n":${n}}`;
const marked = (n: number): string => `{"metadata":{"deletionTimestamp":"t"},"n":${n}}`;
const DELETES = { onlyDeletes: true, withMarks: true };
/** An object is created in revision 2, updated in 3, marked in 4, and deleted in 7. */
const deletionOf = (...values: string[]) => [...values.map(each => put(CLAIM, each)), del(CLAIM)];
const GRACEFUL = deletionOf(live(1), live(2), marked(3), marked(4), marked(5));

test.each<[string, Selection]>([
  ['all deletes', DELETES],
  ['the delete', only(7)],
  ['the end of the deletion', only(6, 7)],
  ['the whole deletion', only(4, 5, 6, 7)],
  ['the mark and the delete', only(4, 7)],
])('an object comes back as it was before its mark if %s is selected', async (_, selection) => {
  await using input = await record(...GRACEFUL);
  for (const timelines of [input.stored, input.rows])
    expect(await input.plan(timelines, selection)).toEqual([`${CLAIM}=${live(2)}`]);
});

test.each<[string, Uint8Array[], number, string]>([
  ['was created again', [...GRACEFUL, ...deletionOf(live(6), marked(7))], 10, live(6)],
  ['was put back with its mark', [...GRACEFUL, ...deletionOf(marked(5))], 9, live(2)],
  ['was marked before a compaction', [...GRACEFUL, compact(4)], 7, 'terminating'],
  ['was marked just after a compaction', [...GRACEFUL, compact(3)], 7, live(2)],
])('the last delete of an object that %s', async (_, requests, revision, expected) => {
  await using input = await record(...requests);
  expect(await input.plan(input.rows, only(revision))).toEqual([`${CLAIM}=${expected}`]);
});

test('the deletes include the mark of an object that is still terminating', async () => {
  await using input = await record(...GRACEFUL.slice(0, -1), put('other', marked(1)));
  expect(await input.plan(input.rows, DELETES)).toEqual([`${CLAIM}=${live(2)}`]);
});

test('an earlier snapshot has an object whose mark was compacted', async () => {
  await using input = await record(...GRACEFUL, compact(5));
  const timelines = await copies(input.recording, 1);
  expect(await input.plan(timelines, only(7))).toEqual([`${CLAIM}=${live(1)}`]);
});

test.each<[string, Selection, number | undefined, string]>([
  ['all deletes', DELETES, undefined, 'unreadable'],
  ['the delete', only(7), undefined, 'unreadable'],
  ['the delete, with the start of the deletion', only(7), 4, 'k8s:enc:2'],
  ['the delete, which is the whole deletion', only(7), 7, 'k8s:enc:5'],
  ['the puts before the delete', only(4, 5, 6, 7), undefined, 'k8s:enc:2'],
  ['every update', only(3, 4, 5, 6, 7), undefined, 'k8s:enc:1'],
])('for an encrypted object, the plan for %s', async (_, selection, began, expected) => {
  await using input = await record(...deletionOf(...[1, 2, 3, 4, 5].map(n => `k8s:enc:${n}`)));
  expect(await input.plan(input.rows, selection, began)).toEqual([`${CLAIM}=${expected}`]);
});

test('a range from one delete to another does not tell where encrypted objects were marked', async () => {
  const [owner, pod] = ['/registry/deployments/shop/web', '/registry/pods/shop/web'];
  const puts = [owner, pod, owner, pod].map(key => put(key, 'k8s:enc:'));
  await using input = await record(...puts, del(pod), put(owner, 'k8s:enc:'), del(owner));
  const unreadable = [owner, pod].map(key => `${key}=unreadable`);
  expect(await input.plan(input.rows, only(6, 7, 8))).toEqual(unreadable);
});

test('the deletes between two snapshots are inferred only on request', async () => {
  const early = [put('a', '1'), put('b', '1'), put('c', '1')];
  const lost = [del('a'), put('b', '2'), del('c'), put('c', '2')];
  await using input = await record(...early, ...lost, compact(8));
  const timelines = await copies(input.recording, 3);
  const inferring = { onlyDeletes: true, infersDeletes: true };
  expect(await input.plan(timelines, { onlyDeletes: true })).toEqual([]);
  expect(await input.plan(timelines, inferring)).toEqual(['a=1', 'c=1 (8)']);
  await expect(input.plan(timelines, { ...inferring, ...only(6) })).rejects.toThrow('5 to 8');
});

type Value = string | undefined;

test.each<[Value, Value, Value, number, Overrides, string]>([
  ['good', 'bad', 'bad', 0, {}, 'revert'],
  ['good', 'bad', 'bad', 9, {}, 'revert'],
  ['good', 'bad', 'good', 9, {}, 'undone'],
  ['good', 'bad', 'newer', 0, {}, 'changed'],
  ['good', 'bad', undefined, 0, {}, 'changed'],
  ['good', 'bad', undefined, 0, { overwriteChanged: true }, 'restore'],
  ['good', undefined, undefined, 0, {}, 'restore'],
  ['good', undefined, undefined, 9, {}, 'changed'],
  ['good', undefined, 'newer', 9, { overwriteChanged: true }, 'revert'],
  [undefined, 'bad', 'bad', 0, {}, 'delete'],
  [undefined, 'bad', 'newer', 0, {}, 'changed'],
  [undefined, 'bad', undefined, 9, {}, 'undone'],
])(
  'from %s to %s, now %s, later write %i, %j: %s',
  (was, bad, now, laterRevision, overrides, action) => {
    const fields = {
      createRevision: 2,
      modRevision: 2,
      lease: 0n,
      offset: 0,
      length: 0,
      isMarked: false,
    };
    const planned = {
      key: 'k' as ByteString,
      before: was === undefined ? undefined : fields,
      after: bad === undefined ? undefined : { ...fields, digest: digestOf(Buffer.from(bad)) },
      isKubernetes: false,
      laterRevision,
    };
    const live = now === undefined ? undefined : { ...fields, value: Buffer.from(now) };
    expect(decide(planned, live, { oldValue: () => Buffer.from(was ?? '') }, overrides)).toBe(
      action,
    );
  },
);
