import { pino } from 'pino';
import { expect, test } from 'vitest';
import type { PromotionRequest } from '../../src/promote/types.ts';
import { type LedStandby, StandbyCutOver } from '../../src/standby/cut-over.ts';

/** A standby that is level with a source, which answers as often as it is told to. */
class LevelStandby implements LedStandby {
  readonly clusterId = 1n;
  readonly members = ['http://10.1.0.1:2380'];
  readonly silentMs = 0;
  readonly received = 50;
  readonly committed = 50;
  readonly confirmed = 50;
  readonly isWhole: boolean = true;
  readonly isSafe = true;
  readonly isLevel = true;
  hasEnded = false;
  lost = { skipped: 1_000, beyond: 0 };
  readonly endedAt = 50;
  readonly done: string[] = [];
  readonly isLeading: boolean;
  #answers: number;

  constructor(answers: number, isLeading = true) {
    this.#answers = answers;
    this.isLeading = isLeading;
  }

  async readIndex(): Promise<number | undefined> {
    this.#answers -= 1;
    return this.#answers < 0 ? undefined : this.committed;
  }

  async writesAfter(): Promise<number> {
    return 0;
  }

  holdWrites(): void {
    this.done.push('hold');
  }

  releaseWrites(): void {
    this.done.push('release');
  }

  async end(isSourceLost: boolean) {
    this.done.push(isSourceLost ? 'end without a source' : 'end');
    this.hasEnded = true;
    return isSourceLost ? this.lost : undefined;
  }

  async giveAway(): Promise<void> {
    this.done.push('give away');
  }

  async leave(timeoutMs: number): Promise<boolean> {
    this.done.push(`leave within ${timeoutMs} ms`);
    return true;
  }
}

async function promote(standby: LedStandby, acceptLoss = false) {
  const request = { dryRun: false, acceptLoss } as PromotionRequest;
  const promotion = new StandbyCutOver({ request, standby, logger: pino({ enabled: false }) });
  await promotion.run(new AbortController().signal);
  return promotion.status;
}

test('a source that answers to the end loses nothing', async () => {
  const standby = new LevelStandby(3);
  expect(await promote(standby)).toMatchObject({ step: 'done', complete: true });
  expect(standby.done).toContain('end');
});

test.each([1, 2])('one that dies after %i answers is a lost one', async answers => {
  const refused = new LevelStandby(answers);
  const status = await promote(refused);
  expect(status).toMatchObject({ step: 'refused', error: { code: 'PROMOTE_SOURCE_SILENT' } });
  expect(refused.done).toEqual(['hold', 'release']);
  const lost = new LevelStandby(answers);
  expect(await promote(lost, true)).toMatchObject({ complete: false, source_answers: false });
  expect(lost.done).toContain('end without a source');
});

test('a source that was silent is not waited for a second time', async () => {
  const [answering, silent] = [new LevelStandby(3), new LevelStandby(0)];
  const resumed = Object.assign(new LevelStandby(0), { hasEnded: true });
  for (const standby of [answering, silent, resumed]) await promote(standby, true);
  expect([answering, silent, resumed].map(({ done }) => done.at(-1))).toEqual([
    'leave within 15000 ms',
    'leave within 1000 ms',
    'leave within 15000 ms',
  ]);
});

test('a standby that we do not lead yet, since the source has died before, is promoted all the same', async () => {
  const standby = new LevelStandby(0, false);
  expect(await promote(standby, true)).toMatchObject({ step: 'done' });
  const gap = Object.assign(new LevelStandby(0, false), { isWhole: false });
  expect(await promote(gap, true)).toMatchObject({ error: { code: 'PROMOTE_INCONSISTENT' } });
});

test('a source that may have given out more revisions than are left out is warned of', async () => {
  expect((await promote(new LevelStandby(0), true)).warnings).toEqual([]);
  const standby = new LevelStandby(0);
  standby.lost = { skipped: 100_000, beyond: 20_000 };
  const { warnings } = await promote(standby, true);
  expect(warnings).toEqual([{ text: expect.stringContaining('given out 120,000') }]);
});

test('writes that the source takes behind the end are told as lost', async () => {
  const standby = new LevelStandby(3);
  standby.writesAfter = async () => (standby.hasEnded ? 2 : 0);
  const { complete, warnings } = await promote(standby);
  expect([complete, warnings]).toEqual([
    false,
    [{ text: expect.stringContaining('2 more writes') }],
  ]);
});
