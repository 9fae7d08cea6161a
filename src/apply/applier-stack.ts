import { AlarmType, isRaised } from '../base/model/alarms.ts';
import type { Applied, Change, StateReader } from '../base/model/changes.ts';
import { requestRange } from '../base/model/ranges.ts';
import { kindsWith } from '../etcd/wire/request-traits.ts';
import type { Request } from '../etcd/wire/types.ts';
import { applyAlarm } from './alarm.ts';
import { type Caller, checkAdmin } from './auth/permissions.ts';
import { checkRequest, needsAdmin } from './auth/request-checks.ts';
import { applyAuth } from './auth/store.ts';
import {
  applyCompaction,
  applyDeleteRange,
  applyPut,
  applyTxn,
  costsQuota,
  withoutTopLevelRanges,
} from './kv.ts';
import { applyLeaseCheckpoint, applyLeaseGrant, applyLeaseRevoke } from './lease.ts';
import { applyClusterVersion, applyMemberAttributes } from './membership.ts';
import { Refusal } from './refusal.ts';
import type { Semantics } from './types.ts';

/*
 * Re-executes a committed v3 request to find the changes that it made at the source. A request in
 * the log can still fail when it is applied, on a permission or an alarm, so this mirrors etcd's
 * chain of appliers. `Semantics` holds the behavior that differs between etcd releases, and a
 * `Refusal` is thrown where etcd would return an error to the client.
 */

const APPLIED = { kind: 'applied' } as const;
const NO_CHANGES: readonly Change[] = [];

/** The result of an entry that succeeds without changing anything. */
export const NO_OP: Applied = { outcome: { kind: 'none' }, changes: NO_CHANGES };

/** Wraps a list of changes as an entry's result. */
export function toApplied(changes: readonly Change[]): Applied {
  return changes.length === 0 ? NO_OP : { outcome: APPLIED, changes };
}

/** Runs `apply`, and turns a thrown Refusal into a 'refused' result. */
export function catchRefusal(apply: () => Applied): Applied {
  try {
    return apply();
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    return { outcome: { kind: 'refused', reason: error.message }, changes: NO_CHANGES };
  }
}

/**
 * Applies a v3 request as a member with these semantics would. Top-level ranges are dropped first,
 * and then the appliers run from the outside in: admin, corrupt, capped, auth, backend (etcdserver
 * apply: uberApplier, authApplierV3, applierV3Corrupt, applierV3Capped, applierV3backend). The
 * quota applier never affects the outcome.
 *
 * Throws Refusal if etcd rejects the request, or POISON_TXN if it crashes the member.
 *
 * @param minLeaseTtl in seconds
 */
export function applyRequest(
  original: Request,
  caller: Caller,
  state: StateReader,
  semantics: Semantics,
  minLeaseTtl: number,
): Applied {
  const request =
    original.kind === 'txn' && semantics.stripTopLevelRanges
      ? withoutTopLevelRanges(original)
      : original;
  const authOn = isApplierActive('auth', state, semantics);
  if (authOn && needsAdmin(request, semantics)) checkAdmin(state.auth, caller);
  if (isApplierActive('corrupt', state, semantics)) refuseWhenCorrupt(request);
  if (isApplierActive('capped', state, semantics)) refuseWhenCapped(request, semantics);
  if (authOn) checkRequest(request, caller, state, semantics);
  return applyToBackend(request, state, semantics, minLeaseTtl);
}

/**
 * True if this applier is in the stack. In 3.4 and 3.5, an alarm raised at run time replaces the
 * applier of an earlier alarm, and before 3.5.36 that of auth too. Later versions, and restarted
 * members, build the stack from the stored alarms.
 */
function isApplierActive(
  applier: 'auth' | 'corrupt' | 'capped',
  { auth, alarms }: StateReader,
  { alarmReplacesApplier, alarmDropsAuth }: Semantics,
): boolean {
  if (applier === 'auth') {
    return auth.enabled && !(alarmDropsAuth && alarms.runtimeApplier !== 'normal');
  }
  if (alarmReplacesApplier) return alarms.runtimeApplier === applier;
  return isRaised(alarms, applier === 'corrupt' ? AlarmType.Corrupt : AlarmType.NoSpace);
}

const REFUSED_WHEN_CORRUPT = kindsWith('corrupt');
const REFUSED_WHEN_CAPPED = kindsWith('nospace');

function refuseWhenCorrupt(request: Request): void {
  if (REFUSED_WHEN_CORRUPT.has(request.kind)) throw new Refusal('corrupt cluster');
}

/** "Capped" is etcd's name for the applier that is used under a NOSPACE alarm. */
function refuseWhenCapped(request: Request, semantics: Semantics): void {
  const refused =
    REFUSED_WHEN_CAPPED.has(request.kind) &&
    (request.kind !== 'txn' || costsQuota(request, semantics.nospaceCountsNestedPuts));
  if (refused) throw new Refusal('database space exceeded');
}

/** Applies a request that has passed the checks of permissions and alarms. Throws Refusal. */
export function applyToBackend(
  request: Request,
  state: StateReader,
  semantics: Semantics,
  minLeaseTtl: number,
): Applied {
  switch (request.kind) {
    case 'put':
      return { outcome: APPLIED, changes: applyPut(request, state) };
    case 'delete-range': {
      const range = requestRange(request.key, request.rangeEnd);
      const result = toApplied(applyDeleteRange(request, state));
      // The destination is sent the range if there are too many keys to delete individually.
      return range === undefined || result.changes.length === 0 ? result : { ...result, range };
    }
    case 'txn':
      return toApplied(applyTxn(request, state));
    case 'compaction':
      return toApplied(applyCompaction(request.revision, state));
    case 'lease-grant':
      return toApplied(applyLeaseGrant(request, state, minLeaseTtl));
    case 'lease-revoke':
      return toApplied(applyLeaseRevoke(request.id, state));
    case 'lease-checkpoint':
      return toApplied(applyLeaseCheckpoint(request, state));
    case 'alarm':
      return toApplied(applyAlarm(request, state, semantics));
    case 'cluster-version-set':
      return toApplied(applyClusterVersion(request.version, state.membership));
    case 'cluster-member-attr-set': {
      const { memberId, name, clientUrls } = request;
      return toApplied(applyMemberAttributes(memberId, name, clientUrls, state.membership));
    }
    case 'range':
    case 'authenticate':
    case 'auth-status':
    case 'downgrade-info-set':
    case 'downgrade-version-test':
      return NO_OP;
    default:
      return toApplied(applyAuth(request, state.auth, semantics));
  }
}
