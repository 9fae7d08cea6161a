import { applyEntry } from '../../../apply/apply-entry.ts';
import type { SourceProfile } from '../../../apply/types.ts';
import { SyncerError } from '../../../base/errors/errors.ts';
import type { Applied } from '../../../base/model/changes.ts';
import type { Entry } from '../../../etcd/wire/types.ts';
import type { Steps } from '../../../mirror/source/stream.ts';
import type { SegmentedLog } from '../../../storage/log/segmented-log.ts';
import { ManyKeys } from '../../../storage/state/live-ahead.ts';
import type { State } from '../../../storage/state/state.ts';
import { ReadAhead } from './read-ahead.ts';
import type { Settler } from './settler.ts';

const READ_BYTES = 256 * 1024;

export interface RaftStepsOptions {
  readonly log: SegmentedLog;
  /** The state after the entry before the one that is being decided. */
  readonly state: State;
  /** Returns the profile by which the members have applied the next entry. */
  readonly profile: () => SourceProfile;
  readonly settler: Settler;
}

/** The committed entries of a raft log, and what etcd did with each of them. */
export class RaftSteps implements Steps<Entry> {
  readonly #options: RaftStepsOptions;
  readonly #entries: ReadAhead;

  constructor(options: RaftStepsOptions) {
    this.#options = options;
    this.#entries = new ReadAhead(options.log, READ_BYTES);
  }

  async read(from: number, to: number): Promise<readonly Entry[]> {
    const { base } = this.#options.log;
    if (from > base.index) return await this.#entries.read(from, to);
    const text = `the state is at entry ${from - 1}, the log begins behind ${base.index}`;
    throw new SyncerError('STATE_BEHIND_CHECKPOINT', text);
  }

  /** Returns a promise when the entry needs very many keys read, or is ambiguous and goes to the settler. */
  decide(entry: Entry): Applied | Promise<Applied> {
    const { state, profile, settler } = this.#options;
    const applying = applyInTurns(entry, state, settler.profileOf(entry, profile()));
    return applying instanceof Promise
      ? applying.then(applied => this.#settled(entry, applied))
      : this.#settled(entry, applying);
  }

  #settled(entry: Entry, applied: Applied): Applied | Promise<Applied> {
    if (applied.outcome.kind !== 'ambiguous') return applied;
    const { state, settler } = this.#options;
    return settler.settle(entry, applied, state, state.durable.index);
  }
}

/**
 * Decides what an entry did (`applyEntry`), synchronously for nearly every entry. Returns a promise when the entry
 * deletes so many keys that reading them would hold up the event loop: they are then read over several turns first. The
 * state must not advance until the promise has settled.
 */
export function applyInTurns(
  entry: Entry,
  state: State,
  profile: SourceProfile,
): Applied | Promise<Applied> {
  try {
    return applyEntry(entry, state, profile);
  } catch (error) {
    if (!(error instanceof ManyKeys)) throw error;
    return state.readAhead(error).then(() => applyInTurns(entry, state, profile));
  }
}
