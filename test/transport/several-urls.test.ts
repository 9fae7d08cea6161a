import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import type { Member } from '../../src/base/model/changes.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { message } from '../../src/etcd/wire/raft-message.ts';
import { MessageType } from '../../src/etcd/wire/types.ts';
import { PeerHttp } from '../../src/transport/peer-http.ts';
import { Transport } from '../../src/transport/transport.ts';
import { FakePeer } from '../kit/fake-peer.ts';
import { freePort } from '../kit/ports.ts';
import { until } from '../kit/until.ts';

const logger = createLogger({ level: 'fatal', format: 'json' });

test('reaches a member at its second URL when another cluster answers at the first', async () => {
  // The member's private address, which on this network belongs to another cluster.
  const other = createServer((_, response) => {
    response.writeHead(412).end('cluster ID mismatch\n');
  });
  await new Promise<void>(resolve => other.listen(0, '127.0.0.1', resolve));
  const otherUrl = `http://127.0.0.1:${(other.address() as AddressInfo).port}`;
  await using member = await FakePeer.start({ id: 1n, clusterId: 0xabcn });
  const tls = await TlsSource.open({}, logger);
  const listed: (readonly Member[])[] = [];
  const transport = new Transport({
    identity: { clusterId: 0xabcn, memberId: 5n, peerUrls: ['http://127.0.0.1:2'] },
    listenUrls: [`http://127.0.0.1:${await freePort()}`],
    snapshotDir: join(tmpdir(), `etcd-syncer-snapshot-${process.pid}`),
    http: new PeerHttp(tls),
    tls,
    logger,
    events: {
      onMessage: () => undefined,
      onSnapshot: () => Promise.resolve(),
      onSnapshotRefused: () => undefined,
      onRemoved: () => undefined,
      onPartialAppend: () => undefined,
      onAppendsLost: () => undefined,
      onDuplicateId: () => undefined,
      onUntrustedPeer: () => undefined,
      onNotDialed: () => undefined,
      onVersions: () => undefined,
      onMembers: members => listed.push(members),
    },
  });
  try {
    const peer = { id: member.id, peerUrls: [otherUrl, member.url] };
    await transport.start([peer], new AbortController().signal);
    await until(() => listed.length > 0, 'the member list');
    await until(() => member.isDialed, 'both streams to be dialed');
    const sent = message({ type: MessageType.HeartbeatResp, to: member.id, from: 5n, term: 1 });
    await until(() => {
      transport.send([sent]);
      return member.named('MsgHeartbeatResp').length > 0;
    }, 'the posted message to arrive');
  } finally {
    await transport.stop();
    other.closeAllConnections();
    await new Promise(resolve => other.close(resolve));
  }
});
