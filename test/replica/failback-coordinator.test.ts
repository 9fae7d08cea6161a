import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { loadConfig } from '../../src/config/load.ts';
import type { Supervisor } from '../../src/replica/control/supervisor.ts';
import { FailbackCoordinator } from '../../src/replica/failback/coordinator.ts';
import { directedConfig } from '../../src/replica/records/direction.ts';
import type {
  PendingFailback,
  SwitchoverRecord,
} from '../../src/replica/records/switchover-record.ts';
import type { ModeContext } from '../../src/server/mode.ts';
import { until } from '../kit/until.ts';

const source = vi.hoisted(() => ({ adopt: vi.fn(), fence: vi.fn(), release: vi.fn() }));
vi.mock('../../src/replica/failback/old-source.ts', () => ({
  OldSource: class {
    adopt = source.adopt;
    fence = source.fence;
    release = source.release;
    waitingFor = () => undefined;
    [Symbol.dispose] = () => undefined;
  },
}));

const CLUSTER = { clusterId: 1n, real: [], virtual: [] };
const PLAN = { source: CLUSTER, standby: CLUSTER } as unknown as PendingFailback['plan'];

/** `steps` lists the records in the order in which their writes finish. */
function setUp(duringWrite: (step: string) => Promise<void> | undefined = () => undefined) {
  vi.resetAllMocks();
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-failback-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const config = loadConfig({ dataDir }, {});
  const logger = pino({ enabled: false });
  const context = { config, logger, errors: { report: vi.fn() }, promotions: { clear: vi.fn() } };
  const supervisor = { stopAll: vi.fn(), start: vi.fn(), fail: vi.fn() };
  const announce = vi.fn();
  const steps: string[] = [];
  let record: SwitchoverRecord = { count: 0 };
  const coordinator = new FailbackCoordinator(context as unknown as ModeContext, {
    supervisor: supervisor as unknown as Supervisor,
    record: () => record,
    configFor: each => directedConfig(config, each, () => ({})),
    write: async next => {
      const step = next.failback?.step ?? 'none';
      await duringWrite(step);
      record = next;
      steps.push(step);
    },
    announce,
    requireNoSwitchover: async () => undefined,
    surveyInstances: async () => ({ virtualUrls: [], problems: [] }),
  });
  const resume = (step: PendingFailback['step']) =>
    coordinator.resume({ plan: PLAN, commonRevision: 3, startedMs: 0, step });
  const untilStep = (step: string) => until(() => coordinator.status?.step === step, step);
  return { coordinator, announce, config, logger, supervisor, steps, resume, untilStep };
}

/** A promise that stays pending until `open` is called. */
function gate() {
  let open = (): void => undefined;
  const opened = new Promise<void>(resolve => {
    open = resolve;
  });
  return { opened, open };
}

test('an abort is recorded before the running step has ended, and stays recorded', async () => {
  const { coordinator, steps, resume, untilStep } = setUp();
  const adoption = gate();
  source.adopt.mockReturnValue(adoption.opened);
  resume('adopting');
  await until(() => source.adopt.mock.calls.length > 0, 'the adoption');
  await coordinator.abort();
  expect(steps).toEqual(['adopting', 'rolling-back']);
  adoption.open();
  await untilStep('rolled-back');
  expect(steps).toEqual(['adopting', 'rolling-back', 'none']);
  expect(source.fence).not.toHaveBeenCalled();
  expect(source.release).toHaveBeenCalledOnce();
  expect(coordinator.status?.error?.message).toContain('it was aborted');
});

test.each([
  ['adopting', 'fencing', ['adopting', 'fencing', 'rolling-back', 'none']],
  ['rolling-back', 'none', ['none']],
] as const)('from %s, an abort waits for the record "%s"', async (first, slow, expected) => {
  const [started, finished] = [gate(), gate()];
  const { coordinator, steps, resume, untilStep } = setUp(step => {
    if (step !== slow) return undefined;
    started.open();
    return finished.opened;
  });
  resume(first);
  await started.opened;
  const aborted = coordinator.abort();
  finished.open();
  await aborted;
  await untilStep('rolled-back');
  expect(steps).toEqual(expected);
});

test('seeds the old source although the previous direction cannot be deleted', async () => {
  const { config, logger, supervisor, resume, untilStep } = setUp();
  vi.spyOn(config.dataDir, 'removeDirectionsExcept').mockRejectedValue(new Error('EBUSY'));
  const warn = vi.spyOn(logger, 'warn');
  resume('seeding');
  await untilStep('completed');
  expect(supervisor.start).toHaveBeenCalledOnce();
  expect(warn).toHaveBeenCalledWith({ reason: 'EBUSY' }, expect.any(String));
});

test('completes only once the other instances have the final record', async () => {
  const { coordinator, announce, steps, resume, untilStep } = setUp();
  const stored = gate();
  announce.mockReturnValue(stored.opened);
  resume('seeding');
  await until(() => steps.includes('none'), 'the final record');
  expect(coordinator.status?.step).toBe('seeding');
  stored.open();
  await untilStep('completed');
});
