import { describe, expect, test } from 'vitest';
import { utf8ToByteString as bytes } from '../../src/base/model/bytes.ts';
import { chunksOf, planRepair } from '../../src/check/repair-plan.ts';
import { MAX_REPAIRS } from '../../src/check/repair-request.ts';
import type { Difference, DifferenceKind } from '../../src/check/types.ts';
import { parseRepair } from '../../src/mirror/control/repair-route.ts';

function found(kind: DifferenceKind, subject: string): Difference {
  const [source, destination] = [bytes('here'), bytes('there')];
  return { kind, subject: bytes(subject), source, destination };
}

test('repairs each item once, leases before their keys and roles before users', () => {
  const plan = planRepair([
    found('lease-ttl', 'c'),
    found('value', 'k'),
    found('binding', 'k'),
    found('lease-extra', 'a'),
    found('user-role', 'ann'),
    found('permission', 'r'),
    found('permission', 'r'),
    found('lease-missing', 'b'),
    found('key-extra', 'x'),
  ]);
  expect(plan.map(({ action, subject }) => `${action} ${subject}`)).toEqual([
    'grant lease b',
    'put k',
    'delete x',
    'renew lease c',
    'revoke lease a',
    'change role r',
    'change user ann',
  ]);
});

const limits = (steps: number, bytes = 1_000) => ({ steps, slow: 2, bytes });

test('limits chunks by count and bytes, and gives a long key its own chunk', () => {
  const plan = planRepair(
    ['1', '22', '333', '4444444444', '55'].map(key => found('key-missing', key)),
  );
  const parts = [...chunksOf(plan, limits(3, 5))].map(({ keys }) => keys);
  expect(parts).toEqual([['1', '22'], ['333'], ['4444444444'], ['55']]);
  expect([...chunksOf(plan, limits(2))].map(({ keys }) => keys.length)).toEqual([2, 2, 1]);
  expect([...chunksOf([], limits(2))]).toEqual([]);
});

test('limits the leases in a chunk, and fills it up with keys', () => {
  const leases = Array.from({ length: 20 }, (_, id) => found('lease-missing', String(id)));
  const keys = ['a', 'b', 'c'].map(key => found('binding', key));
  const plan = planRepair([...leases, ...keys]);
  const parts = [...chunksOf(plan, limits(200))].map(part => [part.leases.length, part.keys]);
  expect(parts).toEqual([
    [16, []],
    [4, ['a', 'b', 'c']],
  ]);
});

test('puts few users and roles in a chunk, because they are slow too', () => {
  const roles = ['r', 's', 't'].map(name => found('role-missing', name));
  const users = ['ann', 'bob'].map(name => found('user-missing', name));
  const plan = planRepair([...users, ...roles, found('lease-extra', '1')]);
  const parts = [...chunksOf(plan, limits(200))].map(part => [part.leases, part.roles, part.users]);
  expect(parts).toEqual([
    [['1'], ['r'], []],
    [[], ['s', 't'], []],
    [[], [], ['ann', 'bob']],
  ]);
});

describe('the repair request', () => {
  test('accepts names and ignores values', () => {
    const keys = [Buffer.from([0, 255, 10]).toString('base64')];
    const body = { cluster_id: 'f00d', keys, leases: ['ffffffffffffffff', '1a'], users: ['YQ=='] };
    expect(parseRepair({ ...body, values: ['never looked at'] })).toEqual({
      clusterId: 'f00d',
      keys: ['\u0000\u00ff\n'],
      leases: [-1n, 26n],
      users: ['a'],
      roles: [],
      continues: false,
    });
  });

  test.each([
    ['a body that is not an object', 'text'],
    ['a missing cluster ID', { keys: [] }],
    ['keys that are not a list', { cluster_id: 'f', keys: 'a2V5' }],
    ['invalid base64', { cluster_id: 'f', keys: ['not base64!'] }],
    ['an empty key', { cluster_id: 'f', keys: [''] }],
    ['lease ID 0', { cluster_id: 'f', leases: ['0'] }],
    ['an overlong lease ID', { cluster_id: 'f', leases: ['11112222333344445'] }],
    ['numbers', { cluster_id: 'f', leases: [17] }],
    ['too many items', { cluster_id: 'f', keys: Array(MAX_REPAIRS + 1).fill('YQ==') }],
  ])('refuses %s', (_, body) => {
    expect(() => parseRepair(body)).toThrow(expect.objectContaining({ code: 'HTTP_REQUEST' }));
  });
});
