import { once } from 'node:events';
import {
  appendFileSync,
  chmodSync,
  chownSync,
  copyFileSync,
  mkdirSync,
  readFileSync,
  renameSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { Command } from 'commander';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { effectOf } from '../../../src/cli/options/effects.ts';
import { findConfigFile } from '../../../src/cli/pair/find/candidates.ts';
import {
  findOptions,
  listConfigurations,
  type Search,
} from '../../../src/cli/pair/find/find-options.ts';
import { announceService } from '../../../src/cli/pair/find/service-list.ts';
import { type GivenFlags, loadConfig, loadSettings } from '../../../src/config/load.ts';
import { openAdminSocket } from '../../../src/server/http/admin-socket.ts';
import { CertificateFolder } from '../../kit/certs.ts';
import { NO_LOCAL_SERVICES, servicesUnder } from '../../kit/main-file.ts';

const logger = createLogger({ level: 'silent', format: 'json' });
const EXAMPLE = readFileSync(
  new URL('../../../deploy/systemd/config.yaml', import.meta.url),
  'utf8',
);
const OTHER_USER = 54_321;
const asRoot = test.runIf(process.getuid?.() === 0);

/** A host with a working directory and a packaged configuration of its own. */
function newHost() {
  const folder = new CertificateFolder();
  const before = process.cwd();
  process.chdir(folder.dir);
  onTestFinished(() => {
    process.chdir(before);
    folder[Symbol.dispose]();
  });
  const told: string[] = [];
  const packagedConfig = folder.path('config.yaml');
  const environment = servicesUnder(folder.dir);
  const find = (
    flags: Search['flags'] = {},
    effect: Search['effect'] = 'changes',
    more: Partial<Search> = {},
  ) =>
    findOptions({
      flags,
      environment,
      effect,
      packagedConfig,
      tell: text => told.push(text),
      ...more,
    });
  /** The service does not share the command's environment, unless its path is too long for a socket. */
  const start = async (name: string, pair = 'a', flags: GivenFlags = {}) => {
    const clusters = { sourceEndpoints: [`${pair}1:2379`], destEndpoints: [`${pair}2:2379`] };
    const loaded = loadSettings({ dataDir: folder.path(name), ...clusters, ...flags }, {});
    const { dataDir } = loaded.config;
    const held = [
      await dataDir.lock(),
      await openAdminSocket({ dataDir, listen: '', logger, handler: () => undefined }),
      await announceService(loaded, name.length > 99 ? environment : NO_LOCAL_SERVICES, logger),
    ];
    const stop = async (): Promise<void> => {
      for (const each of held.splice(0).reverse()) await each[Symbol.asyncDispose]();
    };
    onTestFinished(stop);
    return { dataDir: dataDir.path, config: dataDir.options.path, stop };
  };
  const write = (file: string, dataDir: string, pair = 'a'): string => {
    const text = `data-dir: ${dataDir}\nsource-endpoints: ${pair}1:2379\ndest-endpoints: ${pair}2:2379`;
    writeFileSync(file, text, { mode: 0o600 });
    return folder.path(file);
  };
  const writeNamed = (name: string, suffix = '.yaml', pair = name): string => {
    mkdirSync(dirname(name + suffix), { recursive: true, mode: 0o700 });
    const file = write(name + suffix, folder.path(`${name}.data`), pair);
    appendFileSync(file, `\nname: ${name}`);
    return file;
  };
  const list = () => listConfigurations({ environment, packagedConfig, tell: expect.unreachable });
  return { find, list, start, write, writeNamed, told, folder, environment };
}

test("a command gets the only service's options, and after its end only by --data-dir", async () => {
  const { find, start, told, folder } = newHost();
  expect(find()).toEqual({});
  const { dataDir, config, stop } = await start('one', 'a', {
    prefix: ['/a/', '/b/'],
    sourceCacert: 'ca.pem',
  });
  expect([find(), find({}, 'reads')]).toEqual(Array(2).fill({ dataDir, config }));
  expect(told).toEqual([`Using --data-dir=${dataDir}, the pair of https://a1:2379 and a2:2379.`]);
  expect(loadConfig(find(), {})).toMatchObject({
    prefix: ['/a/', '/b/'],
    sourceCacert: folder.path('ca.pem'),
  });
  expect(find({}, 'starts')).toEqual({});
  await stop();
  // As after a SIGKILL.
  writeFileSync(join(dataDir, 'admin.sock'), '');
  expect([find(), find({ dataDir })]).toEqual([{}, { config }]);
});

test.each(['with space', 'long'.repeat(30)])('finds a service in the folder "%s"', async name => {
  const { find, start } = newHost();
  const { dataDir } = await start(name);
  expect(find()).toMatchObject({ dataDir });
});

test("ignores another program's admin.sock, and services outside the search root", async () => {
  const { find, start, folder } = newHost();
  const server = createServer().listen(folder.path('admin.sock'));
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const { dataDir } = await start('one');
  expect(find()).toMatchObject({ dataDir });
  const environment = servicesUnder(folder.path('on'));
  expect(
    findOptions({ flags: {}, environment, effect: 'changes', tell: expect.unreachable }),
  ).toEqual({});
});

test("the login's list adds a service in another network namespace, unless others can write to it", () => {
  const { find, folder } = newHost();
  const list = `etcd-syncer-${process.getuid?.()}`;
  mkdirSync(list, { mode: 0o700 });
  for (const [name, pid] of Object.entries({ killed: 2 ** 30, running: process.pid })) {
    mkdirSync(name);
    writeFileSync(`${name}/admin.sock`, '');
    symlinkSync(folder.path(name), `${list}/${pid}`);
  }
  expect(find()).toEqual({ dataDir: folder.path('running') });
  chmodSync(list, 0o777);
  expect(find()).toEqual({});
});

test.each(['config', 'destEndpoints', 'endpoints', 'standbyPeers', 'httpUrl', 'httpListen'])(
  'a command with its own %s gets nothing',
  async name => {
    const { find, start } = newHost();
    const { dataDir } = await start('one');
    await start('two', 'b');
    expect([find({ [name]: 'x' }), find({ [name]: 'x', dataDir })]).toEqual([{}, {}]);
  },
);

test.each(['mode', 'httpTokenFile'])('%s does not choose between pairs', async name => {
  const { find, start } = newHost();
  await start('one');
  expect(find({ [name]: 'x' })).toEqual({});
  await start('two', 'b');
  expect(() => find({ [name]: 'x' })).toThrow('could mean 2');
});

test.each(['mode', 'source', 'httpTokenFile'])(
  'with only %s, a command says whether the defaults lead to the pair',
  async name => {
    const { find, start, told } = newHost();
    const { dataDir, stop } = await start('one');
    find({ [name]: 'x' });
    await stop();
    await start('one', 'a', { httpListen: '127.0.0.1:1' });
    find({ [name]: 'x' });
    expect(told).toEqual([
      `Using --data-dir=${dataDir}, the pair of a1:2379 and a2:2379.`,
      `warning: using the default --data-dir and --http-listen. For the pair on this host (a1:2379 and a2:2379; running), add --data-dir=${dataDir}`,
    ]);
  },
);

test.each([
  ['pairs', 'b'],
  ['instances of one pair', 'a'],
])('two running %s are listed', async (_, pair) => {
  const { find, start } = newHost();
  await start('one');
  await start('two', pair);
  for (const effect of ['reads', 'changes'] as const)
    expect(() => find({}, effect)).toThrow(
      /\n {2}--data-dir=\S+one {2}# a1.*running\n {2}--data-dir=\S+two /,
    );
});

test.each(['etcd-syncer.yaml', 'config.yaml'])(
  '%s counts beside a service only if it is for another pair',
  async file => {
    const { find, start, write, told } = newHost();
    const config = write(file, 'stopped', 'b');
    expect([find(), find({}, 'starts')]).toEqual([{ config }, {}]);
    const { dataDir } = await start('one');
    expect(find).toThrow(`--config=${config}  # b1:2379 and b2:2379; not running`);
    expect(find({}, 'reads')).toMatchObject({ dataDir });
    expect(told.at(-1)).toMatch(/^warning: using --data-dir/);
    write(file, dataDir, 'b');
    expect(find).toThrow('could mean 2');
    writeFileSync(file, readFileSync(file, 'utf8').replace('b1:2379', 'a1:2379'));
    expect(find).not.toThrow();
    write(file, 'stopped', 'a');
    expect(find()).toMatchObject({ dataDir });
    writeFileSync(file, 'misspelled: true');
    expect(find).toThrow('its options cannot be read');
  },
);

test("the working directory's data is used alone, but does not outrank a service", async () => {
  const { find, start } = newHost();
  const local = await start('etcd-syncer.data', 'b');
  const other = await start('a-service');
  expect(find({}, 'reads')).toMatchObject({ dataDir: local.dataDir });
  await local.stop();
  expect(find).toThrow('could mean 2');
  expect(find({}, 'reads')).toMatchObject({ dataDir: other.dataDir });
  await other.stop();
  expect(find()).toMatchObject({ dataDir: 'etcd-syncer.data' });
});

test('the search ends at a link whose text leads back to itself', () => {
  const { find } = newHost();
  for (const name of ['inner', 'etcd-syncer.data']) mkdirSync(`deep/${name}`, { recursive: true });
  symlinkSync('deep/inner', 'shortcut');
  symlinkSync('shortcut/../etcd-syncer.data', 'etcd-syncer.data');
  expect(find()).toEqual({ dataDir: 'etcd-syncer.data' });
});

test("the packages' example is no target for a command that needs no pair", () => {
  const { find } = newHost();
  writeFileSync('config.yaml', EXAMPLE.replace('/var/lib/etcd-syncer', 'unused'));
  expect(find()).toHaveProperty('config');
  expect(find({}, 'changes', { isPairOptional: true })).toEqual({});
});

test("the packages' unedited example is not a pair", async () => {
  const { find, start } = newHost();
  writeFileSync('config.yaml', EXAMPLE.replace('/var/lib/etcd-syncer', 'unused'));
  const { dataDir } = await start('one');
  expect(find()).toMatchObject({ dataDir });
  mkdirSync('unused');
  expect(find).toThrow('could mean 2');
});

asRoot(
  "root reaches another user's service, but takes options only from its own file",
  async () => {
    const { find, start, write } = newHost();
    const { dataDir } = await start('private');
    chownSync(dataDir, OTHER_USER, OTHER_USER);
    expect(find()).toEqual({ dataDir });
    symlinkSync('private', 'state');
    const config = write('config.yaml', 'state');
    expect([find(), find({ dataDir }), find({ dataDir: 'other' })]).toEqual([
      { config },
      { config },
      {},
    ]);
  },
);

asRoot("another user's leftover folder is not used", async () => {
  const { find, start } = newHost();
  const { dataDir, stop } = await start('etcd-syncer.data');
  await stop();
  chownSync(dataDir, OTHER_USER, OTHER_USER);
  expect(find).toThrow('another user can change it');
});

test('options that other users can change are not used', async () => {
  const { find, start, write } = newHost();
  const { dataDir } = await start('one');
  chmodSync(write('etcd-syncer.yaml', dataDir), 0o666);
  chmodSync(dataDir, 0o777);
  expect([find(), find({ dataDir })]).toEqual([{ dataDir }, {}]);
});

test('stored options that cannot be read draw a warning, and do not stop the command', async () => {
  const { find, start, told } = newHost();
  const { dataDir, config } = await start('one');
  writeFileSync(config, 'of-a-later-release: true\n');
  expect(find({ dataDir })).toEqual({});
  expect(told).toEqual([expect.stringContaining('unknown option')]);
  expect(find()).toEqual({ dataDir });
});

test.each([
  ['run', 'starts'],
  ['check', 'reads'],
  ['check --repair', 'changes'],
  ['log-level', 'reads'],
  ['log-level debug', 'changes'],
  ['a-new-command', 'changes'],
])('`%s` %s', (line, effect) => {
  const [name, ...args] = line.split(' ');
  const command = new Command(name).argument('[level]').option('--repair');
  expect(effectOf(command.parse(args, { from: 'user' }))).toBe(effect);
});

test("a renewal gets the working directory's file or the packaged one, never stored options", async () => {
  const { start, write, folder } = newHost();
  const find = () => findConfigFile(servicesUnder(folder.dir), folder.path('config.yaml'));
  const { dataDir } = await start('one');
  expect(find()).toBeUndefined();
  for (const name of ['config.yaml', 'etcd-syncer.yaml']) {
    const file = write(name, dataDir);
    expect(find()).toBe(file);
  }
});

const KIT = '.emergency-kit/config.yaml';

test('a name selects its file, running or not, or else the service that has it', async () => {
  const { find, start, writeNamed, told, environment } = newHost();
  const [a, b] = [writeNamed('a'), writeNamed('b')];
  await start('a.data', 'a', { name: 'a' });
  const { dataDir, config } = await start('elsewhere', 'c', { name: 'c' });
  for (const effect of ['reads', 'changes', 'starts'] as const)
    expect(['a', 'b', 'c'].map(name => find({ name, httpListen: ':1' }, effect))).toEqual([
      { config: a, name: 'a' },
      { config: b, name: 'b' },
      { config, dataDir, name: 'c' },
    ]);
  const withVariable = { ...environment, ETCD_SYNCER_NAME: 'b' };
  expect(find({}, 'changes', { environment: withVariable })).toMatchObject({ config: b });
  expect(find({ name: 'a' }, 'changes', { environment: withVariable })).toMatchObject({
    config: a,
  });
  expect(told.slice(3)).toEqual([
    'Using --name=b, the pair of b1:2379 and b2:2379. The name is from ETCD_SYNCER_NAME.',
    'Using --name=a, the pair of a1:2379 and a2:2379.',
  ]);
});

test.each(['typo', '../a', 'config'])('the unknown name %s finds no other pair', async name => {
  const { find, start, write, writeNamed } = newHost();
  await start('one');
  write('config.yaml', 'one');
  expect(() => find({ name }, 'reads')).toThrow('For a file elsewhere, use --config');
  writeNamed('a');
  writeNamed('b', '.gateway.yaml');
  expect(() => find({ name }, 'reads')).toThrow(/--config.*flags:\n {2}--name=a\n {2}--name=b$/);
});

test("a name takes the gateway's file or the kit, as the command needs", () => {
  const { find, writeNamed } = newHost();
  const files = (flags: Search['flags'] = { name: 'a' }) =>
    (['first', 'last'] as const).map(gatewayFile => find(flags, 'reads', { gatewayFile }).config);
  const gateway = writeNamed('a', '.gateway.yaml');
  expect([files(), files({})]).toEqual(Array(2).fill([gateway, gateway]));
  expect(() => find({ name: 'a' })).toThrow(`this host has only ${gateway}`);
  const kit = writeNamed('a', KIT);
  expect([files(), files({})]).toEqual(Array(2).fill([gateway, kit]));
  expect([find({ name: 'a' }).config, find()]).toEqual([kit, {}]);
  writeNamed('b', KIT);
  expect(() => files({})).toThrow('could mean 2');
  const service = writeNamed('a');
  expect(files()).toEqual([gateway, service]);
});

test("a name is refused beside another pair's file, directory, cluster or archive", async () => {
  const { find, start, write, writeNamed, told } = newHost();
  const [a, b, kit] = [writeNamed('a'), writeNamed('b'), writeNamed('a', KIT)];
  const unnamed = await start('one', 'c');
  const { dataDir } = await start('b.data', 'b', { name: 'b' });
  for (const other of [
    { config: b },
    { config: write('etcd-syncer.yaml', 'one', 'c') },
    { dataDir },
    { dataDir: unnamed.dataDir },
    { config: a, dataDir },
    { destEndpoints: ['b2:2379'] },
    { endpoints: 'b1:2379' },
    { archive: '/backups/b' },
  ])
    expect(() => find({ name: 'a', ...other }), JSON.stringify(other)).toThrow('mean different');
  for (const own of [{ config: a }, { config: kit }, { destEndpoints: ['a2:2379'] }])
    expect(find({ name: 'a', ...own })).toEqual({});
  expect(told).toEqual([expect.stringContaining(`add --config=${a}`)]);
  expect(() => find({ name: 'a', dataDir: unnamed.dataDir }, 'starts')).toThrow('mean different');
  expect(find({ name: 'a', dataDir: 'a.data' })).toEqual({ config: a });
  // Here the name is only the learner's.
  expect(find({ name: 'x', config: 'etcd-syncer.yaml' })).toEqual({});
  expect(find({ name: 'x', dataDir, sourceEndpoints: ['b1:2379'] }, 'starts')).toEqual({});
});

test('without a name, the only configuration is used, and several are listed', async () => {
  const { find, start, writeNamed, told } = newHost();
  const config = writeNamed('a');
  expect(find()).toEqual({ config });
  await start('a.data', 'a', { name: 'a' });
  expect(find()).toEqual({ config });
  expect(told.at(-1)).toMatch(/^Using --name=a, /);
  expect(find({ name: 'etcd-syncer' })).toEqual({});
  // It is stopped, and has the same clusters.
  writeNamed('b', '.yaml', 'a');
  expect(find).toThrow(/\n {2}--name=a {2}# .*; running\n {2}--name=b {2}# .*not running$/);
  expect(() => find({}, 'reads')).toThrow('`etcd-syncer status --all`');
});

test('without a name, a stopped file counts only if it states its name', async () => {
  const { find, start, write, folder } = newHost();
  const config = write('config.yaml', 'one');
  const old = write('old.yaml', 'old.data', 'b');
  folder.write('draft.yaml', 'x');
  expect(find()).toEqual({ config });
  await start('one');
  expect(find()).toEqual({ config });
  expect(find({ name: 'old' })).toMatchObject({ config: old });
});

test('a service keeps the file that it was started with, and not a copy', async () => {
  const { find, start, write } = newHost();
  write('draft.yaml', 'one');
  const config = write('prod.yaml', 'one');
  await start('one', 'a', { config });
  expect(find()).toEqual({ config });
});

test('a broken file counts among named configurations', () => {
  const { find, writeNamed, folder } = newHost();
  writeNamed('a');
  folder.write('b.yaml', 'x');
  expect(find).toThrow('could mean 2');
});

test.each(['p', 'config'])('a copy of %s.yaml does not stand for its pair', async name => {
  const { find, list, start, write, writeNamed } = newHost();
  const isNamed = name !== 'config';
  const config = isNamed ? writeNamed(name) : write('config.yaml', 'config.data', name);
  copyFileSync(config, 'b.yaml');
  await start(`${name}.data`, name, isNamed ? { name } : {});
  expect(() => find({ name: 'b' })).toThrow(`b.yaml has the data directory of ${config}`);
  expect(find()).toEqual({ config });
  const rows = list().configurations;
  expect(isNamed ? rows : rows.toReversed()).toMatchObject([
    { name: 'b', fault: expect.stringContaining('has the data directory') },
    { name: isNamed ? name : undefined, role: 'service', flags: { config }, fault: undefined },
  ]);
});

test("a copy with a name of its own does not take the original's row", async () => {
  const { list, start, write, writeNamed } = newHost();
  const [copy, config] = [write('b.yaml', 'p.data', 'p'), writeNamed('p')];
  appendFileSync(copy, '\nname: b');
  await start('p.data', 'p', { name: 'p' });
  expect(list().configurations).toMatchObject([{ flags: { config: copy } }, { flags: { config } }]);
});

test("a user's config.yaml counts beside named configurations", () => {
  const { find, write, writeNamed } = newHost();
  write('config.yaml', 'config.data', 'b');
  writeNamed('a');
  expect(() => find({}, 'changes', { packagedConfig: 'none' })).toThrow('could mean 2');
});

test('a renamed file leaves no row for its gateway', () => {
  const { list, writeNamed } = newHost();
  renameSync(writeNamed('a'), 'b.yaml');
  writeNamed('a', '.gateway.yaml');
  expect(list().configurations).toMatchObject([{ name: 'b' }]);
});

test('each configuration of the host is listed once', async () => {
  const { list, start, write, writeNamed, folder } = newHost();
  const [a, packaged] = [writeNamed('a'), write('config.yaml', 'stopped', 'p')];
  writeNamed('a', '.gateway.yaml');
  const [gateway, broken] = [writeNamed('g', '.gateway.yaml'), folder.write('broken.yaml', 'x')];
  await start('a.data', 'a', { name: 'a' });
  const { dataDir, config } = await start('elsewhere', 'c', { name: 'c' });
  expect(list().configurations).toMatchObject([
    { name: undefined, selector: `--config=${packaged}`, flags: { config: packaged } },
    { name: 'a', selector: '--name=a', flags: { config: a } },
    { name: 'broken', flags: { config: broken }, options: undefined },
    { name: 'c', flags: { config, dataDir } },
    { name: 'g', role: 'gateway', flags: { config: gateway } },
  ]);
});

test('a folder that cannot be read is reported, and not taken for empty', () => {
  const { find, folder } = newHost();
  // No permission stops root, but a loop does.
  symlinkSync('closed', 'closed');
  const environment = servicesUnder(folder.path('closed'));
  expect(find({}, 'reads', { environment })).toEqual({});
  expect(() => find({ name: 'a' }, 'reads', { environment })).toThrow(/cannot read \S+closed:/);
  expect(listConfigurations({ environment, tell: expect.unreachable }).closedFolders).toEqual([
    folder.path('closed'),
  ]);
});

asRoot(
  "a user who cannot read root's files gets each pair once, and the advice to use sudo",
  async () => {
    const { list, start, writeNamed, folder } = newHost();
    const config = writeNamed('a');
    await start('a.data', 'a', { name: 'a' });
    chmodSync(folder.dir, 0o755);
    process.seteuid?.(OTHER_USER);
    try {
      expect(list().configurations).toMatchObject([{ name: 'a' }]);
      expect(() => loadSettings({ config }, {})).toThrow('use sudo');
    } finally {
      process.seteuid?.(0);
    }
  },
);
