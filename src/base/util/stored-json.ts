import * as z from 'zod';

/* Building blocks for the schemas of JSON that is stored in the data directory or at the destination. */

/** A non-negative safe integer: an index, term, revision or count. */
export const NATURAL = z.int().nonnegative();

/** A member, cluster or lease ID. It is stored in hex, because a JSON number can't hold 64 bits. */
export const HEX_ID = z
  .string()
  .regex(/^[0-9a-f]{1,16}$/)
  .transform(text => BigInt(`0x${text}`));

/** A replacer for JSON.stringify that writes what HEX_ID reads. */
export function hexIds(_: string, value: unknown): unknown {
  return typeof value === 'bigint' ? value.toString(16) : value;
}

/** An optional field whose value counts as absent when it is invalid. */
export function lenient<Value>(schema: z.ZodType<Value>): z.ZodType<Value | undefined> {
  return schema.optional().catch(undefined);
}

/** An array whose invalid items are skipped. */
export function validItems<Item>(item: z.ZodType<Item>): z.ZodType<Item[], unknown[]> {
  return z.array(lenient(item)).transform(items => items.filter(value => value !== undefined));
}

/** Returns undefined when the bytes are not JSON, or do not match the schema. */
export function decodeJson<Value>(schema: z.ZodType<Value>, bytes: Uint8Array): Value | undefined {
  let json: unknown;
  try {
    json = JSON.parse(Buffer.from(bytes).toString('utf8'));
  } catch {
    return undefined;
  }
  return schema.safeParse(json).data;
}
