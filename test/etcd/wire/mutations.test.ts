import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeConfChange, decodeConfChangeContext } from '../../../src/etcd/wire/conf-change.ts';
import { Reader, WireError } from '../../../src/etcd/wire/cursor.ts';
import { describeEntry } from '../../../src/etcd/wire/describe.ts';
import { decodePayload } from '../../../src/etcd/wire/internal-raft-request.ts';
import { decodeMessage, encodeMessage } from '../../../src/etcd/wire/raft-message.ts';
import { EntryType, type Message, MessageType } from '../../../src/etcd/wire/types.ts';
import { isStream, loadCaptures, parseStream } from './captures.ts';
import { mutate, mutation } from './mutations.ts';
import type { Item } from './reference-decoder.ts';

/**
 * Fixed seeds that run every time, plus one random seed (undefined). When a run fails, add the seed
 * that fast-check prints.
 */
const SEEDS: readonly (number | undefined)[] = [1, 20_260_711, -730_015_483, undefined];
const TIMEOUT_MS = 120_000;
const FRAME_LIMIT = 64 * 1024;

const captures = loadCaptures();
const streams = captures.flatMap(capture =>
  capture.files.filter(isStream).map(file => ({ file, learnerId: capture.learnerId })),
);
const appended = captures.flatMap(({ files, learnerId, v2Requests }) =>
  files
    .filter(isStream)
    .flatMap(file => parseStream(file, learnerId, [file.bytes]))
    .flatMap(item => (item !== 'link-heartbeat' && item.type === MessageType.App ? [item] : []))
    .flatMap(({ entries }) => entries)
    .filter(({ data }) => data.length > 0)
    .map(entry => ({ entry, v2Requests })),
);

/**
 * Returns the result, or undefined if `attempt` throws `WireError`. Any other error fails the test.
 */
function unlessWireError<T>(attempt: () => T): T | undefined {
  try {
    return attempt();
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return undefined;
  }
}

async function check<Ts extends [unknown, ...unknown[]]>(
  property: fc.Property<Ts>,
  numRuns: number,
): Promise<void> {
  for (const seed of SEEDS)
    await fc.assert(property, seed === undefined ? { numRuns } : { numRuns, seed });
}

/** Counts the bytes and the objects that the items retain. */
function sizeOf(items: readonly Item[]): { bytes: number; objects: number } {
  let bytes = 0;
  let objects = 0;
  for (const item of items) {
    objects += 1;
    if (item === 'link-heartbeat') continue;
    bytes += item.context.length;
    objects += item.entries.length;
    for (const { data } of item.entries) bytes += data.length;
  }
  return { bytes, objects };
}

/** Returns the items parsed before the first `WireError`. */
function parseUntilError(
  stream: (typeof streams)[number],
  bytes: Uint8Array,
  cuts: readonly number[],
) {
  const at = [0, ...cuts.map(cut => Math.floor(cut * bytes.length)).sort((a, b) => a - b)];
  const items: Item[] = [];
  const chunks = [...at, bytes.length].slice(1).map((end, i) => bytes.slice(at[i], end));
  unlessWireError(() => parseStream(stream.file, stream.learnerId, chunks, FRAME_LIMIT, items));
  return structuredClone(items);
}

const anyStream = fc.constantFrom(...streams);
const mutations = fc.array(mutation, { minLength: 1, maxLength: 4 });
const cuts = fc.array(fc.double({ min: 0, max: 1, noNaN: true }), { maxLength: 6 });
/**
 * The fraction of a recording to keep. Most are truncated, because a mutation near the start would
 * hide everything after it.
 */
const keptFraction = fc.oneof(fc.constant(1), fc.double({ min: 0, max: 0.2, noNaN: true }));

describe('mutated captures', () => {
  test(
    'yield messages or a WireError, retain no more than the input size, and parse the same in any chunks',
    async () => {
      await check(
        fc.property(anyStream, keptFraction, mutations, cuts, (stream, part, changes, cutAt) => {
          const { bytes } = stream.file;
          const mutated = mutate(bytes.subarray(0, Math.ceil(part * bytes.length)), changes);
          const items = parseUntilError(stream, mutated, cutAt);
          expect(items).toEqual(parseUntilError(stream, mutated, []));
          const size = sizeOf(items);
          expect(size.bytes).toBeLessThanOrEqual(mutated.length);
          // A link heartbeat takes one byte, and an entry in a message takes at least two.
          expect(size.objects).toBeLessThanOrEqual(mutated.length);
        }),
        300,
      );
    },
    TIMEOUT_MS,
  );

  test(
    'yield only messages that survive re-encoding',
    async () => {
      const bodies = captures.flatMap(({ files, learnerId }) =>
        files.filter(isStream).flatMap(file => parseStream(file, learnerId, [file.bytes])),
      );
      const messages = bodies.filter(
        (item): item is Message => item !== 'link-heartbeat' && item.entries.length < 5,
      );
      await check(
        fc.property(fc.constantFrom(...messages), mutations, (original, changes) => {
          const read = unlessWireError(() =>
            decodeMessage(new Reader(mutate(encodeMessage(original), changes))),
          );
          if (read === undefined) return;
          const { snapshot, ...sent } = read;
          expect(decodeMessage(new Reader(encodeMessage(sent)))).toEqual(sent);
        }),
        1_000,
      );
    },
    TIMEOUT_MS,
  );

  test(
    'yield entries that are either decoded and described, or rejected with a WireError',
    async () => {
      await check(
        fc.property(fc.constantFrom(...appended), mutations, ({ entry, v2Requests }, changes) => {
          const data = mutate(entry.data, changes);
          unlessWireError(() => describeEntry({ ...entry, data }));
          if (entry.type === EntryType.Normal) {
            unlessWireError(() => decodePayload(data, { v2Requests }));
          } else {
            unlessWireError(() => decodeConfChangeContext(decodeConfChange(data).context));
          }
        }),
        3_000,
      );
    },
    TIMEOUT_MS,
  );
});
