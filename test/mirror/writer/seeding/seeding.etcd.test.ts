// @module-tag ci
// @module-tag data-safety

import { afterAll, beforeEach, expect, test, vi } from 'vitest';
import { NEW_AUTH_STATE } from '../../../../src/base/model/auth.ts';
import {
  type ByteString,
  toByteString,
  utf8ToByteString,
} from '../../../../src/base/model/bytes.ts';
import type { AuthState, Change } from '../../../../src/base/model/changes.ts';
import { encodeCheckpoint } from '../../../../src/checkpoint/checkpoint.ts';
import { seedingProgressOf } from '../../../../src/checkpoint/stage.ts';
import { keyFilterOf } from '../../../../src/config/key-filter.ts';
import { loadConfig } from '../../../../src/config/load.ts';
import { toLong } from '../../../../src/etcd/client/int64.ts';
import { leaseDetails, leaseTimes } from '../../../../src/etcd/client/leases.ts';
import { keysUnder } from '../../../../src/etcd/client/prefix.ts';
import { toPermissions } from '../../../../src/etcd/client/read-auth.ts';
import { UnsavedWrites } from '../../../../src/mirror/writer/seeding/unsaved-writes.ts';
import { startOfFullComparison } from '../../../../src/mirror/writer/validate-checkpoint.ts';
import { MemoryState } from '../../../apply/memory-state.ts';
import { checkpointWith, seedingAt } from '../../../checkpoint/build.ts';
import { EtcdCluster } from '../../../kit/cluster.ts';
import { release } from '../../../replication/bad-input-helpers.ts';
import { CHECKPOINT_KEY, CLUSTER_ID, grant, Rig, type RigOptions, revoke } from '../rig.ts';

const cluster = await EtcdCluster.start({ programs: release });
afterAll(() => cluster[Symbol.asyncDispose]());

const LEASE = 0x77n;

beforeEach(async () => {
  await cluster.etcdctl(['del', '', '--prefix']);
  for (const id of (await cluster.etcdctl(['lease', 'list'])).split('\n').slice(1)) {
    if (id.trim() === '') continue;
    await cluster.etcdctl(['lease', 'revoke', id.trim()]).catch((error: unknown) => {
      // It may have expired since the listing.
      if (!String(error).includes('lease not found')) throw error;
    });
  }
  for (const what of ['user', 'role']) {
    for (const name of (await cluster.etcdctl([what, 'list'])).split('\n')) {
      if (name !== '') await cluster.etcdctl([what, 'delete', name]);
    }
  }
});

async function openRig(writerName: string, options: Partial<RigOptions> = {}): Promise<Rig> {
  const rig = new Rig({ endpoints: cluster.endpoints, writerName, ...options });
  await rig.writer.open({
    clusterId: CLUSTER_ID,
    confirmed: { index: 0, term: 0 },
    checkpointIndex: 0,
  });
  rig.run();
  return rig;
}

/**
 * Stops the writer after that many batches are applied, before it sees the last response. They are
 * sent one at a time, since pipelined batches may overtake each other and be refused.
 */
function diesWithItsBatch({ client, writer }: Rig, count: number): void {
  const send = client.txn.bind(client);
  let applied = 0;
  let previous: Promise<unknown> = Promise.resolve();
  client.txn = request => {
    const response = previous.then(async () => {
      if (applied === count) throw new Error('the process has died');
      const answer = await send(request);
      if (++applied === count) writer.stop();
      return answer;
    });
    previous = response.catch(() => undefined);
    return response;
  };
}

/** An auth state with one user and a role named after it. */
function authOf(user: string): AuthState {
  const [name, role] = [user, `role of ${user}`] as ByteString[] as [ByteString, ByteString];
  return {
    ...NEW_AUTH_STATE,
    users: new Map([[name, { name, password: Buffer.alloc(0), roles: [], noPassword: true }]]),
    roles: new Map([[role, { name: role, permissions: [] }]]),
  };
}

function stateOf(changes: readonly Change[]): MemoryState {
  const state = new MemoryState();
  state.advance(changes);
  return state;
}

test('restores the keys of a lost lease after a crash just after granting it again', async () => {
  let before: MemoryState;
  {
    await using rig = await openRig('first');
    const changes = [grant(LEASE, 600), rig.put('leased', 'v', LEASE), rig.put('plain', 'v')];
    before = stateOf(changes);
    rig.preload(changes);
    await rig.seed();
  }
  await cluster.etcdctl(['lease', 'revoke', LEASE.toString(16)]);
  {
    await using dying = await openRig('second');
    const changes = [
      grant(LEASE, 600),
      dying.put('leased', 'v', LEASE),
      dying.put('plain', 'v'),
      dying.put('new', 'v'),
    ];
    dying.preload([]);
    dying.preload(changes);
    const granting = dying.client.leaseGrant.bind(dying.client);
    dying.client.leaseGrant = async (id, ttl) => {
      const answer = await granting(id, ttl);
      dying.writer.stop();
      return answer;
    };
    await expect(dying.seed(before)).rejects.toThrow();
  }
  expect(await cluster.etcdctl(['get', 'leased'])).toBe('');
  expect(await cluster.etcdctl(['lease', 'list'])).toContain(LEASE.toString(16));
  await using next = await openRig('third');
  const changes = [
    grant(LEASE, 600),
    next.put('leased', 'v', LEASE),
    next.put('plain', 'v'),
    next.put('new', 'v'),
  ];
  next.preload([]);
  next.preload(changes);
  const report = await next.seed(before);
  expect(report).toMatchObject({ base: 'destination', puts: 2, deletes: 0 });
  for (const key of ['leased', 'plain', 'new']) {
    expect(await cluster.etcdctl(['get', key, '--print-value-only'])).toBe('v\n');
  }
  expect(next.writer.consistent).toBe(true);
});

test('requires a full comparison after a crash while restoring a lease outside a seeding', async () => {
  const changesOf = (rig: Rig): Change[] => [
    grant(LEASE, 600),
    rig.put('leased', 'v', LEASE),
    rig.put('plain', 'v'),
  ];
  {
    await using rig = await openRig('first');
    rig.preload(changesOf(rig));
    await rig.seed();
    await rig.writer.reconcileLeases(rig.confirmed);
    expect(rig.writer.consistent).toBe(true);
  }
  await cluster.etcdctl(['lease', 'revoke', LEASE.toString(16)]);
  {
    await using dying = await openRig('second');
    dying.preload(changesOf(dying));
    const granting = dying.client.leaseGrant.bind(dying.client);
    dying.client.leaseGrant = async (id, ttl) => {
      const answer = await granting(id, ttl);
      dying.writer.stop();
      return answer;
    };
    await expect(dying.writer.reconcileLeases(dying.confirmed)).rejects.toThrow();
  }
  expect(await cluster.etcdctl(['get', 'leased'])).toBe('');
  await using next = await openRig('third');
  expect(next.writer.consistent).toBe(false);
  next.preload(changesOf(next));
  expect(await next.seed(stateOf(changesOf(next)))).toMatchObject({ base: 'destination', puts: 1 });
  expect(await cluster.etcdctl(['get', 'leased', '--print-value-only'])).toBe('v\n');
  // The lease is lost again, this time without a crash, so the checkpoint ends up consistent.
  await cluster.etcdctl(['lease', 'revoke', LEASE.toString(16)]);
  await next.writer.reconcileLeases(next.confirmed);
  expect(await cluster.etcdctl(['get', 'leased', '--print-value-only'])).toBe('v\n');
  expect(next.writer.consistent).toBe(true);
});

test('maps permissions to the destination names of keys', async () => {
  const [prefix, destPrefix, name] = ['/a/', '/z/', 'reader'] as ByteString[] as [
    ByteString,
    ByteString,
    ByteString,
  ];
  await using rig = await openRig('first', { filter: { prefixes: [prefix], destPrefix } });
  const permissions = [
    { permType: 0, key: prefix, rangeEnd: '/a0' as ByteString },
    { permType: 0, key: '/b' as ByteString, rangeEnd: '' as ByteString },
  ];
  const auth = { ...NEW_AUTH_STATE, roles: new Map([[name, { name, permissions }]]) };
  rig.preload([{ kind: 'auth', auth, mutation: { kind: 'disable' } }]);
  await rig.seed();
  expect(toPermissions((await rig.client.rolePermissions(name)) ?? [])).toEqual([
    { permType: 0, key: destPrefix, rangeEnd: '/z0' },
  ]);
});

test('uses a state older than the checkpoint to tell replicated users, roles and leases from foreign ones', async () => {
  const [leased, foreign] = [0x711n, 0x712n];
  {
    await using rig = await openRig('first');
    rig.preload([rig.put('k', 'v')]);
    await rig.seed();
  }
  for (const user of ['left', 'operator']) {
    await cluster.etcdctl(['user', 'add', user, '--no-password']);
    await cluster.etcdctl(['role', 'add', `role of ${user}`]);
  }
  await using next = await openRig('second');
  for (const id of [leased, foreign]) await next.client.leaseGrant(id, 5);
  const older = stateOf([
    grant(leased, 5),
    { kind: 'auth', auth: authOf('left'), mutation: { kind: 'disable' } },
  ]);
  next.preload([]);
  next.preload([next.put('k', 'v')]);
  expect(await next.seed(undefined, undefined, older)).toMatchObject({ base: 'destination' });
  expect((await cluster.etcdctl(['user', 'list'])).trim()).toBe('operator');
  expect((await cluster.etcdctl(['role', 'list'])).trim()).toBe('role of operator');
  const leases = await cluster.etcdctl(['lease', 'list']);
  expect([leased, foreign].map(id => leases.includes(id.toString(16)))).toEqual([false, true]);
  expect(next.logged.filter(({ users }) => users !== undefined)).toMatchObject([
    { users: ['left'], msg: 'saved the users and roles to be replaced' },
    { users: ['operator'] },
  ]);
  const [save] = await next.saves.list();
  expect(save?.summary).toMatchObject({ replaced_auth: { users: ['left'] } });
});

test('disables auth only if the earlier state had it enabled', async () => {
  {
    await using rig = await openRig('first');
    rig.preload([rig.put('k', 'v')]);
    await rig.seed();
  }
  await using next = await openRig('second');
  const methods: string[] = [];
  const send = next.client.auth.bind(next.client);
  next.client.auth = async (...request) => {
    methods.push(request[0]);
    return await send(...request);
  };
  next.preload([]);
  next.preload([next.put('k', 'v')]);
  await next.seed(undefined, undefined, stateOf([]));
  expect(methods).toEqual([]);
  const auth = { ...NEW_AUTH_STATE, enabled: true };
  next.preload([]);
  await next.seed(
    undefined,
    undefined,
    stateOf([{ kind: 'auth', auth, mutation: { kind: 'enable' } }]),
  );
  expect(methods).toEqual(['AuthDisable']);
});

test('replicates users and roles after --auth=skip is dropped, even if the first comparison is interrupted', async () => {
  const auth: Change = { kind: 'auth', auth: authOf('alice'), mutation: { kind: 'disable' } };
  {
    await using rig = await openRig('first', { skipsAuth: true });
    rig.preload([auth, rig.put('k', 'v')]);
    await rig.seed();
  }
  const seedAgain = async (rig: Rig): Promise<void> => {
    const before = stateOf([auth, rig.put('k', 'v')]);
    rig.preload([]);
    rig.preload([auth, rig.put('k', 'newer')]);
    await rig.seed(before);
  };
  {
    await using dying = await openRig('second');
    diesWithItsBatch(dying, 1);
    await expect(seedAgain(dying)).rejects.toThrow();
  }
  await using next = await openRig('third');
  await seedAgain(next);
  expect((await cluster.etcdctl(['user', 'list'])).trim()).toBe('alice');
  expect((await cluster.etcdctl(['role', 'list'])).trim()).toBe('role of alice');
});

test('a resumed comparison with the state keeps passwords, which may have been set manually', async () => {
  const name = 'alice' as ByteString;
  const password = Buffer.from('$2a$10$N9qo8uLOickgx2ZMRZoMyeIjZAgcfl7p92ldGxad68LJZdL17lhWy');
  const users = new Map([[name, { name, password, roles: [], noPassword: false }]]);
  const auth: Change = {
    kind: 'auth',
    auth: { ...NEW_AUTH_STATE, users },
    mutation: { kind: 'disable' },
  };
  {
    await using rig = await openRig('first');
    rig.preload([auth, rig.put('k', 'v')]);
    await rig.seed();
  }
  const methods: string[] = [];
  const resume = async (rig: Rig): Promise<unknown> => {
    const send = rig.client.auth.bind(rig.client);
    rig.client.auth = async (...request) => {
      methods.push(request[0]);
      return await send(...request);
    };
    const before = stateOf([auth, rig.put('k', 'v')]);
    rig.preload([]);
    rig.preload([auth, rig.put('k', 'newer')]);
    return await rig.seed(before);
  };
  {
    await using dying = await openRig('second');
    diesWithItsBatch(dying, 1);
    await expect(resume(dying)).rejects.toThrow();
  }
  await using next = await openRig('third');
  expect(seedingProgressOf(next.writer.checkpoint)?.base).toBe('state');
  expect(await resume(next)).toMatchObject({ base: 'state' });
  expect(methods).toEqual([]);
});

test('a user added by a snapshot keeps no roles of an existing user with the same name', async () => {
  const name = 'alice' as ByteString;
  const users = new Map([
    [name, { name, password: Buffer.alloc(0), roles: [], noPassword: false }],
  ]);
  const auth: Change = {
    kind: 'auth',
    auth: { ...NEW_AUTH_STATE, users },
    mutation: { kind: 'disable' },
  };
  await using rig = await openRig('first');
  rig.preload([rig.put('k', 'v')]);
  await rig.seed();
  await cluster.etcdctl(['role', 'add', 'admin']);
  await cluster.etcdctl(['user', 'add', name, '--new-user-password=theirs']);
  await cluster.etcdctl(['user', 'grant-role', name, 'admin']);
  const before = stateOf([rig.put('k', 'v')]);
  rig.preload([]);
  rig.preload([auth, rig.put('k', 'v')]);
  await rig.seed(before);
  expect(await rig.client.userRoles(name)).toEqual([]);
});

test('holds users and roles whose names are not valid UTF-8 and seeds the rest', async () => {
  await using rig = await openRig('first');
  const { client } = rig;
  const name = toByteString(Uint8Array.of(0x75, 0xff, 0xfe));
  // The name is field 1 of all these requests. For a user, field 3 (options) says that it has no
  // password.
  const named = Buffer.from([0x0a, 3, 0x75, 0xff, 0xfe]);
  await client.auth('UserAdd', Buffer.from([...named, 0x1a, 2, 0x08, 1]));
  await client.auth('RoleAdd', named);
  try {
    const [alice, none] = [authOf('alice'), authOf(name)];
    const auth = {
      ...NEW_AUTH_STATE,
      users: new Map([...none.users, ...alice.users]),
      roles: new Map([...alice.roles, [name, { name, permissions: [] }]]),
    };
    rig.preload([{ kind: 'auth', auth, mutation: { kind: 'disable' } }, rig.put('k', 'v')]);
    await rig.seed();
    expect(rig.auth.held.map(({ what }) => what)).toContain(
      'user-add for u\ufffd\ufffd: the name is not valid UTF-8',
    );
    expect([...(await client.userNames())].sort()).toEqual(['alice', name]);
    expect([...(await client.roleNames())].sort()).toEqual(['role of alice', name]);
    expect(await client.userRoles(name)).toEqual([]);
    expect(await client.rolePermissions(name)).toEqual([]);
  } finally {
    await client.auth('UserDelete', named);
    await client.auth('RoleDelete', named);
  }
});

test('treats everything at the destination as foreign before the first checkpoint, whatever an old state says', async () => {
  await cluster.etcdctl(['user', 'add', 'operator', '--no-password']);
  await using rig = await openRig('first');
  rig.preload([rig.put('k', 'v')]);
  const older = stateOf([
    { kind: 'auth', auth: authOf('operator'), mutation: { kind: 'disable' } },
  ]);
  await rig.seed(undefined, undefined, older);
  expect((await cluster.etcdctl(['user', 'list'])).trim()).toBe('operator');
});

test('keeps foreign keys across restarts after a merge, until a start with prune', async () => {
  const foreignValueAfter = async (
    writerName: string,
    options: Partial<RigOptions>,
  ): Promise<string> => {
    await using rig = await openRig(writerName, options);
    rig.preload([rig.put('k', 'v')]);
    await rig.seed();
    const keys = [utf8ToByteString('foreign')];
    await rig.writer.repair({ keys, leases: [], users: [], roles: [] });
    return (await cluster.etcdctl(['get', 'foreign', '--print-value-only'])).trim();
  };
  await cluster.etcdctl(['put', 'foreign', 'theirs']);
  expect(await foreignValueAfter('first', { onNonempty: 'merge' })).toBe('theirs');
  expect(await foreignValueAfter('second', {})).toBe('theirs');
  expect(await foreignValueAfter('third', {})).toBe('theirs');
  await using pruning = await openRig('fourth', { onNonempty: 'prune' });
  expect(pruning.writer.consistent).toBe(false);
  expect(await foreignValueAfter('fifth', {})).toBe('');
});

test('after a merge, keeps and warns about keys from an interrupted seeding that a later snapshot lacks', async () => {
  const merging = async (index: number, keys: readonly string[]): Promise<Rig> => {
    const rig = await openRig(`of ${index}`, { onNonempty: 'merge' });
    for (let before = 1; before < index; before += 1) rig.preload([]);
    rig.preload(keys.map(key => rig.put(key, 'v')));
    return rig;
  };
  const interrupt = async (index: number, replicated?: MemoryState): Promise<void> => {
    await using dying = await merging(index, ['k', `gone ${index}`]);
    const send = dying.client.txn.bind(dying.client);
    dying.client.txn = async request => {
      const answer = await send(request);
      if (Buffer.from(request).includes('gone')) dying.writer.stop();
      return answer;
    };
    await expect(dying.seed(replicated)).rejects.toThrow();
  };
  const seeded = async (index: number, replicated?: MemoryState) => {
    await using rig = await merging(index, ['k']);
    await rig.seed(undefined, undefined, replicated);
    const warnings = rig.logged.filter(({ level }) => level === 'warn').map(({ msg }) => msg);
    return { warnings, state: rig.confirmed };
  };
  const warned = [expect.stringContaining('was interrupted')];
  await interrupt(1);
  const { warnings, state } = await seeded(2);
  expect(warnings).toEqual(warned);
  await interrupt(3, state);
  expect((await seeded(4, state)).warnings).toEqual(warned);
  expect((await seeded(5, state)).warnings).toEqual([]);
  const remaining = await cluster.etcdctl(['get', 'gone', '--prefix', '--keys-only']);
  expect(remaining.split('\n').filter(Boolean)).toEqual(['gone 1', 'gone 3']);
});

test('revokes a lease granted for an unacknowledged batch, even when comparing with the state', async () => {
  const [known, lost, foreign] = [0x721n, 0x722n, 0x723n];
  await using first = new Rig({ endpoints: cluster.endpoints, leaseTtlFloor: 600 });
  await first.start();
  await first.write([grant(known, 60), first.put('k', 'v', known)]);
  const before = stateOf([grant(known, 60), first.put('k', 'v', known)]);
  await first.client.leaseGrant(lost, 600);
  await first.client.leaseGrant(foreign, 5);
  // The snapshot has none of the three.
  first.preload([{ kind: 'lease-revoke', id: known }]);
  first.preload([first.put('other', 'v')]);
  const wanted = await first.seed(before);
  expect(wanted.base).toBe('state');
  const remaining = await cluster.etcdctl(['lease', 'list']);
  expect([known, lost, foreign].map(id => remaining.includes(id.toString(16)))).toEqual([
    false,
    false,
    true,
  ]);
});

test.for(['seeding', 'repair'])('a %s recreates short leases in batches', async way => {
  await using rig = await openRig('w', { leaseTtlFloor: 600 });
  const ids = Array.from({ length: 30 }, (_, i) => BigInt(i + 1));
  rig.preload(ids.flatMap(id => [grant(id, 60), rig.put(`k${id}`, 'v', id)]));
  await rig.seed();
  const { client, leases, writer } = rig;
  await leases.revoke(new Set(ids));
  for (const id of ids) {
    await client.leaseGrant(id, 60);
    const put = { key: Buffer.from(`k${id}`), value: Buffer.from('v'), lease: toLong(id) };
    await client.txnOf({ success: [{ request_put: put }] });
  }
  const read = async () =>
    (await client.range(keysUnder(utf8ToByteString('k')))).kvs.map(kv => [
      kv.create_revision,
      kv.lease,
    ]);
  const [keys, { batches }] = [await read(), writer.stats];
  if (way === 'seeding') await rig.seed();
  else await writer.repair({ keys: [], leases: ids, users: [], roles: [] });
  expect(writer.stats.batches - batches).toBeLessThan(10);
  expect(await read()).toEqual(keys);
  for (const id of ids) expect((await leaseTimes(client, id)).granted).toBe(600);
  await leases.revoke(new Set(ids));
});

test('binds the keys of a recreated lease after a crash just after its grant', async () => {
  const open = async (name: string): Promise<Rig> => {
    const rig = await openRig(name, { maxTxnOps: 2 });
    rig.preload([grant(LEASE, 600), rig.put('k', 'v', LEASE), rig.put('later', 'v')]);
    return rig;
  };
  {
    await using dying = await open('first');
    const granting = dying.client.leaseGrant.bind(dying.client);
    await granting(LEASE, 60);
    dying.client.leaseGrant = (id, ttl) => granting(id, ttl).finally(() => dying.writer.stop());
    await expect(dying.seed()).rejects.toThrow();
  }
  await using next = await open('second');
  await next.seed();
  expect(await leaseDetails(next.client, LEASE)).toMatchObject({ granted: 600, keys: ['k'] });
});

test('keeps a recreated lease alive even if the grant response is lost', async () => {
  await using rig = await openRig('w');
  const before = [grant(LEASE, 600), rig.put('k', 'v', LEASE)];
  rig.preload(before);
  await rig.seed();
  rig.preload([revoke(LEASE)]);
  rig.preload([grant(LEASE, 900), rig.put('k', 'v', LEASE)]);
  rig.loseNextGrant();
  await rig.seed(stateOf(before));
  expect(rig.leases.has(LEASE)).toBe(true);
  expect(await cluster.etcdctl(['lease', 'timetolive', LEASE.toString(16), '--keys'])).toMatch(
    /granted with TTL\(900s\).*\[k\]/,
  );
});

test('resumes after the last key written, whichever batch was interrupted', async () => {
  const count = 5_000;
  const changesOf = (rig: Rig): Change[] =>
    Array.from({ length: count }, (_, i) => rig.put(`k${String(i).padStart(5, '0')}`, `v${i}`));
  const compared: number[] = [];
  for (let run = 0; run < 4; run += 1) {
    await using rig = new Rig({
      endpoints: cluster.endpoints,
      writerName: `run ${run}`,
      maxTxnOps: 40,
    });
    await rig.writer.open({
      clusterId: CLUSTER_ID,
      confirmed: { index: 0, term: 0 },
      checkpointIndex: 0,
    });
    rig.run();
    rig.preload(changesOf(rig));
    if (run < 3) diesWithItsBatch(rig, 3);
    const seeding = rig.seed();
    if (run < 3) await expect(seeding).rejects.toThrow();
    else compared.push((await seeding).compared);
  }
  // A batch has 380 keys. The first run writes one batch, because it first records its intent, and
  // the next two write two each.
  expect(compared[0]).toBeLessThanOrEqual(count - 5 * 380);
  expect(await cluster.etcdctl(['get', 'k', '--prefix', '--count-only', '-w', 'fields'])).toContain(
    `"Count" : ${count}`,
  );
});

test('writes no key twice after a crash just after the last batch', async () => {
  const first = (rig: Rig): Change[] => [rig.put('a', '1'), rig.put('b', '1')];
  const open = async (name: string): Promise<Rig> => {
    const rig = await openRig(name);
    rig.preload(first(rig));
    rig.preload([rig.put('a', '2'), rig.put('c', '2')]);
    return rig;
  };
  let before: MemoryState;
  {
    await using rig = await openRig('first');
    const changes = first(rig);
    before = stateOf(changes);
    rig.preload(changes);
    await rig.seed();
  }
  {
    await using dying = await open('second');
    diesWithItsBatch(dying, 1);
    await expect(dying.seed(before)).rejects.toThrow();
  }
  await using next = await open('third');
  expect(await next.seed(before)).toMatchObject({ base: 'state', puts: 0 });
  expect(await cluster.etcdctl(['get', 'a', 'd'])).toBe('a\n2\nb\n1\nc\n2\n');
});

test('seeds keys that each take half a request, and resumes between them', async () => {
  const keys = ['a', 'b', 'c'].map(name => name.repeat(750_000));
  {
    await using dying = await openRig('first');
    dying.preload(keys.map(key => dying.put(key, 'v')));
    const sending = dying.client.txn.bind(dying.client);
    dying.client.txn = async request => {
      const answer = await sending(request);
      if (request.length > 750_000) dying.writer.stop();
      return answer;
    };
    await expect(dying.seed()).rejects.toThrow();
  }
  await using next = await openRig('second');
  next.preload(keys.map(key => next.put(key, 'v')));
  await next.seed();
  expect(next.writer.consistent).toBe(true);
  const { kvs } = await next.client.range({ key: Buffer.from('a'), range_end: Buffer.from('d') });
  expect(kvs?.map(({ key }) => String(key))).toEqual(keys);
});

test('revokes empty leases left by an earlier run and keeps foreign ones', async () => {
  const [replicated, leader, locked] = [0x701n, 0x702n, 0x703n];
  await using rig = new Rig({ endpoints: cluster.endpoints, leaseTtlFloor: 600, writerName: 'w' });
  for (const [id, ttl] of [
    [replicated, 600],
    [leader, 5],
    [locked, 600],
  ] as const) {
    await rig.client.leaseGrant(id, ttl);
  }
  await cluster.etcdctl(['put', '__etcd_syncer__/other', 'x', `--lease=${locked.toString(16)}`]);
  await rig.writer.open({
    clusterId: CLUSTER_ID,
    confirmed: { index: 0, term: 0 },
    checkpointIndex: 0,
  });
  rig.run();
  rig.preload([rig.put('k', 'v')]);
  await rig.seed();
  const remaining = await cluster.etcdctl(['lease', 'list']);
  expect([replicated, leader, locked].map(id => remaining.includes(id.toString(16)))).toEqual([
    false,
    true,
    true,
  ]);
});

test('in a failback, stops at a key that a client put after the start, but not at its own', async () => {
  const { header } = JSON.parse(await cluster.etcdctl(['put', 'saved', 'v', '-w', 'json']));
  const checkpoint = checkpointWith({
    clusterId: CLUSTER_ID,
    index: 0,
    term: 0,
    revision: 1,
    writer: 'failback',
    stage: seedingAt(startOfFullComparison(undefined), { savedRevision: header.revision }),
  });
  await cluster.etcdctl([
    'put',
    CHECKPOINT_KEY,
    Buffer.from(encodeCheckpoint(checkpoint)).toString(),
  ]);
  await using rig = await openRig('reverse');
  rig.preload([rig.put('new', 'v')]);
  await cluster.etcdctl(['put', 'late', 'v']);
  await expect(rig.seed()).rejects.toMatchObject({ code: 'FAILBACK_UNSAVED_WRITES' });
  expect((await cluster.etcdctl(['del', 'late'])).trim()).toBe('1');

  expect(await rig.seed()).toMatchObject({ puts: 1, deletes: 1 });
  const saved = { clusterId: CLUSTER_ID, savedRevision: header.revision };
  const unsaved = new UnsavedWrites(rig.client, keyFilterOf(loadConfig({}, {})), saved);
  expect(await unsaved.find()).toBeUndefined();
});

test('a failback lists the keys only if the history does not rule out an unsaved write', async () => {
  await using rig = new Rig({ endpoints: cluster.endpoints });
  const put = async (key: string): Promise<number> =>
    JSON.parse(await cluster.etcdctl(['put', key, 'v', '-w', 'json'])).header.revision;
  const saved = { clusterId: CLUSTER_ID, savedRevision: await put('saved') };
  const unsaved = new UnsavedWrites(rig.client, keyFilterOf(loadConfig({}, {})), saved);
  const range = vi.spyOn(rig.client, 'range');
  await cluster.etcdctl(['del', 'saved']);
  await put(`${CHECKPOINT_KEY}/replaced`);
  expect(await unsaved.find()).toBeUndefined();
  expect(range.mock.calls.filter(([request]) => request.range_end)).toEqual([]);

  await put('late');
  expect(await unsaved.find()).toBe('late');
  await rig.client.compact(await put(`${CHECKPOINT_KEY}/replaced`));
  expect(await unsaved.find()).toBe('late');
});
