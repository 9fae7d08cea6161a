import { expect, test, vi } from 'vitest';
import type { RunContext } from '../../../src/config/context.ts';
import { SelfCheck } from '../../../src/mirror/audit/self-check.ts';
import type { Comparison, RepairSource } from '../../../src/mirror/source-api/stream.ts';
import { useFakeClock } from '../../kit/clock.ts';

const UNCONFIRMED: Comparison = { kind: 'unconfirmed', reason: 'a key', waitsFor: 'silence' };

/** Runs a self-check whose comparisons and source the test changes. */
function start(result: Comparison, doubt?: string) {
  useFakeClock();
  const writer = {
    doubt,
    setDoubt: (text: string | undefined) => void Object.assign(writer, { doubt: text }),
  };
  const fetchSnapshot = vi.fn(async () => {
    writer.doubt = undefined;
    model.result = { kind: 'same' };
  });
  const model = {
    result,
    source: { kind: 'ready', fetchSnapshot } as RepairSource,
    compare: async (): Promise<Comparison> => model.result,
    findRepairSource: async (): Promise<RepairSource> => model.source,
  };
  const stop = new AbortController();
  const context = { errors: { report: vi.fn() }, logger: { info: vi.fn(), warn: vi.fn() } };
  const check = new SelfCheck(context as unknown as RunContext, {
    model,
    writer,
    isReady: () => true,
    holdEntries: () => ({ [Symbol.dispose]: vi.fn() }),
    signal: stop.signal,
  });
  const running = check.run().catch(() => undefined);
  const statusLater = async () => {
    await vi.advanceTimersByTimeAsync(60_000);
    return check.status;
  };
  const close = async (): Promise<void> => {
    stop.abort();
    await running;
  };
  return { model, writer, fetchSnapshot, statusLater, [Symbol.asyncDispose]: close };
}

test.each<[string, Comparison, object]>([
  ['confirms it', { kind: 'differs', reason: 'a key' }, { doubt: undefined, repairs: 1 }],
  [
    'outvotes it',
    { kind: 'divided', reason: 'm1', hasMajority: true },
    { doubt: undefined, divided: 'm1', repairs: 0 },
  ],
  [
    'is split',
    { kind: 'divided', reason: 'm1', hasMajority: false },
    { doubt: 'a key', repairs: 0 },
  ],
])("one member's difference waits as a doubt, until the primary %s", async (_, next, expected) => {
  await using run = start(UNCONFIRMED);
  expect(await run.statusLater()).toMatchObject({ doubt: 'a key', waiting: 'silence', repairs: 0 });
  run.model.result = next;
  expect(await run.statusLater()).toMatchObject(expected);
});

test('a comparison does not clear the doubt that an ambiguous entry raises meanwhile', async () => {
  await using run = start(UNCONFIRMED);
  await run.statusLater();
  run.model.compare = async () => {
    if (run.fetchSnapshot.mock.calls.length === 0) run.writer.doubt = 'entry 7';
    return { kind: 'same' };
  };
  expect(await run.statusLater()).toMatchObject({ doubt: undefined, repairs: 1 });
});

test('the repair of a stored doubt waits for a majority', async () => {
  await using run = start({ kind: 'same' }, 'entry 7');
  const ready = run.model.source;
  run.model.source = { kind: 'waiting', reason: 'silence' };
  expect(await run.statusLater()).toMatchObject({ doubt: 'entry 7', waiting: 'silence' });
  expect(run.fetchSnapshot).not.toHaveBeenCalled();
  run.model.source = ready;
  expect(await run.statusLater()).toMatchObject({
    doubt: undefined,
    waiting: undefined,
    repairs: 1,
  });
});
