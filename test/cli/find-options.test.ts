import { chmodSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { findOptions } from '../../src/cli/options/find-options.ts';
import { announceService } from '../../src/cli/options/local-services.ts';
import { loadConfig, loadSettings } from '../../src/config/load.ts';
import { CertificateFolder } from '../kit/certs.ts';

/** A host with a list of services and a packaged configuration of its own. */
function newHost() {
  const folder = new CertificateFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  const environment = { XDG_RUNTIME_DIR: folder.dir };
  const warnings: string[] = [];
  const packagedConfig = folder.path('packaged.yaml');
  const localConfig = folder.path('local.yaml');
  const paths = { packagedConfig, localConfig };
  const list = folder.path(`etcd-syncer-${process.getuid?.()}`);
  const newDataDir = (name: string): string => {
    mkdirSync(folder.path(name), { mode: 0o700 });
    writeFileSync(folder.path(`${name}/admin.sock`), '');
    return folder.path(name);
  };
  const find = (flags: Record<string, unknown> = {}, mayGuess = true) =>
    findOptions({ flags, environment, mayGuess, ...paths, warn: t => warnings.push(t) });
  const start = async (name: string) => {
    const dataDir = newDataDir(name);
    const loaded = loadSettings({ dataDir, prefix: ['/a/', '/b/'], sourceCacert: 'ca.pem' }, {});
    const logger = createLogger({ level: 'silent', format: 'json' });
    const listing = await announceService(loaded, environment, logger);
    return { dataDir, config: join(dataDir, 'last-run.yaml'), listing };
  };
  return { find, start, newDataDir, ...paths, list, warnings };
}

test("a command gets the only service's options, and after its end only by --data-dir", async () => {
  const { find, start } = newHost();
  expect(find()).toEqual({});
  const { dataDir, config, listing } = await start('one');
  expect(find()).toEqual({ dataDir, config });
  expect(loadConfig(find(), {})).toMatchObject({
    prefix: ['/a/', '/b/'],
    sourceCacert: join(process.cwd(), 'ca.pem'),
  });
  expect(find({}, false)).toEqual({});
  await listing[Symbol.asyncDispose]();
  expect(find()).toEqual({});
  expect(find({ dataDir })).toEqual({ config });
});

test.each(['config', 'destEndpoints', 'endpoints', 'standbyPeers', 'httpUrl', 'httpListen'])(
  'a command with its own %s gets nothing',
  async name => {
    const { find, start } = newHost();
    const { dataDir } = await start('one');
    expect([find({ [name]: 'x' }), find({ [name]: 'x', dataDir })]).toEqual([{}, {}]);
  },
);

test("the working directory's data is named, because a suggested `run` would not find it", async () => {
  const { find, start } = newHost();
  const { dataDir } = await start('etcd-syncer.data');
  const before = process.cwd();
  onTestFinished(() => process.chdir(before));
  process.chdir(join(dataDir, '..'));
  expect(find()).toMatchObject({ dataDir: 'etcd-syncer.data' });
});

test('several services are named, and one that was killed is not', async () => {
  const { find, start, newDataDir, list } = newHost();
  const { dataDir } = await start('one');
  symlinkSync(newDataDir('killed'), join(list, String(2 ** 30)));
  expect(find()).toMatchObject({ dataDir });
  symlinkSync(newDataDir('two'), join(list, String(process.ppid)));
  expect(() => find()).toThrow(/^2 .*\n {2}--data-dir=\S+one\n {2}--data-dir=\S+two$/);
});

test('the packaged configuration is used, but not for another data directory', async () => {
  const { find, start, newDataDir, packagedConfig } = newHost();
  const dataDir = newDataDir('packaged');
  writeFileSync(packagedConfig, `data-dir: ${dataDir}\n`, { mode: 0o644 });
  expect([find(), find({ dataDir })]).toEqual(Array(2).fill({ config: packagedConfig }));
  expect(find({ dataDir: newDataDir('other') })).toEqual({});
  await start('own');
  expect(() => find()).toThrow('2 etcd-syncer services');
});

test('the file that init wrote is used while no service is running', async () => {
  const { find, start, localConfig } = newHost();
  writeFileSync(localConfig, 'data-dir: /local', { mode: 0o600 });
  expect([find(), find({}, false)]).toEqual([{ config: localConfig }, {}]);
  const { dataDir, config } = await start('one');
  expect(find()).toEqual({ dataDir, config });
});

test('nothing that other users can change is used', async () => {
  const { find, start, list } = newHost();
  const { dataDir } = await start('one');
  chmodSync(list, 0o777);
  expect(find()).toEqual({});
  chmodSync(dataDir, 0o777);
  expect(find({ dataDir })).toEqual({});
});

test('stored options that cannot be read draw a warning, and do not stop the command', async () => {
  const { find, start, warnings } = newHost();
  const { dataDir, config } = await start('one');
  writeFileSync(config, 'of-a-later-release: true\n');
  expect(find({ dataDir })).toEqual({});
  expect(warnings).toEqual([expect.stringContaining('unknown option')]);
});
