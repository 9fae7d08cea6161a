import type { ServerDuplexStream } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import { etcdserverpb as pb } from '../../../src/etcd/wire/generated/rpc.js';
import { runProbe } from '../../../src/mirror/check/probe.ts';
import { ProbedEtcd } from '../../../src/mirror/check/probed-source.ts';
import { DEAD, fakeMember } from './fake-member.ts';

/** Source and destination in one: what is put is seen at once. */
async function cluster(): Promise<string> {
  const watchers: ServerDuplexStream<Buffer, Uint8Array>[] = [];
  const tell = (response: pb.WatchResponse.$Properties): void => {
    for (const stream of watchers) stream.write(pb.WatchResponse.encode(response).finish());
  };
  const granted = pb.LeaseGrantResponse.encode({ ID: toLong(7n) }).finish();
  return await fakeMember(
    {
      'Lease/LeaseGrant': () => granted,
      'Lease/LeaseRevoke': () => new Uint8Array(0),
      'KV/Range': () => new Uint8Array(0),
      'KV/Put': request => {
        tell({ events: [{ kv: { key: pb.PutRequest.decode(request).key } }] });
        return new Uint8Array(0);
      },
    },
    {
      'Watch/Watch': stream => {
        watchers.push(stream);
        stream.once('data', () => tell({ created: true }));
        stream.on('error', () => undefined);
      },
    },
  );
}

test('the first members of both sides are down: the next ones are taken', async () => {
  const endpoints = [DEAD, DEAD, await cluster()];
  const client = (side: 'source' | 'destination'): EtcdClient => {
    const opened = new EtcdClient({
      endpoints,
      side,
      tls: undefined,
      user: undefined,
      password: undefined,
    });
    onTestFinished(() => opened.close());
    return opened;
  };
  const report = await runProbe({
    source: new ProbedEtcd(client('source'), endpoints),
    destination: client('destination'),
    destEndpoints: endpoints,
    filter: new KeyFilter({
      prefixes: [],
      excludePrefixes: [],
      destPrefix: undefined,
      checkpointPrefix: bytes('__etcd_syncer__/'),
    }),
    prefix: bytes('probe/'),
    count: 3,
    intervalMs: 0,
    durationMs: undefined,
    waitMs: 5_000,
    signal: new AbortController().signal,
  });
  expect(report).toMatchObject({ sent: 3, visible: 3, isClean: true });
});
