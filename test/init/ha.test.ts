import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { loadConfig } from '../../src/config/load.ts';
import { configText } from '../../src/init/config-text.ts';
import { chooseHttpAddress } from '../../src/init/ha.ts';
import { plan } from '../../src/init/plan.ts';
import { type Case, factsOf } from './facts.ts';

const fileOf = (each: Case): unknown => parse(configText(plan(factsOf(each)).choices));

test('only --ha opens the HTTP port to other hosts', () => {
  const addresses = { source: ['10.1.0.9'], dest: ['127.0.0.1'] };
  expect(chooseHttpAddress(loadConfig({ ha: true }, {}), addresses)).toBe('10.1.0.9');
  expect(chooseHttpAddress(loadConfig({}, {}), addresses)).toBe('127.0.0.1');
});

describe('the traffic between instances', () => {
  const tls = { ha: true, destEndpoints: ['https://10.1.0.1:2379'] };
  const host = { httpListen: '10.1.0.9:9380' };
  const identities = { dest: { ca: '/dest-ca.crt', cert: '/dest.crt', key: '/dest.key' } };

  test("uses init's certificate if a cluster uses TLS", () => {
    expect(fileOf({ given: tls, host, identities })).toMatchObject({
      'http-cert-file': '/dest.crt',
      'http-key-file': '/dest.key',
      'http-server-ca-file': '/dest-ca.crt',
    });
  });

  test.each<Case>([{ host }, { identities, host: { httpListen: '192.0.2.1:9380' } }])(
    'is refused without a certificate for its address (%#)',
    each => expect(() => fileOf({ given: tls, ...each })).toThrow('--http-cert-file'),
  );

  test.each<[string, Case]>([
    ['plain clusters', { given: { ha: true }, host }],
    ['loopback', { given: tls }],
    ['a plain instance URL', { given: { ...tls, instanceUrl: 'http://10.1.0.9:9380' }, host }],
  ])('stays plain for %s', (_, each) => {
    expect(fileOf({ ...each, identities })).not.toHaveProperty('http-cert-file');
  });
});
