// @module-tag ci

import { expect, test } from 'vitest';
import { availableReleases } from '../kit/binaries.ts';
import { Pair } from '../kit/pair.ts';
import { Program } from '../kit/program.ts';
import { runCheck } from '../mirror/check/run-check.ts';

const releases = await availableReleases();
const source = releases.findLast(({ version }) => /^3\.[45]\./.test(version));
const destination = releases.at(-1);

if (source === undefined || destination === undefined) {
  throw new Error('no etcd 3.4 or 3.5 binary is available: see `npm run etcd`');
}

test('v2 keys are skipped, and reported in the log, metrics, status, preflight and check', async () => {
  await using pair = await Pair.start({ source, destination, sourceFlags: ['--enable-v2=true'] });
  const { syncer } = pair;
  const url = `${pair.source.endpoints[0]}/v2/keys/lock`;
  const put = async (value: string): Promise<void> => {
    const response = await fetch(url, { method: 'PUT', body: new URLSearchParams({ value }) });
    expect(response.ok).toBe(true);
  };
  const endpoints = [
    `--source-endpoints=${pair.source.endpoints}`,
    `--dest-endpoints=${pair.destination.endpoints}`,
  ];
  syncer.start();
  await syncer.caughtUp();
  expect((await syncer.status()).v2_keys).toBeUndefined();
  expect(await syncer.get('/metrics')).toMatch(/^etcd_syncer_v2_keys 0$/m);

  await put('secret 1');
  await put('secret 2');
  await syncer.until(({ v2_keys }) => v2_keys?.writes === 2);
  expect(await syncer.get('/metrics')).toMatch(/^etcd_syncer_v2_keys 1$/m);
  expect(syncer.output.match(/"code":"V2_KEYS_LEFT_OUT"/g)).toHaveLength(1);
  await syncer.kill('SIGTERM');

  // After a restart, earlier v2 writes are found by querying the source.
  syncer.start();
  await syncer.until(({ v2_keys }) => v2_keys !== undefined);
  const check = await runCheck([...endpoints, `--http-listen=${syncer.httpAddress}`]);
  expect(check.code, check.stderr).toBe(0);
  expect(check.stderr).toContain('V2_KEYS_LEFT_OUT');
  await using preflight = new Program([
    'preflight',
    ...endpoints,
    `--data-dir=${syncer.dataDir}`,
    `--listen-peer-urls=${syncer.peerUrl}`,
  ]);
  await preflight.exited();
  expect(preflight.stdout).toContain('V2_KEYS_LEFT_OUT');
  expect(syncer.output + check.stderr + preflight.stdout).not.toContain('secret');
});
