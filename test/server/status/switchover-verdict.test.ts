import { expect, onTestFinished, test } from 'vitest';
import { Metrics } from '../../../src/base/metrics.ts';
import type { SwitchoverAttempt } from '../../../src/status/switchover-status.ts';
import { exportMetrics } from '../../../src/server/status/export-metrics.ts';
import { formatStatus } from '../../../src/server/status/text/status-text.ts';
import { VerdictTracker } from '../../../src/server/status/verdict/verdict.ts';
import { assess, FOLLOWING } from './example-status.ts';

const STARTED = '2026-01-01T03:00:00.000Z';

function verdictOf(fields: Pick<SwitchoverAttempt, 'step'> & Partial<SwitchoverAttempt>, ms = 0) {
  const attempt = { from: 'a', to: 'b', started_at: STARTED, ...fields };
  const status = { ...FOLLOWING, switchover: { count: 0, reversed: false, attempt } };
  return new VerdictTracker().verdictOf(status, Date.parse(STARTED) + ms);
}

test('a step is stuck only if it has no timeout and has lasted too long', () => {
  expect(verdictOf({ step: 'claiming', step_seconds: 1 }).state).toBe('warning');
  expect(verdictOf({ step: 'adopting', step_seconds: 20 }).state).toBe('warning');
  expect(verdictOf({ step: 'claiming', step_seconds: 20, waiting_for: 'a quorum' })).toMatchObject({
    state: 'bad',
    detail: expect.stringContaining('for a quorum'),
    action: expect.stringContaining('--force'),
  });
});

test('a slow cleanup after writes have resumed is not stuck', () => {
  expect(verdictOf({ step: 'promoting', step_seconds: 20 }).state).toBe('bad');
  expect(verdictOf({ step: 'promoting', step_seconds: 20, writes_resumed: true })).toMatchObject({
    state: 'warning',
    text: expect.stringContaining('the new primary accepts writes'),
  });
});

test('the metric leaves the step `promoting` once writes have resumed', async () => {
  const attempt: SwitchoverAttempt = {
    from: 'a',
    to: 'b',
    started_at: STARTED,
    step: 'promoting',
    writes_resumed: true,
  };
  const metrics = new Metrics();
  onTestFinished(() => metrics.close());
  exportMetrics(metrics, () => ({
    ...FOLLOWING,
    switchover: { count: 0, reversed: false, attempt },
  }));
  expect((await metrics.text()).match(/^etcd_syncer_switchover_step\{.* 1$/gm)).toEqual([
    'etcd_syncer_switchover_step{step="reversing"} 1',
  ]);
});

test('a rollback is a warning for ten minutes, and a completed switchover is none', () => {
  const error = { code: 'SWITCHOVER_FAILED', message: 'the switchover was rolled back: timeout' };
  expect(verdictOf({ step: 'rolled-back', error }).text).toBe(`Replicating, but ${error.message}`);
  expect(verdictOf({ step: 'rolled-back', error }, 601_000).state).toBe('good');
  expect(verdictOf({ step: 'completed' }).state).toBe('good');
});

test('`status` shows reversed roles, and no row before the first switchover', () => {
  const textAt = (count: number) =>
    formatStatus(assess({ ...FOLLOWING, switchover: { count, reversed: count % 2 === 1 } }));
  expect(textAt(0)).not.toContain('switchover');
  expect(textAt(1)).toMatch(/switchover +1 completed \(counting failbacks\), roles are REVERSED/);
});
