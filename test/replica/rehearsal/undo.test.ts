import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import type { Context } from '../../../src/config/context.ts';
import type { OperationHost } from '../../../src/replica/operation/host.ts';
import { changed, type PendingUndo } from '../../../src/replica/records/undo-record.ts';
import { guardUndo, undoTargetOf } from '../../../src/replica/rehearsal/evidence.ts';
import { UndoSteps } from '../../../src/replica/rehearsal/steps.ts';

const context = {
  config: { standbyPeers: [], destEndpoints: [] },
  logger: pino({ level: 'silent' }),
} as unknown as Context;
const promotion = {
  source: 1n,
  standby: 0xabn,
  learner: 3n,
  members: [],
  virtualUrls: [],
  term: 1,
  openRevision: 1,
};
const undo = changed(undefined, { promotion, rehearsal: { startedMs: 1 } });

test.for([true, false])('a rollback keeps the copy only after a shrink (%s)', async hasShrunk => {
  const folder = mkdtempSync(join(tmpdir(), 'undo-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const saved = hasShrunk ? { folder, common_revision: 1, revision: 2, changes: 1 } : undefined;
  const pending: PendingUndo = {
    real: [],
    virtual: [],
    termLimit: 9,
    startedMs: 2,
    step: 'saving',
    saved,
  };
  const host = { store: { current: context, record: { undo } } } as OperationHost;
  const steps = new UndoSteps(host, {
    promotion,
    pending,
    folder,
    isConfirmed: false,
    isFailoverRequested: () => false,
    halt: new AbortController().signal,
  });
  await steps.discard();
  expect(existsSync(folder)).toBe(hasShrunk);
  expect(steps.saved).toEqual(saved);
});

test('the guard says why it has no address of the standby', async () => {
  const { failure } = await guardUndo(context, undoTargetOf(promotion, undo));
  expect(failure).toContain('cluster ab was not found at --dest-endpoints');
});
