import { createHash } from 'node:crypto';
import {
  type PlainState,
  stateOfFile,
  stateOfLog,
  withoutClientUrls,
} from '../storage/snapshot/compare.ts';
import type { ParsedSnapshot } from '../storage/snapshot/file.ts';
import { differences } from './differences.ts';
import type { OracleLoad } from './load.ts';
import type { MemberModel, Row } from './member-model.ts';
import type { Tally } from './tally.ts';

/** A member's state, and the writes of each entry that compaction has not removed. */
export interface Contents {
  readonly state: PlainState;
  /** Rows of the `key` bucket after the compacted revision, in order. */
  readonly rows: readonly unknown[];
}

/** The contents that the model predicts for the member. */
export function contentsOfModel(model: MemberModel, version: string): Contents {
  const state = onlyStoredFields(version, stateOfLog(model.state));
  return { state, rows: model.liveRows().map(plain) };
}

/**
 * The contents of the member's database, with values that the log cannot determine marked as
 * unknown.
 */
export function contentsOfFile(
  file: ParsedSnapshot,
  predicted: Contents,
  version: string,
): Contents {
  const state = withUnknownHashes(onlyStoredFields(version, stateOfFile(file)), predicted.state);
  const rows = file.rows.filter(({ revision }) => revision > state.compactRevision);
  return { state, rows: rows.map(plain) };
}

/**
 * Compares a member's database with its model, field by field and row by row, and returns the
 * differences.
 */
export function compareWithModel(
  model: MemberModel,
  file: ParsedSnapshot,
  version: string,
): string[] {
  const predicted = contentsOfModel(model, version);
  const etcd = contentsOfFile(file, predicted, version);
  const found = differences(etcd.state, predicted.state);
  if (etcd.state.compactRevision !== predicted.state.compactRevision) return found;
  return [...found, ...rowDifferences(etcd.rows, predicted.rows)];
}

/** Removes whatever this release does not store in its buckets. */
function onlyStoredFields(version: string, state: PlainState): PlainState {
  // This patch release keeps published member attributes only in its v2 store.
  return version === '3.5.16' ? withoutClientUrls(state) : state;
}

/** Where the log does not determine a password hash, any hash of bcrypt's length is accepted. */
function withUnknownHashes(etcd: PlainState, predicted: PlainState): PlainState {
  const users = [...etcd.auth.users].map(([name, user]) => {
    const isUnknown = predicted.auth.users.get(name)?.password === 'unknown';
    const isHash = user.password !== 'unknown' && user.password.length === BCRYPT_BYTES;
    return [name, isUnknown && isHash ? { ...user, password: 'unknown' as const } : user] as const;
  });
  return { ...etcd, auth: { ...etcd.auth, users: new Map(users) } };
}

const BCRYPT_BYTES = 60;

/** Reports only the first row that differs, since all later rows may be shifted. */
function rowDifferences(etcd: readonly unknown[], predicted: readonly unknown[]): string[] {
  const length = Math.max(etcd.length, predicted.length);
  for (let i = 0; i < length; i += 1) {
    const found = differences(etcd[i], predicted[i]);
    if (found.length > 0) return found.map(text => `row ${i + 1} of ${length}: ${text}`);
  }
  return [];
}

function plain(row: Row): unknown {
  if (row.record === undefined) return row;
  const { value } = row.record;
  const digest = createHash('sha256').update(value).digest('hex').slice(0, 12);
  return { ...row, record: { ...row.record, value: `${value.length} bytes, ${digest}` } };
}

/**
 * Kinds whose entries do not all come from the load, or whose rejection changes nothing and is not
 * modelled.
 */
const NOT_COUNTED = new Set(['lease-revoke', 'user-get', 'role-get', 'authenticate']);

/**
 * Checks that etcd and the model agree on how many requests of each kind succeeded. A rejection
 * that the model mistakes for a successful no-op would not show in any database.
 */
export function countDifferences(load: OracleLoad, outcomes: Tally): string[] {
  if (load.unanswered > 0) return [];
  return load.answers.kinds
    .filter(kind => outcomes.of(kind).size > 0 && !NOT_COUNTED.has(kind))
    .flatMap(kind => {
      const ok = load.answers.count(kind, 'ok');
      const predicted = outcomes.count(kind, 'applied') + outcomes.count(kind, 'none');
      return ok === predicted
        ? []
        : [`${kind}: etcd returned ok ${ok} times, the model predicts ${predicted}`];
    });
}
