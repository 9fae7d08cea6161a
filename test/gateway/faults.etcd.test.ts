// @module-tag ci

import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import { EtcdCluster } from '../kit/cluster.ts';
import { FaultLink } from '../kit/fault-link.ts';
import { GatewayProcess } from '../kit/gateway.ts';
import { GrpcProxy } from '../kit/grpc-proxy.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { freePort } from '../kit/ports.ts';
import { outputOf, Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';
import { headerOf } from '../replica/kit/ordinary-pair.ts';
import { programs, REHEARSE, run, startPair, UNDO } from '../replication/rehearsal-kit.ts';
import { AS_READER, between, DOWN, holdConnection, restore, WITH_READER } from './kit.ts';

const AS_ROOT = ['--source-user=root:pw', '--dest-user=root:pw'];

function untilInUse(gateway: GatewayProcess, urls: readonly string[]): Promise<void> {
  return gateway.until(status => {
    const inUse = status.gateway.clusters.source.members.filter(member => member.in_use);
    return inUse.length === urls.length && inUse.every(({ url }) => urls.includes(url));
  });
}

nightlyTest('drill')(
  'a reader of the prefix follows the life of a replica',
  { timeout: 400_000 },
  async () => {
    await using pair = await startPair(['--mode=replica', '--after-promote', ...AS_ROOT]);
    const { source, standby, syncer, command } = pair;
    const { id } = await headerOf(standby);
    await run(source, 'put a 1', ...WITH_READER);
    source.ctlFlags = standby.ctlFlags = ['--user=root:pw'];
    syncer.start();
    await using gateway = await GatewayProcess.start([...between(source, standby), ...AS_READER]);
    const expectSettled = async (side: 'source' | 'destination') => {
      await syncer.caughtUp();
      await gateway.until(
        status => status.verdict.state === 'good' && status.gateway.serving === side,
      );
    };
    await expectSettled('source');
    const client = await holdConnection(gateway);
    await command(REHEARSE);
    expect(await gateway.reaches(source)).toBe(true);
    await command(UNDO);
    await expectSettled('source');
    expect(client.isClosed).toBe(false);

    await command(['promote']);
    await gateway.untilServing('destination');
    await command([...UNDO, `--cluster-id=${id}`]);
    await expectSettled('source');

    await source.members[0]?.stop('SIGKILL');
    await gateway.untilStatusHas('no leader');
    await command(['promote', '--accept-loss']);
    expect(await gateway.reaches(standby)).toBe(true);
    source.members[0]?.start();
    await until(async () => !!(await command(['failback', '--dry-run'])), 'a dry run that passes');
    await command(['failback', '--yes']);
    await expectSettled('destination');

    const moved = await holdConnection(gateway);
    await until(
      async () => !!(await command(['switchover', '--dry-run'])),
      'a dry run that passes',
    );
    await command(['switchover', '--yes']);
    await expectSettled('source');
    await until(() => moved.isClosed, 'the connection to be moved');
    expect(gateway.program.stdout + gateway.program.stderr).toContain('"closed":0,"draining":1');
  },
);

test('clients leave a frozen member, and discovered members outlive the configured one', async () => {
  await using source = await EtcdCluster.start({ programs, size: 3 });
  const [first = '', ...others] = source.endpoints;
  await using gateway = await GatewayProcess.start(between({ endpoints: [first] }, DOWN));
  await untilInUse(gateway, source.endpoints);
  const clients = await Promise.all(source.members.map(() => holdConnection(gateway)));
  source.members[0]?.signal('SIGSTOP');
  await until(() => clients.filter(each => each.isClosed).length === 1, 'one client to be moved');
  await gateway.restart();
  await untilInUse(gateway, others);
  expect(await gateway.reaches(source)).toBe(true);
  source.members[0]?.signal('SIGCONT');
});

nightlyTest('variant')(
  'a gateway that has missed a failover waits for a slow site before it serves the old primary',
  async () => {
    await using source = await EtcdCluster.start({ programs });
    await using promoted = await EtcdCluster.start({ programs });
    const [standby, primary] = [(await headerOf(source)).id, (await headerOf(promoted)).id];
    const record = { format: 1, epoch: 1, primary, standby, cause: 'promotion', open: true };
    await run(
      promoted,
      `put __etcd_syncer__/primary/${primary}-${standby} ${JSON.stringify(record)}`,
    );
    await using line = await FaultLink.start(promoted.endpoints[0]);
    line.set({ delayMs: 500 });
    await using gateway = await GatewayProcess.start(between(source, { endpoints: [line.url] }));
    await gateway.untilServing('destination');
    expect(gateway.program.stdout + gateway.program.stderr).not.toContain('"to":"source"');
  },
);

nightlyTest('variant')('a primary whose reads time out keeps its clients', async () => {
  await using source = await EtcdCluster.start({ programs });
  await using line = await FaultLink.start(source.endpoints[0]);
  await using gateway = await GatewayProcess.start(between({ endpoints: [line.url] }, DOWN));
  await gateway.untilServing('source');
  line.set({ delayMs: 1_600 });
  await gateway.until(
    ({ gateway: { serving, clusters } }) =>
      serving === 'source' && !clusters.source.members[0]?.healthy,
  );
});

nightlyTest('variant')('a restored source is served again', async () => {
  await using source = await EtcdCluster.start({ programs });
  await using other = await EtcdCluster.start({ programs });
  await run(source, ...WITH_READER);
  source.ctlFlags = ['--user=root:pw'];
  await using gateway = await GatewayProcess.start([...between(source, other), ...AS_READER]);
  await gateway.untilStatusHas('would not see a failover');
  await restore(source, 'restored');
  await gateway.untilStatusHas('--confirm-primary');
  const [, advice = ''] = /`etcd-syncer (.*)`/.exec(await gateway.get('/readyz')) ?? [];
  await outputOf([
    ...advice.split(' '),
    ...between(source, other),
    ...AS_ROOT,
    `--data-dir=${gateway.dataDir}`,
  ]);
  await gateway.untilServing('source');

  // The ID stays the same this time, and the log is shorter than the index in the gateway's token.
  await restore(source, 'restored');
  await gateway.until(({ verdict }) => verdict.state === 'good');
  expect(await gateway.reaches(source)).toBe(true);
});

test('JSON and gRPC clients each reach their port of a member that has two', async () => {
  const json = `http://127.0.0.1:${await freePort()}`;
  const flags = [`--listen-client-http-urls=${json}`];
  await using source = await EtcdCluster.start({ programs, flags });
  for (const endpoints of [[json], [json, ...source.endpoints]]) {
    await using gateway = await GatewayProcess.start(between({ endpoints }, DOWN));
    await untilInUse(gateway, endpoints);
    const request = { method: 'POST', body: '{"key":"YQ=="}' };
    const response = await fetch(`http://${gateway.address}/v3/kv/range`, request);
    expect(await response.json()).toHaveProperty('header.cluster_id');
    if (endpoints.length > 1) expect(await gateway.reaches(source)).toBe(true);
  }
});

nightlyTest('variant')(
  'the gateway is taken neither for a member, also through a proxy, nor for the service',
  async () => {
    await using source = await EtcdCluster.start({ programs });
    const port = await freePort();
    const own = `127.0.0.1:${port}`;
    const proxyPort = await freePort();
    const endpoints = [own, `127.0.0.1:${proxyPort}`, ...source.endpoints];
    await using gateway = await GatewayProcess.start(between({ endpoints }, DOWN), port);
    await gateway.untilServing('source');
    await using proxy = await GrpcProxy.start({ programs, endpoints: [own] });
    await using _link = await FaultLink.start(proxy.url, {
      address: { host: '127.0.0.1', port: proxyPort },
    });
    await gateway.untilStatusHas('is a proxy');
    await untilInUse(gateway, source.endpoints);
    const [dataDir, httpUrl] = [`--data-dir=${gateway.dataDir}`, `--http-url=${gateway.httpUrl}`];
    for (const flag of [dataDir, httpUrl])
      expect(await outputOf(['status', flag])).toMatch(/CONFIG_INVALID: .*--listen-addr/);
    await using switchover = new Program(['switchover', '--dry-run', dataDir, httpUrl]);
    expect(await switchover.exited()).toBe(3);
    expect(switchover.stderr).toMatch(/STATUS_UNREACHABLE: .* gateway/);
  },
);

nightlyTest('variant')(
  'a load balancer is skipped if it leads to this gateway or another',
  async () => {
    await using source = await EtcdCluster.start({ programs });
    const port = await freePort();
    await using balancer = await FaultLink.start(`http://127.0.0.1:${port}`);
    const endpoints = [balancer.url, ...source.endpoints];
    await using gateway = await GatewayProcess.start(between({ endpoints }, DOWN), port);
    await using other = await GatewayProcess.start(between({ endpoints }, DOWN));
    for (const each of [gateway, other]) {
      await each.untilStatusHas(`${balancer.url} leads to a gateway`);
      await untilInUse(each, source.endpoints);
      expect(await each.reaches(source)).toBe(true);
    }
  },
);

test("the service's file needs only the clients' certificates, which are reloaded", async () => {
  using files = new CertificateFolder();
  const authority = await Authority.create('ca');
  const ca = files.write('ca.crt', authority.pem);
  const { cert, key } = await files.issue(authority, 'member', {
    name: 'member',
    hosts: ['127.0.0.1'],
  });
  await using source = await EtcdCluster.start({
    programs,
    tls: { client: [`--cert-file=${cert}`, `--key-file=${key}`, `--trusted-ca-file=${ca}`] },
    ctlFlags: [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`],
  });
  const own = await files.issue(await Authority.create('other'), 'gateway', { name: 'gateway' });
  const options = {
    'source-cacert': ca,
    'source-cert': own.cert,
    'source-key': own.key,
    'peer-key-file': files.path('missing'),
    'http-token-file': files.path('missing'),
    'http-listen': new URL(source.endpoints[0]!).host,
  };
  writeFileSync(files.path('config.yaml'), JSON.stringify(options));
  await using gateway = await GatewayProcess.start([
    ...between(source, DOWN),
    `--config=${files.path('config.yaml')}`,
  ]);
  await gateway.untilStatusHas('TLS_');
  await files.issue(authority, 'gateway', { name: 'gateway' });
  await gateway.untilServing('source');
  expect(await gateway.reaches(source)).toBe(true);
});
