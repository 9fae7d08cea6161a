// @module-tag ci

import { X509Certificate } from 'node:crypto';
import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { loadTlsFiles } from '../../src/base/tls/tls-files.ts';
import { serverCertificate } from '../../src/base/tls/tls-probe.ts';
import { destinationCluster } from '../../src/clusters/cluster.ts';
import { loadConfig } from '../../src/config/load.ts';
import { binariesFor } from '../kit/binaries.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { clientFlags, memberTls } from '../kit/etcd-pki.ts';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
import { freePort } from '../kit/ports.ts';
import { releasesForLongSuites } from '../kit/releases.ts';
import { runCommand } from '../kit/run-command.ts';
import { createGatewayLogin, enableAuth, PASSWORD, PKI, setUp } from './site.ts';
import { strictPki } from './strict-pki.ts';

const KUBERNETES_KEY = '/registry/namespaces/default';
const SEPARATE_CAS = expect.stringMatching(/TLS_CLIENTS_REJECTED.*not trusted by.*refuses/);

async function stateOf(cluster: EtcdCluster): Promise<string[]> {
  const { header } = JSON.parse(await cluster.etcdctl(['get', 'any', '-w', 'json']));
  return [header.revision, await cluster.etcdctl(['member', 'list'])];
}

describe.each(
  firstVariant([
    ['mirror', '/config/a'],
    ['replica', KUBERNETES_KEY],
  ]),
)('%s mode, for %s', (mode, key) => {
  test('plain clusters replicate with two endpoints, and a flag only for a mirror', async () => {
    const site = await setUp();
    await site.source.etcdctl(['put', key, 'value']);
    const before = await Promise.all([site.source, site.dest].map(stateOf));
    const result = await site.init('--verbose', ...(mode === 'mirror' ? ['--mode=mirror'] : []));
    expect(await Promise.all([site.source, site.dest].map(stateOf))).toEqual(before);
    expect(result.output).not.toContain('WARNING');
    expect(result.output.includes('pki/sa.*')).toBe(key === KUBERNETES_KEY);
    expect(result.output).toMatch(/--data-dir needs 9\.0 GiB.*\n.* fits into --log-max-size/);
    expect(site.written()).toMatchObject({ mode, 'history-retention': '24h' });
    await site.expectReplication(result);
  });

  if (mode === 'replica')
    test("clusters with kubeadm's certificates and separate CAs replicate with six flags", async () => {
      const site = await setUp({ hasPki: true });
      await site.source.etcdctl(['put', key, 'value']);
      const result = await site.init(...PKI, '--issue-certificates');
      expect(result.output.match(/^WARNING.*/gm)).toEqual([SEPARATE_CAS]);
      expect(site.written()).toMatchObject({ mode });
      expect(site.text()).not.toMatch(/\/(primary|standby)\//);
      // The CA files imply the scheme.
      const bare = site.endpoints.map(flag => flag.replaceAll('https://', ''));
      expect(await site.exec(['preflight', '--config=etcd-syncer.yaml', ...bare])).toMatchObject({
        code: 0,
      });
      await site.expectReplication(result, async () => {
        const { output } = await site.exec(['status', '--verbose']);
        expect(output).toMatch(/with new TLS settings/);
        expect(/primary's\s+API\s+servers/.test(output)).toBe(key === KUBERNETES_KEY);
        return true;
      });
    });

  if (mode === 'mirror')
    test('with auth at the source, the password goes to a private file, and the standby gets auth', async () => {
      const site = await setUp({ hasPki: true });
      await site.source.etcdctl(['put', key, 'value']);
      await enableAuth(site.source);
      const flags = [...PKI, '--issue-certificates', `--mode=${mode}`];
      expect(await site.init(...flags)).toEqual({
        code: 2,
        output: expect.stringContaining('set --source-user'),
      });
      const wrong = await site.init(...flags, '--source-user=root:wrong');
      expect(wrong.output).toContain('SOURCE_UNAUTHORISED');
      expect(readdirSync(site.dir)).toEqual(['primary', 'standby']);

      const result = await site.exec(['init', ...site.endpoints, ...flags], {
        ETCDCTL_USER: `root:${PASSWORD}`,
      });
      expect(result.output + site.text()).not.toContain('horse');
      expect(statSync(String(site.written()['source-password-file'])).mode & 0o777).toBe(0o600);
      site.dest.ctlFlags = [...site.dest.ctlFlags, '--user=root', `--password=${PASSWORD}`];
      await createGatewayLogin(result.output);
      const [, command = ''] = /`etcd-syncer (gateway .*)`/.exec(result.output) ?? [];
      const metrics = `127.0.0.1:${await freePort()}`;
      const ports = [`--listen-addr=127.0.0.1:${await freePort()}`, `--metrics-addr=${metrics}`];
      await using _gateway = site.start([...command.split(' '), ...ports]);
      await site.expectReplication(result, async () => {
        expect(await site.dest.etcdctl(['auth', 'status'])).toContain('true');
        expect(await site.dest.etcdctl(['role', 'get', 'etcd-syncer-gateway'])).toContain(
          '__etcd_syncer__/',
        );
        const status = await (await fetch(`http://${metrics}/status`)).json();
        expect(status).toMatchObject({ gateway: { serving: 'source' } });
        return true;
      });
    });
});

nightlyTest('foreign-program')(
  'without the CA keys, a second run picks up the signed certificates',
  {
    tags: ['openssl'],
  },
  async () => {
    const site = await setUp({ hasPki: true });
    await site.source.etcdctl(['put', KUBERNETES_KEY, 'value']);
    for (const name of ['primary', 'standby'])
      cpSync(join(site.dir, name, 'ca.crt'), join(site.dir, `${name}-ca`, 'ca.crt'));
    const flags = PKI.map(flag => `${flag}-ca`);
    const first = await site.init(...flags);
    expect(first.code).toBe(3);
    expect(readdirSync(site.dir)).not.toContain('etcd-syncer.yaml');
    const [forSource = '', forDest = ''] = first.output.match(/openssl x509 .*/g) ?? [];
    const { code, output } = await site.init(...flags);
    expect(code).toBe(3);
    for (const text of [forSource, forDest, 'Nothing was changed.']) expect(output).toContain(text);
    await runCommand('sh', ['-c', forSource], { cwd: join(site.dir, 'primary') });
    await runCommand('sh', ['-c', forDest], { cwd: join(site.dir, 'standby') });
    await site.expectReplication(await site.init(...flags));
  },
);

describe('members with rules for certificates', { tags: ['openssl'] }, () => {
  const TLS_1_2 = '--tls-max-version=TLS1.2';
  const RSA_ONLY = [TLS_1_2, '--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256'];
  const ALLOWED_CN = '--peer-cert-allowed-cn=member';
  const ISSUE = [...PKI, '--mode=replica', '--issue-certificates'];
  const read = (path: unknown) => new X509Certificate(readFileSync(String(path)));

  async function setUpStrict(...rules: Parameters<typeof strictPki>) {
    const site = await setUp({ hasPki: true, createPki: strictPki(...rules) });
    await site.source.etcdctl(['put', '/config/a', 'value']);
    return site;
  }

  nightlyTest('foreign-program')(
    'get their key type and common name, and a renewal needs no restart',
    async () => {
      const site = await setUpStrict([...RSA_ONLY, ALLOWED_CN]);
      const result = await site.init(...ISSUE);
      expect(result.output.match(/^WARNING.*/gm)).toEqual([SEPARATE_CAS]);
      const written = site.written();
      const options = ['source-cert', 'dest-cert', 'peer-cert-file', 'standby-peer-cert-file'];
      expect(options.map(name => read(written[name]).subject)).toEqual([
        'CN=etcd-syncer',
        'CN=etcd-syncer',
        'CN=member',
        'CN=member',
      ]);
      const [cert, key] = [String(written['peer-cert-file']), String(written['peer-key-file'])];
      const material = await loadTlsFiles({ cert, key });
      const { serialNumber } = read(cert);
      await site.expectReplication(result, async () => {
        if (read(cert).serialNumber === serialNumber)
          expect(await site.init(...ISSUE, '--renew')).toMatchObject({ code: 0 });
        const served = await serverCertificate(
          String(site.written()['listen-peer-urls']),
          material,
        );
        return served !== undefined && served.serialNumber !== serialNumber;
      });
    },
  );

  nightlyTest('foreign-program').each([
    ['an allowed host name', ['--peer-cert-allowed-hostname=peers.test'], {}, 'etcd-syncer'],
    ['a separate peer CA', [], { hasPeerCa: true }, 'etcd-syncer'],
    ['an intermediate CA', [...RSA_ONLY, ALLOWED_CN], { isIntermediate: true }, 'member'],
  ] as const)('replicate with %s', async (_, flags, layout, name) => {
    const site = await setUpStrict(flags, layout);
    await site.expectReplication(await site.init(...ISSUE));
    expect(read(site.written()['peer-cert-file']).subject).toBe(`CN=${name}`);
  });

  nightlyTest('foreign-program').each([
    [[...RSA_ONLY, ALLOWED_CN], {}],
    [[ALLOWED_CN], { hasPeerCa: true }],
  ] as const)('accept signed requests with %j %j', async (flags, layout) => {
    const site = await setUpStrict(flags, layout);
    const init = () => site.init(...PKI, '--mode=replica', '--issue-certificates=false');
    for (const request of ['source.csr', 'source-peer.csr']) {
      const [forSource = '', forDest = ''] = (await init()).output.match(/openssl x509 .*/g) ?? [];
      expect(forSource).toContain(request);
      await runCommand('sh', ['-c', forSource], { cwd: join(site.dir, 'primary') });
      await runCommand('sh', ['-c', forDest], { cwd: join(site.dir, 'standby') });
    }
    await site.expectReplication(await init());
  });

  nightlyTest('foreign-program').each([
    [RSA_ONLY, 2],
    [[TLS_1_2], 0],
  ] as const)('with %j, an ECDSA key draws %i warnings', async (flags, count) => {
    const site = await setUpStrict(flags);
    const { output } = await site.init(
      ...ISSUE,
      '--peer-cert-file=primary/ecdsa.crt',
      '--peer-key-file=primary/ecdsa.key',
      '--standby-peer-cert-file=standby/ecdsa.crt',
      '--standby-peer-key-file=standby/ecdsa.key',
    );
    // The standby's member really dials, so this confirms the warning.
    expect(output).toContain(count === 0 ? 'Preflight passed' : 'could not connect');
    expect(output.match(/TLS_PEER_CERTIFICATE.*with an RSA key/g) ?? []).toHaveLength(count);
  });
});

nightlyTest('variant')(
  'passwords from variables are stored, so that the service starts without them',
  async () => {
    const site = await setUp();
    await Promise.all([site.source, site.dest].map(enableAuth));
    const args = ['init', ...site.endpoints, '--source-user=root', '--dest-user=root'];
    const env = { ETCD_SYNCER_SOURCE_PASSWORD: PASSWORD, ETCD_SYNCER_DEST_PASSWORD: PASSWORD };
    const result = await site.exec(args, env);
    expect(result.output + site.text()).not.toMatch(/horse|ETCD_SYNCER_\w+_PASSWORD/);
    await site.expectReplication(result);
  },
);

nightlyTest('variant')(
  "a manager's source is watched with etcdctl's variables, and a learner needs more",
  async () => {
    const site = await setUp({ hasPki: true });
    const env = {
      ETCDCTL_ENDPOINTS: site.source.endpoints.join().replace('https://', ''),
      ETCDCTL_CACERT: 'primary/ca.crt',
      ETCDCTL_CERT: 'primary/healthcheck-client.crt',
      ETCDCTL_KEY: 'primary/healthcheck-client.key',
    };
    expect((await site.init()).output).toContain('set --source-pki');
    expect((await site.init(...PKI)).output).toContain('add --issue-certificates');
    const args = [
      'init',
      `--dest-endpoints=${site.dest.endpoints}`,
      '--dest-pki=standby',
      '--issue-certificates',
    ];
    expect((await site.exec(args, env)).output).toContain('peer ports use TLS: set --source-pki');

    await site.source.etcdctl(['put', '/registry/minions/a', 'k8s cluster.x-k8s.io/machine']);
    const result = await site.exec(args, env);
    expect(result.output).toContain('Cluster API');
    expect(site.written()).toMatchObject({
      source: 'watch',
      'source-cacert': join(site.dir, 'primary/ca.crt'),
    });
    await site.expectReplication(result);
  },
);

nightlyTest('variant')("the standby's limits are measured", async () => {
  const site = await setUp({
    destination: { flags: ['--max-txn-ops=100', '--max-request-bytes=1048576'] },
  });
  expect(await site.init('--mode=mirror')).toMatchObject({ code: 0 });
  expect(site.written()).toMatchObject({ 'max-txn-ops': 100, 'max-request-bytes': 1_048_576 });
});

nightlyTest('variant')(
  'replica mode on a used cluster ends with the command that replaces its data',
  async () => {
    const site = await setUp();
    for (const cluster of [site.source, site.dest])
      await cluster.etcdctl(['put', KUBERNETES_KEY, 'value']);
    const { code, output } = await site.init('--mode=replica');
    expect(code).toBe(3);
    const [, next = ''] = /^ +etcd-syncer (adopt .*)$/m.exec(output) ?? [];
    expect(await site.exec([...next.split(' '), '--yes'])).toMatchObject({ code: 0 });
  },
);

test('preflight warns of auth without --dest-user', async () => {
  const site = await setUp();
  const preflight = async (): Promise<string> =>
    (
      await site.exec([
        'preflight',
        '--source=watch',
        ...site.endpoints,
        `--source-user=root:${PASSWORD}`,
      ])
    ).output;
  expect(await preflight()).not.toContain('AUTH_HELD');
  await enableAuth(site.source);
  expect(await preflight()).toMatch(/WARNING +standby login +AUTH_HELD.*--dest-user/);
});

nightlyTest('variant')(
  'a peer port and swapped folders are named as the likely mistake',
  async () => {
    const { exec, init, dest } = await setUp({ hasPki: true });
    const swapped = await init(
      '--source-pki=standby',
      '--dest-pki=primary',
      '--issue-certificates',
    );
    expect(swapped.output).toMatch(/TLS_UNTRUSTED.*not swapped/s);
    // A name that never resolves, so that no real peer port is contacted.
    const peer = [
      '--source-endpoints=http://etcd.invalid:2380',
      `--dest-endpoints=${dest.endpoints}`,
    ];
    expect((await exec(['init', ...peer])).output).toContain('2380 is usually a peer port');
  },
);

nightlyTest('variant')(
  'a peer port that answers is refused, and a closed quorum port is explained',
  async () => {
    const {
      exec,
      dest,
      endpoints: [source = '', standby = ''],
      dir,
    } = await setUp({ release: await binariesFor('3.5') });
    const { members } = JSON.parse(await dest.etcdctl(['member', 'list', '-w', 'json']));
    const peer = await exec(['init', source, `--dest-endpoints=${members[0].peerURLs}`]);
    expect(peer.output).toMatch(
      new RegExp(`CONFIG_INVALID: .*--dest-endpoints.*${dest.endpoints}`),
    );
    const closed = `--source-endpoints=127.0.0.1:${await freePort()}`;
    const follower = await exec(['init', '--source=zookeeper', closed, standby]);
    expect(follower.output).toContain('lists every server');
    expect(readdirSync(dir)).toEqual([]);
  },
);

nightlyTest('variant')(
  "a client with init's certificate logs in once the standby gets auth",
  async () => {
    const site = await setUp({ hasPki: true, release: await binariesFor('3.5') });
    await site.init(...PKI, '--issue-certificates', '--mode=mirror');
    const connect = (login = {}) => {
      const config = loadConfig({ config: join(site.dir, 'etcd-syncer.yaml'), ...login }, {});
      const logger = createLogger({ level: 'silent', format: 'json' });
      return destinationCluster({ config, logger, environment: {} }).connect();
    };
    using anonymous = await connect();
    using client = await connect({ destUser: `root:${PASSWORD}` });
    const { leader } = await client.status();
    await enableAuth(site.dest);
    await expect(anonymous.status()).rejects.toThrow('user name not found');
    expect(await client.status()).toMatchObject({ leader });
  },
);

nightlyTest('variant')(
  'a registry gets replica mode, unless the destination has something to lose',
  async () => {
    const site = await setUp();
    const [, lease] = (await site.source.etcdctl(['lease', 'grant', '600'])).split(' ');
    await site.source.etcdctl(['put', '/services/cart/10.0.0.7:80', 'up', `--lease=${lease}`]);
    expect(await site.init('--out=first.yaml')).toMatchObject({ code: 0 });
    expect(readFileSync(join(site.dir, 'first.yaml'), 'utf8')).toMatch(/^mode: "?replica/m);
    rmSync(join(site.dir, 'first.yaml'));
    await site.dest.etcdctl(['lease', 'grant', '600']);
    expect(await site.init()).toEqual({ code: 0, output: expect.stringMatching(/\b1 lease/) });
    expect(site.written()).toMatchObject({
      mode: 'mirror',
      'lease-grace': '180s',
      'skip-compaction': true,
    });
  },
);

nightlyTest('variant')(
  'two empty clusters get replica mode, which waits for the first write',
  async () => {
    const site = await setUp();
    expect(await site.init()).toEqual({
      code: 0,
      output: expect.stringMatching(/WARNING.*the first write.*but see the warnings/s),
    });
    expect(site.written()).toMatchObject({ mode: 'replica' });
  },
);

test("a standby's lesser certificate and an expired one are each reported once", async () => {
  using folder = new CertificateFolder();
  const authority = await Authority.create('etcd-ca');
  const ca = folder.write('ca.crt', authority.pem);
  const issue = async (name: string, options = {}) => ({
    ca,
    ...(await folder.issue(authority, name, { name, ...options })),
  });
  const peer = await issue('full', { hosts: ['127.0.0.1', 'gateway.test'] });
  const server = await issue('lesser', { uses: ['serverAuth'] });
  const site = await setUp({
    hasPki: true,
    createPki: async () => ({
      tls: memberTls({ server: peer, peer }),
      ctlFlags: clientFlags('', peer),
    }),
    destination: { tls: memberTls({ server, peer }) },
  });
  await site.init('--source=watch', ...clientFlags('source-', peer), ...clientFlags('dest-', peer));
  const preflight = ['preflight', '--config=etcd-syncer.yaml'];
  writeFileSync(
    join(site.dir, 'etcd-syncer.yaml'),
    `${site.text()}listen-addr: gateway.test:23790\n`,
  );
  expect((await site.exec(preflight)).output.match(/.*client trust.*/g)).toEqual([
    expect.stringMatching(/^WARNING.*add gateway\.test/),
    expect.stringMatching(/^WARNING.*add clientAuth/),
  ]);

  const expired = clientFlags('source-', await issue('old', { days: -1 }));
  const { output } = await site.exec([...preflight, ...expired]);
  expect(output.match(/^(\{|error:).*/gm)).toEqual([expect.stringMatching(/^error:.*only valid/)]);
});

for (const release of (await releasesForLongSuites()).filter(({ version }) => version < '3.5'))
  nightlyTest('other-release')(
    "the gateway's login works at a 3.4 mirror, also after an undo",
    async () => {
      const site = await setUp({ release });
      await site.source.etcdctl(['user', 'add', 'alice:secret']);
      await enableAuth(site.source);
      const { output } = await site.init('--mode=mirror', `--source-user=root:${PASSWORD}`);
      expect(output).toContain('passwords cannot be copied to etcd 3.4');
      await createGatewayLogin(output, release);
      const password = readFileSync(join(site.dir, 'etcd-syncer.gateway-password'), 'utf8').trim();
      const config = '--config=etcd-syncer.yaml';
      await using _ = await site.serve();
      const read = (...flags: string[]) =>
        site.dest.etcdctl(['get', '--prefix', '__etcd_syncer__/', ...flags]).catch(String);
      await expect.poll(() => read(), { timeout: 40_000 }).toContain('user name is empty');
      const command = async (...args: string[]) => (await site.exec([...args, config])).output;
      expect(await command('auth', 'held')).toContain('etcdctl user passwd');
      expect(await command('rehearse', '--yes')).toContain('alice was not copied');
      expect(await command('promote', '--undo', '--yes')).toContain('set at the standby ("alice")');
      expect(await read(`--user=etcd-syncer-gateway:${password}`)).toMatch(/^__etcd_syncer__/);
    },
  );

nightlyTest('variant')(
  '--ha names all that is missing, and keeps the password of an existing gateway user',
  async () => {
    const site = await setUp();
    await site.source.etcdctl(['user', 'add', 'etcd-syncer-gateway:secret']);
    await enableAuth(site.source);
    const flags = ['--ha', '--mode=replica', `--source-user=root:${PASSWORD}`];
    const refusal = await site.init(...flags, '--instance-url=http://0.0.0.0:9380');
    expect(refusal.output).toMatch(/needs --http-token-file.*also needs --instance-url/);

    writeFileSync(join(site.dir, 'token'), 'a'.repeat(32), { mode: 0o600 });
    const { code, output } = await site.init(...flags, '--http-token-file=token');
    expect(code, output).toBe(0);
    expect(output).toContain(`Copy ${join(site.dir, 'token')} there`);
    expect(output).toContain('Copy the password of the existing user etcd-syncer-gateway');
    expect(output).not.toContain('login.sh');
  },
);
