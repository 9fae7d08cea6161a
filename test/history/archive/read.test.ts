// @module-tag ci

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { zstdCompressSync } from 'node:zlib';
import { describe, expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { periodsOf, readCatalog } from '../../../src/history/archive/catalog.ts';
import type { Identity } from '../../../src/history/archive/format/keys.ts';
import { baseName, parseBaseName, sliceName } from '../../../src/history/archive/format/names.ts';
import { readArchive } from '../../../src/history/archive/read/archived-timelines.ts';
import { storeAsOf } from '../../../src/history/archive/stores/as-of.ts';
import { listHistory } from '../../../src/history/list.ts';
import type { Target } from '../../../src/history/replay/target.ts';
import { Workspace } from '../../../src/history/replay/workspace.ts';
import { restore } from '../../../src/history/restore/restore.ts';
import { ALWAYS, type Selection } from '../../../src/history/selection.ts';
import { put, Recording } from '../recording.ts';
import { newFolder, signal } from './store-contract.ts';
import { identities, iso, minute, recipient, WrittenArchive } from './written-archive.ts';

const LATEST: Target = { kind: 'revision', at: Number.POSITIVE_INFINITY };
const at = (count: number): Target => ({ kind: 'time', at: minute(count) });

const flipLast = (bytes: Buffer) =>
  Buffer.concat([bytes.subarray(0, -1), Buffer.of(~(bytes.at(-1) ?? 0))]);
const FAULTS = [
  ['is missing', () => undefined],
  ['is truncated', (bytes: Buffer) => bytes.subarray(0, -9)],
  ['has been altered', flipLast],
] as const;

/** Like a network, which delivers an object's end after its start has been processed. */
async function* slowly(body: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  for await (const chunk of body) {
    yield chunk.subarray(0, -1);
    await sleep(100);
    yield chunk.subarray(-1);
  }
}

async function open({ store }: WrittenArchive, keys: readonly Identity[] = identities) {
  const dir = await newFolder();
  const workspace = await Workspace.create({ parent: dir, historyRoot: undefined });
  const warnings: string[] = [];
  store.requests.length = 0;
  const onDamage = (reason: string) => void warnings.push(reason);
  const { timelines } = await readArchive(store, { identities: keys, workspace, onDamage });
  store.requests.length = 0;
  return {
    dir,
    workspace,
    warnings,
    timelines,
    [Symbol.dispose]: () => workspace[Symbol.dispose](),
  };
}

/** Also asserts that a failure leaves no file. */
async function restored(archive: WrittenArchive, target: Target, keys?: readonly Identity[]) {
  const { dir, timelines, workspace, warnings } = await open(archive, keys);
  const out = join(dir, 'out.db');
  try {
    using _ = workspace;
    return { ...(await restore(timelines, { target, out, workspace })), out, warnings };
  } catch (error) {
    expect(await readdir(dir)).toEqual([]);
    throw error;
  }
}

const indexAt = async (archive: WrittenArchive, count: number) =>
  (await restored(archive, at(count))).index;

async function refusal(archive: WrittenArchive, target: Target, keys?: readonly Identity[]) {
  const error = await restored(archive, target, keys).catch((cause: unknown) => cause);
  if (!(error instanceof SyncerError)) throw new Error('it was not refused', { cause: error });
  return `${error.code}: ${error.message}`;
}

/** Returns "INDEX@MINUTE" for each entry. */
async function listed(archive: WrittenArchive, selection: Selection): Promise<string[]> {
  using opened = await open(archive);
  const lines: string[] = [];
  for await (const item of listHistory(opened.timelines, selection, opened.workspace))
    if (item.kind === 'entry')
      lines.push(`${item.index}@${((item.arrival?.timeMs ?? 0) - minute(0)) / 60_000}`);
  return lines;
}

function slicesRead({ store }: WrittenArchive): number[] {
  const names = store.requests.filter(each => each.startsWith('read slices/'));
  return names.map(name => Number(name.replaceAll(/\D/g, ''))).sort((a, b) => a - b);
}

const basesRead = ({ store }: WrittenArchive) =>
  store.requests.flatMap(each => (each.startsWith('read bases/') ? each.slice(5) : []));

/** Up to its second base, slice N has entry N. */
async function simple(last: number, options: Partial<WrittenArchive> = {}) {
  const archive = await Object.assign(new WrittenArchive(), options).begin(1);
  return await archive.writeUpTo(last);
}

async function twoTimelines(firstEnd: number, start: number, end: number) {
  const archive = await simple(firstEnd);
  await archive.begin(start);
  return await archive.writeUpTo(end);
}

async function twoBases(): Promise<WrittenArchive> {
  const archive = await simple(10);
  await archive.addBase();
  return await archive.writeUpTo(20);
}

describe('a restore', () => {
  test('equals that from the local history', async () => {
    await using recording = await new Recording().open();
    await recording.append(Array.from({ length: 35 }, (_, i) => put(`k${i + 1}`)));
    await recording.close();
    const archive = await simple(35);
    for (const index of [1, 2, 32, 33, 35]) {
      const expected = await readFile((await recording.restore({ kind: 'index', at: index })).out);
      for (const target of [at(index), { kind: 'revision', at: index + 1 } as const])
        expect(expected.equals(await readFile((await restored(archive, target)).out))).toBe(true);
    }
  });

  test('reads each object once, and joined slices instead of their parts', async () => {
    const archive = await simple(1_090, { recipients: [] });
    expect((await restored(archive, at(1_089.5), [])).index).toBe(1_089);
    expect(slicesRead(archive)).toEqual([1_024, 1_056, 1_088, 1_089]);
  }, 60_000);

  test('downloads only the nearest base, and nothing before it', async () => {
    const archive = await twoBases();
    expect(await indexAt(archive, 15.5)).toBe(15);
    expect(basesRead(archive)).toEqual([archive.bases[1]]);
    expect(slicesRead(archive)[0]).toBe(11);
  });

  test.each(['base', 'slices'])(
    'reports no damage if retention deletes its %s meanwhile',
    async lost => {
      const archive = await twoBases();
      using opened = await open(archive);
      archive.fields = { oldest: 11 };
      await archive.writeUpTo(21);
      const names = lost === 'base' ? archive.bases.slice(0, 1) : [2, 3, 4].map(sliceName);
      for (const name of names) archive.store.objects.delete(name);
      const { timelines, workspace, dir } = opened;
      await expect(
        restore(timelines, { target: at(5), out: join(dir, 'out.db'), workspace }),
      ).rejects.toMatchObject({
        code: 'HISTORY_RANGE',
        message: expect.stringContaining(`The archive now begins at ${iso(10)}.`),
      });
    },
  );

  test('is refused even just after the end, and before the start', async () => {
    const archive = await simple(5);
    expect(await refusal(archive, { kind: 'time', at: minute(5) + 1 })).toContain(
      `after the end of the history. The nearest that can be restored: ${iso(5)}.`,
    );
    expect(await refusal(archive, at(0))).toContain(`restored: ${iso(1)}.`);
  });

  test('in an outage names both of its ends, also from a base within it', async () => {
    const archive = await (await simple(5)).writeUpTo(7, { isLate: true });
    await archive.addBase();
    await archive.writeUpTo(9, { isLate: true });
    await archive.writeUpTo(10);
    expect(await refusal(archive, at(7.5))).toContain(`restored: ${iso(5)} and ${iso(9)}.`);
  });

  test('between timelines is refused, unless one continues the other', async () => {
    const archive = await twoTimelines(5, 8, 10);
    expect(await refusal(archive, at(6))).toContain(`restored: ${iso(5)} and ${iso(8)}.`);
    archive.fields = { continues: true };
    await archive.begin(10, minute(12));
    expect(await indexAt(archive, 11)).toBe(10);
  });

  test('corrects the times of a clock that was ahead', async () => {
    const archive = await (await simple(20)).begin(21, minute(10.5));
    expect(await indexAt(archive, 10)).toBe(10);
    expect(await refusal(archive, at(10.2))).toContain('HISTORY_RANGE');
    expect(await indexAt(archive, 10.5)).toBe(21);
    const periods = periodsOf(await readCatalog(archive.store, signal));
    expect(periods.map(({ to }) => to)).toEqual([iso(10.5), iso(10.5)]);
  });

  test('ends before a wrong result that was noticed after it was shipped', async () => {
    const archive = await simple(8);
    archive.facts = { ...archive.facts, mistakes: [{ after: 4, last: 8 }] };
    await archive.writeUpTo(9);
    expect(await indexAt(archive, 4)).toBe(4);
    expect(await refusal(archive, at(5))).toContain('has found a wrong result');
  });

  test('uses slices that a proof has found damaged, once they are intact again', async () => {
    const archive = await simple(8);
    archive.fields = { damaged: [{ first: 6, last: 7, intact_ms: minute(5) }] };
    await archive.writeUpTo(9);
    expect(await indexAt(archive, 9)).toBe(9);
  });

  test('does not report a failure of the store as damage', async () => {
    const archive = await twoBases();
    for (const failing of [archive.bases[1], sliceName(15)]) {
      archive.store.before = (_, name) => {
        if (name === failing) throw new SyncerError('ARCHIVE_STORE', 'down');
      };
      expect(await refusal(archive, LATEST)).toBe('ARCHIVE_STORE: down');
    }
  });
});

describe('the history', () => {
  test("has each entry's time, also if its mark is in a later slice", async () => {
    const archive = await simple(30);
    await archive.writeUpTo(34, { hasMarks: false });
    await archive.writeUpTo(36);
    const times = { from: minute(30), to: ALWAYS.to };
    const expected = ['30@30', '31@35', '32@35', '33@35', '34@35', '35@35', '36@36'];
    expect(await listed(archive, { times })).toEqual(expected);
    expect(await listed(archive, { revisions: { from: 31, to: 37 } })).toEqual(expected);
  });

  test.each<Selection>([
    { times: { from: minute(13), to: minute(14) } },
    { revisions: { from: 14, to: 15 } },
  ])('downloads little beyond the selection (%#)', async selection => {
    const archive = await twoTimelines(5, 10, 20);
    await archive.addBase();
    await archive.writeUpTo(200);
    expect(await listed(archive, selection)).toEqual(['13@13', '14@14']);
    expect(basesRead(archive)).toEqual([archive.bases[1]]);
    expect(slicesRead(archive)).not.toContain(192);
  });
});

describe.each(FAULTS)('an object that %s', (cause, fault) => {
  test('ends a restore, which names the moments around it', async () => {
    const archive = await twoBases();
    archive.alter(sliceName(6), fault);
    for (const target of [at(5.5), at(8), { kind: 'revision', at: 8 } as const])
      expect(await refusal(archive, target)).toMatch(
        new RegExp(`^ARCHIVE_DAMAGED: ${sliceName(6)} .*${cause}.*\n.*${iso(5)} and ${iso(10)}`),
      );
    expect([await indexAt(archive, 5), await indexAt(archive, 10)]).toEqual([5, 10]);
  });

  test('does not affect the last revision before it', async () => {
    const archive = await twoBases();
    archive.alter(sliceName(6), fault);
    expect(await listed(archive, { revisions: { from: 5, to: 6 } })).toEqual(['4@4', '5@5']);
    expect(await restored(archive, { kind: 'revision', at: 6 })).toMatchObject({ index: 5 });
    await expect(listed(archive, { revisions: { from: 5, to: 7 } })).rejects.toThrow(cause);
  });

  test('does no harm if a joined slice repeats it', async () => {
    const archive = await simple(33);
    archive.alter(sliceName(6), fault);
    expect(await indexAt(archive, 33)).toBe(33);
  });

  test('is replaced by its parts if it is a joined slice', async () => {
    const archive = await simple(33);
    archive.alter(sliceName(32), fault);
    expect(await indexAt(archive, 31)).toBe(31);
    expect(await refusal(archive, LATEST)).toContain(`restored: ${iso(31)}.`);
  });

  test('is computed from the base before it, if it is a base', async () => {
    const archive = await twoBases();
    archive.alter(archive.bases[1] ?? '', fault);
    expect(await restored(archive, at(15))).toMatchObject({ index: 15, keys: 15 });
    expect(basesRead(archive)).toContain(archive.bases[0]);
  });

  test('leaves the later bases usable, if it is the first base', async () => {
    const archive = await twoBases();
    archive.alter(archive.bases[0] ?? '', fault);
    expect(await refusal(archive, at(5))).toContain(`restored: ${iso(10)}.`);
    expect(await indexAt(archive, 10)).toBe(10);
  });
});

describe('the loss of the newest objects', () => {
  test('is reported if the newest slice has a damaged body or header', async () => {
    const otherWriter = (bytes: Buffer) =>
      Buffer.from(bytes).fill('f', bytes.indexOf('0123456789'), bytes.indexOf('0123456789') + 1);
    for (const fault of [flipLast, otherWriter, () => Buffer.from('junk')]) {
      const archive = await simple(9);
      archive.alter(sliceName(9), fault);
      expect(await refusal(archive, at(9))).toMatch(
        new RegExp(`^ARCHIVE_DAMAGED: ${sliceName(9)} .*restored: ${iso(8)}`, 's'),
      );
      expect(await indexAt(archive, 8)).toBe(8);
    }
  });

  test('of one timeline leaves the others', async () => {
    const archive = await twoTimelines(30, 80, 82);
    for (let number = 10; number <= 30; number += 1)
      archive.alter(sliceName(number), () => undefined);
    expect([await indexAt(archive, 9), await indexAt(archive, 82)]).toEqual([9, 82]);
    expect(await refusal(archive, at(20))).toMatch(/^ARCHIVE_DAMAGED: .* is missing/);
  });

  test('is no longer a fault once the service has recorded it', async () => {
    const archive = await simple(5);
    archive.fields = { damaged: [{ first: 5, last: 5, intact_ms: minute(4) }] };
    await archive.begin(8);
    archive.alter(sliceName(5), () => undefined);
    expect(await restored(archive, LATEST)).toMatchObject({ index: 8, warnings: [] });
  });

  test('is damage if an archive that was proven has no base', async () => {
    const archive = await simple(1);
    archive.fields = { proven_ms: minute(1) };
    await archive.writeUpTo(2);
    archive.alter(archive.bases[0] ?? '', () => undefined);
    await expect(open(archive)).rejects.toMatchObject({ code: 'ARCHIVE_DAMAGED' });
  });

  test('is noticed if a base outlasts the newest slices', async () => {
    const archive = await (await simple(5)).addBase();
    archive.alter(sliceName(6), () => undefined);
    using opened = await open(archive);
    expect(opened.timelines.at(-1)?.gapError?.message).toContain(sliceName(6));
  });

  test('is reported if the newest timeline has no base', async () => {
    const archive = await twoTimelines(5, 8, 10);
    archive.alter(archive.bases[1] ?? '', () => undefined);
    expect(await refusal(archive, at(9))).toMatch(
      new RegExp(`timeline 2 of the archive has no base.*restored: ${iso(5)}`, 's'),
    );
  });
});

describe('a foreign object', () => {
  test.each([
    ['another cluster', { cluster: 9n }, 'belongs to another archive'],
    ['another archive of the cluster', {}, 'has been replaced'],
  ])('from %s is never applied', async (_, fields, cause) => {
    const other = await simple(9, { fields });
    for (const number of [6, 9]) {
      const archive = await simple(9);
      archive.alter(sliceName(number), () => other.bytesOf(sliceName(number)));
      expect(await refusal(archive, at(number))).toContain(cause);
      expect(await indexAt(archive, 4)).toBe(4);
    }
  });

  test('with the name of a base is not used', async () => {
    const archive = await twoBases();
    const real = archive.bases[1] ?? '';
    const base = parseBaseName(real);
    const name = base ? baseName({ ...base, timeMs: minute(3) }) : '';
    await archive.store.create(name, archive.bytesOf(real));
    const { index, warnings } = await restored(archive, at(4));
    expect([index, warnings]).toEqual([4, [expect.stringContaining(name)]]);
  });

  test('without encryption is refused, as a slice and as a later timeline', async () => {
    const plain = await simple(9, { recipients: [] });
    expect((await restored(plain, LATEST, [])).index).toBe(9);
    const archive = await simple(9);
    archive.alter(sliceName(6), () => plain.bytesOf(sliceName(6)));
    expect(await refusal(archive, at(6))).toContain('belongs to another archive');
    await Object.assign(archive, { recipients: [] }).begin(12);
    expect(await refusal(archive, LATEST)).toContain('may be forged');
    expect((await restored(archive, LATEST, [])).index).toBe(12);
  });

  test('without encryption is refused, also if it declares the rest expired', async () => {
    const archive = await simple(9);
    await Object.assign(archive, { recipients: [], fields: { oldest: 10 } }).begin(12);
    expect(await refusal(archive, LATEST)).toContain('may be forged');
  });

  test('without encryption is read if encryption began later', async () => {
    const archive = await simple(5, { recipients: [] });
    await Object.assign(archive, { recipients: [recipient] }).begin(8);
    expect(await indexAt(archive, 4)).toBe(4);
  });

  test('in place of a base is refused, also if its data ends before the object', async () => {
    const archive = await simple(3, { recipients: [] });
    const name = archive.bases[0] ?? '';
    const { length } = archive.bytesOf(name);
    archive.alter(name, () => Buffer.concat([zstdCompressSync('another database')], length));
    const read = archive.store.read.bind(archive.store);
    archive.store.read = async (...request) => {
      const body = await read(...request);
      return body && request[0] === name ? slowly(body) : body;
    };
    expect(await refusal(archive, LATEST, [])).toMatch(/^ARCHIVE_DAMAGED: .*altered/);
  });
});

test('a missing or wrong key is reported before a base is downloaded', async () => {
  const archive = await simple(3);
  expect(await refusal(archive, LATEST, [])).toMatch(/^ARCHIVE_KEY: .*pass the file/);
  const wrong = identities.map(each => ({ ...each, fingerprint: 'f'.repeat(16) }));
  expect(await refusal(archive, LATEST, wrong)).toMatch(/^ARCHIVE_KEY: .*another key/);
  expect(basesRead(archive)).toEqual([]);
});

test('an empty store and a newer format get their own errors', async () => {
  expect(await refusal(new WrittenArchive(), LATEST)).toContain('holds no archive');
  const archive = await simple(3);
  archive.alter(sliceName(3), () => Buffer.from('{"format":2}\n'));
  expect(await refusal(archive, LATEST)).toContain('use a newer release');
});

test('a slice that declares all earlier ones expired is ignored with an earlier --archive-as-of', async () => {
  const archive = new WrittenArchive();
  archive.store.now = () => minute(50);
  await (await archive.begin(10)).writeUpTo(50);
  archive.store.now = () => minute(60);
  archive.fields = { oldest: 42 };
  await archive.begin(1, minute(5));
  expect(await indexAt(archive, 5)).toBe(1);
  expect(await refusal(archive, at(30))).toMatch(/^HISTORY_RANGE/);

  const earlier = storeAsOf(archive.store, minute(55));
  const dir = await newFolder();
  using workspace = await Workspace.create({ parent: dir, historyRoot: undefined });
  const { timelines } = await readArchive(earlier, { identities, workspace });
  const out = join(dir, 'out.db');
  expect(await restore(timelines, { target: LATEST, out, workspace })).toMatchObject({ index: 50 });
});
