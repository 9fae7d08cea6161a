import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { NEW_AUTH_STATE } from '../../../src/base/model/auth.ts';
import { type ByteString, utf8ToByteString as bytes } from '../../../src/base/model/bytes.ts';
import type { User } from '../../../src/base/model/changes.ts';
import { KeyFilter } from '../../../src/base/model/key-filter.ts';
import { txnLimits } from '../../../src/config/txn-limits.ts';
import { toLong } from '../../../src/etcd/client/int64.ts';
import type { KeyContent } from '../../../src/etcd/paging/page-cursor.ts';
import { AuthWriter } from '../../../src/mirror/writer/auth/auth-writer.ts';
import type { DestinationParts } from '../../../src/mirror/writer/parts.ts';
import type { KeyOp } from '../../../src/mirror/writer/planner/key-op.ts';
import { Repair, type RepairOptions } from '../../../src/mirror/writer/repair.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { PERMITS } from '../../clusters/overwrite/permits.ts';
import { asWriter } from '../../kit/unguarded.ts';

const logger = createLogger({ level: 'fatal', format: 'json' });
const ALICE = bytes('alice');

const filter = new KeyFilter({
  prefixes: [],
  excludePrefixes: [],
  destPrefix: undefined,
  checkpointPrefix: bytes('cp/'),
});

/** Repairs alice, who lacks a role at the destination, and returns the requests sent. */
async function repairAlice(version: string, password: User['password']): Promise<string[]> {
  const sent: string[] = [];
  // The client cannot list all users and roles: each would cost a request, and there may be many.
  const client = {
    supports: async () => !version.startsWith('3.4'),
    userRoles: async (name: ByteString) => {
      expect(name).toBe(ALICE);
      return [];
    },
    auth: async (method: string) => {
      sent.push(method);
    },
  };
  const auth = new AuthWriter({
    client,
    logger,
    keepUsers: [],
    held: { items: [], hold: () => true, resolve: () => 0 },
    onUnanswered: () => undefined,
  } as unknown as ConstructorParameters<typeof AuthWriter>[0]);
  auth.writer = asWriter(client);
  const state = new MemoryState();
  const alice = { name: ALICE, password, roles: [bytes('reader')], noPassword: false };
  state.auth = { ...NEW_AUTH_STATE, users: new Map([[ALICE, alice]]) };
  const parts = { client, auth, logger, filter };
  const options = {
    state,
    save: { saveAuth: async () => expect(sent).toEqual([]), flush: async () => undefined },
    commits: {
      commit: async () => undefined,
      retry: (_: string, attempt: () => Promise<unknown>) => attempt(),
    },
  };
  const repair = new Repair(
    parts as unknown as DestinationParts,
    options as unknown as RepairOptions,
  );
  // Recent etcd versions refuse to read names that are not valid UTF-8.
  const users = [ALICE, '\xff' as ByteString];
  const { auth: changes } = await repair.run(PERMITS.keyRepair, {
    keys: [],
    leases: [],
    users,
    roles: [],
  });
  expect(changes).toBe(sent.length);
  return sent;
}

test.each([
  [
    'set again if the hash is known and the destination accepts hashes',
    '3.5.30',
    Buffer.from('hash'),
    true,
  ],
  [
    'kept if the destination drops hashes, since it may have been set manually',
    '3.4.23',
    Buffer.from('hash'),
    false,
  ],
  ['kept if the hash is unknown', '3.5.30', 'unknown' as const, false],
])("a user's password is %s", async (_, version, password, isSet) => {
  const passwords = isSet ? ['UserChangePassword'] : [];
  expect(await repairAlice(version, password)).toEqual([...passwords, 'UserGrantRole']);
});

/** Repairs a destination whose keys are all attached to lease 7, and returns what was saved and sent. */
async function repairSteps(
  source: Record<string, string>,
  destination: Record<string, string>,
  request: { readonly keys?: readonly string[]; readonly leases?: readonly bigint[] },
): Promise<string[]> {
  const steps: string[] = [];
  const state = new MemoryState();
  const head = { createRevision: 1, modRevision: 1, version: 1, lease: 0n };
  state.advance(
    Object.entries(source).map(([key, value]) => ({
      kind: 'put',
      key: bytes(key),
      record: { ...head, value: Buffer.from(value) },
      previousLease: 0n,
    })),
  );
  const parts = {
    client: {
      leaseTimeToLive: async () => ({
        TTL: toLong(60n),
        keys: Object.keys(destination).map(key => Buffer.from(key)),
      }),
      range: async ({ key }: { key: Buffer }) => {
        const value = destination[String(key)];
        return { kvs: value ? [{ value: Buffer.from(value), lease: toLong(7n) }] : [] };
      },
    },
    logger,
    filter,
    limits: { ...txnLimits(128, 1024 * 1024), batchOps: 2 },
    leases: {
      revoke: async (ids: Set<bigint>) => steps.push(...[...ids].map(id => `revoke ${id}`)),
    },
  };
  const added: string[] = [];
  const options = {
    state,
    save: {
      addKey: (key: ByteString, { value }: KeyContent) => added.push(`save ${key}=${value}`),
      flush: async () => steps.push(...added.splice(0)),
    },
    commits: {
      commit: async (_: unknown, ops: ReadonlyMap<ByteString, KeyOp>) => {
        if (ops.size > 0) steps.push([...ops].map(([key, { kind }]) => `${kind} ${key}`).join());
      },
      retry: (_: string, attempt: () => Promise<unknown>) => attempt(),
    },
  };
  const repair = new Repair(
    parts as unknown as DestinationParts,
    options as unknown as RepairOptions,
  );
  const { keys = [], leases = [] } = request;
  await repair.run(PERMITS.keyRepair, { keys: keys.map(bytes), leases, users: [], roles: [] });
  return steps;
}

test('saves each value before the batch that replaces it', async () => {
  const source = { changed: '1', missing: '1', bound: '1' };
  const destination = { changed: 'x', bound: '1', extra: 'y' };
  const keys = ['changed', 'missing', 'bound', 'extra'];
  expect(await repairSteps(source, destination, { keys })).toEqual([
    'save changed=x',
    'put changed,put missing',
    'save extra=y',
    'put bound,delete extra',
  ]);
});

test('detaches the keys of an extra lease batch by batch, and then revokes it', async () => {
  const keys = { a: '1', b: '2', c: '3' };
  expect(await repairSteps(keys, keys, { leases: [7n] })).toEqual([
    'put a,put b',
    'put c',
    'revoke 7',
  ]);
});

test.each([
  ['another value', { a: 'x' }],
  ['a key that the source lacks', { a: '1', extra: 'y' }],
])('keeps an extra lease with %s, which the request does not name', async (_, destination) => {
  expect(await repairSteps({ a: '1' }, destination, { leases: [7n] })).toEqual([]);
});
