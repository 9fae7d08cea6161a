// @module-tag ci
// @module-tag data-safety

import { cpSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { firstVariant, nightlyTest } from '../kit/nightly.ts';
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
  const untilReady = (): Promise<void> => site.untilStatus(/^Can fail over +Yes/m);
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
    service = await site.serveAgain(printedCommand(output, 'run'));
    await untilReady();
  };
  return { ...site, untilReady, restart, loseHost, [Symbol.asyncDispose]: loseHost };
}

test.each(firstVariant(['replica', 'mirror']))(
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
    expect(await site.exec([...STATUS, config])).toMatchObject({ code: 0 });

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
    const fence = await site.exec(['fence', config]);
    const ports = site.source.endpoints.map(url => new URL(url).port);
    expect([...new Set(fence.output.match(/(?<= \. )\d+/g))]).toEqual(ports);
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
  300_000,
);

nightlyTest('variant')(
  "after a switchover, the kit promotes the first cluster with that cluster's certificates",
  async () => {
    await using site = await replicate('replica');
    const config = '--config=copy/config.yaml';
    expect(await site.exec(['switchover', '--yes'])).toMatchObject({ code: 0 });
    await site.untilReady();

    await site.loseHost();
    // The primary is still serving.
    expect(await site.exec([...FAIL_OVER, config])).toMatchObject({ code: 3 });
    for (const member of site.dest.members) await member.stop('SIGKILL');
    expect(await site.exec([...FAIL_OVER, config])).toMatchObject({ code: 0 });
    expect(await site.source.etcdctl(['del', 'color'])).toContain('1');

    for (const member of site.dest.members) member.start();
    await site.dest.ready();
    const logins = ['source', 'dest'].map(side => `--${side}-user=root:${PASSWORD}`);
    const { output } = await site.init(...PKI, '--issue-certificates', ...logins);
    expect(output).toMatch(/--source-endpoints has been promoted/);
    expect(output).not.toContain('ADOPTION_');
  },
  300_000,
);

nightlyTest('variant')(
  '--renew brings the kit up to date, and needs the CAs only for its certificates',
  async () => {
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
  },
);
