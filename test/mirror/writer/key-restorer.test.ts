import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { KeyRestorer } from '../../../src/mirror/writer/key-restorer.ts';
import { until } from '../../kit/until.ts';

/** Starts a restorer for two prefixes, whose client numbers its tokens. */
async function startRestorer() {
  const watches: { prefix: string; from: number; token: number; stream: EventEmitter }[] = [];
  let token = 1;
  const client = {
    endpoint: 'http://destination:2379',
    dropToken: () => {
      token += 1;
    },
    watch: async ({ key, start_revision }: { key: Uint8Array; start_revision: unknown }) => {
      const stream = Object.assign(new EventEmitter(), { cancel: () => undefined });
      watches.push({
        prefix: Buffer.from(key).toString(),
        from: Number(start_revision),
        token,
        stream,
      });
      return stream;
    },
  } as unknown as EtcdClient;
  const filter = new KeyFilter({
    prefixes: ['/a/', '/b/'].map(utf8ToByteString),
    excludePrefixes: [],
    destPrefix: undefined,
    checkpointPrefix: utf8ToByteString('__etcd_syncer__/'),
  });
  const stop = new AbortController();
  const running = new KeyRestorer(
    {
      client,
      filter,
      existsAtSource: () => false,
      repair: async () => undefined,
      logger: createLogger({ level: 'silent', format: 'json' }),
      signal: stop.signal,
    },
    10,
  ).run();
  await until(() => watches[1]?.stream.listenerCount('end') === 1, 'both watches');
  return {
    watches,
    async [Symbol.asyncDispose]() {
      stop.abort();
      for (const { stream } of watches) stream.emit('end');
      await running;
    },
  };
}

test('resumes a broken watch after the last event of that watch', async () => {
  await using restorer = await startRestorer();
  const { watches } = restorer;
  const [a, b] = watches;
  const deleted = (key: string, revision: number) => [
    { kv: { key: Buffer.from(key), mod_revision: revision } },
  ];
  // The header has the cluster's current revision, even while the watch still has older events to
  // deliver.
  a?.stream.emit('data', { created: true, header: { revision: 50 }, events: [] });
  a?.stream.emit('data', { header: { revision: 50 }, events: deleted('/a/1', 20) });
  b?.stream.emit('data', { header: { revision: 60 }, events: deleted('/b/1', 60) });
  a?.stream.emit('end');
  await until(() => watches[2]?.stream.listenerCount('end') === 1, 'another watch');
  expect(watches[2]).toMatchObject({ prefix: '/a/', from: 21 });
});

test('logs in again after etcd has cancelled a watch', async () => {
  await using restorer = await startRestorer();
  const { watches } = restorer;
  const cancel_reason = 'rpc error: code = Unauthenticated desc = etcdserver: invalid auth token';
  watches[0]?.stream.emit('data', { created: true, canceled: true, cancel_reason });
  await until(() => watches[2]?.stream.listenerCount('end') === 1, 'another watch');
  expect(watches[2]).toMatchObject({ prefix: '/a/', from: 11, token: 2 });
});
