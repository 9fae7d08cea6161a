import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { decodeCheckpoint, encodeCheckpoint } from '../../src/checkpoint/checkpoint.ts';
import type { Checkpoint } from '../../src/checkpoint/types.ts';

const number = fc.nat({ max: Number.MAX_SAFE_INTEGER });
const bytes = fc
  .uint8Array({ maxLength: 20 })
  .map(key => Buffer.from(key).toString('latin1') as ByteString);
const seeding = fc.record({
  index: number,
  term: number,
  reached: bytes,
  base: fc.constantFrom('state' as const, 'destination' as const),
});
const promoted = fc
  .record({
    kind: fc.constantFrom('promoted' as const, 'rehearsing' as const),
    atMs: number,
    isComplete: fc.boolean(),
    highestRevision: number,
    openMs: fc.option(number, { nil: undefined }),
    bumpTo: fc.option(number, { nil: undefined }),
    leaseGrace: number,
    areLeasesSettled: fc.boolean(),
    witness: fc.option(fc.bigInt({ min: 1n, max: 0x7fff_ffff_ffff_ffffn }), { nil: undefined }),
  })
  .map(({ witness, ...rest }) => (witness === undefined ? rest : { ...rest, witness }));
const checkpoint: fc.Arbitrary<Checkpoint> = fc
  .record({
    clusterId: fc.bigInt({ min: 0n, max: 0xffff_ffff_ffff_ffffn }),
    index: number,
    term: number,
    revision: number,
    writer: fc.string(),
    known: fc.option(
      fc.record({ index: number, id: fc.bigInt({ min: 1n, max: 0xffff_ffff_ffff_ffffn }) }),
      { nil: undefined },
    ),
    partsDone: number,
    isChangingAuth: fc.option(fc.constant(true as const), { nil: undefined }),
    seeding: fc.option(seeding, { nil: undefined }),
    opening: fc.option(promoted, { nil: undefined }),
    filter: fc.option(fc.string(), { nil: undefined }),
    skipsAuth: fc.option(fc.constant(true), { nil: undefined }),
    keepsForeign: fc.option(fc.constant(true), { nil: undefined }),
    servesOtherPairs: fc.option(fc.constant(true), { nil: undefined }),
    followsFailback: fc.option(fc.constant(true), { nil: undefined }),
    audited: fc.option(fc.record({ revision: number, version: number }), { nil: undefined }),
    history: fc.option(number, { nil: undefined }),
    diverged: fc.option(fc.string(), { nil: undefined }),
    learnerId: fc.option(fc.bigInt({ min: 0n, max: 0xffff_ffff_ffff_ffffn }), { nil: undefined }),
    successor: fc.option(fc.bigInt({ min: 0n, max: 0xffff_ffff_ffff_ffffn }), { nil: undefined }),
  })
  .map(
    value =>
      Object.fromEntries(
        Object.entries(value).filter(([, field]) => field !== undefined),
      ) as unknown as Checkpoint,
  );

test('round-trips any checkpoint, including snapshot progress with binary keys and promotion records', () => {
  fc.assert(
    fc.property(checkpoint, value => {
      expect(decodeCheckpoint(encodeCheckpoint(value))).toEqual(value);
    }),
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
  const whole = { clusterId: 1n, index: 1, term: 1, revision: 1, writer: 'w', partsDone: 0 };
  const json = JSON.parse(Buffer.from(encodeCheckpoint(whole)).toString()) as object;
  const forged = Buffer.from(JSON.stringify({ ...json, seeding: mark }));
  expect(() => decodeCheckpoint(forged)).toThrow('the checkpoint has a missing or invalid seeding');
});

const WHOLE = { clusterId: 1n, index: 1, term: 1, revision: 1, writer: 'w', partsDone: 0 };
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

function jsonOf(value: Checkpoint): Record<string, unknown> {
  return JSON.parse(Buffer.from(encodeCheckpoint(value)).toString()) as Record<string, unknown>;
}

test('raises the format number when older releases must not continue from the checkpoint', () => {
  expect(jsonOf(WHOLE).format).toBe(1);
  expect(jsonOf({ ...WHOLE, opening: PROMOTED }).format).toBe(2);
  expect(jsonOf({ ...WHOLE, opening: PROMOTED, history: 5 }).format).toBe(2);
  expect(jsonOf({ ...WHOLE, history: 5 }).format).toBe(3);
  expect(jsonOf({ ...WHOLE, diverged: 'why' }).format).toBe(3);
  expect(jsonOf({ ...WHOLE, successor: 2n }).format).toBe(3);
});

test('marks a rehearsal by format 7 alone, and only with a promotion record', () => {
  const rehearsal: Checkpoint = { ...WHOLE, opening: { ...PROMOTED, kind: 'rehearsing' } };
  const json = jsonOf(rehearsal);
  const decode = (value: object) => decodeCheckpoint(Buffer.from(JSON.stringify(value)));
  expect(json).toEqual({ ...jsonOf({ ...WHOLE, opening: PROMOTED }), format: 7 });
  expect(jsonOf({ ...rehearsal, source: 'watch', history: 5 }).format).toBe(7);
  expect(decode(json)).toEqual(rehearsal);
  expect(decode({ ...json, format: 2 }).opening).toEqual(PROMOTED);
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
    filter: '6d43b1ba1af4ad9c',
    keepsForeign: true,
  });
});

test.each([
  ['is missing', undefined],
  ['has no complete field', { complete: undefined }],
  ['has an invalid time', { at_ms: 'now' }],
  ['has a negative opening time', { open_ms: -1 }],
])('rejects a promotion record that %s', (_, change) => {
  const json = jsonOf({ ...WHOLE, opening: PROMOTED });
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
