import type { SyncerError } from '../../base/errors/errors.ts';
import type { Position } from '../../base/model/position.ts';
import type { WalRecord } from './records.ts';
import { walDamaged } from './wal-file.ts';

/*
 * Divides the records of a WAL into "runs" of consecutive entries. An intact WAL is one run, unless
 * the member has fallen behind and installed a snapshot from its leader.
 */

export interface RecordLocation {
  readonly path: string;
  readonly at: number;
}

export interface EntryLocation extends RecordLocation, Position {}

/** Why entries that the cluster has committed, or may have, do not follow a run. */
export type RunEnd =
  | { readonly kind: 'damage'; readonly error: SyncerError }
  /** Zeros with data after them. etcd takes that for a torn write. */
  | ({ readonly kind: 'hole' } & RecordLocation)
  | { readonly kind: 'snapshot'; readonly path: string; readonly index: number };

export interface Run {
  memberId: bigint;
  clusterId: bigint;
  /** Entries beyond it may have been replaced, even by a record that is damaged or missing. */
  commit: number;
  /** The highest commit index in a hard state, even if the run lacks that entry. */
  highestCommit: number;
  /** The WAL's last file, if it ends this run and has been cut short. */
  cutFile: string | undefined;
  /** A restore writes a snapshot in term 1, whereas the first leader is elected in term 2. */
  hasRestoreSnapshot: boolean;
  readonly entries: EntryLocation[];
  end: RunEnd | undefined;
}

export class RunBuilder {
  readonly #ended: Run[] = [];
  #run: Run = emptyRun({ memberId: 0n, clusterId: 0n }, 0);
  /**
   * A snapshot from the leader, until a later record shows whether it took effect. A member that
   * crashes before its next hard state ignores it, and continues the old log.
   */
  #received: (Position & RecordLocation) | undefined;

  /** Throws WAL_DAMAGED if an entry does not fit the log. */
  add(record: WalRecord, location: RecordLocation): void {
    if (record.kind === 'metadata') {
      this.#run.memberId = record.memberId;
      this.#run.clusterId = record.clusterId;
    } else if (record.kind === 'state') this.#addCommit(record.commit);
    else if (record.kind === 'snapshot')
      this.#addSnapshot({ ...location, index: record.index, term: record.term });
    else if (record.kind === 'entry') {
      const { index, term } = record.entry;
      this.#addEntry({ path: location.path, at: location.at, index, term });
    }
  }

  /** Ends the run. Several interruptions without an entry between them count as the first. */
  interrupt(end: RunEnd): void {
    this.#installReceived();
    const previous = this.#ended.at(-1)?.end;
    const isRepeated = this.#run.entries.length === 0 && previous?.kind === 'damage';
    if (!isRepeated) this.#ended.push({ ...this.#run, end });
    this.#run = emptyRun(this.#run, 0);
  }

  /** Unlike damage, this does not interrupt a reader, because etcd starts from such a file. */
  markCutShort(path: string): void {
    this.#installReceived();
    this.#run.cutFile = path;
  }

  /** Returns at least one run, oldest first. */
  finish(): Run[] {
    this.#installReceived();
    const isAfterDamage = this.#ended.length > 0 && this.#ended.at(-1)?.end?.kind !== 'snapshot';
    const isUseless = isAfterDamage && this.#run.entries.length === 0;
    return isUseless ? this.#ended : [...this.#ended, this.#run];
  }

  #addCommit(commit: number): void {
    if (commit >= (this.#received?.index ?? Number.POSITIVE_INFINITY)) this.#installReceived();
    this.#run.highestCommit = Math.max(this.#run.highestCommit, commit);
    // Early releases of 3.4 write the commit index of a snapshot before the snapshot's record.
    if (commit <= (this.#run.entries.at(-1)?.index ?? commit)) this.#run.commit = commit;
  }

  /** A member's own snapshot is of an entry in its log. One from the leader never is. */
  #addSnapshot(snapshot: Position & RecordLocation): void {
    const run = this.#run;
    const { index, term } = snapshot;
    run.hasRestoreSnapshot ||= term === 1;
    const [first] = run.entries;
    const isOwn =
      first === undefined
        ? index <= run.commit
        : index < first.index
          ? term <= first.term
          : run.entries[index - first.index]?.term === term;
    if (isOwn) run.commit = Math.max(run.commit, index);
    else this.#received = snapshot;
  }

  /** The snapshot replaces the whole log, but the entries that never committed stay in the file. */
  #installReceived(): void {
    if (this.#received === undefined) return;
    const { path, index } = this.#received;
    this.#received = undefined;
    const run = this.#run;
    truncateFrom(run, run.commit + 1);
    if (run.entries.length > 0)
      this.#ended.push({ ...run, end: { kind: 'snapshot', path, index } });
    this.#run = emptyRun(run, index);
  }

  /** An entry truncates the log from its index on. */
  #addEntry(entry: EntryLocation): void {
    const { path, at, index } = entry;
    if (index - 1 === this.#received?.index) this.#installReceived();
    const last = this.#run.entries.at(-1)?.index;
    if (last !== undefined && index > last + 1)
      throw walDamaged(path, at, `gap in the log: entry ${index} follows entry ${last}`);
    this.#received = undefined;
    const previous = this.#ended.at(-1);
    if (previous !== undefined && index > previous.commit) truncateFrom(previous, index);
    truncateFrom(this.#run, index);
    this.#run.entries.push(entry);
  }
}

function emptyRun(
  { memberId, clusterId }: Pick<Run, 'memberId' | 'clusterId'>,
  commit: number,
): Run {
  return {
    memberId,
    clusterId,
    commit,
    highestCommit: commit,
    cutFile: undefined,
    hasRestoreSnapshot: false,
    entries: [],
    end: undefined,
  };
}

function truncateFrom({ entries }: Run, index: number): void {
  const kept = index - (entries[0]?.index ?? index);
  if (kept < entries.length) entries.length = Math.max(0, kept);
}
