import { EventEmitter } from 'node:events';
import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { utf8ToByteString } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import type { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { KeyRestorer } from '../../../src/mirror/writer/key-restorer.ts';
import { until } from '../../kit/until.ts';

test('resumes a broken watch after the last event of that watch', async () => {
  const watches: { prefix: string; from: number; stream: EventEmitter }[] = [];
  const client = {
    endpoint: 'http://destination:2379',
    watch: async ({ key, start_revision }: { key: Uint8Array; start_revision: unknown }) => {
      const stream = Object.assign(new EventEmitter(), { cancel: () => undefined });
      watches.push({ prefix: Buffer.from(key).toString(), from: Number(start_revision), stream });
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
  stop.abort();
  for (const { stream } of watches) stream.emit('end');
  await running;
});
