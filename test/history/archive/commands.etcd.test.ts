// @module-tag ci

import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { sliceName } from '../../../src/history/archive/format/names.ts';
import { binariesFor } from '../../kit/binaries.ts';
import { Pair } from '../../kit/pair.ts';
import { until } from '../../kit/until.ts';
import { fail, listed, run, succeed, write } from '../commands.ts';
import { newFolder } from './store-contract.ts';
import { identities, identityFile, iso, recipient, WrittenArchive } from './written-archive.ts';

/** A host with only the archive and its key. The archive has entries 1 to 5, and 100 to 103. */
async function hostWith(change?: (archive: WrittenArchive) => void) {
  const archive = await new WrittenArchive().begin(1);
  await archive.writeUpTo(5);
  await archive.begin(100);
  await archive.writeUpTo(103);
  change?.(archive);
  const [folder, keys, work] = [await newFolder(), await newFolder(), await newFolder()];
  await archive.copyTo(folder);
  await writeFile(join(keys, 'key.txt'), identityFile);
  const url = `--archive=${folder}`;
  const flags = [url, `--archive-identity=${join(keys, 'key.txt')}`];
  return { folder, work, url, flags, out: `--out=${join(work, 'out.db')}` };
}

test('`restore` says which moment it restored, confirms the key, and cleans up', async () => {
  const { folder, work, url, flags, out } = await hostWith();
  expect(await fail('restore', url, out)).toContain('--archive-identity');
  expect(JSON.parse(await succeed('restore', ...flags, out, '--json'))).toMatchObject({
    input: { kind: 'archive', path: folder },
    revision: 104,
    as_of: iso(103),
  });
  expect(await readdir(work)).toEqual(['out.db']);
  expect(await readdir(join(folder, 'keys'))).toEqual([identities[0]?.fingerprint]);
});

test('`restore` refuses a lost timeline, and skips its revisions after --timeline', async () => {
  const { work, flags, out } = await hostWith(archive =>
    archive.alter(archive.bases[1] ?? '', () => undefined),
  );
  const refusal = (await fail('restore', ...flags, out)).replaceAll(/\s+/g, ' ');
  expect(refusal).toContain('timeline 2 of the archive has no base');
  expect(refusal).toContain(`${iso(5)}, add --timeline=1`);
  expect(await readdir(work)).toEqual([]);
  const text = await succeed('restore', ...flags, out, '--timeline=1');
  expect(text).toContain(iso(5));
  expect(text).toContain('--bump-revision=1000000098');
});

test('`history` lists the last hour, unless there is a selection', async () => {
  const { flags } = await hostWith();
  const keys = async (...args: string[]) =>
    (await listed(...flags, ...args)).flatMap(({ key }) => key ?? []);
  expect(await keys()).toEqual(['k101', 'k102', 'k103']);
  expect(await keys('--prefix=k5')).toEqual(['k5']);
});

test('`status` lists the periods without the key, and names damage', async () => {
  const { url } = await hostWith(archive =>
    archive.alter(sliceName(9), bytes => bytes.subarray(0, -1)),
  );
  expect(JSON.parse(await succeed('status', url, '--json')).archive).toMatchObject({
    periods: [
      { from: iso(1), to: iso(5) },
      { from: iso(100), to: iso(102) },
    ],
    problems: [`${sliceName(9)} in the archive is truncated`],
  });
  expect(await run('status', url)).toMatchObject({
    code: 0,
    stdout: expect.stringContaining(`${iso(100)} to ${iso(102)}`),
  });
});

test("`undo` reads a service's archive elsewhere, and its own host needs no key", async () => {
  const [folder, work, programs] = [await newFolder(), await newFolder(), await binariesFor('3.6')];
  const [url, key] = [`--archive=${folder}`, join(work, 'key.txt')];
  await writeFile(key, identityFile);
  const syncerArgs = [url, `--archive-recipient=${recipient}`, '--archive-interval=1s'];
  await using pair = await Pair.start({ source: programs, destination: programs, syncerArgs });
  const { source, syncer } = pair;
  syncer.start();
  await syncer.until(({ archive }) => archive?.loss_seconds === 0);
  await write(source, 'put', '/app/a', 'good');
  const revision = await write(source, 'del', '/app/a');
  const isShipped = async () =>
    (await listed(url, `--archive-identity=${key}`)).some(each => each.revision === revision);
  await until(isShipped, 'the delete is in the archive');

  const own = `--data-dir=${syncer.dataDir}`;
  expect((await listed(own)).at(-1).input.kind).toBe('history');
  expect((await listed(own, `--archive-identity=${key}`)).at(-1).input.kind).toBe('archive');
  const tooOld = ['--time=2020-01-01T00:00:00Z', `--out=${join(work, 'out.db')}`];
  expect(await fail('restore', own, ...tooOld)).toContain('--archive-identity=FILE');

  const flags = [url, `--archive-identity=${key}`, `--endpoints=${source.endpoints}`];
  const report = await succeed('undo', ...flags, `--revisions=${revision}`, '--apply', '--json');
  expect(JSON.parse(report).input.kind).toBe('archive');
  expect(await source.etcdctl(['get', '/app/a', '--print-value-only'])).toContain('good');
});
