import { afterEach, expect, test, vi } from 'vitest';
import { parseTime } from '../../src/cli/history/parse-time.ts';
import { useFakeClock } from '../kit/clock.ts';

const TIME = Date.UTC(2026, 2, 1, 14, 5);

afterEach(() => {
  vi.unstubAllEnvs();
});

test.each([
  '2026-03-01T14:05:00Z',
  '2026-03-01t14:05z',
  '2026-03-01 15:05+01:00',
  '2026-03-01T09:05:00,000-0500',
  '2026-03-01 14:05:00 UTC',
  '2026-03-01 22:05:00+08',
  '2026-03-01 22:05 UTC+8',
  '2026/03/01 23:05:00 JST',
  '2026-03-01 22:05:00.000000123 +0800 CST m=+0.000012',
  '2026-03-01 19:50:00 +0545 +0545',
  '20260301T140500Z',
  '20260301T1935+0530',
  'Sun 2026-03-01 15:05:00 CET',
  'Sun Mar  1 14:05:00 UTC 2026',
  'Sun Mar  1 11:05:00 -03 2026',
  'Sun Mar  1 09:05:00 AM EST 2026',
  'Mon Mar  2 12:05:00 AM AEST 2026',
  'Sun Mar  1 12:05:00 PM -02 2026',
  'Sun 01 Mar 2026 02:05:00 PM UTC',
  'Sun, 01 Mar 2026 06:05:00 -0800',
  'Sun Mar 1 15:05:00 2026 +0100',
  'Sun Mar 01 2026 15:05:00 GMT+0100 (Central European Standard Time)',
  'March 1, 2026, 2:05\u202fPM GMT',
  '01/Mar/2026:14:05:00 +0000',
  ' @1772373900\n',
  '@1772373900000',
  '@1772373900000000000',
])('%j is understood', text => {
  expect(parseTime(text)).toBe(TIME);
});

test.each([
  ['@1772373900.5', 500],
  ['@1772373900.123999', 123],
  ['@1772373900042', 42],
  ['2026-03-01T14:05:00.9999Z', 999],
])('the fraction of %s is rounded down to %d ms', (text, ms) => {
  expect(parseTime(text)).toBe(TIME + ms);
});

test.each([
  ['now', 0],
  ['90m', 5_400],
  ['1h30m ago', 5_400],
  ['10 minutes ago', 600],
  ['1 hour and 30 mins ago', 5_400],
  ['An hour ago', 3_600],
  ['2 days, 5 seconds ago', 172_805],
  ['1 week ago', 604_800],
  ['-1h', 3_600],
  ['24H', 86_400],
  ['today', 50_700],
  ['yesterday', 137_100],
  ['2026-03-01', 50_700],
  ['2026-03-01 14:00', 300],
  ['14:00', 300],
  ['14:10', 86_100],
  ['yesterday 2:05 pm', 86_400],
  ['15:00 +01', 300],
  ['today +10', 300],
])('%s is %d s before now', (text, seconds) => {
  vi.stubEnv('TZ', 'UTC');
  useFakeClock();
  vi.setSystemTime(TIME);
  expect(parseTime(text)).toBe(TIME - seconds * 1_000);
});

test.each([
  ...['', '4711', '10 ago', '1M', '1 month ago', '03/01/2026 14:05 UTC'],
  ...['@', '@177237390000', '2026-03-01 14:05 UTC +0100', '2026-03-01 14:05 +01 PM'],
])('%j is refused with examples', text => {
  expect(() => parseTime(text)).toThrow('with its zone');
});

test.each([
  ['2026-02-30T14:05Z', 'does not exist'],
  ['2026-13-01T14:05Z', 'does not exist'],
  ['2026-03-01T14:60Z', 'does not exist'],
  ['2026-03-01 14:05 PM UTC', 'does not exist'],
  ['1 Foo 2026 14:05 UTC', 'does not exist'],
  ['Mon Mar  1 14:05:00 UTC 2026', 'wrong day of the week'],
  ['2026-03-01 14:05 XYZ', 'is unknown'],
  ['2026-03-01 14:05 +25', 'is unknown'],
  ['2026-03-01 14:05 +130', 'is unknown'],
])('%s is refused: %s', (text, reason) => {
  expect(() => parseTime(text)).toThrow(reason);
});

test('a time without a zone is shown in UTC and in the local zone', () => {
  vi.stubEnv('TZ', 'America/St_Johns');
  expect(() => parseTime('Sun Mar  1 02:05:00 PM 2026')).toThrow(
    'with its zone, such as 2026-03-01T14:05:00Z or 2026-03-01T14:05:00-03:30.',
  );
});

test.each([
  ['Asia/Shanghai', '2026-03-01 14:05 CST', '2026-03-01T06:05Z'],
  ['America/Chicago', '2026-11-01 01:30 CDT', '2026-11-01T06:30Z'],
  ['America/Chicago', '2026-11-01 01:30 CST', '2026-11-01T07:30Z'],
  ['Asia/Kolkata', '2026-03-01 14:05 IST', '2026-03-01T08:35Z'],
  ['Europe/London', '2026-07-01 14:05 BST', '2026-07-01T13:05Z'],
])('in %s, %s names the local zone', (zone, text, utc) => {
  vi.stubEnv('TZ', zone);
  expect(parseTime(text)).toBe(Date.parse(utc));
});

test.each([
  ['UTC', '2026-03-01 14:05 CST'],
  ['Asia/Singapore', '2026-03-01 14:05 CST'],
  ['America/Chicago', '2026-07-01 14:05 CST'],
  ['Europe/Berlin', '2026-01-01 14:05 BST'],
])('in %s, %s is ambiguous', (zone, text) => {
  vi.stubEnv('TZ', zone);
  expect(() => parseTime(text)).toThrow(/zone .ST is ambiguous\. Write 2026-\S+ or 2026-/);
});

test.each(['today', '01:00', '2026-03-01'])(
  '%s needs a zone on a host that is not in UTC',
  text => {
    vi.stubEnv('TZ', 'Asia/Tokyo');
    expect(() => parseTime(text)).toThrow(/with its zone, such as \S+Z or \S+\+09:00/);
  },
);
