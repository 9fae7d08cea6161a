import { expect, test } from 'vitest';
import type { ByteString } from '../../src/base/model/bytes.ts';
import { isEquivalent, isWrittenBySubscriber } from '../../src/base/model/dubbo.ts';

const PROVIDERS = '/dubbo/com.example.Shop/providers';
/** PROVIDERS.hashCode() in Java. */
const HASH = '1467319258';

test.each([
  [PROVIDERS, '', HASH, true],
  [PROVIDERS, '10.0.0.7', HASH, true],
  [PROVIDERS, 'fe80:0:0:0:1:2:3:4%eth0', '', true],
  [PROVIDERS, HASH, '', true],
  [PROVIDERS, '', 'something', false],
  [PROVIDERS, 'a rule', HASH, false],
  ['/dubbo/config/dubbo/rule', '10.0.0.7', '', false],
  ['/shop/address', '10.0.0.7', '', false],
])('%s with %j at the source and %j at the destination: %s', (key, wanted, found, expected) => {
  expect(isEquivalent(key as ByteString, Buffer.from(wanted), Buffer.from(found))).toBe(expected);
});

test.each([
  ['/dubbo/com.example.Shop/consumers/consumer%3A%2F%2F10.0.0.7', '1', true],
  ['/dubbo/com.example.Shop/routers', '', true],
  [`${PROVIDERS}/dubbo%3A%2F%2F10.0.0.7`, '', false],
  ['/dubbo/com.example.Shop/routers/rule', '', false],
])('a subscriber writes %s = %j: %s', (key, value, expected) => {
  expect(isWrittenBySubscriber(key as ByteString, Buffer.from(value))).toBe(expected);
});
