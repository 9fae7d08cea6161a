import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { Writer } from '../../../src/etcd/wire/cursor.ts';
import { encodeRemoval } from '../../../src/replica/core/leadership-transfer.ts';
import { REWRITE_RULES_VERSION } from '../../../src/replica/core/rewrite.ts';
import {
  dropPromotion,
  readRecord,
  readRecordSummary,
  writeRecord,
} from '../../../src/replica/records/leader-record.ts';

const dir = mkdtempSync(join(tmpdir(), 'standby-record-'));
const path = join(dir, 'standby.json');
afterAll(() => rmSync(dir, { recursive: true }));

const of = { source: 1n, standby: 2n, learner: 3n, members: [0xabcdef0123456789n] };

function recordWith(...own: readonly Uint8Array[]) {
  const span = { term: 5, first: 8, own, type: 0, source: 20 };
  return { term: 5, places: { base: { index: 7, term: 4 }, spans: [span] } };
}

test('a record is read back after a restart', async () => {
  const record = { ...recordWith(Buffer.from('entry')), ended: 20, owed: 1_000 };
  await writeRecord(path, of, record);
  expect(await readRecord(path, of)).toEqual(record);
  expect(await readRecord(path, { ...of, standby: 9n })).toBeUndefined();
  expect(await readRecordSummary(path)).toEqual({
    learner: 3n,
    endedAt: 20,
    lastTerm: 5,
    requiredSourceIndex: 20,
    members: of.members,
    endReason: { kind: 'promotion' },
  });
});

test('a dropped promotion leaves neither its progress nor its entries in the record', async () => {
  const before = recordWith(Buffer.from('entry'));
  const mark = { term: 6, first: 14, own: [Buffer.from('mark')], type: 0, source: 25 };
  const places = { ...before.places, spans: [...before.places.spans, mark] };
  await writeRecord(path, of, { term: 6, places, ended: 25, owed: 1_000, isResetDue: true });
  await dropPromotion(path);
  expect(await readRecord(path, of)).toEqual({ ...before, term: 6 });
  expect(await readRecordSummary(path)).toMatchObject({ learner: 3n, members: of.members });
});

test('login tokens are not stored', async () => {
  const login = new Writer().textField(1, 'jane').textField(3, 'a-token-of-jane').finish();
  const header = new Writer().int64Field(1, 7n).finish();
  const data = new Writer().bytesField(100, header).bytesField(1012, login).finish();
  await writeRecord(path, of, recordWith(data, Buffer.from('next')));
  const text = readFileSync(path, 'utf8');
  expect(text).not.toContain(Buffer.from(data).toString('base64').slice(-16));
  const [span] = (await readRecord(path, of))?.places?.spans ?? [];
  expect(span?.own.map(({ length }) => length)).toEqual([0, 4]);
});

test('stores a membership change whose IDs contain the tag of a login', async () => {
  const removal = Buffer.from(encodeRemoval(0x1fa2n, 7n));
  await writeRecord(path, of, recordWith(removal));
  expect((await readRecord(path, of))?.places?.spans[0]?.own).toEqual([removal]);
});

test('reads a record in the older format, which has no learner ID', async () => {
  const before = {
    format: 1,
    rules: REWRITE_RULES_VERSION,
    source: '1',
    standby: '2',
    record: recordWith(),
  };
  writeFileSync(path, JSON.stringify(before));
  expect(await readRecord(path, of)).toEqual(before.record);
  expect(await readRecordSummary(path)).toEqual({
    learner: undefined,
    lastTerm: 5,
    requiredSourceIndex: 20,
    members: [],
    endReason: undefined,
  });
});

test('a damaged record counts as missing', async () => {
  writeFileSync(path, '{"format":1,');
  expect(await readRecord(path, of)).toBeUndefined();
  expect(await readRecordSummary(path)).toBeUndefined();
});

test("an older release's long queries are read as empty entries, and its long writes are kept", async () => {
  const request = (field: number): Buffer =>
    Buffer.from(
      new Writer()
        .bytesField(100, new Writer().int64Field(1, 7n).finish())
        .bytesField(field, new Writer().textField(1, 'r'.repeat(1_400_000)).finish())
        .finish(),
    );
  const [roleGet, put] = [request(1202), request(4)];
  await writeRecord(path, of, recordWith(roleGet, put, roleGet));
  const own = (await readRecord(path, of))?.places?.spans[0]?.own ?? [];
  expect(own.map(({ length }) => length)).toEqual([0, put.length, 0]);
  expect(put.equals(own[1] as Uint8Array)).toBe(true);
});

test.each([
  [25, 1],
  [26, 2],
])(
  'only a record that omits source entries has format 2: next span after %i',
  async (source, format) => {
    const { places } = recordWith(Buffer.from('entry'));
    const next = { term: 6, first: 14, own: [Buffer.alloc(0)], type: 0, source };
    const record = { term: 6, places: { ...places, spans: [...places.spans, next] } };
    await writeRecord(path, of, record);
    expect(JSON.parse(readFileSync(path, 'utf8')).format).toBe(format);
    expect(await readRecord(path, of)).toEqual(record);
  },
);

test.each([{ jump: 7e6 }, { isSkipping: true }, { jump: 7e6, rehearsalMs: 1 }])(
  'a record with %j lacks the field that would let an older release resume it',
  async fields => {
    const record = { ...recordWith(), ended: 20, owed: 100_000, ...fields };
    await writeRecord(path, of, record);
    const { format, rules } = JSON.parse(readFileSync(path, 'utf8'));
    expect([format, rules]).toEqual([4, undefined]);
    expect(await readRecord(path, of)).toEqual(record);
  },
);
