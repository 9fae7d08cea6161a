import { readFileSync, renameSync, rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import * as txn from '../../src/etcd/wire/txn-encode.ts';
import type { Interest } from '../../src/history/replay/footprint.ts';
import { snapshotTimeline } from '../../src/history/replay/raw-timeline.ts';
import { Replay, writesOf } from '../../src/history/replay/replay.ts';
import { storedTimeline } from '../../src/history/replay/stored-timeline.ts';
import type { Timeline } from '../../src/history/replay/timeline.ts';
import { Workspace } from '../../src/history/replay/workspace.ts';
import { type Base, pathOf } from '../../src/history/store/layout.ts';
import { Dice } from '../oracle/dice.ts';
import { compact, del, put, Recording, request } from './recording.ts';

const KEYS = 400;
const LEASES = 40;
const keyOf = (number: number) => `${number}`.padStart(3, '0') as ByteString;
const leased = (key: string, lease: number) =>
  request(4, new Writer().textField(1, key).textField(2, key).uintField(3, lease));
const delRange = (key: string, end: string) =>
  request(5, new Writer().textField(1, key).textField(2, end));
const grant = (id: number) => request(8, new Writer().uintField(1, 60).uintField(2, id));
const revoke = (id: number) => request(9, new Writer().uintField(1, id));
const FILL = Array.from({ length: KEYS }, (_, i) => put(keyOf(i)));

/** Records a base after `early`. */
async function record(recording: Recording, early: Uint8Array[], late: Uint8Array[]) {
  await recording.open();
  await recording.append([...early, ...late]);
  await recording.close();
  const { out, revision } = await recording.restore({ kind: 'index', at: early.length }, true);
  const base = { index: early.length, revision, timeMs: Date.now() };
  renameSync(out, pathOf.base((await recording.folder()).dir, base));
  return { timeline: storedTimeline(await recording.folder()), base };
}

async function replayed(
  { dataDir }: Recording,
  { timeline, base }: { timeline: Timeline; base: Base },
  interest?: Interest,
) {
  using workspace = await Workspace.create({ parent: dataDir.path, historyRoot: undefined });
  await using replay = await Replay.open(timeline, base, workspace, interest);
  const results = [];
  for await (const { changes } of replay.entries())
    results.push({
      changes,
      previous: [...writesOf(changes)].map(({ key }) => replay.state.getKey(key)),
    });
  return { results, keys: replay.state.liveKeys(keyOf(0), undefined) };
}

function randomRequest(dice: Dice): Uint8Array {
  const anyKey = () => keyOf(dice.roll(KEYS));
  const start = dice.roll(KEYS);
  const end = keyOf(start + dice.roll(12));
  // version([start, end)) == 1
  const compare = new Writer().textField(3, keyOf(start)).uintField(4, 1).textField(64, end);
  const body = new Writer();
  if (dice.chance(0.5)) body.bytesField(1, compare.take());
  else txn.writeVersionCompare(body, anyKey(), 1);
  txn.writeTouchOp(body, anyKey());
  txn.writeDeleteOp(body, anyKey(), '' as ByteString, txn.FAILURE);
  const lease = 1 + dice.roll(LEASES);
  return dice.pick([
    leased(anyKey(), lease),
    del(anyKey()),
    delRange(keyOf(start), end),
    revoke(lease),
    request(6, body),
  ]);
}

test.each([1, 2, 3])('a replay of some keys equals that of all keys, seed %i', async seed => {
  const dice = new Dice(seed);
  const early = [
    ...Array.from({ length: LEASES }, (_, i) => grant(i + 1)),
    ...FILL,
    ...Array.from({ length: 300 }, () => leased(keyOf(dice.roll(KEYS)), dice.roll(LEASES))),
  ];
  const late = Array.from({ length: 50 }, () => randomRequest(dice));
  late.push(delRange('010', '030'), delRange('010', '011'), delRange('012', '013'));
  late.push(delRange('390', '\0'), delRange('392', '393'), compact(710));
  await using recording = new Recording();
  const input = await record(recording, early, late);
  const all = await replayed(recording, input);
  const some = await replayed(recording, input, { selection: {} });
  expect(some.results).toEqual(all.results);
  expect(some.keys.length).toBeLessThan(all.keys.length);

  const target = { kind: 'index', at: early.length + late.length } as const;
  const fromBase = await recording.restore(target);
  rmSync(pathOf.base((await recording.folder()).dir, input.base));
  const fromStart = await recording.restore(target);
  expect(readFileSync(fromBase.out).equals(readFileSync(fromStart.out))).toBe(true);
  expect(fromBase.keys).toBe(all.keys.length);
});

test('a replay holds no key that is neither touched nor asked for', async () => {
  await using recording = new Recording();
  const input = await record(recording, FILL, [put('005'), del('007')]);
  const interest = { selection: { onlyDeletes: true }, keys: [keyOf(9)] };
  expect((await replayed(recording, input, interest)).keys).toEqual(['005', '009']);
  expect((await replayed(recording, input, { lastIndex: KEYS + 1 })).keys).toEqual(['005']);

  const { out } = await recording.restore({ kind: 'index', at: KEYS + 2 });
  const timeline = await snapshotTimeline(out);
  const { keys, results } = await replayed(recording, { timeline, base: timeline.start }, interest);
  expect(keys).toEqual(['009']);
  expect(results.at(-1)?.previous).toMatchObject([{ modRevision: 9 }]);
});

test('a replay ends where the log ended when its keys were chosen', async () => {
  await using recording = new Recording();
  const { timeline, base } = await record(recording, FILL, [del('001'), put('002')]);
  const open = async () => {
    const input = await timeline.open(base);
    let reads = 0;
    async function* entries() {
      reads += 1;
      for await (const batch of input.entries()) yield batch.slice(0, reads);
    }
    return { ...input, entries };
  };
  const growing = { timeline: { ...timeline, open }, base };
  expect((await replayed(recording, growing, { selection: {} })).results).toHaveLength(1);
});
