import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { DataDir } from '../../../src/storage/data-dir/data-dir.ts';
import {
  detectLostHistory,
  followUnlessDiverged,
  readDivergence,
} from '../../../src/storage/data-dir/divergence.ts';
import { runThenClose } from '../../../src/storage/data-dir/storage.ts';

vi.mock('../../../src/base/util/pause.ts', () => ({ pause: async () => undefined }));

test.each([
  ['reports a lower index twice', [12, 13], 'SOURCE_HISTORY_DIVERGED'],
  ['has just started', [12, 1_000], undefined],
  ['has reached the checkpoint', [1_000], undefined],
  ['never answers', [undefined], undefined],
])(
  'validates a checkpoint at entry 1000 against a source that %s: %j, %s',
  async (_, answers, code) => {
    const told = [...answers];
    const { signal } = new AbortController();
    const lost = await detectLostHistory(1_000, async () => told.shift(), signal);
    expect([lost?.code, told]).toEqual([code, []]);
  },
);

test('a divergence is stored, stops later replication, and can be read before an instance becomes active', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-history-'));
  try {
    const told: string[] = [];
    const report = async (reason: string): Promise<void> => void told.push(reason);
    await followUnlessDiverged(new DataDir(dataDir), async () => undefined, report);
    expect(await readDivergence(new DataDir(dataDir))).toBeUndefined();
    const diverged = new SyncerError('SOURCE_HISTORY_DIVERGED', 'entry 5 differs from ours');
    const diverge = () => Promise.reject(diverged);
    await expect(followUnlessDiverged(new DataDir(dataDir), diverge, report)).rejects.toBe(
      diverged,
    );
    expect((await readDivergence(new DataDir(dataDir)))?.message).toContain(
      'entry 5 differs from ours',
    );
    const follow = () => Promise.reject(new Error('it was followed'));
    await expect(followUnlessDiverged(new DataDir(dataDir), follow, report)).rejects.toMatchObject({
      code: diverged.code,
    });
    // Reported only on detection: a data directory that returns weeks later must not stop the
    // instances that are replicating.
    expect(told).toEqual(['entry 5 differs from ours']);
  } finally {
    rmSync(dataDir, { recursive: true });
  }
});

test('a standby that was ahead stays protected after the source has overtaken it', async () => {
  const path = mkdtempSync(join(tmpdir(), 'etcd-syncer-history-'));
  try {
    const ahead = new SyncerError('STANDBY_AHEAD', 'the standby is at revision 154');
    const dataDir = new DataDir(path);
    await expect(followUnlessDiverged(dataDir, () => Promise.reject(ahead))).rejects.toBe(ahead);
    await expect(followUnlessDiverged(dataDir, async () => undefined)).rejects.toThrow('154');
  } finally {
    rmSync(path, { recursive: true });
  }
});

test('a divergence is stored even if closing the storage then fails with a disk error', async () => {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-history-'));
  const logger = createLogger({ level: 'silent', format: 'json' });
  const diverged = new SyncerError('SOURCE_HISTORY_DIVERGED', 'entry 5 differs from ours');
  const full = new SyncerError('STATE_WRITE', 'no space left on device');
  const close = () => Promise.reject(full);
  try {
    const follow = () => runThenClose(() => Promise.reject(diverged), close, logger);
    const report = async (): Promise<void> => undefined;
    await expect(followUnlessDiverged(new DataDir(dataDir), follow, report)).rejects.toBe(diverged);
    expect((await readDivergence(new DataDir(dataDir)))?.message).toContain(
      'entry 5 differs from ours',
    );
    await expect(runThenClose(() => Promise.resolve(), close, logger)).rejects.toBe(full);
  } finally {
    rmSync(dataDir, { recursive: true });
  }
});
