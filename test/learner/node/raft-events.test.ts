import { expect, test, vi } from 'vitest';
import { ErrorLog } from '../../../src/base/errors/error-log.ts';
import type { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { Metrics } from '../../../src/base/metrics.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { RaftEvents } from '../../../src/learner/node/raft-events.ts';
import type { ReadIndex } from '../../../src/learner/node/read-index.ts';
import { useFakeClock } from '../../kit/clock.ts';

test('fails with LOG_LOST only once a member has dialed this instance', () => {
  useFakeClock();
  const logger = createLogger({ level: 'silent', format: 'json' });
  const metrics = new Metrics();
  const failures: SyncerError[] = [];
  let isDialed = false;
  const config = loadConfig({ join: true, sourceEndpoints: ['10.0.0.1:2379'] }, {});
  const errors = new ErrorLog(logger, metrics);
  const context = { config, environment: {}, logger, metrics, errors };
  const events = new RaftEvents(context, {
    lastIndex: () => 0,
    isDialed: () => isDialed,
    onLeader: () => undefined,
    readIndex: {} as ReadIndex,
    signal: new AbortController().signal,
    onFailed: error => failures.push(error),
  });
  events.handle({ kind: 'lost-log', acknowledged: 7, last: 0 });
  expect(errors.recent).toMatchObject([{ next_step: { action: 'wait' } }]);
  vi.advanceTimersByTime(60_000);
  expect(errors.recent.map(({ next_step }) => next_step)).toEqual([undefined]);
  expect(failures).toEqual([]);
  isDialed = true;
  vi.advanceTimersByTime(5_000);
  expect(failures).toMatchObject([{ code: 'LOG_LOST' }]);
  events.stop();
  metrics.close();
});
