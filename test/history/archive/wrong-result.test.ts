import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readArchive } from '../../../src/history/archive/read/archived-timelines.ts';
import { Workspace } from '../../../src/history/replay/workspace.ts';
import { restore } from '../../../src/history/restore/restore.ts';
import { newFolder } from './store-contract.ts';
import { identities, iso, minute, WrittenArchive } from './written-archive.ts';

test('a restore does not pass through slices in which a proof has found a wrong result', async () => {
  const archive = await (await new WrittenArchive().begin(10)).writeUpTo(20);
  archive.fields = { damaged: [{ first: 6, last: 11, intact_ms: minute(14), differs: true }] };
  await archive.begin(30);
  const dir = await newFolder();
  using workspace = await Workspace.create({ parent: dir, historyRoot: undefined });
  const { timelines } = await readArchive(archive.store, { identities, workspace });
  const restoreAt = (count: number) =>
    restore(timelines, {
      target: { kind: 'time', at: minute(count) },
      out: join(dir, `${count}.db`),
      workspace,
    });

  expect(await restoreAt(14)).toMatchObject({ index: 14 });
  await expect(restoreAt(15)).rejects.toThrow(
    `The nearest that can be restored: ${iso(14)} and ${iso(30)}.`,
  );
});
