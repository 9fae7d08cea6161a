import { expect, test, vi } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { destinationCluster, sourceCluster } from '../../src/clusters/cluster.ts';
import { loadConfig } from '../../src/config/load.ts';
import { openSource } from '../../src/learner/membership/source-access.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { useFakeClock } from '../kit/clock.ts';

const logger = createLogger({ level: 'silent', format: 'json' });

/** Counts the certificate file watchers. Each has one timer. */
function watchers(): number {
  return vi.getTimerCount();
}

async function withFiles(use: (ca: string) => Promise<void>): Promise<void> {
  using certs = new CertificateFolder();
  const ca = certs.write('ca.crt', (await Authority.create('the authority')).pem);
  useFakeClock();
  await use(ca);
}

test('closing a client stops watching its certificate files, but closing one derived for another user does not', async () => {
  await withFiles(async ca => {
    const config = loadConfig({ sourceCacert: ca, destCacert: ca }, {});
    for (const cluster of [sourceCluster, destinationCluster]) {
      const client = await cluster({ config, environment: {}, logger }).connect();
      client.as('alice', 'password').close();
      expect(watchers()).toBe(1);
      client.close();
      expect(watchers()).toBe(0);
    }
  });
});

test('closing a source closes all its clients, and so does a failure to open one of them', async () => {
  await withFiles(async ca => {
    const flags = {
      sourceEndpoints: ['https://127.0.0.1:1'],
      referenceMember: 'https://127.0.0.1:1',
      sourceCacert: ca,
      peerTrustedCaFile: ca,
    };
    const source = await openSource({ config: loadConfig(flags, {}), environment: {}, logger });
    // The source client, the reference member's client, the peer connections, and the client that
    // queries database sizes.
    expect(watchers()).toBe(4);
    source.close();
    expect(watchers()).toBe(0);
    const broken = loadConfig({ ...flags, sourceCacert: '/nowhere/ca.crt' }, {});
    await expect(openSource({ config: broken, environment: {}, logger })).rejects.toMatchObject({
      code: 'TLS_FILES',
    });
    expect(watchers()).toBe(0);
  });
});
