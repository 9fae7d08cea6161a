import { SyncerError } from '../base/errors/errors.ts';
import type { Applied, StateReader } from '../base/model/changes.ts';
import { WireError } from '../etcd/wire/cursor.ts';
import { decodePayload } from '../etcd/wire/internal-raft-request.ts';
import { type Entry, EntryType, type Payload } from '../etcd/wire/types.ts';
import { findUnknownField } from '../etcd/wire/unknown-fields.ts';
import { applyRequest, catchRefusal, NO_OP, toApplied } from './applier-stack.ts';
import { applyConfChange, applyV2, isV2Write } from './membership.ts';
import { CONF_CHANGE_SWITCHES, evaluateReadings, relevantSwitches } from './readings.ts';
import type { SourceProfile } from './types.ts';

/*
 * The raft log holds requests, not their results, so etcd-syncer re-executes each committed entry
 * against its local copy of the source's data. Start here, then read applier-stack.ts. The code is
 * pure: the same entry and state always produce the same changes.
 *
 * A few entries have different results on different members, for example on different etcd
 * releases. readings.ts compares the results of different readings.
 */

const UNREPLICATED_V2_WRITE: Applied = { outcome: { kind: 'left-out' }, changes: [] };

/**
 * Computes what a committed entry did at the source, given the state before it (EtcdServer.apply).
 * The state is not modified: the caller applies the returned changes. A write to the v2 store,
 * which is not replicated, has the outcome 'left-out', unlike a no-op, which wrote nothing.
 *
 * Throws SOURCE_ENTRY_UNKNOWN or POISON_TXN for an entry that would also crash every member.
 */
export function applyEntry(entry: Entry, state: StateReader, profile: SourceProfile): Applied {
  try {
    switch (entry.type) {
      case EntryType.Normal:
        if (profile.isNewer) refuseUnknownField(entry);
        return applyPayload(decodePayload(entry.data, decodeOptions(profile)), state, profile);
      case EntryType.ConfChange:
        return evaluateReadings(profile.readings, CONF_CHANGE_SWITCHES, semantics =>
          catchRefusal(() => toApplied(applyConfChange(entry.data, state.membership, semantics))),
        );
      default:
        // etcd never proposes joint consensus, and panics on such entries.
        throw new WireError(`unsupported entry type ${entry.type}`, 0);
    }
  } catch (error) {
    throw withEntryContext(entry, error);
  }
}

/** Computes what the decoded payload of a normal entry did. Throws POISON_TXN. */
export function applyPayload(
  payload: Payload,
  state: StateReader,
  profile: SourceProfile,
): Applied {
  if (payload.kind === 'empty') return NO_OP;
  if (payload.kind === 'v2') {
    const { method, path, value } = payload;
    const changes = applyV2(method, path, value, state.membership);
    return changes.length === 0 && isV2Write(method, path)
      ? UNREPLICATED_V2_WRITE
      : toApplied(changes);
  }
  const { request, header } = payload;
  const { readings, minLeaseTtl } = profile;
  return evaluateReadings(readings, relevantSwitches(request, state), semantics =>
    catchRefusal(() => applyRequest(request, header, state, semantics, minLeaseTtl)),
  );
}

/** Guessing what a newer version did with such a field could make the standby differ unnoticed. */
function refuseUnknownField({ index, term, data }: Entry): void {
  const field = findUnknownField(data);
  if (field === undefined) return;
  const message = `entry ${index} has ${field}, which the primary's version of etcd may know and this etcd-syncer does not`;
  throw new SyncerError('SOURCE_ENTRY_UNKNOWN', message, { index, term });
}

/** Allows v2 requests if any member may be running a version that decodes them. */
function decodeOptions({ readings }: SourceProfile): { readonly v2Requests: boolean } {
  return { v2Requests: readings.some(({ semantics }) => semantics.v2Requests) };
}

function withEntryContext({ index, term }: Entry, error: unknown): unknown {
  if (error instanceof WireError) {
    const message = `entry ${index} is not one that any etcd member could apply: ${error.message}`;
    return new SyncerError('SOURCE_ENTRY_UNKNOWN', message, { index, term }, { cause: error });
  }
  if (error instanceof SyncerError && error.code === 'POISON_TXN') {
    const message = `entry ${index}: ${error.message}`;
    return new SyncerError('POISON_TXN', message, { index, term }, { cause: error });
  }
  return error;
}
