import { createReadStream } from 'node:fs';
import { open, rename, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { diskSpaceShortage, makeDirectory, syncDirectory, writeAll } from '../base/util/files.ts';
import { NATURAL } from '../base/util/stored-json.ts';
import { formatBytes } from '../base/util/units.ts';
import type { RevisionRange, SavedChanges } from '../status/old-source-status.ts';
import { AtomicFile } from '../storage/data-dir/atomic-file.ts';
import { type Change, causeOf, type HasEnded, lineOf } from './change.ts';
import { withGap } from './gaps.ts';

/*
 * The journal is a folder with two files. Lines are appended to changes.jsonl and synced, and then
 * committed by replacing progress.json. Anything after the committed length is ignored, so a crash
 * repeats no change, and another process can read the journal at any time.
 */

const CHANGES_FILE = 'changes.jsonl';
const FORMAT = 1;
const PROGRESS = z.object({
  format: z.literal(FORMAT),
  clusterId: z.string(),
  promotionId: NATURAL,
  commonRevision: NATURAL,
  /** Every change up to this revision is in the file, or in a gap. */
  revision: NATURAL,
  bytes: NATURAL,
  changes: NATURAL,
  expired: NATURAL,
  gaps: z.array(z.object({ from: NATURAL, to: NATURAL })).readonly(),
  /** The old source's revision when it first responded. Earlier writes may predate the promotion. */
  returnRevision: NATURAL.optional(),
  lastClientWriteMs: NATURAL.optional(),
  /** When a later write was found, which was made while no process was watching. */
  undatedWriteMs: NATURAL.optional(),
  isStandby: z.boolean().optional(),
});
type Progress = Readonly<z.output<typeof PROGRESS>>;
const LINE = z.object({ revision: NATURAL });

export interface Line {
  readonly revision: number;
  /** Ends with a newline. */
  readonly text: string;
}

export interface JournalScope {
  readonly clusterId: bigint;
  /** Differs between the promotions of one data directory. */
  readonly promotionId: number;
  /** The old source's last revision that was replicated; 0 if that is unknown. */
  readonly commonRevision: number;
}

/** All changes after the journal's revision, up to `revision`. */
export interface Batch {
  readonly changes: readonly Change[];
  readonly revision: number;
}

/** The changes that only the old source has. Its methods must not be called concurrently. */
export class Journal {
  readonly #folder: string;
  readonly #path: string;
  #progress: Progress;
  #shortage: string | undefined;
  /** If so, progress.json may count lines that `#progress` does not. */
  #hasCommitFailed = false;
  /** The old source's revision when it first responded to this process. */
  #firstRevision: number | undefined;

  private constructor(folder: string, progress: Progress) {
    this.#folder = folder;
    this.#path = join(folder, CHANGES_FILE);
    this.#progress = progress;
  }

  /** Resumes the journal of this promotion, or begins one. That of an earlier one is moved aside. */
  static async open(folder: string, scope: JournalScope): Promise<Journal> {
    const { promotionId, commonRevision } = scope;
    const clusterId = scope.clusterId.toString(16);
    const stored = await progressFile(folder).read();
    if (stored?.clusterId === clusterId && stored.promotionId === promotionId)
      return new Journal(folder, stored);
    if (stored !== undefined) await rename(folder, `${folder}-before-${Date.now()}`);
    const empty = { revision: commonRevision, bytes: 0, changes: 0, expired: 0, gaps: [] };
    return new Journal(folder, {
      format: FORMAT,
      clusterId,
      promotionId,
      commonRevision,
      ...empty,
    });
  }

  /** Opens a journal for reading. Returns undefined if there is none for this cluster. */
  static async find(folder: string, clusterId: bigint): Promise<Journal | undefined> {
    const stored = await progressFile(folder).read();
    return stored?.clusterId === clusterId.toString(16) ? new Journal(folder, stored) : undefined;
  }

  get progress(): Progress {
    return this.#progress;
  }

  /** Why the latest changes became a gap. */
  get shortage(): string | undefined {
    return this.#shortage;
  }

  /** undefined until the old source has responded. */
  get saved(): SavedChanges | undefined {
    const { returnRevision, commonRevision, revision, changes, expired, gaps } = this.#progress;
    if (returnRevision === undefined) return undefined;
    return { file: this.#path, common_revision: commonRevision, revision, changes, expired, gaps };
  }

  async noteReturn(revision: number): Promise<void> {
    this.#firstRevision ??= revision;
    if (this.#progress.returnRevision === undefined)
      await this.#create({ returnRevision: revision });
  }

  /** For a write that cannot be appended. It is reported even if the disk fails. */
  async noteClientWrite(atMs: number): Promise<void> {
    if (atMs <= (this.#progress.lastClientWriteMs ?? 0)) return;
    this.#progress = { ...this.#progress, lastClientWriteMs: atMs, undatedWriteMs: undefined };
    await this.#create({});
  }

  async noteStandby(): Promise<void> {
    await this.#create({ isStandby: true });
  }

  /** Changes that do not fit become a gap. The oldest are kept: they are what the failover lost. */
  async append({ changes, revision }: Batch, hasEnded: HasEnded, maxBytes: number): Promise<void> {
    if (changes.length === 0) return await this.#commit({ revision });
    const before = this.#progress;
    const isLateWrite = (change: Change): boolean =>
      change.revision > (before.returnRevision ?? 0) && causeOf(change, hasEnded) === 'client';
    const write = changes.findLast(isLateWrite);
    // The write is reported even if the disk fails.
    if (write !== undefined)
      this.#progress =
        write.revision > (this.#firstRevision ?? 0)
          ? { ...before, lastClientWriteMs: Date.now(), undatedWriteMs: undefined }
          : { ...before, undatedWriteMs: Date.now() };
    const lines = Buffer.from(changes.map(change => lineOf(change, hasEnded)).join(''));
    const bytes = before.bytes + lines.length;
    // A failback needs room for a copy of the file.
    this.#shortage =
      bytes > maxBytes
        ? `the file would exceed --log-max-size (${formatBytes(maxBytes)})`
        : await diskSpaceShortage(this.#folder, lines.length + bytes);
    if (this.#shortage !== undefined)
      return await this.skip({ from: before.revision + 1, to: revision });
    await this.#write(lines);
    const expired = changes.filter(change => causeOf(change, hasEnded) === 'expiry');
    await this.#commit({
      revision,
      bytes,
      changes: before.changes + changes.length,
      expired: before.expired + expired.length,
    });
  }

  async skip(gap: RevisionRange): Promise<void> {
    const { revision, gaps } = this.#progress;
    await this.#commit({ revision: Math.max(revision, gap.to), gaps: withGap(gaps, gap) });
  }

  /** Yields the committed lines from byte `start` on. Throws DATA_DIR if they are damaged. */
  async *lines(start = 0): AsyncGenerator<Line, undefined> {
    const { bytes } = this.#progress;
    if (bytes <= start) return;
    try {
      await this.#requireCommitted();
      let rest = '';
      for await (const chunk of createReadStream(this.#path, {
        encoding: 'utf8',
        start,
        end: bytes - 1,
      })) {
        const texts = `${rest}${chunk}`.split('\n');
        rest = texts.pop() ?? '';
        for (const text of texts) yield { ...LINE.parse(JSON.parse(text)), text: `${text}\n` };
      }
      if (rest !== '') throw new SyntaxError('unterminated line');
    } catch (error) {
      // A parser's message would quote the line, and so a value.
      const reason = error instanceof SyntaxError ? 'a line is damaged' : errorText(error);
      const text = `could not read ${this.#path} (${reason}): to continue without it, move its folder away`;
      throw new SyncerError('DATA_DIR', text);
    }
  }

  async #write(lines: Buffer): Promise<void> {
    const { bytes } = this.#progress;
    if (this.#hasCommitFailed) await this.#commit({});
    if (bytes > 0) await this.#requireCommitted();
    await using file = await open(this.#path, bytes === 0 ? 'w' : 'r+', 0o600);
    await file.truncate(bytes);
    await writeAll(file, [lines], bytes);
    await file.sync();
    if (bytes === 0) await syncDirectory(this.#folder);
  }

  async #requireCommitted(): Promise<void> {
    if ((await stat(this.#path)).size < this.#progress.bytes)
      throw new SyncerError('DATA_DIR', `${this.#path} has been truncated`);
  }

  async #create(update: Partial<Progress>): Promise<void> {
    await makeDirectory(this.#folder);
    await syncDirectory(dirname(this.#folder));
    await this.#commit(update);
  }

  async #commit(update: Partial<Progress>): Promise<void> {
    const progress = { ...this.#progress, ...update };
    this.#hasCommitFailed = true;
    await progressFile(this.#folder).write(progress);
    this.#hasCommitFailed = false;
    this.#progress = progress;
  }
}

function progressFile(folder: string): AtomicFile<Progress> {
  return new AtomicFile<Progress>(join(folder, 'progress.json'), {
    parse: text => {
      const progress = PROGRESS.safeParse(JSON.parse(text)).data;
      if (progress === undefined) throw new Error('this release cannot read its format');
      return progress;
    },
    print: progress => `${JSON.stringify(progress, null, 2)}\n`,
  });
}
