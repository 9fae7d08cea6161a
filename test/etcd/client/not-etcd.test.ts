import { once } from 'node:events';
import { createServer } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { EtcdClient } from '../../../src/etcd/client/etcd-client.ts';
import { frame } from '../../../src/etcd/client/grpc-frames.ts';
import { bytesOf } from '../../mirror/sources/watch/kit.ts';

/** The responses of kine 0.17: no cluster ID, and one member without an ID. */
const KINE: Record<string, Uint8Array> = {
  '/etcdserverpb.KV/Range': bytesOf('RangeResponse', { header: { revision: 7 } }),
  '/etcdserverpb.Cluster/MemberList': bytesOf('MemberListResponse', {
    header: {},
    members: [{ name: 'kine' }],
  }),
};

test.each([true, false])(
  'refuses kine as a source, and names it in the error (plain HTTP/2: %s)',
  async usesHttp2 => {
    const server = createServer((request, response) => {
      response.setHeader('content-type', 'application/grpc');
      response.addTrailers({ 'grpc-status': '0' });
      response.end(frame(KINE[request.url] ?? new Uint8Array()));
    });
    onTestFinished(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const endpoints = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
    const anonymous = { tls: undefined, user: undefined, password: undefined };
    using client = new EtcdClient({ endpoints, side: 'source', usesHttp2, ...anonymous });
    const refusal = { code: 'SOURCE_NOT_ETCD', message: expect.stringContaining('kine') };
    await expect(client.range({ key: Buffer.from('a') })).rejects.toMatchObject(refusal);
    await expect(client.memberList()).rejects.toMatchObject(refusal);
  },
);
