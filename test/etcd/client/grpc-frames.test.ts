import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { FrameReader, frame } from '../../../src/etcd/client/grpc-frames.ts';

test('reassembles messages however their bytes are split', async () => {
  const messages = fc.array(fc.uint8Array({ maxLength: 20 }));
  const sizes = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 });
  const property = fc.property(messages, sizes, (sent, chunkSizes) => {
    const bytes = Buffer.concat(sent.map(each => frame(each)));
    const reader = new FrameReader(20);
    const received: Uint8Array[] = [];
    for (let [at, i] = [0, 0]; at < bytes.length; i += 1) {
      const end = at + (chunkSizes[i % chunkSizes.length] ?? 1);
      reader.push(bytes.subarray(at, end), message => received.push(Uint8Array.from(message)));
      at = end;
    }
    expect([received, reader.isPartial]).toEqual([sent, false]);
  });
  await fc.assert(property, { seed: 1 });
});

test.each([
  ['too large', [0, 255, 255, 255, 255], 'larger than max (4294967295 vs 20)'],
  ['compressed', [1, 0, 0, 0, 1], 'compressed'],
])('rejects a message that is %s as soon as its prefix arrives', (_, prefix, text) => {
  expect(() => new FrameReader(20).push(Buffer.from(prefix), () => undefined)).toThrow(text);
});
