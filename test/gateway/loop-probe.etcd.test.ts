// @module-tag ci

import { expect, test } from 'vitest';
import { clientOptions } from '../../src/base/tls/tls-context.ts';
import { loadTlsFiles } from '../../src/base/tls/tls-files.ts';
import { isGatewayAt } from '../../src/gateway/forwarding/loop-probe.ts';
import { addressOf } from '../../src/gateway/settings.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { releasesForLongSuites } from '../kit/releases.ts';

test.for(await releasesForLongSuites(1))(
  'etcd $version answers a probe, and logs no complaint',
  async (programs, { signal }) => {
    using folder = new CertificateFolder();
    const authority = await Authority.create('ca');
    const ca = folder.write('ca.crt', authority.pem);
    const { cert, key } = await folder.issue(authority, 'etcd', { name: 'etcd' });
    const client = [
      `--cert-file=${cert}`,
      `--key-file=${key}`,
      '--client-cert-auth',
      `--trusted-ca-file=${ca}`,
    ];
    const ctlFlags = [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`];
    const secure = { ...clientOptions(await loadTlsFiles({ ca, cert, key })), host: '127.0.0.1' };
    for (const tls of [undefined, secure]) {
      await using cluster = await EtcdCluster.start({
        programs,
        ...(tls && { ctlFlags, tls: { client } }),
      });
      const member = cluster.members[0]!;
      const logged = member.log().length;
      expect(await isGatewayAt(addressOf(cluster.endpoints[0]!), { tls, signal })).toBe(false);
      await cluster.etcdctl(['put', 'a', '1']);
      expect(member.log().slice(logged)).not.toMatch(/rejected|http2|transport/i);
    }
  },
);
