import { expect, test } from 'vitest';
import { promotionText, statusToReport } from '../../../src/cli/promote/report.ts';
import { missedWritesIssue } from '../../../src/promotion/issues.ts';
import { failoverWith } from '../../../src/promotion/options.ts';
import { requireOwnOutcome } from '../../../src/promotion/outcome.ts';
import { FINISH_REQUEST } from '../../../src/server/operations/promotion-queue.ts';
import type { PromotionStatus } from '../../../src/promotion/types.ts';
import { printed } from '../../kit/printed.ts';

const DONE: PromotionStatus = {
  step: 'done',
  dry_run: false,
  cluster_id: 'a',
  destination: 'b:2379',
  ready: true,
  hindrances: [],
  warnings: [],
  source_answers: false,
  received: 5,
  committed: 5,
  confirmed: 5,
  unapplied: 0,
  revision: 9,
  highest_revision: 9,
  destination_revision: 70,
  promoted_at: '2026-01-02T03:04:05.000Z',
  complete: true,
  promoted_before: false,
  seconds: 3,
};
const REAL = failoverWith();
const DRY_RUN = { ...REAL, dryRun: true };
const BEFORE =
  /^The standby was already promoted at 2026-01-02T.*: nothing has been replicated since then/;

test('does not claim that nothing is lost if the destination was already promoted', () => {
  expect(printed(promotionText(statusToReport(DONE, {}, REAL)))).toContain('no writes were lost');
  const found = [
    // Promoted by another process, or by this one, possibly months ago.
    statusToReport({ ...DONE, promoted_before: true }, {}, REAL),
    statusToReport(DONE, DONE, REAL),
  ];
  for (const status of found) {
    expect(printed(promotionText(status))).toMatch(BEFORE);
    expect(printed(promotionText(status))).not.toContain('no writes were lost');
    // The command may be repeated after its own success.
    expect(status.ready).toBe(true);
  }
  const lossy = statusToReport({ ...DONE, complete: false }, DONE, REAL);
  expect(printed(promotionText(lossy))).toMatch(
    /since then\.\nPossible loss: the last writes .* may be missing/,
  );
});

test('a dry run is not ready if the destination was already promoted', () => {
  const status = statusToReport(DONE, DONE, DRY_RUN);
  expect(status).toMatchObject({ ready: false, hindrances: [{ code: 'DEST_PROMOTED' }] });
  expect(printed(promotionText(status))).toMatch(BEFORE);
});

test('after a refusal, says that replication continues only if a running instance was asked', () => {
  const { promoted_at, complete, promoted_before, ...rest } = DONE;
  const refused: PromotionStatus = { ...rest, step: 'refused', ready: false };
  const viaInstance = printed(promotionText(refused, 'http://c:9380'));
  expect(viaInstance).toContain('Not promoted; replication continues.');
  // The report identifies the pair, so that it is not mistaken for another's.
  expect(viaInstance).toMatch(
    /instance +http:\/\/c:9380\n +primary +cluster a, .*\n +standby +b:2379\n/,
  );
  const standalone = printed(promotionText(refused));
  expect(standalone).toContain('Replication is not running');
  expect(standalone).not.toContain('continues');
});

test('a rehearsal passes neither for an earlier promotion nor for the requested one', () => {
  const rehearsed = { ...DONE, rehearsal: true } as const;
  expect(statusToReport(DONE, rehearsed, REAL).promoted_before).toBe(false);
  expect(() => requireOwnOutcome(FINISH_REQUEST, rehearsed)).toThrow('nothing was promoted');
  expect(() => requireOwnOutcome({ ...FINISH_REQUEST, rehearsal: true }, rehearsed)).not.toThrow();
});

test("a dry run does not give the revision before a backlog as the source's highest", () => {
  const dryRun = { ...DONE, dry_run: true };
  expect(printed(promotionText(dryRun))).toContain('primary up to 9,');
  const behind = { ...dryRun, received: 30, committed: 30 };
  expect(printed(promotionText(behind))).toContain('primary at 9 before the backlog,');
});

test('a counted loss is the headline, and is stated once', () => {
  const warnings = [missedWritesIssue(5)];
  const text = printed(promotionText({ ...DONE, complete: false, warnings }));
  expect(text).toContain('\nKnown loss: the old primary accepted 5 more writes than the standby');
  expect(text).not.toMatch(/Possible loss|warning:/);
});

test('names the options of a repeated command that are not in effect', () => {
  const request = failoverWith({ lease_grace: 120, skip_compaction: true });
  const { warnings } = statusToReport({ ...DONE, options: ['--lease-grace=120'] }, {}, request);
  expect(warnings).toMatchObject([{ kind: 'ignored-option', flag: '--skip-compaction' }]);
});
