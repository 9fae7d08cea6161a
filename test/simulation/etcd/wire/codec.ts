import type { ByteString } from '../../../../src/base/model/bytes.ts';
import { Reader, Writer } from '../../../../src/etcd/wire/cursor.ts';

/*
 * Protobuf messages from a table of fields. The product's codecs omit what it does not use, and
 * decode to Long and Buffer. Here bytes are Latin-1 strings, which are immutable and sort as etcd's keys.
 */

interface FieldType<Decoded, Input = Decoded> {
  /** The value of an absent field. It is never written. */
  readonly absent: Decoded;
  /** @param earlier the field's value so far, which a repeated field extends */
  read(reader: Reader, tag: number, earlier: Decoded): Decoded;
  write(writer: Writer, field: number, value: Input): void;
}

export interface Codec<Decoded, Input = Decoded> {
  decode(bytes: Uint8Array): Decoded;
  encode(message: Input): Uint8Array;
}

export type Decoded<C> = C extends { decode(bytes: Uint8Array): infer T } ? T : never;
export type Input<C> = C extends { encode(message: infer T): Uint8Array } ? T : never;

type Fields = Record<string, readonly [field: number, type: FieldType<unknown, never>]>;
type DecodedFields<F extends Fields> = { readonly [Name in keyof F]: F[Name][1]['absent'] };
type InputFields<F extends Fields> = {
  readonly [Name in keyof F]?: Parameters<F[Name][1]['write']>[2] | undefined;
};

const LENGTH_DELIMITED = 2;
/** Allocating a writer costs more than encoding most messages. Each level of nesting needs one. */
const idleWriters: Writer[] = [];

/** For revisions, counts and enums. */
export const int: FieldType<number> = {
  absent: 0,
  read: reader => Number(reader.int64()),
  write: (writer, field, value) =>
    value < 0 ? writer.int64Field(field, BigInt(value)) : writer.uintField(field, value),
};

export const int64: FieldType<bigint> = {
  absent: 0n,
  read: reader => reader.int64(),
  write: (writer, field, value) => writer.int64Field(field, value),
};

export const uint64: FieldType<bigint> = { ...int64, read: reader => reader.uint64() };

export const bool: FieldType<boolean> = {
  absent: false,
  read: reader => reader.bool(),
  write: (writer, field, value) => writer.boolField(field, value),
};

export const bytes: FieldType<string> = {
  absent: '',
  read: reader => reader.byteString(),
  write: (writer, field, value) => writer.byteStringField(field, value as ByteString),
};

/** Takes a function, so that a message can contain itself. */
export function nested<D, I>(codec: () => Codec<D, I>): FieldType<D | undefined, I> {
  return {
    absent: undefined,
    read: reader => codec().decode(reader.slice()),
    write: (writer, field, value) => writer.bytesField(field, codec().encode(value)),
  };
}

export function repeated<D, I>(
  type: FieldType<D, I>,
): FieldType<readonly NonNullable<D>[], readonly I[]> {
  const absent: readonly NonNullable<D>[] = [];
  const isNumeric = typeof type.absent === 'number';
  return {
    absent,
    read(reader, tag, earlier) {
      const items = (earlier === absent ? [] : earlier) as D[];
      if (isNumeric && (tag & 7) === LENGTH_DELIMITED)
        for (const packed = reader.nested(); !packed.done;)
          items.push(type.read(packed, tag, type.absent));
      else items.push(type.read(reader, tag, type.absent));
      return items as NonNullable<D>[];
    },
    write(writer, field, items) {
      for (const item of items) type.write(writer, field, item);
    },
  };
}

/** Writes the fields in the order of the table, which must be ascending for hashes to match etcd's. */
export function message<const F extends Fields>(table: F): Codec<DecodedFields<F>, InputFields<F>> {
  const fields = Object.entries(table).map(([name, [field, type]]) => ({ name, field, type }));
  const byNumber = new Map(fields.map(each => [each.field, each]));
  const empty = Object.fromEntries(fields.map(({ name, type }) => [name, type.absent]));
  return {
    decode(input) {
      const decoded = { ...empty };
      for (const reader = new Reader(input); !reader.done;) {
        const tag = reader.tag();
        const known = byNumber.get(tag >>> 3);
        if (known === undefined) reader.skip(tag);
        else decoded[known.name] = known.type.read(reader, tag, decoded[known.name]);
      }
      return decoded as DecodedFields<F>;
    },
    encode(input) {
      const writer = idleWriters.pop() ?? new Writer();
      for (const { name, field, type } of fields) {
        const value = input[name];
        if (value !== undefined && value !== type.absent) type.write(writer, field, value as never);
      }
      const encoded = writer.finish();
      writer.reset();
      idleWriters.push(writer);
      return encoded;
    },
  };
}
