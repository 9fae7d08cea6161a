import { expect, test, vi } from 'vitest';
import { utf8ToByteString } from '../../src/base/model/bytes.ts';
import type { StreamListener } from '../../src/etcd/client/connection.ts';
import { toLong } from '../../src/etcd/client/int64.ts';
import { etcdserverpb as pb } from '../../src/etcd/wire/generated/rpc.js';
import { PrefixWatch } from '../../src/old-source/prefix-watch.ts';
import { useFakeClock } from '../kit/clock.ts';

async function watchAfter(revision: number) {
  const stream = {
    pause: vi.fn(),
    resume: vi.fn(),
    cancel: vi.fn(),
    requestProgress: vi.fn(),
    receivedBytes: 0,
  };
  let listener: StreamListener | undefined;
  const watchBytes = async (_range: unknown, _maxBytes: number, given: StreamListener) => {
    listener = given;
    return stream;
  };
  const watch = new PrefixWatch({ watchBytes, dropToken: vi.fn() }, revision);
  await watch.open(utf8ToByteString('a'));
  const send = (response: pb.WatchResponse.$Properties): void =>
    listener?.onMessage(pb.WatchResponse.encode(response).finish());
  send({ created: true, header: { revision: toLong(99) } });
  return { watch, stream, send };
}

function put(revision: number, bytes = 1): pb.Event.$Properties {
  return {
    kv: { key: Buffer.from('a'), mod_revision: toLong(revision), value: Buffer.alloc(bytes) },
  };
}

test('pauses the stream until a large response has been taken', async () => {
  const { watch, stream, send } = await watchAfter(1);
  send({ events: [put(2), put(3, 9 * 1024 ** 2)] });
  expect(stream.pause).toHaveBeenCalled();
  expect(watch.take(2).map(({ revision }) => revision)).toEqual([2]);
  expect(stream.resume).not.toHaveBeenCalled();
  expect(watch.take(3).map(({ revision }) => revision)).toEqual([3]);
  expect(stream.resume).toHaveBeenCalled();
});

test('reports a gap if a progress notification has overtaken events', async () => {
  const { watch, send } = await watchAfter(1);
  send({ header: { revision: toLong(9) } });
  send({ events: [put(4)] });
  expect(watch.advance(9)).toEqual({ from: 4, to: 9 });
});

test('asks a quiet stream for its progress, and gives up on one that stays behind', async () => {
  useFakeClock();
  const { watch, stream } = await watchAfter(1);
  await vi.advanceTimersByTimeAsync(60_000);
  watch.advance(1);
  watch.advance(2);
  expect(stream.requestProgress).not.toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(5_000);
  watch.advance(2);
  expect(stream.requestProgress).toHaveBeenCalled();
  await vi.advanceTimersByTimeAsync(30_000);
  expect(() => watch.advance(2)).toThrow('delivered nothing');
});

test('after a full response, waits for the rest of the history before it asks for progress', async () => {
  useFakeClock();
  const { watch, stream, send } = await watchAfter(0);
  send({ events: Array.from({ length: 1_000 }, (_, i) => put(i + 1)) });
  await vi.advanceTimersByTimeAsync(1_000);
  watch.advance(2_000);
  expect(stream.requestProgress).not.toHaveBeenCalled();
  send({ events: [put(1_001)] });
  watch.advance(2_000);
  expect(stream.requestProgress).toHaveBeenCalled();
});
