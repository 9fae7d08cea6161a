import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import protobuf from 'protobufjs';
import { expect, test } from 'vitest';
import { applyEntry } from '../../src/apply/apply-entry.ts';
import { sourceProfile } from '../../src/apply/semantics.ts';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { findUnknownField } from '../../src/etcd/wire/unknown-fields.ts';
import { MemoryState } from './memory-state.ts';

/** Encodes `content` as the message at a path of field numbers. */
function at(path: readonly number[], content: Uint8Array): Uint8Array {
  return path.reduceRight((inner, field) => {
    const writer = new Writer().uint((field << 3) | 2).uint(inner.length);
    return Buffer.concat([writer.finish(), inner]);
  }, content);
}

const varint = (field: number): Uint8Array =>
  new Writer()
    .uint(field << 3)
    .uint(1)
    .finish()
    .slice();
const KEY = at([1], Buffer.from('k'));
const EXTENDED = Buffer.concat([KEY, varint(99)]);

function apply(data: Uint8Array, ...versions: string[]) {
  const entry = { type: 0, term: 3, index: 42, data };
  return applyEntry(entry, new MemoryState(), sourceProfile(versions, 3, 2));
}

test.each([
  ['PutRequest', [4]],
  ['DeleteRangeRequest', [5]],
  ['PutRequest', [6, 2, 2]],
  ['PutRequest', [6, 3, 4, 2, 2]],
])(
  'an unknown field of %s at %j is skipped by 3.7, and stops replication after it',
  (name, path) => {
    const [plain, extended] = [at(path, KEY), at(path, EXTENDED)];
    expect(apply(extended, '3.7.99')).toEqual(apply(plain, '3.7.99'));
    expect(apply(plain, '3.8.0')).toEqual(apply(plain, '3.7.99'));
    for (const versions of [['3.8.0'], ['4.0.0'], ['3.7.0', '3.7.0', '3.8.0']]) {
      expect(() => apply(extended, ...versions)).toThrow(
        expect.objectContaining({
          code: 'SOURCE_ENTRY_UNKNOWN',
          message: expect.stringContaining(`entry 42 has field 99 of ${name}`),
        }),
      );
    }
  },
);

test.each([
  ['a read', [3]],
  ['a read in a transaction', [6, 2, 1]],
  ['the header', [100]],
])('an unknown field of %s is ignored', (_, path) => {
  expect(findUnknownField(at(path, EXTENDED))).toBeUndefined();
});

test('after 3.7, an empty entry is applied and a truncated one is reported', () => {
  expect(apply(new Uint8Array(), '3.8.0').changes).toEqual([]);
  expect(() => apply(at([4], KEY).subarray(0, -1), '3.8.0')).toThrow(
    expect.objectContaining({ code: 'SOURCE_ENTRY_UNKNOWN' }),
  );
});

function schema(path: string): protobuf.Root {
  const text = readFileSync(join(import.meta.dirname, '../..', path), 'utf8');
  return protobuf.parse(text, { keepCase: true }).root;
}

/** The client's schema has only the fields that etcd-syncer uses. The reference has all of them. */
const CLIENT = schema('proto/rpc.proto');
const REFERENCE = schema('test/etcd/wire/protos/request.proto');
const ENVELOPE = REFERENCE.lookupType('InternalRaftRequest');

const WRITES = [
  [4],
  [5],
  [6],
  [6, 1],
  [6, 2],
  [6, 3],
  [7],
  [8],
  [9],
  [1000],
  [1011],
  [1100],
  [1100, 3],
  [1101],
  [1103],
  [1104],
  [1105],
  [1200],
  [1201],
  [1203],
  [1203, 2],
  [1204],
];

test.each(WRITES.map(path => [path]))('the known fields at %j are those of the schemas', path => {
  const type = path.reduce(
    (outer, id) => outer.fieldsById[id]?.resolve().resolvedType as protobuf.Type,
    ENVELOPE,
  );
  const ids = Array.from({ length: 100 }, (_, i) => i + 1);
  const known = ids.filter(id => findUnknownField(at(path, varint(id))) === undefined);
  expect(known).toEqual(ids.filter(id => id in type.fieldsById));
  const name =
    findUnknownField(at(path, varint(999)))
      ?.split(' ')
      .at(-1) ?? '';
  expect(known).toEqual(
    expect.arrayContaining(CLIENT.lookupType(name).fieldsArray.map(({ id }) => id)),
  );
});

test('every request type is known, except the v2 request that 3.7 has dropped', () => {
  const unknown = ENVELOPE.fieldsArray.filter(({ id }) => findUnknownField(varint(id)));
  expect(unknown.map(({ name }) => name)).toEqual(['v2']);
  expect(findUnknownField(varint(12))).toBe('field 12 of InternalRaftRequest');
});
