import { mkdirSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { refuseUnsafeOptions } from '../../src/config/applicability.ts';
import { requireRecipient } from '../../src/config/archive-rules.ts';
import { requireSameUse } from '../../src/config/directory-use.ts';
import { type GivenFlags, loadConfig, loadSettings } from '../../src/config/load.ts';
import { storedOptionsText } from '../../src/config/stored-options.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';

const ARCHIVE = { sourceEndpoints: 'a:2379', archive: 's3://backups', archiveRecipient: 'age1x' };

const temporaryFolder = () => mkdtempDisposableSync(join(tmpdir(), 'etcd-syncer-options-'));

function validate(flags: GivenFlags): void {
  const loaded = loadSettings({ ...ARCHIVE, ...flags }, {});
  refuseUnsafeOptions(loaded);
  requireRecipient(loaded.config);
  requireSameUse(loaded.config);
}

test.for<[GivenFlags, string]>([
  [{ archiveRecipient: '' }, 'needs --archive-recipient'],
  [{ archiveUnencrypted: true }, 'cannot be used together'],
  [{ historyRetention: '0' }, 'cannot be 0'],
  [{ sourceEndpoints: '' }, 'needs --source-endpoints'],
  [{ archive: 'data/archive', dataDir: 'data' }, 'is inside --data-dir'],
])('an archive refuses %j', ([flags, text]) => {
  expect(() => validate(flags)).toThrow(text);
});

test('a folder in the data directory is refused even through a symlink, but one with a similar name is not', () => {
  using dir = temporaryFolder();
  const dataDir = join(dir.path, 'data');
  mkdirSync(dataDir);
  symlinkSync(dataDir, join(dir.path, 'link'));
  expect(() => validate({ dataDir, archive: join(dir.path, 'link', 'new') })).toThrow('is inside');
  expect(() => validate({ dataDir, archive: `${dataDir}-archive` })).not.toThrow();
});

test('with an archive, --history-retention defaults to a day', () => {
  expect(loadConfig({}, {}).historyRetention).toBe(0);
  expect(loadConfig(ARCHIVE, {}).historyRetention).toBe(86_400);
  expect(loadConfig({ ...ARCHIVE, historyRetention: '1h' }, {}).historyRetention).toBe(3_600);
});

test('a relative folder is resolved against the configuration file, and stored as an absolute path', () => {
  using dir = temporaryFolder();
  const config = join(dir.path, 'config.yaml');
  writeFileSync(config, 'archive: store\n');
  expect(loadConfig({ config }, {}).archive).toBe(join(dir.path, 'store'));
  const stored = (archive: string) =>
    parse(storedOptionsText(loadSettings({ archive }, {}).settings)).archive;
  expect([stored('store'), stored('s3://backups')]).toEqual([resolve('store'), 's3://backups']);
});

test.for<[string, ('log' | 'watchRecord')[], boolean, GivenFlags]>([
  ['belongs to a service with a standby', ['log'], false, {}],
  ['belongs to an archive without a standby', [], true, { destEndpoints: 'b:2379' }],
  ['was used with --source=raft', ['log'], true, { source: 'watch' }],
  ['was used with --source=watch', ['watchRecord'], true, {}],
])('a data directory that %s needs a reset', async ([text, folders, isArchiveOnly, flags]) => {
  using dir = temporaryFolder();
  const dataDir = new DataDir(dir.path);
  for (const folder of folders) mkdirSync(dataDir[folder]);
  if (isArchiveOnly) await dataDir.archiveOnly.write('');
  const start = () => validate({ ...flags, dataDir: dir.path });
  expect(start).toThrow(text);
  await dataDir.reset(new Date());
  expect(start).not.toThrow();
});
