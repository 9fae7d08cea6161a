import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { applyInTurns } from '../../apply/apply-in-turns.ts';
import { representativeReleases, restrictToReading, sourceProfile } from '../../apply/semantics.ts';
import type { SourceProfile } from '../../apply/types.ts';
import { toSyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { Applied, Change, KeyRecord, MembershipState } from '../../base/model/changes.ts';
import { compareVersions } from '../../base/model/versions.ts';
import { startTask } from '../../base/tasks.ts';
import { type Entry, EntryType } from '../../etcd/wire/types.ts';
import { loadState } from '../../storage/snapshot/load-state.ts';
import type { KeySnapshot, SnapshotRow } from '../../storage/snapshot/snapshot-file.ts';
import { MAX_REPLAY_BYTES, State } from '../../storage/state/state.ts';
import type { Base } from '../store/layout.ts';
import type { SourceFacts } from '../store/source-facts.ts';
import { readCarried, type Uncertainty } from './carried.ts';
import { Footprint, type Interest } from './footprint.ts';
import { changesOf, revisionsAfter, snapshotAt } from './past-revisions.ts';
import type { ReplayInput, Timeline } from './timeline.ts';
import { applyWatchedEntry } from './watched-entry.ts';
import type { Workspace } from './workspace.ts';

const MAX_LISTED_UNCERTAIN = 10;
/** The state writes a much larger commit twice, through its redo records. */
const CHANGES_PER_COMMIT = 10_000;

/** An entry and what it did. */
export interface Replayed {
  /** undefined for a revision of which only a snapshot's rows remain. */
  readonly entry: Entry | undefined;
  readonly changes: readonly Change[];
  /** The cluster's revision after the entry. */
  readonly revision: number;
  /** Why the outcome is uncertain; undefined if it is not. */
  readonly uncertainty: string | undefined;
  /** What the entry may have done instead. */
  readonly alternatives: Applied['alternatives'];
}

/** Applies a timeline's entries to a temporary state, with the code that replication uses. */
export class Replay implements AsyncDisposable {
  readonly input: ReplayInput;
  readonly state: State;
  readonly #workspace: Workspace;
  readonly #dir: string;
  /** undefined if the state has all keys. */
  #footprint: Footprint | undefined;
  #uncertain: Uncertainty = { count: 0, entries: [] };
  /** Since the last commit. */
  #held = { changes: 0, bytes: 0 };

  private constructor(input: ReplayInput, state: State, workspace: Workspace, dir: string) {
    this.input = input;
    this.state = state;
    this.#workspace = workspace;
    this.#dir = dir;
  }

  /** @param interest lets the state leave out the keys that neither it nor an entry needs */
  static async open(
    timeline: Timeline,
    base: Base,
    workspace: Workspace,
    interest?: Interest,
  ): Promise<Replay> {
    const input = await timeline.open(base);
    let replay: Replay | undefined;
    try {
      const dir = await mkdtemp(join(workspace.dir, 'state-'));
      replay = new Replay(input, await State.open(dir, timeline.clusterId, 'raft'), workspace, dir);
      replay.#footprint =
        interest && (await Footprint.read(input, base, interest, workspace.signal));
      await replay.#load(base);
      return replay;
    } catch (error) {
      await (replay ?? input)[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Covers the entries that `state` has applied, including those before a rolled base. */
  get uncertain(): Uncertainty {
    return this.#uncertain;
  }

  /**
   * Yields each entry while `state` still holds the data before it. A caller that stops the
   * iteration leaves the state there.
   *
   * @param lastRevision once the state has reached it, damage ends the replay without an error
   */
  async *entries(
    lastIndex = Number.POSITIVE_INFINITY,
    lastRevision = Number.POSITIVE_INFINITY,
  ): AsyncGenerator<Replayed> {
    const { state, input } = this;
    yield* this.#pastRevisions();
    const remaining = Math.min(lastIndex, input.lastIndex) - state.resolved.index;
    using task = startTask('replaying the log', 'entries', Math.max(0, remaining));
    if (state.resolved.index >= lastIndex) return;
    let profile = profileAt(input.facts, state.resolved.index + 1, state.membership);
    for await (const entries of this.#batches(lastRevision)) {
      this.#workspace.signal.throwIfAborted();
      for (const entry of entries) {
        if (this.#footprint?.covers(entry) === false) return;
        const { index, term } = entry;
        if (index > profile.lastIndex || state.membership !== profile.membership)
          profile = profileAt(input.facts, index, state.membership);
        const result =
          input.facts.source === 'watch'
            ? applyWatchedEntry(entry, state)
            : applyInTurns(entry, state, profile);
        const applied = result instanceof Promise ? await result : result;
        const replayed = isAmbiguous(entry, applied)
          ? await this.#resolve(entry, applied, profile)
          : this.#describe(entry, applied);
        yield replayed;
        state.advance({ index, term }, replayed.changes);
        if (replayed.uncertainty !== undefined)
          this.#addUncertain(index, replayed, replayed.uncertainty);
        if (index === lastIndex) return;
        this.#held.changes += Math.max(1, replayed.changes.length);
        this.#held.bytes += entry.data.length;
      }
      task.advance(entries.length);
      if (this.#isCommitDue) await this.#commit();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _input = this.input;
    await this.state.close();
    await rm(this.#dir, { recursive: true, force: true });
  }

  async *#batches(lastRevision: number): AsyncGenerator<readonly Entry[]> {
    try {
      yield* this.input.entries();
    } catch (error) {
      const isDamage = ['HISTORY_DAMAGED', 'ARCHIVE_DAMAGED'].includes(toSyncerError(error).code);
      if (!isDamage || this.state.revision < lastRevision) throw error;
    }
  }

  async *#pastRevisions(): AsyncGenerator<Replayed> {
    const { state, input } = this;
    const from = state.revision;
    if (input.snapshot === undefined || input.snapshot.meta.revision <= from) return;
    using task = startTask('replaying the past', 'revisions', input.snapshot.meta.revision - from);
    for await (const revisions of revisionsAfter(input.snapshot, from)) {
      this.#workspace.signal.throwIfAborted();
      for (const past of revisions) {
        const [changes, { revision }] = [changesOf(past, state), past];
        yield {
          entry: undefined,
          changes,
          revision,
          uncertainty: undefined,
          alternatives: undefined,
        };
        const kept = changes.filter(
          each =>
            !('key' in each) ||
            this.#footprint?.admit(each.key, each.kind === 'put' ? each.record.lease : 0n) !==
              false,
        );
        state.advance(state.resolved, kept);
        this.#held.changes += kept.length;
      }
      task.report(state.revision - from);
      if (this.#isCommitDue) await this.#commit();
    }
  }

  async #load({ index, revision }: Base): Promise<void> {
    const { snapshot } = this.input;
    if (snapshot === undefined) return;
    const workspace = this.#workspace;
    if (this.#footprint === undefined) await workspace.requireSpace(snapshot.meta.bytes);
    // Reading the rows validates them too, and a checksum vouches for the rest of the file.
    if (!snapshot.meta.hasHash) await snapshot.verify();
    const past = snapshotAt(snapshot, revision, this.#footprint?.admit.bind(this.#footprint));
    const carried = await readCarried(snapshot);
    const position = { index, term: snapshot.meta.term };
    const store = await this.state.openGeneration(index);
    const { signal } = workspace;
    try {
      await loadState({ ...past, rows: () => this.#whileSpaceLasts(past) }, store, {
        position,
        membership: carried?.membership,
        onProgress: () => undefined,
        signal,
      });
    } catch (error) {
      await this.state.closeGeneration(store);
      throw error;
    }
    await this.state.switchTo(store, 0);
    if (carried === undefined) return;
    this.state.advance(position, [{ kind: 'alarms', alarms: carried.alarms }]);
    this.#uncertain = carried.uncertain;
  }

  async *#whileSpaceLasts(snapshot: KeySnapshot): AsyncGenerator<readonly SnapshotRow[]> {
    for await (const rows of snapshot.rows()) {
      this.#workspace.signal.throwIfAborted();
      await this.#workspace.keepSpace();
      yield rows;
    }
  }

  get #isCommitDue(): boolean {
    const { changes, bytes } = this.#held;
    const heldBytes = Math.max(bytes, this.state.overlayBytes);
    return changes >= CHANGES_PER_COMMIT || heldBytes >= MAX_REPLAY_BYTES;
  }

  async #commit(): Promise<void> {
    this.#held = { changes: 0, bytes: 0 };
    await this.state.confirmResolved();
    await this.#workspace.keepSpace();
  }

  /** Takes the reading that replication took, so that the history agrees with the standby. */
  async #resolve(entry: Entry, applied: Applied, profile: EraProfile): Promise<Replayed> {
    const { alternatives } = applied;
    const chosen = this.input.facts.readings.find(({ index }) => index === entry.index)?.reading;
    const taken = chosen
      ? await applyInTurns(entry, this.state, restrictToReading(chosen, profile))
      : applied;
    const reading = chosen ?? alternatives?.[0]?.reading;
    const uncertainty = `members may have applied it differently (assumed: etcd ${reading})`;
    return { ...this.#describe(entry, taken), uncertainty, alternatives };
  }

  #describe(entry: Entry, { changes }: Applied): Replayed {
    const { commit = entry.index } = this.input;
    const isUnconfirmed = entry.index > commit && changes.length > 0;
    return {
      entry,
      changes,
      revision:
        changes.findLast(change => change.kind === 'revision')?.revision ?? this.state.revision,
      uncertainty: isUnconfirmed ? 'the WAL does not yet record it as committed' : undefined,
      alternatives: undefined,
    };
  }

  #addUncertain(index: number, { revision }: Replayed, reason: string): void {
    const { count, entries } = this.#uncertain;
    const latest = [...entries, { index, revision, reason }].slice(-MAX_LISTED_UNCERTAIN);
    this.#uncertain = { count: count + 1, entries: latest };
  }
}

/** Membership changes can be ambiguous too, but no result of a replay contains the members. */
function isAmbiguous({ type }: Entry, { outcome }: Applied): boolean {
  return outcome.kind === 'ambiguous' && type === EntryType.Normal;
}

/** A write to one key. `record` is undefined for a delete. */
export interface KeyWrite {
  readonly key: ByteString;
  readonly record?: KeyRecord | undefined;
}

/** Yields the writes among an entry's changes, in the order in which etcd stored them. */
export function* writesOf(changes: readonly Change[]): Generator<KeyWrite> {
  for (const change of changes) {
    if (change.kind === 'put' || change.kind === 'delete') yield change;
    else if (change.kind === 'delete-keys') for (const key of change.keys) yield { key };
  }
}

/** A profile, and the last entry for which it holds if the membership stays the same. */
interface EraProfile extends SourceProfile {
  readonly membership: MembershipState;
  readonly lastIndex: number;
}

/**
 * Lists the ways in which the members may have applied entry `index`, the most likely first. An
 * upgrade is noticed after it has begun, so the next era's versions are possible too. Before the
 * first era, so is every patch release of the cluster's version.
 */
function profileAt(
  { eras, min_lease_ttl: minLeaseTtl }: SourceFacts,
  index: number,
  membership: MembershipState,
): EraProfile {
  const { clusterVersion, members } = membership;
  const era = eras.findLast(({ after }) => after < index);
  const next = eras.find(({ after }) => after >= index);
  const [seen = [], later = []] = [era?.versions, next?.versions];
  const minor = clusterVersion.replace(/\d+$/, '');
  const fits = (versions: readonly string[]): boolean =>
    versions.some(version => version.startsWith(minor));
  const isOutdated = seen.every(version => compareVersions(version, clusterVersion) < 0);
  const anyPatch = representativeReleases([clusterVersion]);
  const guesses = fits(later) ? [later, anyPatch] : [anyPatch, later];
  const candidates = (isOutdated ? guesses : [seen, later]).filter(({ length }) => length > 0);
  const voters = [...members.values()].filter(({ isLearner }) => !isLearner).length;
  const readings = (candidates.length > 0 ? candidates : [[]]).flatMap(
    versions => sourceProfile(versions, voters, minLeaseTtl).readings,
  );
  return { readings, minLeaseTtl, membership, lastIndex: next?.after ?? Number.POSITIVE_INFINITY };
}
