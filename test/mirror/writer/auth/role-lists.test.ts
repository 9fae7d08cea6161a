import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { createLogger } from '../../../../src/base/logger.ts';
import { NEW_AUTH_STATE } from '../../../../src/base/model/auth.ts';
import { utf8ToByteString as bytes } from '../../../../src/base/model/bytes.ts';
import type { AuthMutation, AuthState, Permission } from '../../../../src/base/model/changes.ts';
import type { EtcdClient } from '../../../../src/etcd/client/etcd-client.ts';
import { AuthWriter } from '../../../../src/mirror/writer/auth/auth-writer.ts';
import { HeldAuthFiles } from '../../../../src/mirror/writer/auth/held-auth.ts';
import { asWriter } from '../../../kit/unguarded.ts';

const ROLE = bytes('r');
const ORDER = 'another order';
const DIFFERENT = 'other rights';
const UNSURE = 'more than 12';
let dir: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-role-lists-'));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const permission = (key: string, end: number): Permission => ({
  permType: 0,
  key: bytes(key),
  rangeEnd: bytes(`${key}${end}`),
});
const short = [permission('k', 1), permission('k', 2)];
const long = Array.from({ length: 13 }, (_, i) => permission('k', i + 1));

/**
 * Returns the held changes for the role when a member accepts every request and then reports the
 * `found` lists.
 */
async function heldAfter(
  steps: readonly (readonly [wanted: readonly Permission[], found: readonly Permission[]])[],
  change: 'grant' | 'revoke' = 'grant',
): Promise<string[]> {
  let found: readonly Permission[] = [];
  const client = {
    user: undefined,
    auth: async () => undefined,
    rolePermissions: async () =>
      found.map(({ permType, key, rangeEnd }) => ({
        permType,
        key: Buffer.from(key),
        range_end: Buffer.from(rangeEnd),
      })),
  };
  const held = new HeldAuthFiles(dir);
  const logger = createLogger({ level: 'fatal', format: 'json' });
  const writer = new AuthWriter({
    client: client as unknown as EtcdClient,
    logger,
    keepUsers: [],
    held,
    onUnanswered: () => undefined,
  });
  writer.writer = asWriter(client);
  for (const [wanted, answer] of steps) {
    found = answer;
    const after: AuthState = {
      ...NEW_AUTH_STATE,
      roles: new Map([[ROLE, { name: ROLE, permissions: wanted }]]),
    };
    const { key, rangeEnd } = permission('k', 1);
    const mutation: AuthMutation =
      change === 'grant'
        ? { kind: 'role-grant-permission', name: ROLE, permission: permission('k', 1) }
        : { kind: 'role-revoke-permission', name: ROLE, key, rangeEnd };
    await writer.apply(mutation, after);
  }
  return held.items.map(({ what }) => what);
}

const containing = (...texts: string[]) => texts.map(text => expect.stringContaining(text));

test('releases a held list once it matches again', async () => {
  expect(await heldAfter([[short, short.toReversed()]])).toEqual(containing(ORDER));
  expect(await heldAfter([[short, short]])).toEqual([]);
});

test('holds one mismatch per list at a time, plus a warning that a long list is uncertain', async () => {
  const [, ...shorter] = long;
  expect(await heldAfter([[long, shorter]])).toHaveLength(2);
  expect(await heldAfter([[long, long.toReversed()]])).toEqual(
    expect.arrayContaining(containing(ORDER, UNSURE)),
  );
  expect(await heldAfter([[long, long.toReversed()]])).not.toEqual(
    expect.arrayContaining(containing(DIFFERENT)),
  );
  expect(await heldAfter([[long, long]])).toEqual(containing(UNSURE));
});

test.each(['grant', 'revoke'] as const)(
  'rechecks a held list after a %s even if its order no longer matters',
  async change => {
    await heldAfter([[long, long.toReversed()]]);
    const single = [permission('k', 2)];
    expect(await heldAfter([[single, single]], change)).toEqual([]);
  },
);
