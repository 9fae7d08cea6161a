import type { ServerDuplexStream } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { type ByteString, utf8ToByteString as bytes } from '../../src/base/model/bytes.ts';
import { KeyFilter } from '../../src/base/model/key-filter.ts';
import { type ProbeReport, runProbe } from '../../src/check/probe.ts';
import { ProbedEtcd } from '../../src/check/probed-source.ts';
import { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { toLong } from '../../src/etcd/client/int64.ts';
import { etcdserverpb as pb } from '../../src/etcd/wire/generated/rpc.js';
import { fakeMember } from './fake-member.ts';

/** Longer than a test may run: a probe that misses a notification fails its test. */
const HOUR_MS = 3_600_000;
/** Delay of an event after its put, so that the probe is already waiting. */
const LATE_MS = 100;

type Respond = (response: pb.WatchResponse.$Properties) => void;
type OnPut = (key: Uint8Array, respond: Respond) => void;

const deliver: OnPut = (key, respond) => respond({ events: [{ kv: { key } }] });

/**
 * A fake member that is both source and destination. By default, its watch reports each put
 * immediately.
 */
async function cluster(onPut = deliver): Promise<string> {
  const watchers: ServerDuplexStream<Buffer, Uint8Array>[] = [];
  const broadcast = (response: pb.WatchResponse.$Properties): void => {
    for (const stream of watchers) stream.write(pb.WatchResponse.encode(response).finish());
  };
  const granted = pb.LeaseGrantResponse.encode({ ID: toLong(7n) }).finish();
  return await fakeMember(
    {
      'Lease/LeaseGrant': () => granted,
      'Lease/LeaseRevoke': () => new Uint8Array(0),
      'KV/Range': () => new Uint8Array(0),
      'KV/Put': request => {
        onPut(pb.PutRequest.decode(request).key, broadcast);
        return new Uint8Array(0);
      },
    },
    {
      'Watch/Watch': stream => {
        watchers.push(stream);
        stream.once('data', () => broadcast({ created: true }));
        stream.on('error', () => undefined);
      },
    },
  );
}

function probe(endpoints: string[], signal = new AbortController().signal): Promise<ProbeReport> {
  const client = (side: 'source' | 'destination'): EtcdClient => {
    const opened = new EtcdClient({
      endpoints,
      side,
      ownPrefix: '' as ByteString,
      tls: undefined,
      user: undefined,
      password: undefined,
    });
    onTestFinished(() => opened.close());
    return opened;
  };
  return runProbe({
    source: new ProbedEtcd(client('source')),
    destination: client('destination'),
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
    waitMs: HOUR_MS,
    signal,
  });
}

test('the wait ends when the last key arrives', async () => {
  const endpoint = await cluster((key, respond) => setTimeout(deliver, LATE_MS, key, respond));
  expect(await probe([endpoint])).toMatchObject({ sent: 3, visible: 3 });
});

test('the wait ends with an error when the watch is cancelled', async () => {
  const endpoint = await cluster((_, respond) => setTimeout(respond, LATE_MS, { canceled: true }));
  await expect(probe([endpoint])).rejects.toMatchObject({ code: 'DEST_REFUSED' });
});

test('a signal shortens the wait, and missing keys are reported', async () => {
  const stop = new AbortController();
  let puts = 0;
  const endpoint = await cluster(() => {
    puts += 1;
    if (puts === 3) setTimeout(() => stop.abort(), LATE_MS);
  });
  expect(await probe([endpoint], stop.signal)).toMatchObject({ sent: 3, visible: 0 });
});
