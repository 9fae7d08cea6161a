// @module-tag ci

import { describe, expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { loadConfig } from '../../src/config/load.ts';
import { checkClients } from '../../src/preflight/clients.ts';
import { CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { clientFlags, createEtcdPki, memberTls } from '../kit/etcd-pki.ts';
import { releasesForLongSuites } from '../kit/releases.ts';

const logger = createLogger({ level: 'silent', format: 'json' });

describe.each(await releasesForLongSuites(1))('etcd $version', programs => {
  test("with one CA, only Kubernetes' files and its encryption need attention", async () => {
    using folder = new CertificateFolder();
    const pki = await createEtcdPki(folder, 'shared');
    const options = { programs, tls: memberTls(pki), ctlFlags: clientFlags('', pki.syncer) };
    const clusters = await EtcdCluster.startBoth(options, options);
    await using primary = clusters[0];
    await using standby = clusters[1];
    // The probe that waits for a member to start may itself be logged as a rejected connection.
    const loggedAtStart = primary.members[0]?.log().length;
    const { ca, cert, key } = pki.syncer;
    const flags = {
      dataDir: folder.dir,
      sourceEndpoints: primary.endpoints,
      sourceCacert: ca,
      sourceCert: cert,
      sourceKey: key,
      destEndpoints: standby.endpoints,
      destCacert: ca,
      destCert: cert,
      destKey: key,
    };
    const check = () => checkClients({ config: loadConfig(flags, {}), environment: {}, logger });
    const noticesAfter = async (name: string, value: string): Promise<string> => {
      await primary.etcdctl(['put', name, value]);
      return JSON.stringify((await check()).filter(({ state }) => state === 'notice'));
    };

    // A member that answers late counts as not observed.
    await expect.poll(check, { timeout: 30_000 }).toMatchObject([{ state: 'ok' }]);
    expect(await noticesAfter('/registry/namespaces/default', 'x')).toContain('pki/sa.*');
    expect(await noticesAfter('/registry/secrets/a/below', 'k8s plain')).not.toContain('encrypted');
    expect(await noticesAfter('/registry/secrets/a/json', '{}')).not.toContain('encrypted');
    const encrypted = await noticesAfter(
      '/registry/secrets/b/hunter1',
      'k8s:enc:aescbc:v1:hunter2',
    );
    expect(encrypted).toContain('secrets are encrypted');
    expect(encrypted).not.toContain('hunter');
    expect(await noticesAfter('k3s/apiaddresses', 'x')).toMatch(
      /k3s\/server\/token.*#k3s-and-rke2/,
    );
    expect(primary.members[0]?.log().slice(loggedAtStart)).not.toMatch(/rejected connection/);
  });
});
