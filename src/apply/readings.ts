import { SyncerError } from '../base/errors/errors.ts';
import { AlarmType, isRaised } from '../base/model/alarms.ts';
import { compareBytes } from '../base/model/bytes.ts';
import type { Alternative, Applied, Change, StateReader } from '../base/model/changes.ts';
import type { KindWith } from '../etcd/wire/request-traits.ts';
import type { Request, RequestOp } from '../etcd/wire/types.ts';
import type { Reading, Semantics } from './types.ts';

/* Detects entries that the source's members may have applied differently. */

type Switch = keyof Semantics;

const NONE: readonly Switch[] = [];
// The switches that affect a transaction's ranges, and the auth checks of a key, of a lease and of
// a whole transaction.
const RANGES: readonly Switch[] = ['stripTopLevelRanges'];
const ACCESS: readonly Switch[] = ['permissionsSortedByEnd'];
const LEASE_RULE: readonly Switch[] = ['adminLeaseShortcut', 'permissionsSortedByEnd'];
const TXN_AUTH: readonly Switch[] = [
  'nestedTxnAuth',
  'putInTxnAuth',
  'adminLeaseShortcut',
  'permissionsSortedByEnd',
];

/**
 * Returns the switches that can affect this request's outcome in this state. The list is empty for
 * nearly every entry, which is then evaluated only once.
 */
export function relevantSwitches(request: Request, state: StateReader): readonly Switch[] {
  const requestSwitches = switchesOf(request, state.auth.enabled);
  if (state.alarms.alarms.length === 0) return requestSwitches;
  const switches = [...requestSwitches];
  if (request.kind === 'txn') switches.push('nospaceCountsNestedPuts');
  if (state.auth.enabled) switches.push('alarmDropsAuth');
  if (hasUnenforcedAlarm(state)) switches.push('alarmReplacesApplier');
  return switches;
}

/**
 * True if a member that restarted enforces other alarms than one that saw them being raised. With
 * only one alarm type it does not, which avoids evaluating entries twice, notably the large deletes
 * that free up space.
 */
function hasUnenforcedAlarm({ alarms }: StateReader): boolean {
  const { runtimeApplier } = alarms;
  return (
    isRaised(alarms, AlarmType.NoSpace) !== (runtimeApplier === 'capped') ||
    isRaised(alarms, AlarmType.Corrupt) !== (runtimeApplier === 'corrupt')
  );
}

function switchesOf(request: Request, authOn: boolean): readonly Switch[] {
  switch (request.kind) {
    case 'put':
      if (!authOn) return NONE;
      return request.lease === 0n ? ACCESS : LEASE_RULE;
    case 'delete-range':
      return authOn ? ACCESS : NONE;
    case 'lease-revoke':
      return authOn ? LEASE_RULE : NONE;
    case 'txn': {
      // A range affects the changes only by failing, which needs a revision or an auth check.
      const mayFail = (op: RequestOp): boolean =>
        op.kind === 'range' && (authOn || op.revision !== 0n);
      const ranges = request.success.some(mayFail) || request.failure.some(mayFail) ? RANGES : NONE;
      if (!authOn) return ranges;
      const isUniform =
        request.success.every(hasUniformAuth) && request.failure.every(hasUniformAuth);
      return [...ranges, ...(isUniform ? ACCESS : TXN_AUTH)];
    }
    case 'role-grant-permission':
      return ['invalidPermissionRefused', 'goVersion'];
    case 'user-add':
    case 'user-change-password':
      return ['plaintextPasswords', 'longPasswordRefused'];
    case 'alarm':
      return ['storesNoneAlarm'];
    case 'range':
    case 'compaction':
    case 'lease-grant':
    case 'lease-checkpoint':
      return NONE;
    default:
      request.kind satisfies KindWith<'admin' | 'query' | 'local'>;
      return NONE;
  }
}

/** True if all releases apply the same auth checks to this transaction operation. */
function hasUniformAuth(op: RequestOp): boolean {
  return op.kind === 'put' ? op.lease === 0n && !op.prevKv : op.kind !== 'txn';
}

/** The switches that conf changes depend on. */
export const CONF_CHANGE_SWITCHES: readonly Switch[] = ['updateNodeKeepsLearner', 'maxLearners'];

/**
 * Returns the reading that is used unless a member shows otherwise. `sourceProfile` lists it first.
 */
export function defaultReading([first]: readonly Reading[]): Reading {
  if (first === undefined)
    throw new SyncerError('INTERNAL', 'no reading is available to apply entries');
  return first;
}

/**
 * Evaluates an entry under the default reading, and under one further reading for each distinct
 * combination of values of `switches`. If the changes are all equal, the result is a normal one.
 * Otherwise it is ambiguous: it carries the default reading's changes, and lists all results in
 * `alternatives`. Readings with the same values are reported under the name of the first.
 */
export function evaluateReadings(
  readings: readonly Reading[],
  switches: readonly Switch[],
  evaluate: (semantics: Semantics) => Applied,
): Applied {
  const first = defaultReading(readings);
  if (switches.length === 0) return evaluate(first.semantics);
  const byDefault = unlessMemberCrashes(() => evaluate(first.semantics));
  if (byDefault === undefined) {
    // Members with the default reading crashed on this entry. The outcome is that of the members
    // that survived it, possibly after an upgrade.
    const others = distinctReadings(readings, switches).filter(reading => reading !== first);
    return others.length === 0
      ? evaluate(first.semantics)
      : evaluateReadings(others, switches, evaluate);
  }
  const differing: string[] = [];
  const alternatives: Alternative[] = [];
  for (const reading of distinctReadings(readings, switches)) {
    if (reading === first) continue;
    const other = unlessMemberCrashes(() => evaluate(reading.semantics));
    if (other !== undefined && sameChanges(byDefault.changes, other.changes)) continue;
    differing.push(reading.name);
    if (other === undefined) continue;
    // Readings with equal changes count as one, because querying a member cannot distinguish them.
    if (alternatives.some(({ applied }) => sameChanges(applied.changes, other.changes))) continue;
    alternatives.push({ reading: reading.name, applied: other });
  }
  if (differing.length === 0) return byDefault;
  const outcome = { kind: 'ambiguous', readings: differing, taken: first.name } as const;
  return {
    ...byDefault,
    outcome,
    alternatives: [{ reading: first.name, applied: byDefault }, ...alternatives],
  };
}

/**
 * Cache for `distinctReadings`. There may be dozens of readings, and it is called for every entry
 * during a catch-up.
 */
const DISTINCT_READINGS = new WeakMap<readonly Reading[], Map<string, readonly Reading[]>>();

/** Returns the first reading for each distinct combination of values of the switches. */
function distinctReadings(
  readings: readonly Reading[],
  switches: readonly Switch[],
): readonly Reading[] {
  const cache = DISTINCT_READINGS.get(readings) ?? new Map<string, readonly Reading[]>();
  DISTINCT_READINGS.set(readings, cache);
  const cacheKey = switches.join();
  const found = cache.get(cacheKey);
  if (found !== undefined) return found;
  const settings = new Map<string, Reading>();
  for (const reading of readings) {
    const setting = switches.map(name => String(reading.semantics[name])).join();
    if (!settings.has(setting)) settings.set(setting, reading);
  }
  const distinct = [...settings.values()];
  cache.set(cacheKey, distinct);
  return distinct;
}

/** Returns undefined if the entry crashes members with this reading. */
function unlessMemberCrashes(evaluate: () => Applied): Applied | undefined {
  try {
    return evaluate();
  } catch (error) {
    if (error instanceof SyncerError && error.code === 'POISON_TXN') return undefined;
    throw error;
  }
}

/** True if two lists of changes are identical. */
export function sameChanges(a: readonly Change[], b: readonly Change[]): boolean {
  return deepEqual(a, b);
}

function deepEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  // The generic comparison below would treat each byte as a named property.
  if (a instanceof Uint8Array) return b instanceof Uint8Array && compareBytes(a, b) === 0;
  if (Array.isArray(a)) {
    return Array.isArray(b) && a.length === b.length && a.every((item, i) => deepEqual(item, b[i]));
  }
  if (a instanceof Map) {
    if (!(b instanceof Map) || a.size !== b.size) return false;
    return [...a].every(([key, value]) => b.has(key) && deepEqual(value, b.get(key)));
  }
  if (a instanceof Set) {
    return b instanceof Set && a.size === b.size && [...a].every(value => b.has(value));
  }
  const keys = Object.keys(a);
  if (keys.length !== Object.keys(b).length) return false;
  return keys.every(key => Object.hasOwn(b, key) && deepEqual(field(a, key), field(b, key)));
}

function field(value: object, key: string): unknown {
  return (value as Readonly<Record<string, unknown>>)[key];
}
