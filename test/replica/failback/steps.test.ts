import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { untilAborted } from '../../../src/base/util/pause.ts';
import { loadConfig } from '../../../src/config/load.ts';
import type { ErrorLog } from '../../../src/base/errors/error-log.ts';
import { OperationController } from '../../../src/server/operations/controller.ts';
import { Operations } from '../../../src/replica/control/operations.ts';
import type { OperationHost } from '../../../src/replica/operation/host.ts';
import { DirectionStore } from '../../../src/replica/records/direction-store.ts';
import type { SwitchoverPlan } from '../../../src/replica/records/switchover-record.ts';
import type { ModeContext } from '../../../src/server/mode.ts';
import { until } from '../../kit/until.ts';

const CLUSTER = { clusterId: 1n, real: [], virtual: [] };
const PLAN = { source: CLUSTER, standby: CLUSTER } as unknown as SwitchoverPlan;

/** A data directory whose failback has reversed the direction. */
async function seeding() {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-failback-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const context = {
    config: loadConfig({ dataDir }, {}),
    logger: pino({ enabled: false }),
    operations: new OperationController({ report: vi.fn() } as unknown as ErrorLog),
  } as unknown as ModeContext;
  const store = new DirectionStore(context, () => ({}));
  const failback = { plan: PLAN, commonRevision: 3, startedMs: 0, step: 'seeding' } as const;
  await store.write({ count: 1, last: PLAN, failback });
  return { context, store };
}

test('a failure to delete the previous direction is only a warning', async () => {
  const { context, store } = await seeding();
  vi.spyOn(context.config.dataDir, 'removeDirectionsExcept').mockRejectedValue(new Error('EBUSY'));
  const warn = vi.spyOn(context.logger, 'warn');
  await store.deleteOtherDirections();
  expect(warn).toHaveBeenCalledWith({ reason: 'EBUSY' }, expect.any(String));
});

test('a resumed failback keeps its direction, and completes once the other instances follow', async () => {
  const { context, store } = await seeding();
  const followed = new AbortController();
  const sync = { announce: () => untilAborted(followed.signal).then(() => ['http://lost:9380']) };
  const host = { store, sync, dispatch: vi.fn() };
  const operations = new Operations(context, host as unknown as OperationHost, vi.fn());
  operations.runFailback();
  await until(() => store.record.failback === undefined, 'the final record');
  expect(store.record.count).toBe(1);
  expect(host.dispatch.mock.calls).toEqual([[{ kind: 'failback-reversed' }]]);
  expect(operations.failbackStatus?.step).toBe('seeding');
  followed.abort();
  await until(() => operations.failbackStatus?.step === 'completed', 'the outcome');
  expect(operations.failbackStatus?.absent_instances).toEqual(['http://lost:9380']);
});
