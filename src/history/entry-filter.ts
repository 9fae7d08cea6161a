import { SyncerError } from '../base/errors/errors.ts';
import type { ByteString } from '../base/model/bytes.ts';
import type { Entry } from '../etcd/wire/types.ts';
import type { Replayed } from './replay/replay.ts';
import { payloadOf } from './request.ts';
import { type Interval, includes, type Selection } from './selection.ts';
import type { SourceFacts } from './store/source-facts.ts';

/** Applies a selection to the entries of one replay. */
export class EntryFilter {
  readonly #selection: Selection;
  readonly #indexes: Interval;
  readonly #facts: Pick<SourceFacts, 'source'>;

  /** @param indexes the entries within the selection's times */
  constructor(selection: Selection, indexes: Interval, facts: Pick<SourceFacts, 'source'> = {}) {
    this.#facts = facts;
    this.#selection = selection;
    this.#indexes = indexes;
  }

  /** True if neither this entry nor a later one is selected. */
  hasEnded({ entry, revision }: Replayed): boolean {
    const { to = revision } = this.#selection.revisions ?? {};
    return revision > to || (entry?.index ?? 0) > this.#indexes.to;
  }

  /** Tests the revision, the time and the user. Throws CONFIG_INVALID if the user is not recorded. */
  selects(replayed: Replayed): boolean {
    const { revisions, users } = this.#selection;
    const { entry, revision } = replayed;
    if (revisions !== undefined && !includes(revisions, revision)) return false;
    if (entry !== undefined && !includes(this.#indexes, entry.index)) return false;
    if (users === undefined) return true;
    if (this.#facts.source === 'watch') {
      const text = `revision ${revision} was recorded through a watch, which does not show who wrote it: leave out --user`;
      throw new SyncerError('CONFIG_INVALID', text);
    }
    if (entry !== undefined) return users.includes(userOf(entry));
    const text = `etcd does not store who wrote revision ${revision}: leave out --user, or read a history or a WAL that has it`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
}

function userOf(entry: Entry): ByteString {
  const payload = payloadOf(entry);
  return payload?.kind === 'v3' ? payload.header.username : ('' as ByteString);
}
