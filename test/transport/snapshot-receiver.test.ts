import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { type FileHandle, open } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { receiveSnapshot } from '../../src/transport/snapshot-receiver.ts';
import { snapshotMessage } from '../kit/raftpb.ts';
import { SmallDisk } from '../kit/small-disk.ts';
import { requestOf } from './request-of.ts';

const MIB = 1024 * 1024;
const MINUTE_MS = 60_000;

/** The length prefix and raft message that precede the database. */
function snapshotPrefix(data = Buffer.from('{}')): Buffer {
  const message = snapshotMessage({ to: 5n, from: 1n, term: 2, index: 9, data });
  const length = Buffer.alloc(8);
  length.writeBigUInt64BE(BigInt(message.length));
  return Buffer.concat([length, message]);
}

/** The smallest database that passes the receiver's checks. */
function database(): Buffer {
  const pageBytes = 4096;
  const pages = Buffer.alloc(4 * pageBytes);
  pages.writeUInt32LE(0xed0cdaed, 16);
  pages.writeUInt32LE(pageBytes, 24);
  return pages;
}

test("stops reading an oversized snapshot, because the sender's database grows during the transfer", async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-snapshot-'));
  let sent = 0;
  async function* body(): AsyncGenerator<Buffer> {
    yield snapshotPrefix();
    for (; sent < 4; sent += 1) yield Buffer.alloc(MIB);
  }
  const limits = { maxMessageBytes: MIB, maxSnapshotBytes: MIB };
  const socket = { setTimeout: () => undefined, destroy: vi.fn() };
  try {
    const request = requestOf(body(), socket);
    const receiving = receiveSnapshot(request, { dir, ...limits, isPeer: () => true });
    await expect(receiving).rejects.toThrow('the snapshot exceeds the limit of 1048576 bytes');
    expect(sent).toBe(1);
    expect(socket.destroy).toHaveBeenCalled();
    expect(readdirSync(dir)).toEqual([]);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('accepts a v2 store of any size before the database', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-snapshot-'));
  async function* body(): AsyncGenerator<Buffer> {
    yield snapshotPrefix(Buffer.alloc(3 * MIB));
    yield database();
  }
  const limits = { maxMessageBytes: MIB, maxSnapshotBytes: 4 * MIB };
  try {
    const received = await receiveSnapshot(requestOf(body()), {
      dir,
      ...limits,
      isPeer: () => true,
    });
    expect(received.bytes).toBe(database().length);
    expect(received.message.snapshot).toMatchObject({ index: 9, term: 2 });
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test('allows the local disk more time than a silent sender, and the final check more still', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-snapshot-'));
  let idleMs = 0;
  const seen: [string, number][] = [];
  const socket = {
    setTimeout(ms: number): void {
      idleMs = ms;
    },
  };
  async function* body(): AsyncGenerator<Buffer> {
    seen.push(['sender', idleMs]);
    yield Buffer.concat([snapshotPrefix(), database()]);
    seen.push(['sender', idleMs]);
  }
  const isPeer = () => seen.push(['taken', idleMs]) > 0;
  const file = await open(dir);
  const synced = vi.spyOn(Object.getPrototypeOf(file) as FileHandle, 'sync');
  synced.mockImplementation(async () => void seen.push(['fsync', idleMs]));
  await file.close();
  const limits = { maxMessageBytes: MIB, maxSnapshotBytes: MIB };
  try {
    await receiveSnapshot(requestOf(body(), socket), { dir, ...limits, isPeer });
    expect(seen).toEqual([
      ['sender', 30_000],
      ['taken', 2 * MINUTE_MS],
      ['sender', 30_000],
      ['fsync', 30 * MINUTE_MS],
    ]);
  } finally {
    synced.mockRestore();
    rmSync(dir, { recursive: true });
  }
});

test('aborts and removes a snapshot that does not fit on the disk, which the log and state share', {
  tags: ['tmpfs'],
}, async () => {
  // In MiB: the reserve, the amount written between two free-space checks, and a margin.
  using disk = SmallDisk.mount(256 + 64 + 10);
  const { dataDir } = disk;
  async function* body(): AsyncGenerator<Buffer> {
    yield snapshotPrefix();
    for (let i = 0; i < 90; i += 1) yield Buffer.alloc(MIB);
    expect.unreachable('the snapshot was read to its end');
  }
  const receiving = receiveSnapshot(requestOf(body()), {
    dir: dataDir,
    maxMessageBytes: MIB,
    maxSnapshotBytes: 100 * MIB,
    isPeer: () => true,
  });
  await expect(receiving).rejects.toThrow(/not enough disk space for the snapshot: .* free/);
  expect(readdirSync(dataDir)).toEqual([]);
});
