import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type {
  Operation,
  Transaction,
} from '../../../../src/mirror/sources/zookeeper/transaction.ts';
import { DataTree, STAT_BYTES } from '../../../../src/mirror/sources/zookeeper/tree.ts';
import { TreeSnapshotWriter } from '../../../../src/mirror/sources/zookeeper/tree-snapshot.ts';
import { KeySnapshotFile } from '../../../../src/storage/snapshot/key-snapshot-file.ts';

const [FIRST, SECOND] = [7n, 8n];

interface SnapshotContents {
  /** Keys with their leases. */
  readonly keys: readonly string[];
  readonly leases: readonly bigint[];
}

const transactionAt = (zxid: number, transaction: Partial<Transaction>): Transaction => ({
  ...{ zxid, session: FIRST, time: 1, operations: [], digest: undefined, ...transaction },
});

/**
 * Writes a snapshot of ephemeral nodes owned by the first session, applies `transactions` to it,
 * and reads it back.
 *
 * @param after a transaction that arrives while the snapshot is being written and is not part of it
 */
async function writeAndRead(
  transactions: readonly Partial<Transaction>[],
  after: Partial<Transaction> = {},
): Promise<SnapshotContents> {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-picture-'));
  try {
    const tree = new DataTree();
    tree.sessions.set(FIRST, 1_000).set(SECOND, 1_000);
    const writer = await TreeSnapshotWriter.open(join(dir, 'picture'), tree);
    const stat = Buffer.alloc(STAT_BYTES);
    for (const path of ['', '/a', '/b', '/c']) {
      if (path !== '') stat.writeBigUInt64BE(FIRST, 52);
      const node = { path: Buffer.from(path), data: Buffer.from(path), stat, isOpen: true };
      tree.load(node);
      await writer.addNodes([node]);
    }
    for (const [i, transaction] of transactions.entries()) {
      tree.apply(transactionAt(i + 1, transaction));
      writer.addTransaction(transactionAt(i + 1, transaction));
    }
    const ending = writer.end();
    tree.apply(transactionAt(transactions.length + 1, after));
    const count = await ending;
    await using file = await KeySnapshotFile.open(writer.path);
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

async function keysAfter(...transactions: readonly Partial<Transaction>[]): Promise<unknown> {
  return (await writeAndRead(transactions)).keys;
}

const remove = (path: string): Operation => ({ kind: 'delete', path: Buffer.from(path) });
const create = (path: string, owner: bigint): Operation => ({
  ...{ kind: 'create', path: Buffer.from(path), data: Buffer.from('new'), owner },
  ...{ parentVersion: -1, isOpen: true },
});

test('contains each node once, in its final state', async () => {
  expect(await keysAfter()).toEqual(['/a 7', '/b 7', '/c 7']);
  // A deletion row could not record which lease the key was attached to.
  expect(
    await keysAfter(
      { operations: [remove('/a')] },
      { operations: [remove('/b'), create('/b', SECOND)] },
    ),
  ).toEqual(['/b 8', '/c 7']);
});

test("drops a closed session's nodes whether or not the close lists them", async () => {
  const paths = ['/a', '/b', '/c'].map(path => Buffer.from(path));
  expect(await keysAfter({ closes: { paths } })).toEqual([]);
  expect(await keysAfter({ closes: { paths: undefined } })).toEqual([]);
});

test('keeps the nodes of a session that closes during the write, for the next entry to delete', async () => {
  const { keys, leases } = await writeAndRead([{ operations: [remove('/a')] }], {
    closes: { paths: [] },
  });
  expect([keys, leases]).toEqual([
    ['/b 7', '/c 7'],
    [FIRST, SECOND],
  ]);
});
