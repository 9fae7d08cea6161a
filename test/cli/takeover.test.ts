import { pino } from 'pino';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { followPromotion } from '../../src/cli/promote/service.ts';
import { ActiveInstance } from '../../src/cli/service/active-instance.ts';
import { followSwitchover } from '../../src/cli/switchover/follow.ts';
import { FINISH_REQUEST } from '../../src/server/operations/promotion-queue.ts';
import type { PromotionStatus } from '../../src/promotion/types.ts';
import { WaitingPromotion } from '../../src/replica/control/waiting-promotion.ts';
import type { RunningSyncer } from '../../src/server/admin-client.ts';
import type { Forwarded } from '../../src/server/forward/forwarder.ts';
import type { Status } from '../../src/server/status/status.ts';
import { useFakeClock } from '../kit/clock.ts';
import { FOLLOWING } from '../server/status/example-status.ts';

/** The instances that respond, by URL. Commands contact `own`, and `first` is active at the start. */
type Instances = Readonly<Record<string, Partial<Status>>>;

const { signal } = new AbortController();

beforeEach(() => void useFakeClock());

function passiveOf(url: string): Partial<Status> {
  const writer = { name: url, url };
  return { phase: 'passive', ha: { role: 'passive', replica: 'own', takeovers: 0, writer } };
}

/** Loses the active instance, goes through the stages, and returns the command's result or error. */
async function outcomeOf(
  command: (running: ActiveInstance) => Promise<unknown>,
  ...stages: Instances[]
): Promise<unknown> {
  let instances: Instances = { own: passiveOf('first'), first: {} };
  const call: RunningSyncer['call'] = async ({ body }) => {
    const status = instances[(body as Forwarded | undefined)?.to ?? 'own'];
    if (status === undefined) throw new SyncerError('STATUS_UNREACHABLE', 'connection refused');
    return { ...FOLLOWING, ...status };
  };
  const running = new ActiveInstance(
    { url: 'own', call } as RunningSyncer,
    pino({ enabled: false }),
  );
  await running.findActive();
  instances = { own: passiveOf('first') };
  const outcome = command(running).catch((error: unknown) => error);
  for (const stage of stages) {
    await vi.advanceTimersByTimeAsync(1_000);
    instances = stage;
  }
  await vi.advanceTimersByTimeAsync(125_000);
  return await outcome;
}

describe('promote', () => {
  const promote = (running: ActiveInstance) =>
    followPromotion(running, FINISH_REQUEST, signal, () => false);
  const done: PromotionStatus = { ...new WaitingPromotion(FINISH_REQUEST).status, step: 'done' };
  const promoted = { phase: 'promoted', promotion: done } as const;

  test.each<[string, Instances]>([
    ['the contacted instance', { own: promoted }],
    ['a third instance', { own: passiveOf('third'), third: promoted }],
    ['the first instance, if that returns', { own: passiveOf('first'), first: promoted }],
  ])('gets its result from %s', async (_, last) => {
    expect(await outcomeOf(promote, { own: { phase: 'seating' } }, last)).toEqual(done);
  });

  test.each<Partial<PromotionStatus>>([
    { dry_run: true },
    { step: 'refused' },
    { rehearsal: true },
  ])("ignores the successor's earlier request with %j", async earlier => {
    const own = { ...promoted, promotion: { ...done, ...earlier } };
    expect(await outcomeOf(promote, { own })).toMatchObject({ code: 'STATUS_UNREACHABLE' });
  });

  test('fails if the service keeps restarting before it shows the promotion', async () => {
    const error = await outcomeOf(promote, {
      own: passiveOf('first'),
      first: { phase: 'seating', uptime_seconds: 0 },
    });
    expect(error).toMatchObject({ code: 'INTERRUPTED' });
  });

  test('fails if the successor replicates instead', async () => {
    const error = await outcomeOf(promote, { own: { phase: 'replicating' } });
    expect(error).toMatchObject({ code: 'INTERRUPTED' });
  });
});

describe('switchover', () => {
  const pair = { from: 'a', to: 'b' };
  const switchOver = (running: ActiveInstance) =>
    followSwitchover(running, { ...pair, count: 2 }, signal, { write: () => undefined });
  const at = (step: 'fencing' | 'completed' | 'rolled-back', count: number): Instances => ({
    own: { switchover: { count, reversed: false, attempt: { ...pair, step, started_at: '' } } },
  });

  test('follows the successor to its outcome', async () => {
    const end = await outcomeOf(switchOver, at('fencing', 2), at('completed', 3));
    expect(end).toMatchObject({ outcome: 'completed' });
  });

  test("ignores the successor's earlier switchover", async () => {
    const end = await outcomeOf(switchOver, at('completed', 2), at('rolled-back', 2));
    expect(end).toMatchObject({ outcome: 'rolled-back' });
  });
});
