// @module-tag ci

import { describe, expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { TlsSource } from '../../src/base/tls/tls.ts';
import { fetchMembers } from '../../src/transport/discovery.ts';
import { PeerHttp } from '../../src/transport/peer-http.ts';
import { availableReleases } from '../kit/binaries.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { FaultLink } from '../kit/fault-link.ts';

const logger = createLogger({ level: 'silent', format: 'json' });

describe.each(await availableReleases())('etcd $version', programs => {
  test('each member is dialed at the configured URL that reaches it, whatever their order', async () => {
    await using cluster = await EtcdCluster.start({ programs, size: 3 });
    await using other = await EtcdCluster.start({ programs });
    const [a = '', b = '', c = ''] = cluster.members.map(({ peerUrl }) => peerUrl);
    await using toA = await FaultLink.start(a);
    await using toB = await FaultLink.start(b);
    await using toC = await FaultLink.start(c);
    const configured = [other.members[0]?.peerUrl ?? '', toC.url, toA.url, toB.url];
    const tls = await TlsSource.open({}, logger);
    const http = new PeerHttp(tls, () => configured);
    try {
      const { clusterId, members } = await fetchMembers(http, a);
      const chosen: Record<string, string> = {};
      for (const member of members) {
        // Under load, the advertised URL may answer first. The preferred one then takes over.
        const choose = () => http.urlOf(member, clusterId);
        await expect.poll(choose).not.toBe(member.peerUrls[0]);
        chosen[member.peerUrls[0] ?? ''] = await choose();
      }
      expect(chosen).toEqual({ [a]: toA.url, [b]: toB.url, [c]: toC.url });
      await cluster.etcdctl(['put', 'still', 'writable']);
    } finally {
      http.close();
      tls.close();
    }
  });
});
