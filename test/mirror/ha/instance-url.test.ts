import { expect, test } from 'vitest';
import { loadConfig } from '../../../src/config/load.ts';
import { instanceUrl, isInstanceReachable } from '../../../src/config/own-urls.ts';

const ELSEWHERE = 'http://10.0.0.9:2390';

test.each([
  { what: 'the default address', flags: {} },
  { what: '[::1]', flags: { httpListen: '[::1]:9380' } },
  { what: 'the wildcard address', flags: { httpListen: '0.0.0.0:9380' } },
])('passive instances on other hosts cannot reach $what', ({ flags }) => {
  const config = loadConfig({ initialAdvertisePeerUrls: ELSEWHERE, ...flags }, {});
  expect(isInstanceReachable(config)).toBe(false);
});

test.each([
  {
    what: 'an address of the host',
    flags: { initialAdvertisePeerUrls: ELSEWHERE, httpListen: '10.0.0.9:9380' },
    url: 'http://10.0.0.9:9380',
  },
  {
    what: 'any explicit --instance-url',
    flags: { initialAdvertisePeerUrls: ELSEWHERE, instanceUrl: 'http://127.0.0.1:9381' },
    url: 'http://127.0.0.1:9381',
  },
  {
    what: 'the default address on the same host',
    flags: { listenPeerUrls: 'http://127.0.0.1:2390' },
    url: 'http://127.0.0.1:9380',
  },
])('passive instances can reach $what', ({ flags, url }) => {
  const config = loadConfig(flags, {});
  expect(instanceUrl(config)).toBe(url);
  expect(isInstanceReachable(config)).toBe(true);
});
