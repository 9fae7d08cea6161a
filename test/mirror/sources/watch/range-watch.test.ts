import { expect, test } from 'vitest';
import { SyncerError } from '../../../../src/base/errors/errors.ts';
import { createLogger } from '../../../../src/base/logger.ts';
import type { ByteString } from '../../../../src/base/model/bytes.ts';
import type { StreamListener } from '../../../../src/etcd/client/connection.ts';
import {
  RangeWatch,
  type RangeWatchOptions,
  type WatchedRange,
} from '../../../../src/watch/range-watch.ts';
import { FakeStream, watchResponse } from './kit.ts';

function watchOf(
  open: (listener: StreamListener) => FakeStream,
  more: Partial<RangeWatchOptions>,
  onRevisions: WatchedRange['onRevisions'] = () => undefined,
) {
  const options: RangeWatchOptions = {
    client: { dropToken: () => undefined, watchBytes: async (_, __, listener) => open(listener) },
    verify: async () => undefined,
    onGap: () => undefined,
    onError: () => undefined,
    logger: createLogger({ level: 'silent', format: 'json' }),
    signal: new AbortController().signal,
    ...more,
  };
  const range = { start: '' as ByteString, end: undefined };
  return new RangeWatch(options, { range, reached: () => 0, onRevisions });
}

test('a watch that is aborted while its stream is being opened cancels that stream', async () => {
  const abort = new AbortController();
  let stream: FakeStream | undefined;
  const open = (listener: StreamListener) => {
    abort.abort();
    stream = new FakeStream(1, listener);
    return stream;
  };
  await expect(watchOf(open, { signal: abort.signal }).run()).rejects.toThrow('aborted');
  expect(stream?.isCancelled).toBe(true);
});

test('no fragments are requested, since a large delete would cost the source quadratic time', async () => {
  const refused = new SyncerError('SOURCE_PERMISSION', 'ends the test');
  const requests: object[] = [];
  const watchBytes = (request: object) => {
    requests.push(request);
    return Promise.reject(refused);
  };
  const client = { dropToken: () => undefined, watchBytes };
  await expect(watchOf(listener => new FakeStream(1, listener), { client }).run()).rejects.toBe(
    refused,
  );
  expect(requests).toEqual([expect.not.objectContaining({ fragment: true })]);
});

test('discards events that arrive with the confirmation if the history has diverged', async () => {
  const diverged = new SyncerError('SOURCE_HISTORY_DIVERGED', 'restored');
  const revisions: number[] = [];
  const open = (listener: StreamListener) => {
    setImmediate(() => {
      listener.onMessage(watchResponse([], { created: true }));
      listener.onMessage(watchResponse([{ key: 'a', revision: 5, version: 0 }]));
    });
    return new FakeStream(1, listener);
  };
  const watch = watchOf(open, { verify: () => Promise.reject(diverged) }, parts =>
    revisions.push(...parts.map(({ revision }) => revision)),
  );
  await expect(watch.run()).rejects.toBe(diverged);
  expect(revisions).toEqual([]);
});
