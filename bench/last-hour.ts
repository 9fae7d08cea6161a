import { hash } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { proofPeriodMs } from '../src/archive/proof/schedule.ts';
import type { Entry } from '../src/etcd/wire/types.ts';
import type { HeaderFields } from '../src/history/archive/format/header.ts';
import { fingerprintOf } from '../src/history/archive/format/keys.ts';
import { baseName, sliceName } from '../src/history/archive/format/names.ts';
import { seal } from '../src/history/archive/format/seal.ts';
import { sealSlice } from '../src/history/archive/format/slice.ts';
import { Joins } from '../src/history/archive/ship/joins.ts';
import { type BaseFile, pathOf } from '../src/history/store/layout.ts';
import { SHORT_PART_MS } from '../src/history/store/retention.ts';
import { encodeMark, type TimeMark } from '../src/history/store/time-marks.ts';
import { CLUSTER_ID, compact, put, Recording } from '../test/history/recording.ts';
import { TestArchive } from '../test/kit/archive.ts';
import { timeCommand } from './time-command.ts';
import type { Figures, ScenarioOptions } from './types.ts';

/* Writes what a service would have left after a retention period, and lists its last hour. */

export const HOUR_MS = 3_600_000;
/** The fewest writes that give an archive all of its slices. */
const ENTRY_MS = 5_000;
const ENTRIES_PER_HOUR = HOUR_MS / ENTRY_MS;
const ENTRIES_PER_COMPACTION = 60;
/** Each slice with a multiple of this number repeats those before it. */
const JOINED = 32;
const KEYS = 100;
const VALUE = 'v'.repeat(128);
const FACTS = { min_lease_ttl: 2, eras: [], readings: [] };

interface Span {
  /** The entry of each base. The newest part is half full. */
  readonly bases: readonly number[];
  readonly last: number;
  readonly markOf: (index: number) => TimeMark;
}

export async function measureLastHour(
  { build }: ScenarioOptions,
  input: 'local' | 'archive',
  retentionMs: number,
): Promise<Figures> {
  const span = spanOf(
    retentionMs,
    input === 'local' ? Math.min(retentionMs / 2, SHORT_PART_MS) : proofPeriodMs(retentionMs),
  );
  await using recording = await new Recording().open();
  await record(recording, span);
  using archive = await TestArchive.create();
  if (input === 'archive') await ship((await recording.folder()).bases, span, archive);
  const flags = input === 'local' ? [`--data-dir=${recording.dataDir}`] : archive.readerFlags;
  const since = new Date(span.markOf(span.last - ENTRIES_PER_HOUR + 1).timeMs).toISOString();
  const listed = new RegExp(`^${ENTRIES_PER_HOUR} entries listed`, 'm');
  return await timeCommand(build, ['history', `--since=${since}`, ...flags], listed);
}

function spanOf(retentionMs: number, partMs: number): Span {
  const [part, endMs] = [partMs / ENTRY_MS, Date.now()];
  const bases = Array.from({ length: retentionMs / partMs + 1 }, (_, i) => 1 + i * part);
  const last = 1 + retentionMs / ENTRY_MS + part / 2;
  const timeOf = (index: number): number => endMs - (last - index) * ENTRY_MS;
  return { bases, last, markOf: index => ({ index, timeMs: timeOf(index), isLate: false }) };
}

function revisionAt(index: number): number {
  return 1 + index - Math.floor(index / ENTRIES_PER_COMPACTION);
}

function entryAt(index: number): Entry {
  const isPut = index % ENTRIES_PER_COMPACTION !== 0;
  const data = isPut ? put(`key/${index % KEYS}`, VALUE) : compact(revisionAt(index));
  return { type: 0, term: 1, index, data };
}

function indexes(after: number, last: number): number[] {
  return Array.from({ length: last - after }, (_, i) => after + 1 + i);
}

/** The recorder marks the present time, so its marks are replaced. */
async function record(recording: Recording, { bases, last, markOf }: Span): Promise<void> {
  for (const end of [...bases, last])
    await recording.append(indexes(recording.log.lastIndex, end).map(each => entryAt(each).data));
  await recording.close();
  const { dir, times, bases: empty } = await recording.folder();
  for (const { path } of times) rmSync(path);
  for (const [i, index] of bases.entries()) {
    const marks = indexes(index - 1, bases[i + 1] ?? last).map(each => encodeMark(markOf(each)));
    writeFileSync(pathOf.times(dir, index), Buffer.concat(marks));
  }
  for (const index of bases) {
    const { out, revision } = await recording.restore({ kind: 'index', at: index }, true);
    renameSync(out, pathOf.base(dir, { ...markOf(index), revision }));
    for (const { path } of empty) rmSync(path, { force: true });
  }
}

/** Slice N has entry N. Sealing all of them would take ten minutes, so those that no replay reads are empty. */
async function ship(
  bases: readonly BaseFile[],
  { last, markOf }: Span,
  { url, recipient }: TestArchive,
): Promise<void> {
  const store = (name: string, bytes: Buffer | string): void => {
    mkdirSync(dirname(join(url, name)), { recursive: true });
    writeFileSync(join(url, name), bytes);
  };
  const announce = async (base: BaseFile): Promise<HeaderFields['base']> => {
    const sealed = Buffer.concat(
      await Array.fromAsync(seal([readFileSync(base.path)], [recipient])),
    );
    const place = { announcer: base.index, firstSlice: base.index, timeline: 1 };
    const name = baseName({ ...base, ...place, clusterId: CLUSTER_ID, isEncrypted: true });
    store(name, sealed);
    return {
      name,
      sha256: hash('sha256', sealed),
      bytes: sealed.length,
      database_bytes: base.bytes,
    };
  };
  const firstRead = bases.findLast(({ index }) => index <= last - ENTRIES_PER_HOUR)?.index ?? 1;
  const [keys, joins] = [[fingerprintOf(recipient)], new Joins()];
  let id: string | undefined;
  for (let number = 1; number <= last; number += 1) {
    const [mark, base] = [markOf(number), bases.find(({ index }) => index === number)];
    const own = { first: number, previous: id, after: number - 1 };
    const { first, previous, after, ...changes } = joins.add({
      ...own,
      entries: [entryAt(number)],
      marks: [mark],
    });
    const isRead = number >= firstRead && (number % JOINED === 0 || number > last - JOINED);
    if (!isRead && base === undefined) {
      store(sliceName(number), '');
      continue;
    }
    const fields: HeaderFields = {
      ...{ number, first, previous, after, last: number, revision: revisionAt(number), keys },
      ...{ timeline: 1, began: 1, oldest: 1, writer: '0123456789abcdef', cluster: CLUSTER_ID },
      ...{ source: 'raft', time_ms: mark.timeMs, base: base && (await announce(base)) },
    };
    const { header, bytes } = await sealSlice(fields, { facts: FACTS, ...changes }, [recipient]);
    store(sliceName(number), bytes);
    id = header.id;
  }
}
