import { createWriteStream } from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { required } from '../../src/base/util/required.ts';
import type { Entry } from '../../src/etcd/wire/types.ts';
import { readCatalog } from '../../src/history/archive/catalog.ts';
import { readIdentities } from '../../src/history/archive/format/keys.ts';
import { baseName, sliceName } from '../../src/history/archive/format/names.ts';
import { openSlice, sealSlice } from '../../src/history/archive/format/slice.ts';
import { readSlice } from '../../src/history/archive/objects.ts';
import { Joins } from '../../src/history/archive/ship/joins.ts';
import { openStore } from '../../src/history/archive/stores/open-store.ts';
import type { TestArchive } from '../../test/kit/archive.ts';
import { forEachNumber } from '../raw-client.ts';

const { signal } = new AbortController();

/**
 * Copies an archive with one base to `url`, and spreads its entries over `count` slices, joined as the
 * service would join them. The service itself would need a day for 17,280.
 */
export async function copyAsSlices(
  archive: TestArchive,
  url: string,
  count: number,
): Promise<void> {
  Object.assign(process.env, archive.env);
  using from = await openStore(archive);
  using to = await openStore({ url });
  const identities = await readIdentities(archive.identityFile);
  const { ends, bases } = await readCatalog(from, signal);
  const [base, end] = [required(bases[0], 'a base'), required(ends[0], 'a slice')];
  const file = join(archive.dir, 'base');
  await pipeline(
    required(await from.read(baseName(base), signal), 'a base'),
    createWriteStream(file),
  );
  await to.create(baseName(base), { path: file }, signal);

  const objects: Buffer[] = [];
  const ids: string[] = [];
  const entries: Entry[] = [];
  let kept = end;
  for (let number = 1; number <= end.number; number += 1) {
    const slice = await readSlice(from, number, signal);
    if (number <= base.announcer) {
      kept = slice.header;
      objects.push(slice.bytes);
      ids.push(kept.id);
      continue;
    }
    const last = entries.at(-1)?.index ?? kept.last;
    for (const entry of (await openSlice(slice, identities)).entries)
      if (entry.index > last) entries.push(entry);
  }

  const { facts } = await openSlice(await readSlice(from, end.number, signal), identities);
  const joins = new Joins();
  const shareOf = (total: number, i: number): number => Math.floor((total * i) / count);
  for (let i = 0; i < count; i += 1) {
    const [start, stop] = [shareOf(entries.length, i), shareOf(entries.length, i + 1)];
    const [number, last] = [objects.length + 1, kept.last + stop];
    const time_ms = kept.time_ms + shareOf(end.time_ms - kept.time_ms, i + 1);
    const { first, previous, after, ...contents } = joins.add({
      first: number,
      previous: ids.at(-1),
      after: kept.last + start,
      entries: entries.slice(start, stop),
      marks: [{ index: last, timeMs: time_ms, isLate: false }],
    });
    const fields = { ...end, base: undefined, number, first, previous, after, last, time_ms };
    const { header, bytes } = await sealSlice(fields, { ...contents, facts }, [archive.recipient]);
    objects.push(bytes);
    ids.push(header.id);
  }
  await forEachNumber(0, objects.length, 8, i =>
    to.create(sliceName(i + 1), required(objects[i], 'a slice'), signal),
  );
}
