import { SyncerError } from '../base/errors/errors.ts';
import { AlarmType, isRaised } from '../base/model/alarms.ts';
import { compareBytes } from '../base/model/bytes.ts';
import type { Alternative, Applied, Change, StateReader } from '../base/model/changes.ts';
import type { Request, RequestOp } from '../etcd/wire/types.ts';
import type { Reading, Semantics } from './types.ts';

type Switch = keyof Semantics;

const NONE: readonly Switch[] = [];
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
 * The switches that can decide what this request does to this state. Empty for nearly every entry, which
 * is then evaluated once.
 */
export function relevantSwitches(request: Request, state: StateReader): readonly Switch[] {
  const own = switchesOf(request, state.auth.enabled);
  if (state.alarms.alarms.length === 0) return own;
  const switches = [...own];
  if (request.kind === 'txn') switches.push('nospaceCountsNestedPuts');
  if (restartsMatter(state)) switches.push('alarmDropsAuth');
  return switches;
}

/**
 * True when a member that was restarted under the alarm may act differently from one that saw it being raised. With auth
 * off and one type of alarm it does not: then no entry is evaluated twice, such as the large deletes that make room.
 */
function restartsMatter({ auth, alarms }: StateReader): boolean {
  const { runtimeApplier } = alarms;
  return (
    auth.enabled ||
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
      const isRange = ({ kind }: { readonly kind: string }): boolean => kind === 'range';
      const ranges = request.success.some(isRange) || request.failure.some(isRange) ? RANGES : NONE;
      if (!authOn) return ranges;
      const isPlain =
        request.success.every(isCheckedAlike) && request.failure.every(isCheckedAlike);
      return [...ranges, ...(isPlain ? ACCESS : TXN_AUTH)];
    }
    case 'role-grant-permission':
      return ['invalidPermissionRefused', 'sortsAsGo119'];
    case 'user-add':
    case 'user-change-password':
      return ['plaintextPasswords', 'longPasswordRefused'];
    case 'alarm':
      return ['storesNoneAlarm'];
    default:
      return NONE;
  }
}

/** True when auth checks this operation of a transaction in the same way in all releases. */
function isCheckedAlike(op: RequestOp): boolean {
  return op.kind === 'put' ? op.lease === 0n && !op.prevKv : op.kind !== 'txn';
}

/** The switches that conf changes depend on. */
export const CONF_CHANGE_SWITCHES: readonly Switch[] = ['updateNodeKeepsLearner', 'maxLearners'];

/** The reading to take by default. */
export function firstReading([first]: readonly Reading[]): Reading {
  if (first === undefined) throw new SyncerError('INTERNAL', 'no reading to apply entries by');
  return first;
}

/**
 * Evaluates an entry by the first reading, and by the others as far as `switches` tell them apart from
 * those before. Equal changes make an ordinary result, different ones an ambiguous one with the first
 * reading's changes. Of readings that the switches don't tell apart the first one is named.
 */
export function evaluateReadings(
  readings: readonly Reading[],
  switches: readonly Switch[],
  evaluate: (semantics: Semantics) => Applied,
): Applied {
  const first = firstReading(readings);
  if (switches.length === 0) return evaluate(first.semantics);
  const taken = survived(() => evaluate(first.semantics));
  if (taken === undefined) {
    // Members with the first reading have crashed: the readings of those that go on decide, perhaps after an upgrade.
    const others = toldApart(readings, switches).filter(reading => reading !== first);
    return others.length === 0
      ? evaluate(first.semantics)
      : evaluateReadings(others, switches, evaluate);
  }
  const differing: string[] = [];
  const alternatives: Alternative[] = [];
  for (const reading of toldApart(readings, switches)) {
    if (reading === first) continue;
    const other = survived(() => evaluate(reading.semantics));
    if (other !== undefined && sameChanges(taken.changes, other.changes)) continue;
    differing.push(reading.name);
    if (other === undefined) continue;
    // Readings with equal changes count as one: asking a member can't tell them apart.
    if (alternatives.some(({ applied }) => sameChanges(applied.changes, other.changes))) continue;
    alternatives.push({ reading: reading.name, applied: other });
  }
  if (differing.length === 0) return taken;
  const outcome = { kind: 'ambiguous', readings: differing, taken: first.name } as const;
  return {
    ...taken,
    outcome,
    alternatives: [{ reading: first.name, applied: taken }, ...alternatives],
  };
}

/** Cache of `toldApart`, by readings and switches: there may be dozens of readings, and each entry of a catch-up asks. */
const TOLD_APART = new WeakMap<readonly Reading[], Map<string, readonly Reading[]>>();

/** One reading for each setting of the switches, the first that has it. */
function toldApart(readings: readonly Reading[], switches: readonly Switch[]): readonly Reading[] {
  const known = TOLD_APART.get(readings) ?? new Map<string, readonly Reading[]>();
  TOLD_APART.set(readings, known);
  const by = switches.join();
  const found = known.get(by);
  if (found !== undefined) return found;
  const settings = new Map<string, Reading>();
  for (const reading of readings) {
    const setting = switches.map(name => String(reading.semantics[name])).join();
    if (!settings.has(setting)) settings.set(setting, reading);
  }
  const apart = [...settings.values()];
  known.set(by, apart);
  return apart;
}

/** Evaluates a reading; undefined when members with that reading crash. */
function survived(evaluate: () => Applied): Applied | undefined {
  try {
    return evaluate();
  } catch (error) {
    if (error instanceof SyncerError && error.code === 'POISON_TXN') return undefined;
    throw error;
  }
}

/** True when two lists of changes move the state the same way. */
export function sameChanges(a: readonly Change[], b: readonly Change[]): boolean {
  return deepEqual(a, b);
}

function deepEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  // Compared like any other object, each byte would be a named field.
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
