// @module-tag ci

import { X509Certificate } from 'node:crypto';
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { probeMembers } from '../../src/base/tls/member-probe.ts';
import { loadTlsFiles } from '../../src/base/tls/tls-files.ts';
import type { GatewayStatus } from '../../src/gateway/status.ts';
import { GatewayProcess } from '../kit/gateway.ts';
import { GrpcProxy } from '../kit/grpc-proxy.ts';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
import { freePort } from '../kit/ports.ts';
import { runCommand } from '../kit/run-command.ts';
import { until } from '../kit/until.ts';
import { createGatewayLogin, enableAuth, PASSWORD, PKI, programs, setUp } from './site.ts';

/* The gateway that `init` configures. */

type Site = Awaited<ReturnType<typeof setUp>>;

const FILE = 'etcd-syncer.gateway.yaml';
const AS_ROOT = `--source-user=root:${PASSWORD}`;
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

const settingsOf = ({ dir }: Site): Record<string, string> =>
  parse(readFileSync(join(dir, FILE), 'utf8'));
const certificateAt = (path = ''): X509Certificate => new X509Certificate(readFileSync(path));

/** Starts the service and the printed gateway, and waits until that reads both clusters. */
async function expectWorkingGateway(site: Site, output: string): Promise<void> {
  const [, command = ''] = /`etcd-syncer (gateway .*)`/.exec(output) ?? [];
  expect(command, output).not.toBe('');
  // Replica mode does not pair two empty clusters.
  await site.source.etcdctl(['put', '/shop/a', 'value']);
  await using _service = await site.serve();
  // The written port may be another test's choice too.
  const listen = `--listen-addr=127.0.0.1:${await freePort()}`;
  const metrics = `127.0.0.1:${await freePort()}`;
  await using gateway = site.start([...command.split(' '), listen, `--metrics-addr=${metrics}`]);
  const readsBoth = async (): Promise<boolean> => {
    const status = (await (await fetch(`http://${metrics}/status`)).json()) as GatewayStatus;
    const { serving, clusters, problems } = status.gateway;
    const members = Object.values(clusters).flatMap(each => each.members);
    const isPaired = !problems.some(text => text.includes('would not see a failover'));
    return serving === 'source' && isPaired && members.every(each => each.healthy && !each.error);
  };
  await until(readsBoth, 'the gateway').catch((cause: unknown) => {
    throw new Error(gateway.stdout + gateway.stderr, { cause });
  });
}

test('it has client certificates of its own, which no peer port accepts, and --renew renews them', async () => {
  const site = await setUp({ hasPki: true });
  await enableAuth(site.source);
  const { output } = await site.init(...PKI, '--issue-certificates', AS_ROOT);
  const settings = settingsOf(site);
  expect(JSON.stringify(settings)).not.toMatch(/etcd-syncer\.credentials|"root"/);
  const renewed = [settings['source-cert'], settings['dest-cert']];
  const before = renewed.map(path => certificateAt(path).serialNumber);
  expect(await site.exec(['init', '--renew', ...PKI])).toMatchObject({ code: 0 });

  for (const side of ['source', 'dest'] as const) {
    const { subject, keyUsage, serialNumber } = certificateAt(settings[`${side}-cert`]);
    expect([subject, keyUsage]).toEqual(['O=etcd-syncer', [CLIENT_AUTH]]);
    expect(before).not.toContain(serialNumber);
    const isAcceptedAsPeer = async (file: Record<string, unknown>): Promise<boolean> => {
      const [ca, cert, key] = ['cacert', 'cert', 'key'].map(name => `${file[`${side}-${name}`]}`);
      const urls = site[side].members.map(member => member.advertisedPeerUrl);
      const [member] = await probeMembers(urls, await loadTlsFiles({ ca, cert, key }));
      return member?.outcome === 'accepted';
    };
    expect(await isAcceptedAsPeer(site.written())).toBe(true);
    expect(await isAcceptedAsPeer(settings)).toBe(false);
  }
  await createGatewayLogin(output);
  await expectWorkingGateway(site, output);

  // As on a host that has only the gateway's files.
  rmSync(join(site.dir, 'etcd-syncer.credentials'), { recursive: true });
  const alone = await site.exec(['init', '--renew', `--config=${FILE}`, ...PKI]);
  expect(alone.output.match(/^Renewed/gm)).toHaveLength(2);
});

test.each(firstVariant(['replica', 'mirror']))(
  '%s: --renew gives it a login if auth was enabled after init',
  async mode => {
    const site = await setUp();
    const { output: first } = await site.init(`--mode=${mode}`);
    const renew = async (): Promise<string> => (await site.exec(['init', '--renew'])).output;
    expect(await renew()).not.toMatch(/login|Next/);

    await enableAuth(site.source);
    expect(await renew()).toContain('could not check whether the gateways need a login');
    const password = join(site.dir, 'password');
    writeFileSync(password, PASSWORD, { mode: 0o600 });
    for (const side of mode === 'mirror' ? ['source', 'dest'] : ['source'])
      appendFileSync(
        join(site.dir, 'etcd-syncer.yaml'),
        `${side}-user: root\n${side}-password-file: ${password}\n`,
      );
    appendFileSync(join(site.dir, FILE), '# An edit.');
    expect(await renew()).toMatch(/Added a login.*source-login\.sh.*Restart each gateway/s);
    const settings = settingsOf(site);
    const read = (name: string): string => readFileSync(join(site.dir, name), 'utf8');
    expect(read(FILE)).toContain('# An edit.\n');
    expect(settings['dest-user']).toBe('etcd-syncer-gateway');
    expect(read('etcd-syncer.gateway.files')).toContain(settings['source-password-file']);

    await createGatewayLogin(await renew());
    expect(await renew()).not.toMatch(/login|Next/);
    await expectWorkingGateway(site, first);
  },
);

nightlyTest('foreign-program')(
  'without the CA keys, it gets signing requests',
  { tags: ['openssl'] },
  async () => {
    const site = await setUp({ hasPki: true });
    const initAndSign = async (...flags: string[]) => {
      const result = await site.init(...PKI, '--issue-certificates=false', ...flags);
      for (const command of result.output.match(/openssl x509 .*/g) ?? []) {
        const cwd = join(site.dir, command.includes('source.csr') ? 'primary' : 'standby');
        await runCommand('sh', ['-c', command], { cwd });
      }
      return result;
    };
    expect(await initAndSign()).toMatchObject({ code: 3 });
    const { code, output } = await initAndSign();
    expect(code).toBe(0);
    await expectWorkingGateway(site, output);
    expect(await initAndSign('--renew')).toMatchObject({ code: 3 });
    const { output: renewal } = await initAndSign('--renew');
    expect(renewal.match(/^Renewed/gm)).toHaveLength(4);
    expect(certificateAt(settingsOf(site)['dest-cert']).keyUsage).toEqual([CLIENT_AUTH]);
  },
);

nightlyTest('variant')(
  'if the service may read only its prefix, an administrator creates the login',
  async () => {
    const site = await setUp();
    for (const command of [
      'role add shop',
      'role grant-permission shop --prefix readwrite /shop/',
      'user add shop:pw',
      'user grant-role shop shop',
    ])
      await site.source.etcdctl(command.split(' '));
    await enableAuth(site.source);
    const flags = ['--source=watch', '--source-user=shop:pw', '--prefix=/shop/'];
    expect((await site.init(...flags)).output).toMatch(/may not read the users.*--auth=skip/s);
    const { output } = await site.init(...flags, '--auth=skip');
    expect(output).toContain('shop may not create users at the primary');
    await createGatewayLogin(output, programs, {
      ETCDCTL_USER: 'root',
      ETCDCTL_PASSWORD: PASSWORD,
    });
    await expectWorkingGateway(site, output);
  },
);

nightlyTest('variant').each([
  ['a prefix', ['source', 'dest'], ['--prefix=/shop/']],
  ['auth only at the standby', ['dest'], []],
] as const)('with %s, it has its own login at each cluster with auth', async (_, sides, flags) => {
  const site = await setUp();
  for (const side of sides) await enableAuth(site[side]);
  const logins = sides.map(side => `--${side}-user=root:${PASSWORD}`);
  const { output } = await site.init('--mode=mirror', ...logins, ...flags);
  expect(sides.map(side => settingsOf(site)[`${side}-user`])).toEqual(
    sides.map(() => 'etcd-syncer-gateway'),
  );
  await createGatewayLogin(output);
  await expectWorkingGateway(site, output);
});

nightlyTest('variant').each(['source', 'dest'] as const)(
  'there is none if %s is a proxy',
  async side => {
    const site = await setUp();
    await using proxy = await GrpcProxy.start({ programs, endpoints: site[side].endpoints });
    const direct = site.endpoints.filter(flag => !flag.startsWith(`--${side}-`));
    const { output } = await site.exec(['init', ...direct, `--${side}-endpoints=${proxy.url}`]);
    expect(output).toContain(
      `A gateway cannot move clients, because --${side}-endpoints leads to a proxy`,
    );
    expect(output).not.toContain('etcd-syncer gateway');
  },
);

nightlyTest('variant')(
  "there is none if the standby's address is another pair's gateway",
  async () => {
    const site = await setUp();
    const other = `--dest-endpoints=127.0.0.1:${await freePort()}`;
    const gateway = await GatewayProcess.start([
      `--source-endpoints=${site.dest.endpoints}`,
      other,
    ]);
    onTestFinished(() => gateway[Symbol.asyncDispose]());
    await gateway.untilServing('source');
    const source = `--source-endpoints=${site.source.endpoints}`;
    const { output } = await site.exec(['init', source, `--dest-endpoints=${gateway.address}`]);
    expect(output).toContain('because --dest-endpoints leads to another gateway');
  },
);
