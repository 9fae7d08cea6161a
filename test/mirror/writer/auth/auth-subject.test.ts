import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { SyncerError } from '../../../../src/base/errors/errors.ts';
import { createLogger } from '../../../../src/base/logger.ts';
import { utf8ToByteString as bytes } from '../../../../src/base/model/bytes.ts';
import type { EtcdClient } from '../../../../src/etcd/client/etcd-client.ts';
import { AuthWriter } from '../../../../src/mirror/writer/auth/auth-writer.ts';
import { HeldAuthFiles } from '../../../../src/mirror/writer/auth/held-auth.ts';
import { asWriter } from '../../../kit/unguarded.ts';

test("a user named 'auth' or 'role:r' does not resolve the held changes with those subjects", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-subjects-'));
  const client = {
    auth: async (method: string) => {
      if (method === 'RoleAdd') throw new SyncerError('DEST_REFUSED', 'refused');
    },
  };
  const held = new HeldAuthFiles(dir);
  const writer = new AuthWriter({
    client: client as unknown as EtcdClient,
    logger: createLogger({ level: 'fatal', format: 'json' }),
    keepUsers: [],
    held,
    onUnanswered: () => undefined,
  });
  writer.writer = asWriter(client);
  // The writer has no user to log in as, so this change is held.
  await writer.apply({ kind: 'enable' });
  await writer.apply({ kind: 'role-add', name: bytes('r') });
  const subjects = (): string[] => held.items.map(({ subject }) => subject).toSorted();
  expect(subjects()).toEqual(['auth', 'role:r']);
  for (const name of ['auth', 'role:r']) {
    await writer.apply({ kind: 'user-delete', name: bytes(name) });
  }
  expect(subjects()).toEqual(['auth', 'role:r']);
  rmSync(dir, { recursive: true });
});
