import { type FileHandle, open } from 'node:fs/promises';
import { errorText } from '../../base/errors/errors.ts';
import { undoOnError } from '../../base/util/undo-on-error.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import type { EntryRun } from '../../storage/log/entry-run.ts';
import { type LogRecord, SEGMENT_HEADER_BYTES } from '../../storage/log/records.ts';
import { readSegmentCluster, scanSegment, wasDurable } from '../../storage/log/segment-scan.ts';
import { damaged } from '../store/damaged.ts';

const BATCH_BYTES = 900 * 1024;

interface OpenSegment {
  readonly path: string;
  readonly file: FileHandle;
  /** The size when it was opened. */
  readonly bytes: number;
}

/**
 * Reads the committed entries in log segments. Unlike `SegmentedLog` it changes nothing, so the
 * service may be appending to the last one.
 */
export class SegmentReader implements AsyncDisposable {
  readonly #segments: OpenSegment[] = [];
  readonly #clusterId: bigint;

  private constructor(clusterId: bigint) {
    this.#clusterId = clusterId;
  }

  static async open(paths: readonly string[], clusterId: bigint): Promise<SegmentReader> {
    const reader = new SegmentReader(clusterId);
    try {
      for (const path of paths) {
        const file = await open(path, 'r');
        const { size } = await undoOnError(
          () => file.stat(),
          () => file.close(),
        );
        reader.#segments.push({ path, file, bytes: size });
      }
      return reader;
    } catch (error) {
      await reader[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Returns the index of the entry before the first. */
  async baseIndex(): Promise<number> {
    for (const segment of this.#segments)
      for await (const [first] of this.#records(segment))
        if (first?.kind === 'base') return first.base.index;
    return 0;
  }

  /**
   * Yields the entries after `after`. Throws HISTORY_DAMAGED once it has yielded those before the
   * damage.
   *
   * @param commit an entry that is known to be committed and stored
   */
  async *entries(after: number, commit: number): AsyncGenerator<readonly Entry[]> {
    const runs = new CommittedRuns(after);
    for (const segment of this.#segments) {
      for await (const records of this.#records(segment)) {
        for (const record of records) {
          if (record.kind === 'hard-state') yield* runs.take(record.hardState.commit);
          if (record.kind !== 'entries') continue;
          if (record.run.first > runs.lastIndex + 1) {
            const missing = `entries ${runs.lastIndex + 1} to ${record.run.first - 1}`;
            throw damaged(segment.path, `${missing} are missing before this file`);
          }
          runs.add(record.run);
        }
      }
    }
    if (runs.lastIndex < commit) {
      const missing = `entries ${runs.lastIndex + 1} to ${commit}`;
      throw damaged(
        this.#segments.at(-1)?.path ?? 'the log',
        `${missing} are missing: this file is truncated, or a neighboring one is gone`,
      );
    }
    yield* runs.take(commit);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { file } of this.#segments) await file.close();
  }

  async *#records(segment: OpenSegment): AsyncGenerator<readonly LogRecord[]> {
    const { path, file, bytes } = segment;
    const isLast = segment === this.#segments.at(-1);
    const clusterId = await readSegmentCluster(file, path).catch((error: unknown) => {
      throw damaged(path, errorText(error));
    });
    if (clusterId === undefined && isLast) return;
    if (clusterId !== this.#clusterId) throw damaged(path, 'its header has the wrong cluster ID');
    let offset = SEGMENT_HEADER_BYTES;
    for (let start = 0; start < offset;) {
      const records: LogRecord[] = [];
      start = offset;
      offset = await scanSegment(file, bytes, start, (record, at) => {
        records.push(record);
        return at - start < BATCH_BYTES;
      });
      yield records;
    }
    if (offset < bytes && !(isLast && (await isUnfinished(file, offset))))
      throw damaged(path, `checksum mismatch at byte ${offset}`);
  }
}

/** True if the invalid record at `offset` is a torn write, or was still being written. */
async function isUnfinished(file: FileHandle, offset: number): Promise<boolean> {
  if (!(await wasDurable(file, offset))) return true;
  return (await scanSegment(file, (await file.stat()).size, offset, () => false)) > offset;
}

/** Holds entries back until they are committed, because a new leader may still replace them. */
export class CommittedRuns {
  readonly #runs: EntryRun[] = [];
  #taken: number;

  constructor(after: number) {
    this.#taken = after;
  }

  get lastIndex(): number {
    return this.#runs.at(-1)?.last ?? this.#taken;
  }

  add(run: EntryRun): void {
    const runs = this.#runs;
    while ((runs.at(-1)?.first ?? 0) >= run.first) runs.pop();
    const kept = runs.pop();
    const rest = kept !== undefined && kept.last >= run.first ? kept.before(run.first) : kept;
    for (const each of [rest, run]) if (each && each.last > this.#taken) runs.push(each);
  }

  *take(commit: number): Generator<readonly Entry[]> {
    for (let run = this.#runs[0]; run && this.#taken < commit; run = this.#runs[0]) {
      const entries: Entry[] = [];
      run.read(this.#taken + 1, commit, Number.POSITIVE_INFINITY, entries);
      this.#taken += entries.length;
      if (this.#taken === run.last) this.#runs.shift();
      yield entries;
    }
  }
}
