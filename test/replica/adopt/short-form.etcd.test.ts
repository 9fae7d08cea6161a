// @module-tag nightly
// @module-tag drill

import { rmSync } from 'node:fs';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import type { Syncer } from '../../kit/syncer.ts';
import { until } from '../../kit/until.ts';
import { OrdinaryPair } from '../kit/ordinary-pair.ts';

const programs = await binariesFor('3.6');
const LIFE_MS = 480_000;

/** A switchover and back, a failover and a failback. */
async function goThroughAllRoles(pair: OrdinaryPair, instance: Syncer): Promise<void> {
  const { a, b } = pair;
  for (const primary of [b, a]) {
    await pair.operate(instance, 'switchover');
    await pair.expectReplication(primary);
  }
  await Promise.all(a.members.map(member => member.stop('SIGKILL')));
  await pair.succeed(instance, 'promote', '--accept-loss');
  await b.etcdctl(['put', 'after-failover', 'x']);
  for (const member of a.members) member.start();
  await a.ready();
  await pair.operate(instance, 'failback');
  await pair.expectReplication(b);
}

test.each(['3.5', '3.6', '3.7'] as const)(
  'on %s, an ordinary cluster is adopted, and takes every role without further options',
  async version => {
    await using pair = await OrdinaryPair.start({ programs: await binariesFor(version), size: 3 });
    const instance = await pair.createInstance();
    await pair.a.etcdctl(['put', 'first', 'x']);
    const port = Number(new URL(instance.peerUrl).port);
    expect(await pair.succeed(instance, 'preflight')).not.toMatch(/^ok /m);
    const findings = await pair.succeed(instance, 'preflight', '--verbose');
    expect(findings).toContain('will add 4 virtual members');
    expect(findings).toContain(`to 127.0.0.1:${port}-${port + 12}`);
    instance.start();
    await pair.expectReplication(pair.a);

    const rejoin =
      /^to rejoin +(.*)$/m.exec(await pair.succeed(instance, 'status', '--verbose'))?.[1] ?? '';
    for (const member of pair.b.members.slice(0, 1)) {
      await member.stop('SIGKILL');
      rmSync(member.dataDir, { recursive: true });
      member.start(rejoin.split(' '));
    }
    await pair.b.ready();
    await goThroughAllRoles(pair, instance);
  },
  LIFE_MS,
);

test(
  'so it does with two CAs, auth, and two instances that start at once',
  async () => {
    using certs = new CertificateFolder();
    const site = async (name: string, peerPrefix: string) => {
      const authority = await Authority.create(name);
      const ca = certs.write(`${name}-ca.crt`, authority.pem);
      const { cert, key } = await certs.issue(authority, name, { name: `${name}-server` });
      const server = (at: string) => [
        `--${at}trusted-ca-file=${ca}`,
        `--${at}cert-file=${cert}`,
        `--${at}key-file=${key}`,
      ];
      const client = (at: string) => [
        `--${at}cacert=${ca}`,
        `--${at}cert=${cert}`,
        `--${at}key=${key}`,
        `--${at}user=root:${name}`,
      ];
      const tls = { client: server(''), peer: ['--peer-client-cert-auth', ...server('peer-')] };
      const args = [...client(`${name}-`), ...server(peerPrefix)];
      return { programs, size: 3, tls, ctlFlags: client(''), args };
    };
    const [source, dest] = [await site('source', 'peer-'), await site('dest', 'standby-peer-')];
    await using pair = await OrdinaryPair.start(source, dest);
    const { a, b } = pair;
    await a.etcdctl(['user', 'add', 'root:source']);
    await b.etcdctl(['user', 'add', 'root:dest']);
    for (const cluster of [a, b]) await cluster.etcdctl(['auth', 'enable']);
    b.ctlFlags = [...b.ctlFlags, '--user=root:source'];
    const token = certs.write('token', 'a-token-for-the-instances');
    pair.args.push(...source.args, ...dest.args, '--ha', `--http-token-file=${token}`);
    const [first, second] = [
      await pair.createInstance('https'),
      await pair.createInstance('https'),
    ];
    await a.etcdctl(['put', 'first', 'x']);
    for (const instance of [first, second]) instance.start();
    for (const instance of [first, second])
      await instance.until(
        ({ ha }) => ha?.passive_instances === 1 || ha?.passive?.warm === true,
        120_000,
      );

    const isFirstActive = (await first.status()).ha?.role === 'writer';
    const [adopter, enrolled] = isFirstActive ? [first, second] : [second, first];
    await adopter.kill();
    await pair.expectReplication(a);
    adopter.start();
    await pair.succeed(enrolled, 'check');
    await goThroughAllRoles(pair, enrolled);

    // A new host replaces a lost one while the direction is reversed.
    const isEnrolledActive = (await enrolled.status()).ha?.role === 'writer';
    await (isEnrolledActive ? adopter : enrolled).kill();
    const third = await pair.createInstance('https');
    third.start();
    await third.until(({ ha }) => ha?.passive?.warm === true, 120_000);
    await (isEnrolledActive ? enrolled : adopter).kill();
    await pair.expectReplication(b);

    const ownPort = Number(new URL(third.peerUrl).port);
    const virtual = (await a.etcdctl(['member', 'list'])).matchAll(
      /(\w+), \w+, etcd-syncer-of\S+ \S+:(\d+)/g,
    );
    for (const [, id = '', port] of virtual)
      if (Number(port) < ownPort || Number(port) > ownPort + 12)
        await until(async () => !!(await a.etcdctl(['member', 'remove', id])), 'the retirement');
    await pair.operate(third, 'switchover');
  },
  LIFE_MS,
);
