import { createHash } from 'node:crypto';
import type { Etcd3 } from 'etcd3';
import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { AuthState, KeyRecord, MembershipState } from '../../../src/base/model/changes.ts';
import type { MemoryState } from '../../apply/memory-state.ts';
import type { ParsedSnapshot } from './file.ts';

type PlainRecord = Omit<KeyRecord, 'value'> & { readonly value: string };

/** A state as plain values, so that states from a snapshot and from the log can be compared. */
export interface PlainState {
  readonly revision: number;
  readonly compactRevision: number;
  readonly keys: ReadonlyMap<ByteString, PlainRecord>;
  readonly leases: ReadonlyMap<bigint, { readonly ttl: number; readonly remainingTtl: number }>;
  readonly attachments: ReadonlyMap<bigint, readonly ByteString[]>;
  readonly auth: AuthState;
  readonly alarms: readonly string[];
  readonly membership: MembershipState;
}

const plain = ({ value, ...record }: KeyRecord): PlainRecord => ({
  ...record,
  value: digest(value),
});

/** Shortens a value to keep test diffs readable. */
const digest = (value: Uint8Array): string =>
  `${value.length} bytes, ${createHash('sha256').update(value).digest('hex').slice(0, 12)}`;

const byKey = <K extends string | bigint, V>(entries: Iterable<readonly [K, V]>): Map<K, V> =>
  new Map([...entries].sort(([a], [b]) => (a < b ? -1 : 1)));

/** Builds the state by applying a snapshot's rows in order. */
export function stateOfFile({ meta, rows, leases }: ParsedSnapshot): PlainState {
  const keys = new Map<ByteString, PlainRecord>();
  for (const { key, record } of rows) {
    if (record === undefined) keys.delete(key);
    else keys.set(key, plain(record));
  }
  const leasesById = new Map(leases);
  const attachments = new Map<bigint, ByteString[]>();
  for (const key of [...keys.keys()].sort()) {
    const lease = keys.get(key)?.lease ?? 0n;
    if (!leasesById.has(lease)) continue;
    attachments.set(lease, [...(attachments.get(lease) ?? []), key]);
  }
  return {
    revision: meta.revision,
    compactRevision: meta.compactRevision,
    keys: byKey(keys),
    leases: byKey(leasesById),
    attachments: byKey(attachments),
    auth: meta.auth,
    alarms: meta.alarms.map(alarmText).sort(),
    membership: meta.membership,
  };
}

/** Converts a state that was built by replaying the log. */
export function stateOfLog(state: MemoryState): PlainState {
  const attachments = new Map<bigint, readonly ByteString[]>();
  for (const [id] of state.leases()) {
    const keys = [...state.scanAttachments(id)];
    if (keys.length > 0) attachments.set(id, keys);
  }
  return {
    revision: state.revision,
    compactRevision: state.compactRevision,
    keys: new Map(
      [...state.scanKeys('' as ByteString, undefined)].map(([key, record]) => [key, plain(record)]),
    ),
    leases: byKey(state.leases()),
    attachments: byKey(attachments),
    auth: state.auth,
    alarms: state.alarms.alarms.map(alarmText).sort(),
    membership: state.membership,
  };
}

/**
 * Masks passwords, because a 3.4 log does not contain the hashes that members store. Even a user
 * without a password may have one.
 */
export function withoutPasswords(state: PlainState): PlainState {
  const users = [...state.auth.users].map(
    ([name, user]) =>
      [
        name,
        { ...user, password: user.password.length === 0 ? user.password : ('unknown' as const) },
      ] as const,
  );
  return { ...state, auth: { ...state.auth, users: new Map(users) } };
}

export function withoutClientUrls(state: PlainState): PlainState {
  const members = [...state.membership.members].map(
    ([id, member]) => [id, { ...member, clientUrls: [] }] as const,
  );
  return { ...state, membership: { ...state.membership, members: new Map(members) } };
}

function alarmText({ memberId, type }: { readonly memberId: bigint; readonly type: number }) {
  return `${memberId.toString(16)} ${type}`;
}

/** Reads all keys and their fields with an independent client. */
export async function keysOf(client: Etcd3): Promise<Map<ByteString, PlainRecord>> {
  const { kvs } = await client.getAll().exec();
  return new Map(
    kvs.map(kv => [
      kv.key.toString('latin1') as ByteString,
      {
        createRevision: Number(kv.create_revision),
        modRevision: Number(kv.mod_revision),
        version: Number(kv.version),
        lease: BigInt(kv.lease),
        value: digest(kv.value),
      },
    ]),
  );
}
