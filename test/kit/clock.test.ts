import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { advanceUntil, useFakeClock } from './clock.ts';
import { until } from './until.ts';

const HOUR_MS = 3_600_000;
const TESTS = join(import.meta.dirname, '..');

function readClocks(): number[] {
  return [Date.now(), performance.now(), Number(process.hrtime.bigint() / 1_000_000n)];
}

test('all clocks and timers move together', async () => {
  useFakeClock();
  const before = readClocks();
  const fired = vi.fn();
  setTimeout(fired, HOUR_MS);
  setInterval(fired, HOUR_MS);
  void sleep(HOUR_MS).then(fired);
  await vi.advanceTimersByTimeAsync(HOUR_MS);
  expect(fired).toHaveBeenCalledTimes(3);
  expect(readClocks()).toEqual(before.map(ms => ms + HOUR_MS));
});

test('an abort rejects current and later sleeps, and clears their timers', async () => {
  useFakeClock();
  const abort = new AbortController();
  const sleepAnHour = () => sleep(HOUR_MS, undefined, { signal: abort.signal });
  const error = { name: 'AbortError', cause: 'stopped' };
  const current = sleepAnHour();
  abort.abort('stopped');
  await expect(current).rejects.toMatchObject(error);
  await expect(sleepAnHour()).rejects.toMatchObject(error);
  expect(vi.getTimerCount()).toBe(0);
});

test('the real clock returns when the test ends', () => {
  const real = [sleep, setTimeout, Date];
  // These hooks run in reverse order.
  onTestFinished(() => expect([sleep, setTimeout, Date]).toEqual(real));
  useFakeClock();
});

test('until polls and times out in real time, without moving the fake clock', async () => {
  useFakeClock();
  const before = readClocks();
  let polls = 0;
  await until(() => ++polls === 2, 'a second poll');
  await expect(until(() => false, 'nothing', 1)).rejects.toThrow('waited 1 ms');
  expect(readClocks()).toEqual(before);
});

test('advanceUntil stops when its condition holds, or fails at its limit', async () => {
  useFakeClock();
  await advanceUntil(() => performance.now() >= 50, '50 ms');
  await expect(advanceUntil(() => false, 'nothing', 100)).rejects.toThrow('waited 100 ms');
  expect(performance.now()).toBe(150);
});

test.each([
  [
    'fake time only with useFakeClock',
    /use(Fake|Real)Timers|spyOn\(\s*(performance|Date)\b|stubGlobal\(\s*'(performance|Date)'/,
  ],
  // Vitest restores a spy after the file, and would leave the next file a fake timer that never fires.
  ['with a fake clock do not spy on its timers', /useFakeClock.*spyOn\(\s*globalThis/s],
  // Both give up after a second. They also advance a fake clock at each poll, as does expect.poll.
  ['wait with until, not with vi.waitFor or vi.waitUntil', /\bvi\s*\.wait(For|Until)\b/],
  ['with a fake clock do not use expect.poll', /useFakeClock.*\bexpect\s*\.poll\(/s],
  ['set the system time only on a fake clock', /^(?!.*useFakeClock).*setSystemTime/s],
])('tests %s', (_, forbidden) => {
  const offenders = readdirSync(TESTS, { recursive: true, encoding: 'utf8' })
    .filter(file => file.endsWith('.ts') && !file.startsWith('kit/clock.'))
    .filter(file => forbidden.test(readFileSync(join(TESTS, file), 'utf8')));
  expect(offenders).toEqual([]);
});
