import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { utf8ToByteString as bytes } from '../../../../src/base/model/bytes.ts';
import type { Permission } from '../../../../src/base/model/changes.ts';
import { HeldAuthFiles } from '../../../../src/mirror/writer/auth/held-auth.ts';
import {
  areEqual,
  grantSameAccess,
  hasRepeatedKeys,
  permissionChanges,
} from '../../../../src/mirror/writer/auth/role-permissions.ts';

describe('held changes', () => {
  let dir: string;

  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-held-'));
  });
  afterEach(() => rmSync(dir, { recursive: true, force: true }));

  const password = (user: string) =>
    ({ code: 'AUTH_PASSWORD_UNKNOWN', what: `password of ${user}`, subject: user }) as const;

  test('are stored once each, and resolving them from another process takes effect immediately', () => {
    const held = new HeldAuthFiles(join(dir, 'held'));
    expect(held.items).toEqual([]);
    expect(held.hold(password('alice'))).toBe(true);
    expect(held.hold(password('alice'))).toBe(false);
    // Not a valid file name.
    const odd = `../${'x'.repeat(5_000)}\0/`;
    expect(held.hold(password(odd))).toBe(true);
    const other = new HeldAuthFiles(join(dir, 'held'));
    expect(other.items.map(({ subject }) => subject).sort()).toEqual([odd, 'alice']);
    expect(other.items[0]?.since).toMatch(/^\d{4}-\d\d-\d\dT/);
    expect(other.resolve('bob')).toBe(0);
    expect(other.resolve('alice')).toBe(1);
    expect(held.items.map(({ subject }) => subject)).toEqual([odd]);
    expect(held.hold(password('alice'))).toBe(true);
    expect(other.items).toHaveLength(2);
  });

  test('can be resolved for a whole subject or for a single code', () => {
    const held = new HeldAuthFiles(dir);
    held.hold(password('alice'));
    held.hold({ code: 'AUTH_HELD', what: 'alice is kept', subject: 'alice' });
    expect(held.resolve('alice', 'AUTH_PASSWORD_UNKNOWN')).toBe(1);
    expect(held.items.map(({ code }) => code)).toEqual(['AUTH_HELD']);
    expect(held.resolve('alice')).toBe(1);
    expect(held.items).toEqual([]);
  });

  test('fail with DATA_DIR if the directory cannot be written', () => {
    const held = new HeldAuthFiles(join(dir, 'held'));
    held.hold(password('alice'));
    const below = new HeldAuthFiles(join(dir, 'held', 'x'));
    rmSync(join(dir, 'held'), { recursive: true });
    expect(held.items).toEqual([]);
    const file = new HeldAuthFiles('/dev/null/held');
    expect(() => file.hold(password('bob'))).toThrow(expect.objectContaining({ code: 'DATA_DIR' }));
    expect(below.items).toEqual([]);
  });
});

const permission: fc.Arbitrary<Permission> = fc.record({
  permType: fc.nat(2),
  key: fc.constantFrom(bytes('a'), bytes('b')),
  rangeEnd: fc.constantFrom(bytes(''), bytes('c'), bytes('d')),
});
const permissions = fc
  .array(permission, { maxLength: 8 })
  .map(list => list.toSorted((a, b) => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0)));

describe('permission lists', () => {
  test('the changes produce the wanted permissions, and are empty if those already match', async () => {
    await fc.assert(
      fc.property(permissions, permissions, (found, wanted) => {
        const { revokes, grants } = permissionChanges(found, wanted);
        const kept = found.filter(
          entry =>
            !revokes.some(({ key, rangeEnd }) => key === entry.key && rangeEnd === entry.rangeEnd),
        );
        expect(grantSameAccess([...kept, ...grants], wanted)).toBe(true);
        if (grantSameAccess(found, wanted)) expect([...revokes, ...grants]).toEqual([]);
      }),
    );
  });

  test('equality depends on order, and a key counts as repeated whatever its range end', () => {
    const [first, second]: Permission[] = [
      { permType: 0, key: bytes('a'), rangeEnd: bytes('b') },
      { permType: 0, key: bytes('a'), rangeEnd: bytes('c') },
    ];
    if (first === undefined || second === undefined) throw new Error('expected two permissions');
    expect(areEqual([first, second], [first, second])).toBe(true);
    expect(areEqual([first, second], [second, first])).toBe(false);
    expect(grantSameAccess([first, second, second], [second, first])).toBe(true);
    expect(hasRepeatedKeys([first, second])).toBe(true);
    expect(hasRepeatedKeys([first, { ...second, key: bytes('b') }])).toBe(false);
  });
});
