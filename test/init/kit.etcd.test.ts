// @module-tag ci
// @module-tag data-safety

import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { stringify } from 'yaml';
import type { EtcdCluster } from '../kit/cluster.ts';
import { freePort } from '../kit/ports.ts';
import { until } from '../kit/until.ts';
import { enableAuth, PASSWORD, PKI, printedCommand, setUp } from './site.ts';

const KIT = 'etcd-syncer.emergency-kit';
const TEST = ['preflight', '--standby-only'];
const STATUS = ['status', '--exit-code'];
const FAIL_OVER = ['promote', '--accept-loss', '--standby-only'];

async function replicate(mode: string) {
  const site = await setUp({ hasPki: true });
  await site.source.etcdctl(['put', 'color', 'blue']);
  await enableAuth(site.source);
  // A mirror that replays the log sees auth enabled before this user exists.
  await site.source.etcdctl(['user', 'add', `syncer:${PASSWORD}`]);
  await site.source.etcdctl(['user', 'grant-role', 'syncer', 'root']);
  const login = `--source-user=syncer:${PASSWORD}`;
  const options = [`--mode=${mode}`, '--lease-grace=1s', '--issue-certificates'];
  const { output } = await site.init(...PKI, login, ...options);
  let service = await site.serve(printedCommand(output, 'run'));
  const untilReady = (): Promise<unknown> =>
    until(
      async () => /^Can fail over +Yes/m.test((await site.exec(['status'])).output),
      'the standby',
    );
  await untilReady();
  site.dest.ctlFlags = [...site.dest.ctlFlags, '--user=root', `--password=${PASSWORD}`];
  cpSync(join(site.dir, KIT), join(site.dir, 'copy'), { recursive: true });
  const loseHost = async (): Promise<void> => {
    await service[Symbol.asyncDispose]();
    for (const name of readdirSync(site.dir).filter(each => each.startsWith('etcd-syncer')))
      rmSync(join(site.dir, name), { recursive: true });
  };
  const restart = async (): Promise<void> => {
    await service[Symbol.asyncDispose]();
    service = site.start([
      ...printedCommand(output, 'run'),
      `--http-listen=127.0.0.1:${await freePort()}`,
    ]);
    await untilReady();
  };
  return { ...site, untilReady, restart, loseHost, [Symbol.asyncDispose]: loseHost };
}

async function fencedPorts(
  { exec }: Awaited<ReturnType<typeof setUp>>,
  options = ['--config=copy/config.yaml'],
): Promise<string[]> {
  const { output } = await exec(['fence', ...options]);
  return [...new Set(output.match(/(?<= \. )\d+/g))];
}

function portsOf({ endpoints }: EtcdCluster): string[] {
  return endpoints.map(url => new URL(url).port);
}

test.each(['replica', 'mirror'])(
  '%s: a copy of the kit is enough to fail over',
  async mode => {
    await using site = await replicate(mode);
    const config = '--config=copy/config.yaml';
    const hasAuth = async () => (await site.dest.etcdctl(['auth', 'status'])).includes('true');
    await until(hasAuth, 'auth at the standby');
    for (const name of readdirSync(join(site.dir, KIT)))
      expect(statSync(join(site.dir, KIT, name)).mode & 0o777).toBe(0o600);
    expect(await site.exec([...TEST, config])).toEqual({
      code: 0,
      output: expect.stringMatching(/^Ready: .* 0 warnings/m),
    });
    expect((await site.exec(['preflight', config])).output).toMatch(/^Ready: \d checks/m);
    expect(await site.exec([...STATUS, config])).toMatchObject({ code: 0 });
    for (const command of ['run', 'promote'])
      expect(await site.exec([command, config])).toEqual({
        code: 2,
        output: expect.stringMatching(/--accept-loss --standby-only --config=\S+copy\/config/),
      });

    writeFileSync(join(site.dir, 'copy/source-password'), 'outdated\n');
    writeFileSync(join(site.dir, 'copy/dest-password'), 'outdated\n', { mode: 0o600 });
    expect(await site.exec([...TEST, config])).toMatchObject({ code: 3 });
    expect(await site.exec([...STATUS, config])).toMatchObject({ code: 4 });

    const file = String(site.written()['source-password-file']);
    const writePassword = (password: string): void => {
      for (const side of ['source', 'dest'])
        writeFileSync(String(site.written()[`${side}-password-file`] ?? file), `${password}\n`);
    };
    writePassword('changed');
    expect(await site.exec(['init', '--renew'])).toMatchObject({ code: 2 });
    await site.source.etcdctl(['user', 'passwd', 'syncer', '--interactive=false'], 'changed\n');
    expect(await site.exec(['promote', '--accept-loss', '--dry-run'])).toMatchObject({ code: 0 });
    writePassword(PASSWORD);
    expect(await site.exec(['init', '--renew'])).toMatchObject({ code: 2 });
    writePassword('changed');
    expect(await site.exec(['init', '--renew'])).toMatchObject({ code: 0 });
    await site.restart();
    cpSync(join(site.dir, KIT), join(site.dir, 'copy'), { recursive: true });
    expect(await site.exec([...STATUS, config])).toMatchObject({ code: 0 });

    await site.loseHost();
    for (const member of site.source.members) await member.stop('SIGKILL');
    const { kit } = JSON.parse((await site.exec(['status', '--json', config])).output);
    expect(kit).toMatchObject({ primary: { state: 'bad' }, failover: { state: 'good' } });
    expect(await fencedPorts(site)).toEqual(portsOf(site.source));
    expect(await site.exec([...FAIL_OVER, config])).toEqual({
      code: 0,
      output: expect.stringMatching(/--lease-grace=1\b.*Switch clients/s),
    });
    expect(await site.dest.etcdctl(['del', 'color'])).toContain('1');

    for (const member of site.source.members) await member.start();
    await site.source.ready();
    const logins = ['source', 'dest'].map(side => `--${side}-user=root:${PASSWORD}`);
    const again = await site.init(...PKI, '--issue-certificates', ...logins);
    expect(again).toEqual({ code: 0, output: expect.stringContaining('is the primary now') });
    expect(again.output).toMatch(/in which the standby was promoted.*The old primary is/s);
    // The lost host's learner, at another port, still occupies the old primary's slot.
    expect(again.output).not.toMatch(/adopt|on-nonempty|SEAT_SLOT_TAKEN/);
    expect(again.output).toMatch(/user at the new primary.*\n.*dest-login\.sh/);
    expect(site.written().mode).toBe(mode);
  },
  180_000,
);

test('after a switchover, the same file fences the second cluster and promotes the first', async () => {
  await using site = await replicate('replica');
  const config = '--config=copy/config.yaml';
  expect(await site.exec(['switchover', '--yes'])).toMatchObject({ code: 0 });
  await site.untilReady();
  for (const file of [config, '--config=copy/reversed.yaml'])
    expect(await site.exec([...STATUS, file])).toMatchObject({ code: 0 });

  await site.loseHost();
  // The primary is still serving.
  expect(await site.exec([...FAIL_OVER, config])).toMatchObject({ code: 3 });
  for (const member of site.dest.members) await member.stop('SIGKILL');
  expect(await fencedPorts(site)).toEqual(portsOf(site.dest));
  expect(await site.exec([...FAIL_OVER, config])).toMatchObject({ code: 0 });
  expect(await site.source.etcdctl(['del', 'color'])).toContain('1');

  for (const member of site.dest.members) member.start();
  await site.dest.ready();
  expect(await fencedPorts(site)).toEqual(portsOf(site.dest));
  const logins = ['source', 'dest'].map(side => `--${side}-user=root:${PASSWORD}`);
  const { output } = await site.init(...PKI, '--issue-certificates', ...logins);
  expect(output).toMatch(/--source-endpoints has been promoted/);
  expect(output).not.toContain('ADOPTION_');
}, 180_000);

test("after a mirror's failback has begun, the kit fences the second cluster and promotes the first", async () => {
  await using site = await replicate('mirror');
  const config = '--config=copy/config.yaml';
  const isAt = async (args: string[]) => (await site.exec(args)).code === 0;
  await until(() => isAt(['promote']), 'the promotion');
  expect(await site.exec(['failback', '--yes'])).toMatchObject({ code: 0 });
  await until(() => isAt([...STATUS, config]), 'a ready kit');

  await site.loseHost();
  for (const member of site.dest.members) await member.stop('SIGKILL');
  expect(await fencedPorts(site)).toEqual(portsOf(site.dest));
  expect(await site.exec([...FAIL_OVER, config])).toMatchObject({ code: 0 });
  expect(await site.source.etcdctl(['del', 'color'])).toContain('1');
}, 180_000);

test("the fence covers the lost primary's members that only the service knows", async () => {
  const site = await setUp({ sourceSize: 3 });
  await site.init('--mode=mirror');
  const options = { ...site.written(), 'source-endpoints': site.source.endpoints.slice(0, 1) };
  writeFileSync(join(site.dir, 'etcd-syncer.yaml'), stringify(options));
  await using _service = await site.serve();
  const isReady = async (): Promise<boolean> => {
    const { failover, member_lists } = JSON.parse((await site.exec(['status', '--json'])).output);
    return failover?.answer === 'yes' && member_lists?.source.members.length >= 3;
  };
  await until(isReady, 'the standby, and the list of members');
  for (const member of site.source.members) await member.stop('SIGKILL');
  expect((await fencedPorts(site, [])).sort()).toEqual(portsOf(site.source).sort());
});

test('a kit of release 0.5.0 has a file for each direction', async () => {
  await using site = await replicate('replica');
  for (const name of ['config.yaml', 'reversed.yaml']) {
    const path = join(site.dir, 'copy', name);
    writeFileSync(
      path,
      readFileSync(path, 'utf8').replaceAll(/^(source-peers|peer-[\w-]+):.*\n/gm, ''),
    );
  }
  expect(await site.exec([...TEST, '--config=copy/config.yaml'])).toMatchObject({ code: 0 });
  expect(await site.exec([...STATUS, '--config=copy/config.yaml'])).toMatchObject({ code: 1 });
  expect(await site.exec(['switchover', '--yes'])).toMatchObject({ code: 0 });
  await site.loseHost();
  await site.dest[Symbol.asyncDispose]();
  expect(await site.exec([...FAIL_OVER, '--config=copy/reversed.yaml'])).toMatchObject({ code: 0 });
  expect(await site.source.etcdctl(['del', 'color'])).toContain('1');
}, 180_000);

test('--renew brings the kit up to date, and needs the CAs only for its certificates', async () => {
  const site = await setUp({ hasPki: true });
  await site.init(...PKI, '--issue-certificates', '--mode=replica');
  const read = (name: string): string => readFileSync(join(site.dir, KIT, name), 'utf8');
  const [config, peer] = [read('config.yaml'), read('dest-peer.crt')];
  writeFileSync(join(site.dir, 'etcd-syncer.yaml'), site.text().replace(': 180s', ': 45s'));

  expect(await site.exec(['init', '--renew'])).toMatchObject({ code: 0 });
  expect(read('config.yaml')).toBe(config.replace('180s', '45s'));
  expect(read('config.yaml')).toContain('lease-grace: 45s');
  expect(read('dest-peer.crt')).toBe(peer);

  expect(await site.exec(['init', '--renew', ...PKI])).toMatchObject({ code: 0 });
  expect(read('dest-peer.crt')).not.toBe(peer);
  expect(read('dest.crt')).toBe(readFileSync(String(site.written()['dest-cert']), 'utf8'));
});
