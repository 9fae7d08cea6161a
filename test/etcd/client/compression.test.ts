import { gzipSync } from 'node:zlib';
import { status } from '@grpc/grpc-js';
import { pino } from 'pino';
import { beforeEach, expect, test, vi } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { type CompressionMode, ResponseCompression } from '../../../src/etcd/client/compression.ts';
import { FrameReader, frame, MessageTooLarge } from '../../../src/etcd/client/grpc-frames.ts';
import { useFakeClock } from '../../kit/clock.ts';
import { randomValue, registryValue } from '../../kit/registry-values.ts';

const json = registryValue(1, 100_000);
const random = randomValue(1, 100_000);

beforeEach(() => useFakeClock());

/** A client on a link of 1 MB/s. Its event loop is idle whenever the clock advances. */
function clientWith(mode: CompressionMode) {
  const compression = new ResponseCompression(mode, pino({ enabled: false }), () =>
    performance.now(),
  );
  const receive = (message: Buffer, seconds: number, pauseMs = 0): boolean => {
    const gzipBytes = gzipSync(message).length;
    for (const endMs = performance.now() + 1_000 * seconds; performance.now() < endMs;) {
      const { isOn } = compression;
      const bytes = isOn ? gzipBytes : message.length;
      vi.advanceTimersByTime(pauseMs);
      compression.onChunk(isOn, 1, false);
      vi.advanceTimersByTime(bytes / 1_000);
      compression.onChunk(isOn, bytes - 1, true);
      compression.onMessage(isOn, message);
    }
    return compression.isOn;
  };
  return { compression, receive };
}

test('asks for gzip while the link is the limit', () => {
  const { receive } = clientWith('auto');
  expect(receive(json, 10, 1_000)).toBe(false);
  expect(receive(json, 3)).toBe(true);
  expect(receive(json, 30, 1_000)).toBe(true);
  expect(receive(json, 40, 1_000)).toBe(false);
});

test('does not ask for gzip for data that does not shrink', () => {
  const { receive } = clientWith('auto');
  expect(receive(random, 10)).toBe(false);
  expect(receive(json, 3)).toBe(true);
  expect(receive(random, 3)).toBe(false);
});

test('follows the option, until the server refuses', () => {
  expect(clientWith('off').receive(json, 10)).toBe(false);
  const { compression, receive } = clientWith('on');
  expect(compression.handleRefusal(new SyncerError('SOURCE_UNREACHABLE', 'down'))).toBe(false);
  expect(receive(random, 10)).toBe(true);
  const refusal = new SyncerError('SOURCE_REFUSED', 'no', { status: status.UNIMPLEMENTED });
  expect(compression.handleRefusal(refusal)).toBe(true);
  expect(receive(json, 10)).toBe(false);
});

test("a message's size limit also applies after decompression", () => {
  const compressed = frame(gzipSync(json)).fill(1, 0, 1);
  const messages: Buffer[] = [];
  new FrameReader(json.length, true).push(compressed, message => messages.push(message));
  expect(messages.map(message => message.equals(json))).toEqual([true]);
  const reader = new FrameReader(json.length - 1, true);
  expect(() => reader.push(compressed, () => undefined)).toThrow(MessageTooLarge);
});
