import { mkdirSync, statSync, writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { LastCheckpoint } from '../../../src/mirror/guards/last-checkpoint.ts';
import { checkpointWith } from '../../checkpoint/build.ts';
import { Folder } from '../../storage/snapshot/file.ts';

const MERGED = checkpointWith({ keepsForeign: true });

function open(folder: Folder) {
  const dataDir = folder.path('data');
  mkdirSync(dataDir, { recursive: true });
  const config = loadConfig({ dataDir }, {});
  const logger = createLogger({ level: 'silent', format: 'json' });
  return { last: new LastCheckpoint({ config, logger }), path: config.dataDir.lastCheckpoint };
}

test('survives a restart, privately, and only for its source', async () => {
  using folder = new Folder();
  await open(folder).last.keep(MERGED);
  const { last, path } = open(folder);
  expect((await last.read(1n))?.policy).toEqual(MERGED.policy);
  expect(await last.read(2n)).toBeUndefined();
  expect(statSync(path).mode & 0o777).toBe(0o600);
});

test('is rewritten for a decision, but not for a position', async () => {
  using folder = new Folder();
  const { last } = open(folder);
  await last.keep(checkpointWith({ index: 1 }));
  await last.keep(checkpointWith({ index: 2, writer: 'next' }));
  expect((await last.read(1n))?.index).toBe(1);
  await last.keep({ ...MERGED, index: 3 });
  expect(await last.read(1n)).toMatchObject({ index: 3, policy: MERGED.policy });
});

test('a slow read does not replace a later write', async () => {
  using folder = new Folder();
  const { last } = open(folder);
  await last.keep(MERGED, 20);
  await last.keep(checkpointWith(), 10);
  expect((await last.read(1n))?.policy).toEqual(MERGED.policy);
});

test.each(['{', '{"format":1,"checkpoint":"{}"}'])(
  'the damaged file %s is replaced',
  async text => {
    using folder = new Folder();
    const { last, path } = open(folder);
    writeFileSync(path, text);
    expect(await last.read(1n)).toBeUndefined();
    await last.keep(MERGED);
    expect((await last.read(1n))?.policy).toEqual(MERGED.policy);
  },
);
