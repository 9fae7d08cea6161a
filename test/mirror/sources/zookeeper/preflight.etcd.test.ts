// @module-tag ci
// @module-tag data-safety
// @module-tag zookeeper

import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, test } from 'vitest';
import { identifyPort } from '../../../../src/mirror/sources/zookeeper/identify-port.ts';
import { CertificateFolder } from '../../../kit/certs.ts';
import { nightlyTest } from '../../../kit/nightly.ts';
import { Program } from '../../../kit/program.ts';
import { until } from '../../../kit/until.ts';
import { Ensemble, type EnsembleOptions, type ZooKeeperServer } from './kit/ensemble.ts';
import { Shell, write } from './kit/java-client.ts';
import { RegistryPair } from './kit/registry-pair.ts';

/** Runs a command with the pair's destination and the given source options. */
async function command(pair: RegistryPair, name: string, ...args: string[]) {
  await using program = new Program([
    name,
    '--source=zookeeper',
    `--dest-endpoints=${pair.destination.endpoints.join()}`,
    ...(name === 'probe' ? [] : [`--http-listen=${pair.syncer.httpAddress}`]),
    ...(['probe', 'check'].includes(name) ? [] : [`--data-dir=${pair.syncer.dataDir}`]),
    ...args,
  ]);
  return { code: await program.exited(), text: program.stdout + program.stderr };
}

function refusal(text: string | RegExp) {
  return { code: 3, text: expect.stringMatching(text) };
}

function ports({ servers }: Ensemble, port: 'electionPort' | 'clientPort'): string {
  return servers.map(server => `127.0.0.1:${server[port]}`).join();
}

async function kindOf(port: number, expected: 'quorum' | 'client'): Promise<string> {
  const address = { host: '127.0.0.1', port, tls: undefined };
  return (await identifyPort(address, expected, new AbortController().signal)).kind;
}

function withSasl(folder: CertificateFolder, isRequired: boolean): EnsembleOptions {
  const module = 'org.apache.zookeeper.server.auth.DigestLoginModule required';
  const jaas = `QuorumServer { ${module} user_test="test"; };
QuorumLearner { ${module} username="test" password="test"; };`;
  return {
    properties: [
      `java.security.auth.login.config=${folder.write('jaas.conf', jaas)}`,
      'zookeeper.fips-mode=false',
    ],
    lines: [
      'quorum.auth.enableSasl=true',
      'quorum.auth.learnerRequireSasl=true',
      `quorum.auth.serverRequireSasl=${isRequired}`,
    ],
  };
}

nightlyTest('variant')(
  'a proxy that closes every connection is not mistaken for a wrong port',
  async () => {
    await using proxy = createServer(socket => socket.destroy()).listen(0, '127.0.0.1');
    await once(proxy, 'listening');
    expect(await kindOf((proxy.address() as AddressInfo).port, 'quorum')).toBe('unknown');
  },
);

describe('setting up a ZooKeeper source', () => {
  test('identifies and refuses wrong ports without disturbing the ensemble, and waits for a missing leader', async () => {
    await using pair = await RegistryPair.start({ size: 3 });
    const { ensemble, syncer } = pair;
    await write(ensemble, 1);
    const leader = await ensemble.leader();
    const events = (): number[] =>
      ensemble.servers.map(
        server => server.log().split(/New election|Synchronizing with Learner/).length,
      );
    const before = events();
    const [clients, elections] = [ports(ensemble, 'clientPort'), ports(ensemble, 'electionPort')];
    expect(
      await command(pair, 'preflight', '--verbose', `--source-endpoints=${ensemble.quorum}`),
    ).toEqual({
      code: 0,
      text: expect.stringContaining(
        `127.0.0.1:${leader.quorumPort} accepts observers (addresses tried: 3)`,
      ),
    });
    const wrong = [
      [`--source-endpoints=${clients}`, 'a client port', ['preflight', 'run']],
      [`--source-endpoints=${elections}`, 'an election port', ['preflight', 'run']],
      [`--source-endpoints=${ensemble.quorum},${clients}`, 'a client port', ['preflight']],
      [`--source-client-endpoints=${elections}`, 'an election port', ['preflight']],
      [
        `--source-client-endpoints=${ensemble.quorum}`,
        'a quorum port',
        ['preflight', 'run', 'check', 'probe'],
      ],
    ] as const;
    for (const [option, kind, commands] of wrong) {
      for (const name of commands) {
        const expected = refusal(new RegExp(`ZOOKEEPER_WRONG_PORT.*names ${kind}`));
        expect(await command(pair, name, option), `${name} ${option}`).toEqual(expected);
      }
    }
    expect(events()).toEqual(before);

    // The remaining server is in an election while its ports are probed.
    const [looking, stopped] = ensemble.servers.filter(server => server !== leader) as [
      ZooKeeperServer,
      ZooKeeperServer,
    ];
    await Promise.all([leader.stop(), stopped.stop()]);
    await until(async () => (await looking.mode()) === '', 'the quorum to be lost');
    expect(await kindOf(looking.clientPort, 'quorum')).toBe('client');
    expect(await kindOf(looking.electionPort, 'quorum')).toBe('election');
    expect(await command(pair, 'preflight', `--source-endpoints=${ensemble.quorum}`)).toEqual(
      refusal('SOURCE_UNREACHABLE'),
    );
    syncer.start();
    await until(async () => syncer.output.includes('could not join'), 'a retry');
    stopped.start();
    await syncer.caughtUp();
    await syncer.kill();
    // One wrong address does not stop an instance that finds the leader at another.
    syncer.start([`--source-endpoints=${clients},${ensemble.quorum}`]);
    await syncer.caughtUp();
  });

  nightlyTest('foreign-program')(
    'refuses required quorum SASL with a specific error, and accepts optional SASL',
    async () => {
      using folder = new CertificateFolder();
      await using pair = await RegistryPair.start(withSasl(folder, true));
      const [server] = pair.ensemble.servers as [ZooKeeperServer];
      for (const name of ['preflight', 'run']) {
        expect(await command(pair, name, `--source-endpoints=${pair.ensemble.quorum}`)).toEqual(
          refusal('ZOOKEEPER_QUORUM_SASL'),
        );
      }
      expect(await kindOf(server.electionPort, 'quorum')).toBe('election');
      expect(server.log().split('New election')).toHaveLength(2);
      await using optional = await Ensemble.start(withSasl(folder, false));
      expect(await kindOf(optional.servers[0]?.quorumPort ?? 0, 'quorum')).toBe('quorum');
    },
  );

  nightlyTest('foreign-program')(
    'prefixes are joined as paths by every command, and a misspelled one is reported',
    async () => {
      await using pair = await RegistryPair.start();
      const { ensemble, syncer } = pair;
      await using shell = new Shell(ensemble);
      await shell.run('open a 7000');
      for (const path of ['/dubbo', '/dubbo/Foo']) await shell.run(`create a PERSISTENT ${path} 1`);
      const clients = `--source-client-endpoints=zookeeper://${ensemble.clients}/?timeout=3000`;
      const joined = ['--prefix=/dubbo/', '--dest-prefix=/new'];
      for (const sourceFlags of [[clients], [clients, `--source-endpoints=${ensemble.quorum}`]]) {
        const { code, text } = await command(
          pair,
          'preflight',
          ...sourceFlags,
          '--prefix=/dub,/dubbo',
        );
        expect(text.match(/PREFIX_UNMATCHED: \S+/g)).toEqual(['PREFIX_UNMATCHED: --prefix=/dub']);
        expect(code, text).toBe(0);
      }

      syncer.start(joined);
      await syncer.caughtUp();
      expect([...(await pair.keys()).keys()]).toEqual(['/new/Foo']);
      expect(await command(pair, 'check', clients, ...joined)).toMatchObject({ code: 0 });
      expect(await command(pair, 'probe', clients, ...joined, '--count=1')).toMatchObject({
        code: 0,
      });
      expect(syncer.output).not.toMatch(/PREFIX_UNMATCHED|DEST_REVISION_LOW/);
      expect((await syncer.status()).destination.revision_state).toBeUndefined();
      await syncer.kill();

      const typo = ['--prefix=/dub', '--on-nonempty=merge'];
      syncer.start(typo);
      await until(
        async () => syncer.output.includes('--prefix=/dub matches no node'),
        'the warning',
      );
      await syncer.kill();
      await ensemble.servers[0]?.stop();
      const quorum = `--source-endpoints=${ensemble.quorum}`;
      const promoted = await command(
        pair,
        'promote',
        quorum,
        ...typo,
        '--accept-loss',
        '--bump-limit=0',
      );
      expect(promoted).toEqual({ code: 0, text: expect.not.stringContaining('DEST_REVISION_LOW') });
    },
  );
});
