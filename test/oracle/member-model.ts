import { applyEntry } from '../../src/apply/apply-entry.ts';
import { sameChanges } from '../../src/apply/readings.ts';
import { restartedUnderAlarm, semanticsOf, sourceProfile } from '../../src/apply/semantics.ts';
import type { SourceProfile } from '../../src/apply/types.ts';
import type { ByteString } from '../../src/base/model/bytes.ts';
import type { Applied, Change, KeyRecord } from '../../src/base/model/changes.ts';
import { describeEntry } from '../../src/etcd/wire/describe.ts';
import { decodePayload } from '../../src/etcd/wire/internal-raft-request.ts';
import { type Entry, EntryType, type Payload } from '../../src/etcd/wire/types.ts';
import { describeApplied } from '../apply/describe.ts';
import { MemoryState } from '../apply/memory-state.ts';
import { Tally } from './tally.ts';

/** In seconds, for etcd's default election timeout of 1 s. */
export const MIN_LEASE_TTL = 2;

/** A row that a change adds to the `key` bucket. */
export interface Row {
  readonly key: ByteString;
  readonly revision: number;
  readonly record: KeyRecord | undefined;
}

/**
 * Predicts one member's contents with `applyEntry`, using that member's own semantics: a proposer's
 * for the entries it proposed, unless it replays them after a restart, and a follower's otherwise.
 * Each entry is also applied as an outside observer would apply it. If the results differ, the
 * observer's outcome must be marked ambiguous.
 */
export class MemberModel {
  readonly id: bigint;
  readonly state = new MemoryState();
  readonly rows: Row[] = [];
  /** The entries since the last comparison, with their predicted effects. */
  readonly recent: (() => string)[] = [];
  /** Outcomes by kind of request. */
  readonly outcomes = new Tally();
  /** Entries whose effect cannot be determined from the log alone. */
  ambiguous = 0;
  /** Ambiguous entries that this member applied differently from the observer. */
  readonly diverged: string[] = [];
  /**
   * Entries that this member applied differently although `applyEntry` did not mark them ambiguous.
   */
  readonly unflagged: string[] = [];
  index = 0;
  readonly #version: string;
  readonly #outside: SourceProfile;
  /** After a restart, entries up to this index are replayed without a waiting client. */
  #replayedUpTo = 0;
  /**
   * The member started while an alarm was active, and still uses the applier chain that it built
   * then.
   */
  #startedUnderAlarm = false;

  constructor(id: bigint, version: string, voters: number) {
    this.id = id;
    this.#version = version;
    this.#outside = sourceProfile([version], voters, MIN_LEASE_TTL);
  }

  /**
   * Records a restart. The member replays the entries between the model's position and
   * `appliedBefore`.
   */
  restarted(appliedBefore: number): void {
    this.#replayedUpTo = appliedBefore;
    this.#startedUnderAlarm = this.state.alarms.alarms.some(({ type }) => type !== 0);
  }

  /** etcd 3.4 reapplies entries that are already in its database. */
  goBackTo(index: number): void {
    this.index = index;
  }

  apply(entry: Entry): void {
    const payload = payloadOf(entry);
    const kind = payload?.kind === 'v3' ? payload.request.kind : (payload?.kind ?? 'conf-change');
    const own = applyEntry(entry, this.state, this.#ownProfile(payload));
    const outside = applyEntry(entry, this.state, this.#outside);
    this.#checkAmbiguity(entry, own, outside);
    this.outcomes.add(kind, own.outcome.kind);
    if (own.outcome.kind === 'refused') this.outcomes.add(`${kind}: refused`, own.outcome.reason);
    this.recent.push(() => `${describeEntry(entry)} => ${describeApplied(own)}`);
    this.#record(own.changes);
    this.#trackAlarmChange(own.changes);
    this.state.advance(own.changes);
    this.index = entry.index;
  }

  /** Rows that compaction cannot have removed. */
  liveRows(): Row[] {
    return this.rows.filter(({ revision }) => revision > this.state.compactRevision);
  }

  #checkAmbiguity(entry: Entry, own: Applied, outside: Applied): void {
    const differs = !sameChanges(own.changes, outside.changes);
    if (outside.outcome.kind === 'ambiguous') {
      this.ambiguous += 1;
      if (differs) this.diverged.push(describeEntry(entry));
    } else if (differs) {
      this.unflagged.push(describeEntry(entry));
    }
  }

  #ownProfile(payload: Payload | undefined): SourceProfile {
    const release = semanticsOf(this.#version);
    const semantics = this.#startedUnderAlarm ? restartedUnderAlarm(release) : release;
    const proposer = payload?.kind === 'v3' && payload.header.id >> 48n === (this.id & 0xffffn);
    const waits = proposer && this.index >= this.#replayedUpTo;
    return {
      minLeaseTtl: MIN_LEASE_TTL,
      readings: [
        {
          name: waits ? 'the proposer' : 'a follower',
          semantics: {
            ...semantics,
            stripTopLevelRanges: semantics.stripTopLevelRanges && !waits,
          },
        },
      ],
    };
  }

  /**
   * A running member rebuilds its applier chain when the first alarm of a type is raised, or the
   * last is cleared.
   */
  #trackAlarmChange(changes: readonly Change[]): void {
    const before = new Set(this.state.alarms.alarms.map(({ type }) => type));
    for (const change of changes) {
      if (change.kind !== 'alarms') continue;
      const after = new Set(change.alarms.alarms.map(({ type }) => type));
      if (before.size !== after.size) this.#startedUnderAlarm = false;
    }
  }

  #record(changes: readonly Change[]): void {
    const revision = this.state.revision + 1;
    for (const change of changes) {
      if (change.kind === 'put')
        this.rows.push({ key: change.key, revision, record: change.record });
      if (change.kind === 'delete')
        this.rows.push({ key: change.key, revision, record: undefined });
      if (change.kind === 'delete-keys')
        for (const key of change.keys) this.rows.push({ key, revision, record: undefined });
    }
  }
}

function payloadOf({ type, data }: Entry): Payload | undefined {
  return type === EntryType.Normal ? decodePayload(data, { v2Requests: true }) : undefined;
}
