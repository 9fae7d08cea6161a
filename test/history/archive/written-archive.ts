import { hash } from 'node:crypto';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { Entry } from '../../../src/etcd/wire/types.ts';
import type { HeaderFields, SliceHeader } from '../../../src/history/archive/format/header.ts';
import { fingerprintOf, generateKeyPair } from '../../../src/history/archive/format/keys.ts';
import { baseName, sliceName } from '../../../src/history/archive/format/names.ts';
import { seal } from '../../../src/history/archive/format/seal.ts';
import { sealSlice } from '../../../src/history/archive/format/slice.ts';
import { Joins } from '../../../src/history/archive/ship/joins.ts';
import type { SourceFacts } from '../../../src/history/store/source-facts.ts';
import { CLUSTER_ID, put, Recording } from '../recording.ts';
import { MemoryStore } from './memory-store.ts';

export const { recipient, identityFile } = await generateKeyPair();
export const identities = [
  { secret: identityFile.trim().split('\n').at(-1) ?? '', fingerprint: fingerprintOf(recipient) },
];

const START_MS = Date.parse('2026-03-01T00:00:00Z');

/** Entry N arrives in minute N, and puts the key kN at revision N + 1. */
export const minute = (count: number): number => START_MS + count * 60_000;
export const iso = (count: number): string => new Date(minute(count)).toISOString();
const entryAt = (index: number): Entry => ({ type: 0, term: 1, index, data: put(`k${index}`) });

const snapshots = new Map<number, Promise<Buffer>>();

function snapshotAt(index: number): Promise<Buffer> {
  return snapshots.getOrInsertComputed(index, async () => {
    await using recording = await new Recording().open();
    await recording.append(Array.from({ length: index }, (_, i) => entryAt(i + 1).data));
    await recording.close();
    return await readFile((await recording.restore({ kind: 'index', at: index }, true)).out);
  });
}

/** Writes an archive slice by slice, including ones that the shipper never would. */
export class WrittenArchive {
  readonly store = new MemoryStore();
  /** The names of the bases, oldest first. */
  readonly bases: string[] = [];
  /** For the next slices. */
  facts: SourceFacts = { min_lease_ttl: 2, eras: [], readings: [] };
  fields: Partial<HeaderFields> = {};
  recipients = [recipient];
  #head: SliceHeader | undefined;
  #timeline = { timeline: 0, began: 1 };
  #joins = new Joins();
  #index = 0;

  /** Begins a timeline with a base after entry `index`. */
  async begin(index: number, timeMs = minute(index)): Promise<this> {
    this.#timeline = { timeline: this.#timeline.timeline + 1, began: this.#nextNumber };
    this.#joins = new Joins();
    this.#index = index;
    return await this.addBase(timeMs);
  }

  /** Adds a slice for each entry up to `last`. */
  async writeUpTo(last: number, { isLate = false, hasMarks = true } = {}): Promise<this> {
    while (this.#index < last) {
      const index = this.#index + 1;
      const marks = hasMarks ? [{ index, timeMs: minute(index), isLate }] : [];
      await this.#append([entryAt(index)], marks, { time_ms: minute(index) });
    }
    return this;
  }

  /** Adds an empty slice that announces a base, and the base. */
  async addBase(timeMs = minute(this.#index)): Promise<this> {
    const [index, number] = [this.#index, this.#nextNumber];
    const database = await snapshotAt(index);
    const bytes = Buffer.concat(await Array.fromAsync(seal([database], this.recipients)));
    const name = baseName({
      announcer: number,
      firstSlice: number,
      timeline: this.#timeline.timeline,
      clusterId: this.fields.cluster ?? CLUSTER_ID,
      index,
      revision: index + 1,
      timeMs,
      isEncrypted: this.recipients.length > 0,
    });
    const sizes = { bytes: bytes.length, database_bytes: database.length };
    const base = { name, sha256: hash('sha256', bytes), ...sizes };
    await this.#append([], [], { time_ms: timeMs, base });
    await this.store.create(name, bytes);
    this.bases.push(name);
    return this;
  }

  bytesOf(name: string): Buffer {
    const object = this.store.objects.get(name);
    if (object === undefined) throw new Error(`there is no ${name}`);
    return object.bytes;
  }

  /** Replaces an object, or deletes it if `change` returns nothing. */
  alter(name: string, change: (bytes: Buffer) => Buffer | undefined): void {
    const bytes = change(this.bytesOf(name));
    if (bytes === undefined) this.store.objects.delete(name);
    else this.store.objects.set(name, { bytes, storedMs: 0 });
  }

  async copyTo(folder: string): Promise<void> {
    for (const [name, { bytes }] of this.store.objects) {
      await mkdir(dirname(join(folder, name)), { recursive: true });
      await writeFile(join(folder, name), bytes);
    }
  }

  get #nextNumber(): number {
    return (this.#head?.number ?? 0) + 1;
  }

  async #append(
    entries: readonly Entry[],
    marks: Parameters<Joins['add']>[0]['marks'],
    own: Pick<HeaderFields, 'time_ms' | 'base'>,
  ): Promise<void> {
    const number = this.#nextNumber;
    const place = { first: number, previous: this.#head?.id, after: this.#index };
    const { first, previous, after, ...changes } = this.#joins.add({ ...place, marks, entries });
    this.#index += entries.length;
    const fields: HeaderFields = {
      ...{ number, first, previous, after, last: this.#index, revision: this.#index + 1 },
      ...{ writer: '0123456789abcdef', cluster: CLUSTER_ID, source: 'raft', oldest: 1 },
      keys: this.recipients.map(fingerprintOf),
      ...this.#timeline,
      ...own,
      ...this.fields,
    };
    const contents = { facts: this.facts, ...changes };
    const { header, bytes } = await sealSlice(fields, contents, this.recipients);
    await this.store.create(sliceName(number), bytes);
    this.#head = header;
  }
}
