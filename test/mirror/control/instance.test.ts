import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { ErrorLog } from '../../../src/base/errors/error-log.ts';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { createLogger } from '../../../src/base/logger.ts';
import { Metrics } from '../../../src/base/metrics.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { FINISH_REQUEST, PromotionQueue } from '../../../src/server/operations/promotion-queue.ts';
import type { Direction } from '../../../src/mirror/control/direction.ts';
import { MirrorInstance } from '../../../src/mirror/control/instance.ts';
import { MirrorMode } from '../../../src/mirror/mirror-mode.ts';
import { Attempt } from '../../../src/mirror/control/replicate.ts';
import type { SourceDriver } from '../../../src/mirror/source-api/driver.ts';
import type { Source } from '../../../src/mirror/source-api/source.ts';
import type { ModeContext } from '../../../src/server/mode.ts';
import { OperationController } from '../../../src/server/operations/controller.ts';

// Both would connect to a cluster.
vi.mock('../../../src/mirror/guards/roll-call.ts', () => ({ answerRollCalls: () => undefined }));
vi.mock('../../../src/mirror/control/replicate.ts', () => ({ Attempt: vi.fn() }));

const REQUEST = { ...FINISH_REQUEST, acceptLoss: true };
const SILENT = new SyncerError('PROMOTE_SOURCE_SILENT', 'silent');
const driver = { routes: [], activate: () => ({}) } as unknown as SourceDriver;
const source = { createDriver: () => driver } as unknown as Source;

/** An instance with an empty data directory. */
function setUp(signal = new AbortController().signal) {
  const dataDir = mkdtempSync(join(tmpdir(), 'etcd-syncer-instance-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const lines: string[] = [];
  const destination = { write: (line: string) => lines.push(line) };
  const logger = createLogger({ level: 'info', format: 'json', destination });
  const metrics = new Metrics();
  const context: ModeContext = {
    config: loadConfig({ dataDir }, {}),
    environment: {},
    logger,
    metrics,
    errors: new ErrorLog(logger, metrics),
    promotions: new PromotionQueue(() => undefined),
    observedLoss: () => undefined,
    operations: new OperationController(new ErrorLog(logger, metrics)),
    signal,
  };
  const instance = new MirrorInstance({ context } as Direction, source, driver);
  return { instance, context, dataDir, lines };
}

test('--keep-watches is refused', () => {
  const mode = new MirrorMode(setUp().context, source);
  const request = { ...REQUEST, keepWatches: true };
  expect(() => mode.startPromotion(request)).toThrow('not supported with --mode=mirror');
  expect(() => mode.promoteAtStart(request)).toThrow('not supported with --mode=mirror');
});

test.each([
  ['enqueue', '--standby-only'],
  ['enqueueAsCommand', '--data-dir'],
] as const)('after %s, a refusal for lack of data names the directory and %s', (method, flag) => {
  const { instance, context, dataDir } = setUp();
  instance.promoter[method](REQUEST);
  instance.refuse('no data', SILENT);
  const error = context.promotions.current?.status?.error;
  expect(error).toMatchObject({ code: 'DATA_DIR', message: expect.stringContaining(dataDir) });
  expect(error?.message).toContain(flag);
});

test('a passive instance refuses a waiting promotion with PROMOTE_STANDBY', () => {
  const { instance, context } = setUp();
  instance.promoter.enqueue(REQUEST);
  instance.refuse('passive', undefined);
  expect(context.promotions.current?.status?.error?.code).toBe('PROMOTE_STANDBY');
  expect(instance.facts().promotion).toBe('none');
});

test('a standalone `promote` requires data before it uses a learner, which may belong to a running instance', async () => {
  const { instance } = setUp();
  instance.promoter.enqueueAsCommand(REQUEST);
  await expect(instance.perform({ name: 'connecting' }, () => undefined)).rejects.toMatchObject({
    code: 'DATA_DIR',
    message: expect.stringContaining('--http-url'),
  });
  expect(Attempt).not.toHaveBeenCalled();
});

test('a standalone `promote` does not ask to be left running', async () => {
  const { instance, lines } = setUp(AbortSignal.abort());
  instance.promoter.enqueueAsCommand(REQUEST);
  await instance.perform({ name: 'promoted' }, () => undefined);
  expect(lines).toEqual([]);
});

test('a failure in the first run finds the cluster ID that was stored since its start', async () => {
  const { instance, context } = setUp();
  instance.promoter.enqueue(REQUEST);
  await instance.investigate(SILENT);
  expect(instance.facts().hasData).toBe(false);
  vi.spyOn(context.config.dataDir, 'clusterId').mockResolvedValue(7n);
  await instance.investigate(SILENT);
  expect(instance.facts().hasData).toBe(true);
});
