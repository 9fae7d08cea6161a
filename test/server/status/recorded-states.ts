import { readFileSync } from 'node:fs';
import type { ModeName } from '../../../src/base/model/configuration.ts';
import type { HistoryResponse } from '../../../src/server/status/history.ts';
import { overviewOf } from '../../../src/server/status/overview/overview.ts';
import type { AssessedStatus, Status } from '../../../src/server/status/status.ts';
import { conditionsOf } from '../../../src/server/status/verdict/conditions.ts';
import { failoverOf } from '../../../src/server/status/verdict/failover-answer.ts';
import { withResolvedErrors } from '../../../src/server/status/verdict/resolved-errors.ts';
import { VerdictTracker } from '../../../src/server/status/verdict/verdict.ts';

/* Responses of a real process, which test/server/overview.etcd.test.ts records. */

export const RECORDED_STATES = [
  'healthy',
  'lagging',
  'rehearsing',
  'standby-down',
  'source-down',
  'restarted',
  'promoted',
  'reversed',
] as const;
export type RecordedState = (typeof RECORDED_STATES)[number];

export interface Recording {
  /** Unix time in milliseconds. */
  readonly now: number;
  readonly status: AssessedStatus;
  readonly history: HistoryResponse;
}

export function recordingFile(mode: ModeName, state: RecordedState): URL {
  return new URL(`../../../testdata/status/${mode}-${state}.golden.json`, import.meta.url);
}

/** The assessment is computed again, from the recorded facts and any changes to them. */
export function recorded(
  mode: ModeName,
  state: RecordedState,
  change: (status: Status) => Partial<Status> = () => ({}),
): Recording {
  const recording = JSON.parse(readFileSync(recordingFile(mode, state), 'utf8')) as Recording;
  const changes = change(recording.status);
  const changed = { ...recording.status, ...changes };
  const facts = { ...changed, failover: failoverOf(changed, changed.failover) };
  const tracker = new VerdictTracker();
  if (facts.verdict.since) tracker.verdictOf(facts, Date.parse(facts.verdict.since));
  const status = {
    ...facts,
    verdict: tracker.verdictOf(facts, recording.now),
    conditions: changes.conditions ?? conditionsOf(facts, recording.now),
  };
  const overview = overviewOf(status, recording.now);
  return { ...recording, status: withResolvedErrors({ ...status, overview }) };
}
