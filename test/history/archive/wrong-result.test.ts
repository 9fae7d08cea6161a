// @module-tag ci

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { periodsOf } from '../../../src/history/archive/catalog.ts';
import { readArchive } from '../../../src/history/archive/read/archived-timelines.ts';
import { Workspace } from '../../../src/history/replay/workspace.ts';
import { restore } from '../../../src/history/restore/restore.ts';
import { newFolder } from './store-contract.ts';
import { identities, iso, minute, WrittenArchive } from './written-archive.ts';

test.each([
  ['single slices', 20],
  ['a joined slice', 42],
])('after a proof has found a wrong result in %s, just the periods restore', async (_, end) => {
  const archive = await (await new WrittenArchive().begin(10)).writeUpTo(20);
  archive.fields = { damaged: [{ first: 6, last: 11, intact_ms: minute(14), differs: true }] };
  await (await (await archive.addBase()).writeUpTo(end)).begin(50);
  const dir = await newFolder();
  using workspace = await Workspace.create({ parent: dir, historyRoot: undefined });
  const { timelines, catalog } = await readArchive(archive.store, { identities, workspace });
  const restoreAt = (count: number) =>
    restore(timelines, {
      target: { kind: 'time', at: minute(count) },
      out: join(dir, `${count}.db`),
      workspace,
    });

  const moments = [10, 14, 20, end, 50, 50];
  expect(periodsOf(catalog).flatMap(({ from, to }) => [from, to])).toEqual(moments.map(iso));
  for (const index of new Set(moments)) expect(await restoreAt(index)).toMatchObject({ index });
  await expect(restoreAt(15)).rejects.toThrow(
    `The nearest that can be restored: ${iso(14)} and ${iso(20)}.`,
  );
});
