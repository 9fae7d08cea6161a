// @module-tag ci

import { appendFileSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freePort, freePortRange } from '../kit/ports.ts';
import type { Build } from '../kit/program.ts';
import { enableAuth, PASSWORD, PKI, setUp } from './site.ts';

type Site = Awaited<ReturnType<typeof setUp>>;

/** Any write to a file or a folder, and any change of its mode, changes its ctime. */
function stampsIn(dir: string, names = readdirSync(dir, { recursive: true, encoding: 'utf8' })) {
  return names.map(name => [name, statSync(join(dir, name)).ctimeMs]);
}

async function initJson(site: Site, flags: readonly string[], variables = {}, build: Build = {}) {
  await using program = site.start(['init', '--json', ...flags], variables, build);
  const exit = await program.exited();
  expect(program.stdout + program.stderr).not.toMatch(/horse|PRIVATE KEY|AGE-SECRET/);
  return { exit, ...JSON.parse(program.stdout) };
}

test('a dry run writes nothing, and a repetition needs neither the clusters nor the keys', async () => {
  const site = await setUp({ hasPki: true });
  const { dir } = site;
  await enableAuth(site.source);
  const flags = [
    ...site.endpoints,
    ...PKI,
    '--issue-certificates',
    '--mode=mirror',
    '--archive=store',
  ];
  const init = (more: string[] = [], password = PASSWORD) =>
    initJson(site, [...flags, ...more], { ETCDCTL_USER: `root:${password}` });
  const stamps = () => [statSync(dir).ctimeMs, stampsIn(dir)];

  const empty = stamps();
  const dry = await init(['--dry-run']);
  expect(dry).toMatchObject({ exit: 0, changed: false, ready: true });
  expect(dry.config_text).toContain('mode: mirror');
  for (const check of ['disk', 'archive store'])
    expect(dry.findings).toContainEqual(expect.objectContaining({ check, state: 'skipped' }));
  expect(stamps()).toEqual(empty);

  const first = await init();
  expect(first).toMatchObject({ exit: 0, changed: true, ready: true, files: dry.files });
  expect(first.notes).toContainEqual(expect.stringContaining('password from ETCDCTL_USER'));
  expect(first.next_steps).toContainEqual(expect.stringContaining('etcd-syncer run'));

  const written = stamps();
  const renew = ['--renew', '--config=etcd-syncer.yaml'];
  expect(await initJson(site, [...renew, ...PKI, '--dry-run'])).toMatchObject({
    changed: false,
    files: expect.arrayContaining([site.written()['source-cert']]),
  });
  expect(stamps()).toEqual(written);

  await site.source[Symbol.asyncDispose]();
  for (const name of ['primary', 'standby', 'etcd-syncer.archive-key.txt'])
    rmSync(join(dir, name), { recursive: true });
  appendFileSync(first.config, 'log-level: warn\n');
  const before = stamps();
  const { config, data_dir, http_listen } = first;
  expect(await init()).toMatchObject({
    exit: 0,
    changed: false,
    files: [],
    config,
    data_dir,
    http_listen,
  });
  expect(await init(['--auth=skip'], 'horse 2')).toMatchObject({
    exit: 2,
    code: 'CONFIG_FILE',
    differences: [{ setting: 'auth', requested: 'skip' }, { setting: 'source-password' }],
  });
  expect(stamps()).toEqual(before);
});

test('a run that was not ready is checked again and completed, until its service has run', async () => {
  const site = await setUp();
  const port = await freePortRange(13);
  const flags = [
    ...site.endpoints,
    '--source=raft',
    '--mode=replica',
    `--listen-peer-urls=http://127.0.0.1:${port}`,
  ];
  await site.source.etcdctl(['put', 'a', '1']);
  const kit = join(site.dir, 'etcd-syncer.emergency-kit');
  const otherUrl = `http://127.0.0.1:${await freePort()}`;
  const add = ['member', 'add', 'other', '--learner', `--peer-urls=${otherUrl}`];
  const added = await site.source.etcdctl(add);
  const other = join(site.dir, 'other.yaml');
  writeFileSync(other, `source-endpoints: a:2379\nlisten-peer-urls: ${otherUrl}`);
  const { output } = await site.exec(['preflight', ...site.endpoints]);
  expect(output).toContain(`because ${other} has its port`);
  rmSync(other);
  expect(await initJson(site, flags)).toMatchObject({ exit: 3, changed: true, ready: false });
  expect(await initJson(site, flags)).toMatchObject({ exit: 3, changed: false, ready: false });
  await site.source.etcdctl(['member', 'remove', /Member +(\w+)/.exec(added)?.[1] ?? '']);
  const before = stampsIn(site.dir, ['etcd-syncer.yaml', 'etcd-syncer.gateway.yaml']);
  rmSync(kit, { recursive: true });
  const files = [join(kit, 'config.yaml')];
  expect(await initJson(site, flags)).toMatchObject({ exit: 0, changed: true, ready: true, files });

  await using _ = await site.serveAgain(['run', '--config=etcd-syncer.yaml']);
  await site.untilStatus(/^Can fail over +Yes/m);
  expect(await site.exec(['init', ...flags])).toEqual({
    code: 0,
    output: expect.stringMatching(/^\S+ already has these settings.\nNothing was changed.\n$/),
  });
  expect(stampsIn(site.dir, ['etcd-syncer.yaml', 'etcd-syncer.gateway.yaml'])).toEqual(before);
});

test('simultaneous runs choose different ports', async () => {
  const site = await setUp();
  const flags = [...site.endpoints, '--source=watch'];
  const results = await Promise.all(
    ['a', 'b', 'c'].map(name =>
      initJson(site, [...flags, `--name=${name}`, `--prefix=/${name}/`], {}, { turn: 'shared' }),
    ),
  );
  expect(results.map(({ changed }) => changed)).toEqual([true, true, true]);
  expect(new Set(results.map(({ http_listen }) => http_listen)).size).toBe(3);
});
