import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { decodeCheckpoint, encodeCheckpoint } from '../../src/checkpoint/checkpoint.ts';
import { INITIAL_POLICY } from '../../src/checkpoint/policy.ts';
import { promotionRecordOf } from '../../src/checkpoint/stage.ts';
import type { Checkpoint } from '../../src/checkpoint/types.ts';
import { type CheckpointFields, checkpointWith } from './build.ts';

const number = fc.nat({ max: Number.MAX_SAFE_INTEGER });
const bytes = fc
  .uint8Array({ maxLength: 20 })
  .map(key => Buffer.from(key).toString('latin1') as ByteString);
const id = fc.bigInt({ min: 1n, max: 0xffff_ffff_ffff_ffffn }).map(value => value.toString(16));
const maybe = <T>(value: fc.Arbitrary<T>) => fc.option(value, { nil: undefined, freq: 2 });
const flag = maybe(fc.constant(true));

/** Every stored field but `format`, in the order in which it is written. */
const storedFields = fc.record({
  cluster_id: id,
  source: maybe(fc.constantFrom('watch', 'zookeeper')),
  index: number,
  term: number,
  revision: number,
  writer: fc.string(),
  parts_done: number,
  known: maybe(fc.record({ index: number, id })),
  changing_auth: flag,
  seeding: maybe(
    fc.record({
      undo: flag,
      since: maybe(number),
      succession: maybe(number),
      index: number,
      term: number,
      reached: bytes.map(key => Buffer.from(key, 'latin1').toString('base64')),
      base: fc.constantFrom('state', 'destination'),
    }),
  ),
  saved_revision: maybe(number),
  saved_crc: maybe(number),
  follows_failback: flag,
  serves_other_pairs: flag,
  audited: maybe(fc.tuple(number, number)),
  promoted: maybe(
    fc.record({
      at_ms: number,
      complete: fc.boolean(),
      highest_revision: number,
      open_ms: maybe(number),
      open_revision: maybe(number),
      witness: maybe(id),
      keys: maybe(
        fc.record({
          prefixes: fc.array(bytes),
          exclude_prefixes: fc.array(bytes),
          dest_prefix: maybe(bytes),
        }),
      ),
      bump_to: maybe(number),
      outage: maybe(
        fc.record({
          caught_up_ms: number,
          source_rate: fc.integer({ min: 1 }),
          bump_limit: number,
        }),
      ),
      keeps_history: maybe(fc.boolean()),
      lease_grace: number,
      lease_grace_prefixes: maybe(fc.array(fc.string(), { minLength: 1 })),
      lease_limit: maybe(number),
      leases_settled: fc.boolean(),
    }),
  ),
  filter: maybe(fc.string()),
  prefix: maybe(bytes),
  skips_auth: flag,
  keeps_foreign: flag,
  other_writers: flag,
  other_tenants: flag,
  lease_series: maybe(fc.array(id)),
  primary_epoch: maybe(number),
  indirect: flag,
  watches: maybe(number),
  history: maybe(number),
  diverged: maybe(fc.string()),
  doubt: maybe(fc.string()),
  successor: maybe(id),
  seat: maybe(id),
  backlog: flag,
  upstream: maybe(fc.array(id, { minLength: 1 })),
});

/** Any combination, except that a failback's save belongs to a seeding. */
const stored = fc.tuple(storedFields, fc.boolean()).map(([fields, isRehearsal]) => {
  const { seeding, promoted, source, history, diverged, successor } = fields;
  const saved_revision = seeding && !promoted ? fields.saved_revision : undefined;
  const saved_crc = seeding && fields.saved_crc;
  const formats = [
    [7, promoted && isRehearsal],
    [2, promoted],
    [5, saved_revision !== undefined],
    [4, source],
    [3, (history ?? diverged ?? successor) !== undefined],
  ] as const;
  const [format = 1] = formats.find(([, applies]) => applies) ?? [];
  const text = JSON.stringify({ format, ...fields, saved_revision, saved_crc });
  return source === 'watch' ? text.replace('"known":', '"known_revision":') : text;
});

test('decoding and encoding a stored checkpoint changes no byte', async () => {
  await fc.assert(
    fc.property(stored, text => {
      const encoded = encodeCheckpoint(decodeCheckpoint(Buffer.from(text)));
      expect(Buffer.from(encoded).toString()).toBe(text);
    }),
    { numRuns: 1_000 },
  );
});

test.each([
  ['is not an object', 7],
  ['has no base', { index: 1, term: 1, reached: '' }],
  ['has an unknown base', { index: 1, term: 1, reached: '', base: 'elsewhere' }],
  ['has a number as its key', { index: 1, term: 1, reached: 3, base: 'state' }],
  ['has a negative index', { index: -1, term: 1, reached: '', base: 'state' }],
  ['has a fractional term', { index: 1, term: 1.5, reached: '', base: 'state' }],
])('rejects a seeding record that %s', (_, mark) => {
  const whole = checkpointWith();
  const json = JSON.parse(Buffer.from(encodeCheckpoint(whole)).toString()) as object;
  const forged = Buffer.from(JSON.stringify({ ...json, seeding: mark }));
  expect(() => decodeCheckpoint(forged)).toThrow('the checkpoint has a missing or invalid seeding');
});

const WHOLE = checkpointWith();
const PROMOTED = {
  kind: 'promoted' as const,
  atMs: 1,
  isComplete: true,
  highestRevision: 5,
  openMs: undefined,
  bumpTo: undefined,
  leaseGrace: 0,
  areLeasesSettled: false,
};

function jsonOf(fields: CheckpointFields): Record<string, unknown> {
  return JSON.parse(Buffer.from(encodeCheckpoint(checkpointWith(fields))).toString());
}

test('raises the format number when older releases must not continue from the checkpoint', () => {
  expect(jsonOf(WHOLE).format).toBe(1);
  expect(jsonOf({ ...WHOLE, stage: PROMOTED }).format).toBe(2);
  expect(jsonOf({ ...WHOLE, stage: PROMOTED, history: 5 }).format).toBe(2);
  expect(jsonOf({ ...WHOLE, history: 5 }).format).toBe(3);
  expect(jsonOf({ ...WHOLE, diverged: 'why' }).format).toBe(3);
  expect(jsonOf({ ...WHOLE, successor: 2n }).format).toBe(3);
});

test('marks a rehearsal by format 7 alone, and only with a promotion record', () => {
  const rehearsal: Checkpoint = { ...WHOLE, stage: { ...PROMOTED, kind: 'rehearsing' } };
  const json = jsonOf(rehearsal);
  const decode = (value: object) => decodeCheckpoint(Buffer.from(JSON.stringify(value)));
  expect(json).toEqual({ ...jsonOf({ ...WHOLE, stage: PROMOTED }), format: 7 });
  expect(jsonOf({ ...rehearsal, source: 'watch', history: 5 }).format).toBe(7);
  expect(decode(json)).toEqual(rehearsal);
  expect(promotionRecordOf(decode({ ...json, format: 2 }))).toEqual(PROMOTED);
  expect(() => decode({ ...json, promoted: undefined })).toThrow('promoted');
});

test('reads a format 1 checkpoint, which has no history, as belonging to the first history', () => {
  const text =
    '{"format":1,"cluster_id":"1b390a520b749bd6","index":18,"term":2,"revision":10,"writer":"5a9c60b1d2f7e384","parts_done":0,"filter":"6d43b1ba1af4ad9c","keeps_foreign":true}';
  expect(decodeCheckpoint(Buffer.from(text))).toEqual({
    clusterId: 0x1b390a520b749bd6n,
    index: 18,
    term: 2,
    revision: 10,
    writer: '5a9c60b1d2f7e384',
    partsDone: 0,
    stage: { kind: 'replicating' },
    policy: { ...INITIAL_POLICY, filter: '6d43b1ba1af4ad9c', keepsForeign: true },
  });
});

test.each([
  ['is missing', undefined],
  ['has no complete field', { complete: undefined }],
  ['has an invalid time', { at_ms: 'now' }],
  ['has a negative opening time', { open_ms: -1 }],
])('rejects a promotion record that %s', (_, change) => {
  const json = jsonOf({ ...WHOLE, stage: PROMOTED });
  const mark = change === undefined ? undefined : { ...(json.promoted as object), ...change };
  const forged = Buffer.from(JSON.stringify({ ...json, promoted: mark }));
  expect(() => decodeCheckpoint(forged)).toThrow(
    expect.objectContaining({ code: 'DEST_CHECKPOINT_FORMAT' }),
  );
});

function decodeWith(fields: object): Checkpoint {
  return decodeCheckpoint(Buffer.from(JSON.stringify({ ...jsonOf(WHOLE), ...fields })));
}

test.each([
  { later: 'a field of a later release' },
  { source: 'raft', parts_done: null },
  { known: { index: -1 }, promoted: 7 },
  { filter: 7, diverged: 7, skips_auth: 'yes', successor: 7, seat: 'x', upstream: 'a' },
])('ignores %j in a checkpoint', fields => {
  expect(decodeWith(fields)).toEqual(WHOLE);
});

test.each([
  [{ format: 9, index: 'x' }, 'has an unsupported format: 9'],
  [{ format: undefined }, 'has a missing or invalid format'],
  [{ source: 'consul' }, 'is for an unsupported kind of source: "consul"'],
  [{ known: { id: 'a' } }, 'has a missing or invalid known.index'],
  [{ history: null }, 'has a missing or invalid history'],
])('rejects a checkpoint with %j', (fields, problem) => {
  expect(() => decodeWith(fields)).toThrow(`the checkpoint ${problem}`);
});
