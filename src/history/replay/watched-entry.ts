import { applyToBackend, catchRefusal } from '../../apply/applier-stack.ts';
import { semanticsOf } from '../../apply/semantics.ts';
import { SyncerError } from '../../base/errors/errors.ts';
import type { Applied, StateReader } from '../../base/model/changes.ts';
import type { Entry } from '../../etcd/wire/types.ts';
import { payloadOf } from '../request.ts';

/** The requests are composed for this release, whichever the source has. An older one accepts any permission. */
const SEMANTICS = { ...semanticsOf('3.6.0'), invalidPermissionRefused: false };

/**
 * Applies an entry that src/watch/record has composed. The source has accepted what it describes,
 * so permissions and alarms do not apply. Throws HISTORY_DAMAGED unless it leads to the revision
 * that its ID names.
 */
export function applyWatchedEntry(entry: Entry, state: StateReader): Applied {
  const payload = payloadOf(entry);
  if (payload?.kind === 'v3') {
    const applied = catchRefusal(() => applyToBackend(payload.request, state, SEMANTICS, 0));
    const { revision } = applied.changes.findLast(change => change.kind === 'revision') ?? state;
    if (revision === Number(payload.header.id)) return applied;
  }
  const text = `the history cannot be replayed beyond revision ${state.revision}, because the next recorded event does not fit the data`;
  throw new SyncerError('HISTORY_DAMAGED', text);
}
