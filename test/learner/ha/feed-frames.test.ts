import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  endFrame,
  entriesFrame,
  FeedDecoder,
  type FeedFrame,
  type FeedPositions,
  partFrame,
  positionsFrame,
} from '../../../src/learner/ha/feed-frames.ts';

const ENTRIES = [
  { type: 0, term: 3, index: 41, data: Buffer.from('one') },
  { type: 1, term: 2 ** 40, index: 2 ** 47, data: Buffer.alloc(0) },
];
const POSITIONS: FeedPositions = {
  commit: 41,
  confirmed: 40,
  checkpoint: 39,
  term: 3,
  versions: ['3.5.30'],
  voters: 3,
  eras: [],
};
const STREAM = Buffer.concat([
  entriesFrame(ENTRIES),
  positionsFrame(POSITIONS),
  partFrame(Buffer.from('bytes')),
  endFrame(),
]);
const FRAMES: readonly FeedFrame[] = [
  { kind: 'entries', entries: ENTRIES },
  { kind: 'positions', positions: POSITIONS },
  { kind: 'part', bytes: Buffer.from('bytes') },
  { kind: 'end' },
];

function decode(chunks: readonly Buffer[]): FeedFrame[] {
  const decoder = new FeedDecoder();
  return chunks.flatMap(chunk => decoder.push(chunk));
}

describe("the active instance's log stream", () => {
  test('round-trips however it is split into chunks', async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(STREAM.length)), cuts => {
        const at = [0, ...cuts.toSorted((a, b) => a - b), STREAM.length];
        const chunks = at.slice(1).map((end, i) => STREAM.subarray(at[i], end));
        expect(decode(chunks)).toEqual(FRAMES);
      }),
    );
  });

  test('is rejected or stays incomplete when any byte is corrupted', () => {
    for (let at = 0; at < STREAM.length; at += 1) {
      const changed = Buffer.from(STREAM);
      changed[at] = (changed[at] ?? 0) ^ 0x40;
      let frames: readonly FeedFrame[] = [];
      try {
        frames = decode([changed]);
      } catch (error) {
        expect(String(error)).toContain('corrupt stream from the active instance');
        continue;
      }
      expect(frames.length).toBeLessThan(FRAMES.length);
    }
  });

  test('is rejected on an oversized frame length, before memory is allocated', () => {
    const huge = Buffer.alloc(9);
    huge.writeUInt32BE(600 * 1024 * 1024, 0);
    expect(() => decode([huge])).toThrow(/oversized frame of 629145600 bytes/);
  });

  test('is rejected when a positions frame lacks a number', () => {
    const { commit: _, ...rest } = POSITIONS;
    expect(() => decode([positionsFrame(rest as FeedPositions)])).toThrow(
      /missing or invalid number/,
    );
  });
});
