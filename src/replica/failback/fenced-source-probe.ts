import { orAborted } from '../../base/util/or-aborted.ts';
import { startRepeating } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { learnerIn } from '../member-lists/learner-mark.ts';
import { withSourceAsStandby } from '../records/direction.ts';
import { urlsOf } from '../records/known-clusters.ts';
import { findStrayMembers, type StrayMembers } from './stray-members.ts';

const POLL_MS = 5_000;

/** Finds the virtual members that a switchover has left in the source, once its record is lost. */
export class FencedSourceProbe {
  readonly #context: () => Context | undefined;
  #last: readonly string[] | undefined;
  /** A source that has just started serves old lists, so one poll proves nothing. */
  #confirmed: readonly string[] | undefined;

  /** @param context of the current direction; undefined while the source feeds it, or an operation is recorded */
  constructor(context: () => Context | undefined) {
    this.#context = context;
  }

  /** Of the source's real members. */
  get peerUrls(): readonly string[] | undefined {
    return this.#confirmed && this.#context() && this.#confirmed;
  }

  start(): AsyncDisposable {
    return startRepeating(signal => this.#poll(signal), POLL_MS);
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const context = this.#context();
    // It rejects only when the process stops.
    const found = context && (await orAborted(findFenced(context), signal).catch(() => undefined));
    const peerUrls = found && urlsOf(found.real, 'peerUrls');
    this.#confirmed = this.#last && peerUrls;
    this.#last = peerUrls;
  }
}

async function findFenced(context: Context): Promise<StrayMembers | undefined> {
  const source = await findStrayMembers(context);
  if (source === undefined || learnerIn(source.members) === undefined) return source;
  // A seeded source is the standby of the other direction, whose own source may be fenced.
  const other = await findStrayMembers({ ...context, config: withSourceAsStandby(context.config) });
  return other && learnerIn(other.members) === undefined ? other : undefined;
}
