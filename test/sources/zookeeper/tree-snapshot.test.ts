import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Operation, Transaction } from '../../../src/sources/zookeeper/transaction.ts';
import { DataTree, STAT_BYTES } from '../../../src/sources/zookeeper/tree.ts';
import { EnsemblePicture } from '../../../src/sources/zookeeper/tree-snapshot.ts';
import { PictureFile } from '../../../src/storage/snapshot/key-snapshot-file.ts';

const [FIRST, SECOND] = [7n, 8n];

interface Pictured {
  /** Keys with their leases. */
  readonly keys: readonly string[];
  readonly leases: readonly bigint[];
}

const later = (zxid: number, transaction: Partial<Transaction>): Transaction => ({
  ...{ zxid, session: FIRST, time: 1, operations: [], digest: undefined, ...transaction },
});

/**
 * A snapshot of some ephemeral nodes of the first session, and transactions behind it.
 *
 * @param after comes while the picture is written, and is none of it
 */
async function picture(
  transactions: readonly Partial<Transaction>[],
  after: Partial<Transaction> = {},
): Promise<Pictured> {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-picture-'));
  try {
    const tree = new DataTree();
    tree.sessions.set(FIRST, 1_000).set(SECOND, 1_000);
    const picture = await EnsemblePicture.open(join(dir, 'picture'), tree);
    const stat = Buffer.alloc(STAT_BYTES);
    for (const path of ['', '/a', '/b', '/c']) {
      if (path !== '') stat.writeBigUInt64BE(FIRST, 52);
      const node = { path: Buffer.from(path), data: Buffer.from(path), stat, isOpen: true };
      tree.load(node);
      await picture.take([node]);
    }
    for (const [i, transaction] of transactions.entries()) {
      tree.apply(later(i + 1, transaction));
      picture.follow(later(i + 1, transaction));
    }
    const ending = picture.end();
    tree.apply(later(transactions.length + 1, after));
    const count = await ending;
    await using file = await PictureFile.open(picture.path);
    const found: string[] = [];
    for await (const rows of file.rows()) {
      for (const { key, record } of rows) found.push(`${key} ${record?.lease}`);
    }
    expect(found.length).toBe(count);
    const leases: bigint[] = [];
    for await (const batch of file.leases()) leases.push(...batch.map(([id]) => id));
    return { keys: found.sort(), leases };
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
}

async function pictured(...transactions: readonly Partial<Transaction>[]): Promise<unknown> {
  return (await picture(transactions)).keys;
}

const remove = (path: string): Operation => ({ kind: 'delete', path: Buffer.from(path) });
const create = (path: string, owner: bigint): Operation => ({
  ...{ kind: 'create', path: Buffer.from(path), data: Buffer.from('new'), owner },
  ...{ parentVersion: -1, isOpen: true },
});

test('each node is there once, as it is when all has come', async () => {
  expect(await pictured()).toEqual(['/a 7', '/b 7', '/c 7']);
  // A row that says that a key has gone could not tell what it was bound to.
  expect(
    await pictured(
      { operations: [remove('/a')] },
      { operations: [remove('/b'), create('/b', SECOND)] },
    ),
  ).toEqual(['/b 8', '/c 7']);
});

test('nodes go with their session, whether its end names them or not', async () => {
  const paths = ['/a', '/b', '/c'].map(path => Buffer.from(path));
  expect(await pictured({ closes: { paths } })).toEqual([]);
  expect(await pictured({ closes: { paths: undefined } })).toEqual([]);
});

test('a session that ends while it is written still has its nodes there: they go with what comes next', async () => {
  const { keys, leases } = await picture([{ operations: [remove('/a')] }], {
    closes: { paths: [] },
  });
  expect([keys, leases]).toEqual([
    ['/b 7', '/c 7'],
    [FIRST, SECOND],
  ]);
});
