import { expect, test } from 'vitest';
import { duration, endpoint, parseBoolean, rateLimit } from '../../src/config/values.ts';

test.each([
  ['90', 90],
  ['1h30m', 5_400],
  ['250ms', 0.25],
  ['24H', 86_400],
  ['7 days', 604_800],
  ['1w', 604_800],
  ['1 hour 5 Minutes', 3_900],
  ['1M', undefined],
  ['1 month', undefined],
  ['1h30', undefined],
  ['-1h', undefined],
])('the duration %s is %s s', (text, seconds) => {
  expect(duration.safeParse(text).data).toBe(seconds);
});

test.each([
  ['10MB', 10e6],
  ['10MB/s', 10e6],
  ['10MBps', 10e6],
  ['1MiB/s', 1_048_576],
  ['80Mbit/s', 10e6],
  ['80 Mbps', 10e6],
  ['100Mb/s', undefined],
  ['100mb/s', undefined],
  ['100kbit', undefined],
])('the rate %s is %s bytes per second', (text, bytes) => {
  expect(rateLimit.safeParse(text).data).toBe(bytes);
});

test.each([
  ['etcd', 'etcd:2379'],
  ['http://etcd/', 'http://etcd:2379'],
  ['[::1]', '[::1]:2379'],
  ['etcd:12379', 'etcd:12379'],
  ['https://etcd', 'https://etcd'],
])('the endpoint %s is %s', (text, expected) => {
  expect(endpoint.parse(text)).toBe(expected);
});

test('yes, on, no and off are booleans', () => {
  const parsed = ['yes', 'On', 'NO', 'off', 'maybe'].map(parseBoolean);
  expect(parsed).toEqual([true, true, false, false, undefined]);
});
