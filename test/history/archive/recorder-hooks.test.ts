import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { Logger } from '../../../src/base/logger.ts';
import { HistoryRecorder } from '../../../src/history/record/recorder.ts';
import { pathOf } from '../../../src/history/store/layout.ts';
import { nextRemoval } from '../../../src/history/store/retention.ts';
import { until } from '../../kit/until.ts';
import { put, Recording } from '../recording.ts';

vi.mock('../../../src/history/store/retention.ts', { spy: true });

const { signal } = new AbortController();

/** For this recorder, everything is old enough to expire, and no base is due. */
function recorderOf(recording: Recording): HistoryRecorder {
  return new HistoryRecorder({
    root: recording.dataDir.timelines,
    retentionMs: 3_600_000,
    maxBytes: 2 ** 30,
    expiry: { cutoffMs: () => Number.POSITIVE_INFINITY },
    sourceTimeMs: async () => undefined,
    logger: { info: () => undefined } as unknown as Logger,
    errors: { report: error => void recording.failures.push(error) },
  });
}

/** Hands a log with one entry over to a recorder. */
async function recordAtRest(recording: Recording) {
  await recording.append([put('a')]);
  await recording.close();
  const { tap } = await recording.open();
  if (tap === undefined) throw new Error('the log has no tap');
  tap.onClose();
  await tap.idle();

  const recorder = recorderOf(recording);
  const download = vi.fn(async () => undefined);
  recorder.record({ ...tap.source, download });
  return { recorder, download, snapshotsDir: tap.source.snapshots.dir };
}

test('a part expires only once it has been shipped', async () => {
  await using recording = await new Recording().open();
  await recording.append([put('a'), put('b')]);
  await recording.close();
  const { out, index, revision } = await recording.restore({ kind: 'index', at: 2 }, true);
  const timeMs = Date.now();
  renameSync(out, pathOf.base((await recording.folder()).dir, { index, revision, timeMs }));

  const recorder = recorderOf(recording);
  let shippedMs = timeMs - 1;
  recorder.keepAfter(() => shippedMs);
  await using _running = recorder.start();
  await until(() => recorder.status !== undefined, 'the first maintenance');
  expect((await recording.folder()).bases).toHaveLength(2);
  shippedMs = timeMs + 1;
  await until(async () => (await recording.folder()).bases.length === 1, 'the expiry');
  expect(recording.failures).toEqual([]);
});

test('a snapshot is downloaded on request, and only then', async () => {
  await using recording = await new Recording().open();
  const { recorder, download } = await recordAtRest(recording);
  using _contact = setInterval(() => recorder.noteContact(0), 100);
  await using _running = recorder.start();
  await until(() => recorder.status?.windows.length === 1, 'the first maintenance');
  expect(download).not.toHaveBeenCalled();
  await recorder.downloadBase(signal);
  expect(download).toHaveBeenCalledOnce();
  expect(recording.failures).toEqual([]);
});

test('at rest the window still grows, and a deleted base is noticed', async () => {
  await using recording = await new Recording().open();
  const { recorder, download } = await recordAtRest(recording);
  using _contact = setInterval(() => recorder.noteContact(0), 100);
  await using _running = recorder.start();
  const ends = new Set<string | undefined>();
  await until(() => ends.add(recorder.status?.windows[0]?.to).size > 3, 'a growing window');
  for (const { path } of (await recording.folder()).bases) rmSync(path);
  await until(() => download.mock.calls.length > 0, 'the download of a new base');
});

test('at rest, a snapshot that begins to arrive is not taken for a full disk', async () => {
  await using recording = await new Recording().open();
  const { recorder, snapshotsDir } = await recordAtRest(recording);
  using _contact = setInterval(() => recorder.noteContact(0), 100);
  await using _running = recorder.start();
  const ends = new Set<string | undefined>();
  await until(() => ends.add(recorder.status?.windows[0]?.to).size > 3, 'a growing window');

  const decide = vi.mocked(nextRemoval);
  onTestFinished(() => void decide.mockReset());
  decide
    .mockImplementationOnce(() => void writeFileSync(join(snapshotsDir, 'receiving-1'), 'pages'))
    .mockImplementation(({ timelines: [timeline], snapshotBytes }) =>
      timeline && snapshotBytes === 0 ? { timeline, reason: 'disk' } : undefined,
    );
  await until(() => decide.mock.lastCall?.[0].snapshotBytes !== 0, 'a listing with the snapshot');
  expect(recording.failures).toEqual([]);
  expect((await recording.folder()).bases).toHaveLength(1);
});
