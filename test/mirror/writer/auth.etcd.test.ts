// @module-tag ci
// @module-tag data-safety

import { setTimeout as sleep } from 'node:timers/promises';
import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { type AuthRequest, applyAuth } from '../../../src/apply/auth/store.ts';
import { sourceProfile } from '../../../src/apply/semantics.ts';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { utf8ToByteString as bytes, toByteString } from '../../../src/base/model/bytes.ts';
import type { AuthMutation, AuthState, Change, User } from '../../../src/base/model/changes.ts';
import { TlsSource } from '../../../src/base/tls/tls.ts';
import { readAuth, toPermissions } from '../../../src/etcd/client/read-auth.ts';
import { retryHeld } from '../../../src/mirror/writer/auth/retry-held.ts';
import { grantSameAccess } from '../../../src/mirror/writer/auth/role-permissions.ts';
import { Authority, CertificateFolder } from '../../kit/certs.ts';
import { EtcdCluster } from '../../kit/cluster.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';
import { until } from '../../kit/until.ts';
import { authChange, Rig } from './rig.ts';

const releases = await releasesForLongSuites(3);
const release = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
if (release === undefined) throw new Error('no etcd release is available: see `npm run etcd`');

/** bcrypt of "secret" at the lowest cost. */
const HASH = '$2a$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW';

function user(name: string, password: User['password'] = Buffer.from(HASH)): User {
  return { name: bytes(name), password, roles: [], noPassword: false };
}

/** Creates users, a role and its permission, then enables auth, in the order of a source's log. */
const SETUP: readonly AuthMutation[] = [
  { kind: 'user-add', user: user('root') },
  { kind: 'role-add', name: bytes('root') },
  { kind: 'user-grant-role', user: bytes('root'), role: bytes('root') },
  { kind: 'user-add', user: user('alice') },
  { kind: 'role-add', name: bytes('reader') },
  {
    kind: 'role-grant-permission',
    name: bytes('reader'),
    permission: { permType: 0, key: bytes('/a/'), rangeEnd: bytes('/a0') },
  },
  { kind: 'user-grant-role', user: bytes('alice'), role: bytes('reader') },
  { kind: 'enable' },
];

async function writeAll(rig: Rig, mutations: readonly AuthMutation[]): Promise<void> {
  for (const mutation of mutations) rig.submit([authChange(rig, mutation)]);
  await rig.confirmAll();
}

async function canRead(
  cluster: EtcdCluster,
  username: string,
  password: string,
  key: string,
): Promise<string> {
  const client = new Etcd3({ hosts: cluster.endpoints, auth: { username, password } });
  try {
    await client.get(key).string();
    return 'yes';
  } catch (error) {
    return String(error);
  } finally {
    client.close();
  }
}

describe.each(releases)('users and roles on etcd $version', programs => {
  test("enables auth with the source's password hashes, and the writer keeps root access", async () => {
    await using cluster = await EtcdCluster.start({ programs });
    await using rig = new Rig({ endpoints: cluster.endpoints, user: 'root', password: 'ours' });
    await rig.start();
    await rig.write([rig.put('/a/x', '1')]);
    await writeAll(rig, SETUP);
    await rig.write([rig.put('/a/x', '2')]);
    expect(await canRead(cluster, 'root', 'ours', '/a/x')).toBe('yes');
    const holdsHashes = programs.line !== '3.4';
    if (holdsHashes) {
      expect(await canRead(cluster, 'alice', 'secret', '/a/x')).toBe('yes');
      expect(await canRead(cluster, 'alice', 'secret', '/b')).toContain('permission denied');
    } else {
      expect(await canRead(cluster, 'alice', 'secret', '/a/x')).toContain('authentication failed');
    }
    expect(await canRead(cluster, 'alice', '', '/a/x')).not.toBe('yes');
    const held = rig.auth.held.map(({ code }) => code);
    expect(held).toEqual(holdsHashes ? [] : ['AUTH_PASSWORD_UNKNOWN']);
    // Keeping the destination's root is the documented set-up, so it asks nothing of the operator.
    expect(rig.logged.filter(({ code }) => code === 'AUTH_HELD')).toEqual([]);

    // Replaying everything, as after a crash before the checkpoint, changes nothing.
    await writeAll(rig, SETUP);
    expect(await canRead(cluster, 'root', 'ours', '/a/x')).toBe('yes');
    await writeAll(rig, [{ kind: 'disable' }]);
    expect(await cluster.etcdctl(['get', '/a/x', '--print-value-only'])).toBe('2\n');
    expect(JSON.stringify(rig.logged)).not.toMatch(/ours|\$2a\$/);
  });
});

describe('credentials', () => {
  test('holds `auth enable` and logs an error if the writer has no user', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await using rig = new Rig({ endpoints: cluster.endpoints });
    await rig.start();
    await writeAll(rig, SETUP);
    await rig.write([rig.put('a', '1')]);
    expect(rig.auth.held).toEqual([
      expect.objectContaining({
        code: 'AUTH_HELD',
        what: expect.stringContaining('auth enable'),
        subject: 'auth',
      }),
    ]);
    expect(rig.logged.filter(({ code }) => code === 'AUTH_HELD')).toMatchObject([
      { level: 'error' },
    ]);
    expect(await cluster.etcdctl(['get', 'a', '--print-value-only'])).toBe('1\n');
  });

  test("enables auth when the writer's certificate names no user", async () => {
    using certs = new CertificateFolder();
    const authority = await Authority.create('the authority');
    const ca = certs.write('ca.crt', authority.pem);
    const { cert, key } = await certs.issue(authority, 'both', { name: 'no user' });
    await using cluster = await EtcdCluster.start({
      programs: release,
      tls: {
        client: [
          '--client-cert-auth',
          `--trusted-ca-file=${ca}`,
          `--cert-file=${cert}`,
          `--key-file=${key}`,
        ],
      },
      ctlFlags: [`--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`],
    });
    await using rig = new Rig({
      endpoints: cluster.endpoints,
      user: 'root',
      password: 'ours',
      tls: await TlsSource.open(
        { ca, cert, key },
        createLogger({ level: 'silent', format: 'json' }),
      ),
    });
    await rig.start();
    await writeAll(rig, SETUP);
    await rig.write([rig.put('a', '1')]);
    const read = ['get', 'a', '--print-value-only'];
    await expect(cluster.etcdctl(read)).rejects.toThrow('permission denied');
    expect(await cluster.etcdctl([...read, '--user=root:ours'])).toBe('1\n');
  });

  test("does not enable auth if the writer's user lacks the root role", async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await cluster.etcdctl(['user', 'add', 'syncer:ours']);
    await using rig = new Rig({ endpoints: cluster.endpoints, user: 'syncer', password: 'ours' });
    await rig.start();
    await writeAll(rig, SETUP);
    await rig.write([rig.put('a', '1')]);
    expect(rig.auth.held.map(({ code }) => code)).toEqual(['AUTH_HELD']);
  });

  test('retries held changes at promotion, applying those it can and keeping a manually set password', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await cluster.etcdctl(['user', 'add', 'syncer:ours']);
    await using rig = new Rig({ endpoints: cluster.endpoints, user: 'syncer', password: 'ours' });
    await rig.start();
    await writeAll(rig, SETUP.slice(0, -3));
    await cluster.etcdctl(['role', 'delete', 'reader']);
    const bob = user('bob', 'unknown');
    await writeAll(rig, [...SETUP.slice(-2), { kind: 'user-add', user: bob }]);
    const subjects = (): string[] => rig.auth.held.map(({ subject }) => subject).toSorted();
    expect(subjects()).toEqual(['alice', 'auth', 'bob']);

    const [root, alice] = [user('root'), user('alice')];
    const permission = { permType: 0, key: bytes('/a/'), rangeEnd: bytes('/a0') };
    const wanted: AuthState = {
      enabled: true,
      revision: 1,
      users: new Map([
        [root.name, { ...root, roles: [bytes('root')] }],
        [alice.name, { ...alice, roles: [bytes('reader')] }],
        [bob.name, bob],
      ]),
      roles: new Map([
        [bytes('root'), { name: bytes('root'), permissions: [] }],
        [bytes('reader'), { name: bytes('reader'), permissions: [permission] }],
      ]),
    };
    const { client, auth } = rig;
    const settle = (): Promise<void> =>
      retryHeld({ client, auth, wanted, retry: (_, attempt) => attempt() });
    await settle();
    expect(subjects()).toEqual(['alice', 'auth', 'bob']);

    await cluster.etcdctl(['user', 'passwd', 'bob', '--interactive=false'], 'byhand\n');
    await cluster.etcdctl(['user', 'grant-role', 'syncer', 'root']);
    await cluster.etcdctl(['role', 'add', 'reader']);
    await settle();
    expect(subjects()).toEqual(['bob']);
    expect(await canRead(cluster, 'bob', 'byhand', '/a/x')).toContain('permission denied');
    expect(await canRead(cluster, 'alice', 'secret', '/b')).toContain('permission denied');
    expect(await client.userRoles(bytes('alice'))).toEqual(['reader']);
  });

  test('fails on a wrong password and renews an expired token', async () => {
    await using cluster = await EtcdCluster.start({
      programs: release,
      flags: ['--auth-token-ttl=1'],
    });
    await cluster.etcdctl(['user', 'add', 'root:right']);
    await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
    await cluster.etcdctl(['auth', 'enable']);
    await using wrong = new Rig({ endpoints: cluster.endpoints, user: 'root', password: 'wrong' });
    await expect(wrong.start()).rejects.toMatchObject({ code: 'DEST_UNAUTHORISED' });
    await using none = new Rig({ endpoints: cluster.endpoints });
    await expect(none.start()).rejects.toMatchObject({ code: 'DEST_UNAUTHORISED' });

    await using rig = new Rig({ endpoints: cluster.endpoints, user: 'root', password: 'right' });
    await rig.start();
    await rig.write([rig.put('a', '1')]);
    await sleep(4_000);
    await rig.write([rig.put('a', '2')]);
    expect(await canRead(cluster, 'root', 'right', 'a')).toBe('yes');
    // The token was renewed within the call, so the writer did not have to retry.
    expect(rig.writer.stats.retries).toBe(0);
  });

  test('gives a user whose hash is unknown an unusable password', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await using rig = new Rig({ endpoints: cluster.endpoints, user: 'root', password: 'ours' });
    await rig.start();
    await writeAll(rig, [
      ...SETUP.filter(({ kind }) => kind !== 'user-add'),
      { kind: 'user-add', user: user('bob', 'unknown') },
      { kind: 'user-add', user: user('carol', new Uint8Array(0)) },
    ]);
    // carol cannot log in at the source either, so nothing is held for her.
    expect(rig.auth.held.filter(({ code }) => code === 'AUTH_PASSWORD_UNKNOWN')).toMatchObject([
      { what: 'password of user bob', subject: 'bob' },
    ]);
    await writeAll(rig, [{ kind: 'user-change-password', user: user('bob') }]);
    expect(rig.auth.held.map(({ subject }) => subject)).not.toContain('bob');
  });

  test('holds changes to names that are not valid UTF-8 and applies the rest', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await using rig = new Rig({ endpoints: cluster.endpoints, user: 'root', password: 'ours' });
    await rig.start();
    const invalidUtf8 = toByteString(Uint8Array.of(0x75, 0xff, 0xfe));
    await writeAll(rig, [
      ...SETUP,
      { kind: 'user-add', user: { ...user('x'), name: invalidUtf8 } },
      { kind: 'role-add', name: invalidUtf8 },
      { kind: 'user-grant-role', user: bytes('alice'), role: invalidUtf8 },
      { kind: 'user-add', user: user('bob') },
    ]);
    expect(await rig.client.userRoles(bytes('alice'))).toEqual(['reader']);
    expect([...(await rig.client.userNames())].sort()).toEqual(['alice', 'bob', 'root']);
    expect([...(await rig.client.roleNames())].sort()).toEqual(['reader', 'root']);
    expect(rig.auth.held.map(({ code, what }) => `${code}: ${what}`)).toContain(
      'AUTH_HELD: user-grant-role for alice: the name is not valid UTF-8',
    );
  });

  test('skips a user and a role that are deleted while auth is being read', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await using rig = new Rig({ endpoints: cluster.endpoints });
    await rig.start();
    await writeAll(rig, SETUP.slice(0, -1));
    const { client } = rig;
    const [users, roles] = [await client.userNames(), await client.roleNames()];
    client.userNames = async () => users;
    client.roleNames = async () => roles;
    await cluster.etcdctl(['user', 'delete', 'alice']);
    await cluster.etcdctl(['role', 'delete', 'reader']);
    const actual = await readAuth(client);
    expect([[...actual.users.keys()], [...actual.roles.keys()]]).toEqual([['root'], ['root']]);
  });

  test('leaves kept users unchanged', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await cluster.etcdctl(['user', 'add', 'alice:here']);
    await cluster.etcdctl(['role', 'add', 'local']);
    await cluster.etcdctl(['user', 'grant-role', 'alice', 'local']);
    await using rig = new Rig({
      endpoints: cluster.endpoints,
      user: 'root',
      password: 'ours',
      keepUsers: ['alice'],
    });
    await rig.start();
    await writeAll(rig, [
      ...SETUP,
      { kind: 'user-change-password', user: user('alice', 'unknown') },
      { kind: 'user-revoke-role', user: bytes('alice'), role: bytes('local') },
    ]);
    expect(await canRead(cluster, 'alice', 'here', 'x')).toContain('permission denied');
    expect(await canRead(cluster, 'alice', 'secret', 'x')).toContain('authentication failed');
    expect(await rig.client.userRoles(bytes('alice'))).toEqual(['local']);
    await writeAll(rig, [{ kind: 'user-delete', name: bytes('alice') }]);
    expect(await canRead(cluster, 'alice', 'here', 'x')).toContain('permission denied');
    expect(rig.auth.held).toEqual([]);
  });

  test('resets a user and a role that existed before the source added them', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await cluster.etcdctl(['role', 'add', 'reader']);
    await cluster.etcdctl(['role', 'grant-permission', 'reader', 'readwrite', '/secret']);
    await cluster.etcdctl(['user', 'add', 'alice:before']);
    await cluster.etcdctl(['user', 'grant-role', 'alice', 'reader']);
    await cluster.etcdctl(['user', 'add', 'nopass:before']);
    await using rig = new Rig({ endpoints: cluster.endpoints, user: 'root', password: 'ours' });
    await rig.start();
    const nopass: User = { ...user('nopass', new Uint8Array(0)), noPassword: true };
    const alice = user('alice');
    const after = {
      ...rig.resolved.auth,
      users: new Map([[alice.name, alice]]),
      roles: new Map([[bytes('reader'), { name: bytes('reader'), permissions: [] }]]),
    };
    for (const mutation of [
      { kind: 'user-add', user: alice },
      { kind: 'role-add', name: bytes('reader') },
      { kind: 'user-add', user: nopass },
    ] as const) {
      await rig.write([{ kind: 'auth', auth: after, mutation }]);
    }
    expect(await rig.client.userRoles(bytes('alice'))).toEqual([]);
    expect(await rig.client.rolePermissions(bytes('reader'))).toEqual([]);
    await writeAll(
      rig,
      SETUP.filter(({ kind }) => kind !== 'role-add'),
    );
    expect(await canRead(cluster, 'alice', 'before', '/a/x')).toContain('authentication failed');
    expect(await canRead(cluster, 'nopass', 'before', '/a/x')).toContain('authentication failed');
    expect(await canRead(cluster, 'alice', 'secret', '/a/x')).toBe('yes');
  });

  test('after a crash between an auth change and its checkpoint, shows the entry as partly written', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    const change = { kind: 'role-add', name: bytes('r') } as const;
    {
      await using dying = new Rig({ endpoints: cluster.endpoints });
      await dying.start();
      const send = dying.client.auth.bind(dying.client);
      dying.client.auth = async (...request) => {
        dying.writer.stop();
        return await send(...request);
      };
      dying.submit([authChange(dying, change)]);
      await dying.failure();
    }
    expect(await cluster.etcdctl(['role', 'list'])).toBe('r\n');
    await using next = new Rig({ endpoints: cluster.endpoints });
    await next.start();
    expect(next.writer.checkpoint).toMatchObject({ index: 0, partsDone: 0, isChangingAuth: true });
    await next.write([authChange(next, change)]);
    expect(next.writer.checkpoint).toMatchObject({ index: 1, partsDone: 0 });
  });

  test('repairs the effect of a timed-out request that is applied after later ones', async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await using rig = new Rig({ endpoints: cluster.endpoints, authRecheckMs: 2_000 });
    await rig.start();
    const [alice, reader] = [user('alice'), bytes('reader')];
    const write = (mutation: AuthMutation, roles: User['roles'] = []): Promise<void> => {
      const auth: AuthState = {
        ...rig.resolved.auth,
        users: new Map([[alice.name, { ...alice, roles }]]),
        roles: new Map([[reader, { name: reader, permissions: [] }]]),
      };
      return rig.write([{ kind: 'auth', auth, mutation }]);
    };
    await write({ kind: 'role-add', name: reader });
    await write({ kind: 'user-add', user: alice });
    const { client } = rig;
    const send = client.auth.bind(client);
    const late: (() => Promise<unknown>)[] = [];
    client.auth = async (...request) => {
      client.auth = send;
      late.push(() => send(...request));
      throw new SyncerError('DEST_UNREACHABLE', 'no answer');
    };
    await write({ kind: 'user-grant-role', user: alice.name, role: reader }, [reader]);
    await write({ kind: 'user-revoke-role', user: alice.name, role: reader });
    await late[0]?.();
    expect(await client.userRoles(bytes('alice'))).toEqual(['reader']);
    const methods: string[] = [];
    client.auth = async (...request) => {
      methods.push(request[0]);
      return await send(...request);
    };
    await until(
      async () => (await client.userRoles(bytes('alice')))?.length === 0,
      'the role to be revoked again',
    );
    // The password is set again, because there is no way to tell whether a delayed request changed
    // it.
    expect(methods).toEqual(['UserChangePassword', 'UserRevokeRole']);
    await rig.write([rig.put('k', 'v')]);
  });

  test("reproduces the source's list of several permissions on one key, even when applied twice", async () => {
    await using cluster = await EtcdCluster.start({ programs: release });
    await using rig = new Rig({ endpoints: cluster.endpoints });
    await rig.start();
    let auth = rig.resolved.auth;
    const requests: AuthRequest[] = [{ kind: 'role-add', name: bytes('r') }];
    for (const [permType, end] of [
      [0, 'b'],
      [1, 'c'],
      [2, 'd'],
      // This range is not the first on its key, so etcd adds a duplicate.
      [0, 'c'],
    ] as const) {
      const permission = { permType, key: bytes('a'), rangeEnd: bytes(end) };
      requests.push({ kind: 'role-grant-permission', name: bytes('r'), permission });
    }
    const changes: Change[][] = [];
    const [reading] = sourceProfile(['3.5.30'], 3, 2).readings;
    if (reading === undefined) throw new Error('the 3.5.30 profile has no readings');
    for (const request of requests) {
      const made = applyAuth(request, auth, reading.semantics);
      for (const change of made) if (change.kind === 'auth') auth = change.auth;
      changes.push(made);
    }
    const wanted = auth.roles.get(bytes('r'))?.permissions;
    expect(wanted).toHaveLength(4);
    const readBack = async () =>
      toPermissions((await rig.client.rolePermissions(bytes('r'))) ?? []);
    for (const made of changes) {
      await rig.write(made);
      // As after a crash before the checkpoint.
      if (made !== changes[0]) await rig.write(made);
    }
    expect(await readBack()).toEqual(wanted);
    expect(rig.auth.held).toEqual([]);
    // A change by another client is detected and undone.
    await cluster.etcdctl(['role', 'revoke-permission', 'r', 'a', 'd']);
    await rig.write(changes.at(-1) ?? []);
    expect(grantSameAccess(await readBack(), wanted ?? [])).toBe(true);
    expect(rig.auth.held).toMatchObject([
      { subject: 'role:r', what: expect.stringContaining('another order') },
    ]);
  });
});
