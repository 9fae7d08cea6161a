import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import { isGatewayDirectory } from '../../src/cli/pair/find/candidates.ts';
import { type GivenFlags, loadConfig } from '../../src/config/load.ts';
import { loginFor, refuseOwnAddress, validateSettings } from '../../src/gateway/settings.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';

function contextWith(flags: GivenFlags) {
  const config = loadConfig({ sourceEndpoints: 'a:1', destEndpoints: 'b:1', ...flags }, {});
  return { config, environment: {}, logger: createLogger({ level: 'silent', format: 'json' }) };
}

test.each([
  [{ sourceEndpoints: '' }, '--source-endpoints is required'],
  [{ destEndpoints: 'b:1,http://a:1' }, 'is in both'],
  [{ prefix: '/a', destPrefix: '/b' }, 'would not find their keys'],
  [{ destUser: 'reader' }, 'has no password'],
])('%o is refused', (flags, text) => {
  expect(() => validateSettings(contextWith(flags))).toThrow(text);
});

test("only a replica's standby gets the source's login", () => {
  expect(loginFor('dest', contextWith({ sourceUser: 'u:p', mode: 'replica' })).user).toBe('u');
  expect(loginFor('dest', contextWith({ sourceUser: 'u:p' })).user).toBeUndefined();
});

test('an endpoint must not be the gateway itself', async () => {
  for (const listen of ['127.0.0.1:5', '0.0.0.0:5', '[::]:5'])
    await expect(refuseOwnAddress('https://127.0.0.1:5', '127.0.0.1', listen)).rejects.toThrow(
      '--listen-addr',
    );
  await expect(
    refuseOwnAddress('http://name:5', '127.0.0.2', '127.0.0.1:5'),
  ).resolves.toBeUndefined();
});

test("a directory is a gateway's only until a service uses it", () => {
  const dir = new DataDir(mkdtempSync(join(tmpdir(), 'etcd-syncer-gateway-')));
  onTestFinished(() => rmSync(dir.path, { recursive: true }));
  mkdirSync(dir.gateway.path);
  expect(isGatewayDirectory(dir)).toBe(true);
  writeFileSync(dir.options.path, '');
  expect(isGatewayDirectory(dir)).toBe(true);
  mkdirSync(join(dir.path, 'log'));
  expect(isGatewayDirectory(dir)).toBe(false);
});
