import { EventEmitter } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { beforeEach, expect, test, vi } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { SnapshotRoute, type SnapshotRouteOptions } from '../../src/transport/snapshot-route.ts';
import { TermVerifier } from '../../src/transport/term-verifier.ts';
import { useFakeClock } from '../kit/clock.ts';
import { until } from '../kit/until.ts';
import { requestOf } from './request-of.ts';

const BUSY_MS = 5_000;

const logger = createLogger({ level: 'fatal', format: 'json' });
const refusals: number[] = [];
const statuses: number[] = [];

beforeEach(() => {
  useFakeClock();
  refusals.length = 0;
  statuses.length = 0;
});

function route(options: Partial<SnapshotRouteOptions> = {}): SnapshotRoute {
  return new SnapshotRoute({
    receiver: { dir: tmpdir(), maxMessageBytes: 1, maxSnapshotBytes: 1, isPeer: () => true },
    terms: new TermVerifier(logger, () => undefined),
    stats: {} as never,
    logger,
    refusalMs: 30_000,
    onSnapshot: () => Promise.resolve(),
    onRefused: (_, waitMs) => refusals.push(waitMs),
    refuse: (_, status) => statuses.push(status),
    ...options,
  });
}

/** Posts a snapshot that never finishes, which stands for a hung sender or a hung disk. */
function post(to: SnapshotRoute): { destroyed: boolean } {
  async function* body(): AsyncGenerator<Buffer> {
    yield await new Promise<Buffer>(() => undefined);
  }
  const socket = { destroyed: false, setTimeout: () => undefined };
  to.handle(requestOf(body(), socket) as IncomingMessage, new EventEmitter() as ServerResponse);
  return socket;
}

test('holds off the leader while the disk hangs on a snapshot whose sender has disconnected', async () => {
  const snapshots = route();
  const first = post(snapshots);
  post(snapshots);
  await vi.advanceTimersByTimeAsync(BUSY_MS);
  // The first snapshot is still being sent.
  expect([refusals, statuses]).toEqual([[], [503]]);
  first.destroyed = true;
  post(snapshots);
  await vi.advanceTimersByTimeAsync(BUSY_MS);
  expect([refusals, statuses]).toEqual([[30_000], [503, 503]]);
  expect(snapshots.isBusy).toBe(true);
});

test.each([
  ['the transfer took', 0, 50],
  ['the requested pause', 20_000, 20_000],
])(
  'after the caller aborts a snapshot, refuses further ones for as long as %s',
  async (_, pauseMs, expectedMs) => {
    let isEnded = false;
    const reasons: unknown[] = [];
    const snapshots = route({
      refusalMs: 0,
      onRefused: (error, waitMs) => reasons.push(error, waitMs),
      onStarted: transfer => {
        transfer.ended.addEventListener('abort', () => {
          isEnded = true;
        });
        setTimeout(() => transfer.abort(new Error('enough'), pauseMs), 50);
      },
    });
    let failBody = (_: Error): void => undefined;
    async function* body(): AsyncGenerator<Buffer> {
      yield await new Promise<Buffer>((_, reject) => {
        failBody = reject;
      });
    }
    const socket = {
      destroyed: false,
      bytesRead: 0,
      setTimeout: () => undefined,
      destroy: () => failBody(new Error('aborted')),
    };
    snapshots.handle(requestOf(body(), socket), new EventEmitter() as ServerResponse);
    await vi.advanceTimersByTimeAsync(50);
    await until(() => !snapshots.isBusy, 'the transfer to end');
    expect(reasons).toEqual([new Error('enough'), expectedMs]);
    expect([isEnded, statuses]).toEqual([true, []]);
  },
);
