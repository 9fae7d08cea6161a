// @module-tag ci
// @module-tag zookeeper

import { describe, expect, test } from 'vitest';
import { Authority, CertificateFolder } from '../../../kit/certs.ts';
import { nightlyTest } from '../../../kit/nightly.ts';
import { until } from '../../../kit/until.ts';
import { Churn, write } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

describe('an ensemble of three', () => {
  test('is followed across leader changes, without its quorum being affected', async () => {
    await using pair = await RegistryPair.start({ size: 3, tickTime: 500 });
    const { syncer, ensemble } = pair;
    syncer.start();
    await using churn = new Churn(ensemble, { seed: 11 });
    await churn.waitForWrites(200);
    await syncer.caughtUp();
    const first = await ensemble.leader();
    // The syncer counts as an observer, not as a follower that could vote or lead.
    expect(await first.ask('mntr')).toMatch(/zk_synced_observers\t1(\.0)?\n/);
    expect(await first.ask('mntr')).toMatch(/zk_synced_followers\t2(\.0)?\n/);
    await first.stop();
    await churn.waitForWrites(200);
    await churn.end();
    await pair.waitUntilEqual();
    // Stop one of the two remaining servers. If the syncer had a vote, the quorum would survive.
    const second = await ensemble.leader();
    const follower = ensemble.servers.find(server => server.isRunning && server !== second);
    await follower?.stop();
    await until(async () => (await second.mode()) === '', 'the quorum to be lost');
    await follower?.start();
    await ensemble.ready();
    await write(ensemble, 20, { seed: 12 });
    await pair.waitUntilEqual();
  });

  nightlyTest('foreign-program')(
    'is followed through a follower that has an observer port',
    async () => {
      await using pair = await RegistryPair.start({ size: 3, tickTime: 500, followersServe: true });
      const { syncer, ensemble } = pair;
      const ports = ensemble.servers.map(({ observerPort }) => `127.0.0.1:${observerPort}`);
      syncer.start([`--source-endpoints=${ports.join(',')}`]);
      await write(ensemble, 200, { seed: 13 });
      await syncer.caughtUp();
      const { source } = await syncer.status();
      expect(source.leader).not.toBe(`127.0.0.1:${(await ensemble.leader()).observerPort}`);
      expect(await pair.differences()).toEqual([]);
    },
  );
});

describe('mutual TLS between servers', () => {
  nightlyTest('foreign-program')(
    "connects with a certificate from the ensemble's CA, and reports why it fails without one",
    async () => {
      using folder = new CertificateFolder();
      const authority = await Authority.create('ensemble');
      const serverCert = await authority.issue({ name: 'zookeeper' });
      const keys = folder.write('keys.pem', serverCert.key + serverCert.cert);
      const trust = folder.write('trust.pem', authority.pem);
      await using pair = await RegistryPair.start({
        lines: [
          'sslQuorum=true',
          `ssl.quorum.keyStore.location=${keys}`,
          `ssl.quorum.trustStore.location=${trust}`,
        ],
      });
      const { syncer, ensemble } = pair;
      const [server] = ensemble.servers;
      const clientCert = await folder.issue(authority, 'ours', { name: 'etcd-syncer' });
      syncer.start();
      await syncer.until(({ last_errors }) =>
        last_errors.some(({ code }) => code === 'ZOOKEEPER_PORT'),
      );
      await syncer.kill();
      const url = `--source-endpoints=https://127.0.0.1:${server?.quorumPort}`;
      syncer.start([url, `--source-cacert=${trust}`]);
      await syncer.until(({ last_errors }) =>
        last_errors.some(({ code }) => code === 'TLS_REFUSED'),
      );
      await syncer.kill();
      syncer.start([
        url,
        `--source-cacert=${trust}`,
        `--source-cert=${clientCert.cert}`,
        `--source-key=${clientCert.key}`,
      ]);
      await write(ensemble, 50, { seed: 14 });
      await syncer.caughtUp();
      expect(await pair.differences()).toEqual([]);
    },
  );
});
